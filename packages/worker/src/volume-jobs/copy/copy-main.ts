/** The copy process. It does one order, with blocking calls, and exits. */
import { fsyncSync, readSync } from "node:fs";
import { errorMessage } from "@skein/common/error-message";
import { validateVolumeName } from "@skein/common/model/volume-name";
import { fail, ok } from "@skein/common/result";
import { applyPatch } from "./apply.ts";
import { capture } from "./capture.ts";
import { readIndex, writeIndex } from "./file-index.ts";
import { listNames, openRoot } from "./handles.ts";
import { readPatch } from "./patch.ts";
import { PatchBuilder } from "./patch-builder.ts";
import { type CopyControl, type CopyMessage, type CopyOrder, FD } from "./protocol.ts";
import { createReader, writeAll } from "./record-file.ts";
import { FormatError } from "./records.ts";
import { scan } from "./scan.ts";

const PROGRESS_INTERVAL_MS = 200;

let doneBytes = 0;
let reportedAt = 0;

function send(message: CopyMessage): void {
  try {
    writeAll(FD.control, Buffer.from(`${JSON.stringify(message)}\n`));
  } catch {
    process.exit(1);
  }
}

const control: CopyControl = {
  ask(kind) {
    send({ kind });
    const chunk = Buffer.allocUnsafe(4096);
    let line = Buffer.alloc(0);
    while (line.at(-1) !== 0x0a) {
      const got = readSync(FD.control, chunk);
      if (got === 0) process.exit(1);
      line = Buffer.concat([line, chunk.subarray(0, got)]);
    }
    return JSON.parse(line.toString());
  },
  onProgress(bytes) {
    doneBytes += bytes;
    if (performance.now() - reportedAt < PROGRESS_INTERVAL_MS) return;
    reportedAt = performance.now();
    send({ kind: "progress", bytes: doneBytes });
  },
};

function buildIndex(directory: string): unknown {
  const root = openRoot(directory);
  const volumes = listNames(root).filter((name) => validateVolumeName(name) === undefined);
  const builder = new PatchBuilder(new Map());
  scan({ root, volumes, builder }, { isLive: false, onProgress: control.onProgress });
  const state = writeIndex(FD.indexOut, builder.index);
  fsyncSync(FD.indexOut);
  return state;
}

async function run(order: CopyOrder): Promise<unknown> {
  switch (order.kind) {
    case "capture":
      return capture(order, control);
    case "apply":
      return applyPatch(order, control);
    case "build-index":
      return buildIndex(order.directory);
    case "verify-patch":
      return readPatch(createReader(FD.patchIn, true), () => control.onProgress(0)).summary;
    case "verify-index": {
      const { digest, bytes } = readIndex(FD.indexIn);
      return { digest, bytes };
    }
  }
}

const order: CopyOrder = JSON.parse(process.argv[2] ?? "");
const result = await run(order).then(ok, (error: unknown) => {
  const input = order.kind === "apply" || order.kind === "verify-patch" ? "patch" : "index";
  const prefix = error instanceof FormatError ? `the ${input} cannot be used: ` : "";
  return fail(prefix + errorMessage(error));
});
send({ kind: "progress", bytes: doneBytes });
send({ kind: "result", result });
process.exit(0);
