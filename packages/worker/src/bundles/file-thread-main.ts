/** The thread that reads and writes the files of large bundles. It replies to each job in turn. */
import { parentPort } from "node:worker_threads";
import { errorMessage } from "@skein/common/error-message";
import { fail, ok } from "@skein/common/result";
import { FILE_JOBS } from "@skein/common/system/bundle/file-batches";
import type { FileJob, FileJobResult } from "./file-thread.ts";

function runJob({ name, args }: FileJob): FileJobResult {
  try {
    return ok(Reflect.apply(FILE_JOBS[name], undefined, args));
  } catch (error) {
    return fail(errorMessage(error));
  }
}

parentPort?.on("message", (job: FileJob) => {
  const result = runJob(job);
  const batch = result.ok && result.value instanceof Uint8Array ? result.value.buffer : undefined;
  parentPort?.postMessage(result, batch instanceof ArrayBuffer ? [batch] : []);
});
