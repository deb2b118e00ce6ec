/**
 * Writes that must not block the event loop when the disk hangs. They run one at a time, so they
 * hold one thread at most. A write that still waits is replaced by a later one to the same path.
 */
import { promises as fs, readFileSync } from "node:fs";
import { dirname } from "node:path";
import { errorMessage } from "../../error-message.ts";
import type { Log } from "../../io/log.ts";
import { syncPath } from "./replace-file.ts";

const waiting = new Map<string, () => Promise<unknown>>();
const unsaved = new Map<string, Buffer>();
let queue: Promise<unknown> = Promise.resolve();

export function writeInBackground(path: string, log: Log, write: () => Promise<unknown>): void {
  const isQueued = waiting.has(path);
  waiting.set(path, write);
  if (isQueued) return;
  queue = queue
    .then(() => {
      const latest = waiting.get(path);
      waiting.delete(path);
      return latest?.();
    })
    .catch((error) =>
      log.write("warn", "cannot save a file", { path, error: errorMessage(error) }),
    );
}

/** Resolves when the writes so far have ended. */
export function flushBackgroundWrites(): Promise<unknown> {
  return queue;
}

/** Like `replaceFile`, in the background. Without `content`, it deletes the file. */
export function saveFile(
  path: string,
  content: string | Buffer | undefined,
  log: Log,
  isSynced = true,
): void {
  unsaved.delete(path);
  if (content === undefined)
    return writeInBackground(path, log, () => fs.rm(path, { force: true }));
  const bytes = Buffer.from(content);
  unsaved.set(path, bytes);
  writeInBackground(path, log, () =>
    replace(path, bytes, isSynced).finally(
      () => unsaved.get(path) === bytes && unsaved.delete(path),
    ),
  );
}

/** Like `readFileSync`, and sees content that is still being saved. */
export function readSavedFile(path: string): Buffer {
  return unsaved.get(path) ?? readFileSync(path);
}

async function replace(path: string, bytes: Buffer, isSynced: boolean): Promise<void> {
  if ((await fs.readFile(path).catch(() => undefined))?.equals(bytes)) return;
  await fs.writeFile(`${path}.new`, bytes, { mode: 0o600 });
  if (isSynced) await syncPath(`${path}.new`);
  await fs.rename(`${path}.new`, path);
  if (isSynced) await syncPath(dirname(path));
}

/** Resolves to the error of a trial write. A synchronous write right after it rarely blocks. */
export function tryWrite(directory: string): Promise<string | undefined> {
  const path = `${directory}/.write-probe-${process.pid}`;
  return fs
    .writeFile(path, "1")
    .then(() => syncPath(path))
    .finally(() => fs.rm(path, { force: true }))
    .then(() => undefined, errorMessage);
}
