/**
 * The process that runs one build. It is root and process 1 in its own namespaces, so its mounts
 * and the programs of its steps go away however it ends. It exits when its worker does.
 */
import { once } from "node:events";
import { rmSync } from "node:fs";
import { basename, dirname, join } from "node:path";
import { BuildError } from "@skein/common/dockerfile/build-error";
import { type Dockerfile, parseDockerfile } from "@skein/common/dockerfile/dockerfile";
import { parseDockerignore } from "@skein/common/dockerfile/dockerignore";
import { UPLOADED_DOCKERFILE_NAME } from "@skein/common/dockerfile/request";
import type { Result } from "@skein/common/result";
import { extractTar } from "./archives.ts";
import { readContainerLayer } from "./container-layer.ts";
import { syncContextFiles } from "./context-files.ts";
import type { BuilderJob, BuilderResult, MessageFromBuilder } from "./protocol.ts";
import { readTextInRoot, resolveInRoot } from "./rootfs.ts";
import { BuildStageRunner } from "./stages.ts";
import { BuildCache, pruneBuildCache } from "./step-cache.ts";
import { BuildWorkspace } from "./workspace.ts";

process.umask(0o022);
process.on("disconnect", () => process.exit(1));
process.once("message", (job: BuilderJob) => {
  runJob(job).then(
    (value) => end({ kind: "done", value }),
    (error: Error) => {
      const exitCode = error instanceof BuildError ? error.exitCode : 1;
      end({ kind: "failed", message: error.message, exitCode });
    },
  );
});

function end(last: MessageFromBuilder): void {
  process.stdout.write("", () => process.send?.(last, () => process.exit(0)));
}

async function callWorker<T>(request: MessageFromBuilder): Promise<T> {
  process.send?.(request);
  const [response] = (await once(process, "message")) as [Result<T, string>];
  if (!response.ok) throw new BuildError(response.error);
  return response.value;
}

async function runJob(job: BuilderJob): Promise<BuilderResult> {
  if (job.kind === "prune") return pruneBuildCache(job.directory, job.keepBytes, job.keepSinceMs);
  const cache = new BuildCache(job.directory);
  const workspace = new BuildWorkspace(join(job.directory, "work"));
  try {
    if (job.kind === "container") return await readContainerLayer(job, workspace, cache);
    const context = await receiveContext(workspace);
    const { contextId } = job.options;
    if (contextId) await syncContextFiles(context, cache.mount(contextId));
    const file = loadDockerfile(context, job.options.dockerfile);
    const runner = new BuildStageRunner({ ...job, workspace, cache, context }, file, {
      base: (name, platform) => callWorker({ kind: "base", name, platform }),
      unpack: (digest) => callWorker({ kind: "unpack", digest }),
    });
    return await runner.run();
  } finally {
    workspace.remove();
  }
}

async function receiveContext(workspace: BuildWorkspace): Promise<string> {
  const context = workspace.directory();
  await extractTar(process.stdin, context, "--no-same-owner").catch((error: Error) => {
    throw new BuildError(`the context cannot be unpacked: ${error.message}`);
  });
  return context;
}

/**
 * Reads the Dockerfile. Clients send it and .dockerignore even if .dockerignore lists them. They
 * are then deleted from the context, so that COPY cannot copy them.
 */
function loadDockerfile(context: string, name: string): Dockerfile {
  const text = readTextInRoot(context, name) ?? readTextInRoot(context, name.toLowerCase());
  if (text === undefined)
    throw new BuildError(`the context has no ${name}\nName the Dockerfile with -f.`);
  const file = parseDockerfile(text);
  if (!file.ok) throw new BuildError(`Dockerfile ${file.error}`);
  const { ignores } = parseDockerignore(readTextInRoot(context, ".dockerignore") ?? "");
  for (const path of [name, ".dockerignore"]) {
    if (!ignores(path) && path !== UPLOADED_DOCKERFILE_NAME) continue;
    rmSync(join(resolveInRoot(context, dirname(path)), basename(path)), { force: true });
  }
  return file.value;
}
