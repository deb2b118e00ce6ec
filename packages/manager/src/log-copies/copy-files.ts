/**
 * Stores copies of task output on a manager's disk. Each task has one file of consecutive parts, in
 * the directory of its node. A full file is renamed to `.older`, replacing the previous `.older`.
 * A `.task` file describes a task that was deleted.
 *
 * Invariants:
 *   V1. A node can write only into its own directory, whatever ids it sends.
 *   V2. A part is read whole or not at all. A part torn by a crash or a full disk is always at the
 *       end of the file, and is cut off before the next append.
 */
import { promises as fs } from "node:fs";
import { join } from "node:path";
import { type DiskAmount, findShortage } from "@skein/common/disk-policy";
import type { NodeId, TaskId } from "@skein/common/ids";
import { measureDiskSpace } from "@skein/common/system/fs/disk-space";
import { decode, encode } from "@skein/common/wire/codec";
import { type TaskLogChunk, taskLogChunkSchema } from "@skein/common/wire/log-copy-messages";
import { LOG_COPY_TASK_BYTES_MAX } from "./limits.ts";
import { type DeletedTask, deletedTaskSchema, type LogCopyFile } from "./retention.ts";

/** Node and task ids must match this, so they contain no character that is special in a path. */
const NAME = /^[\w-]{1,64}$/;
const OLDER = ".older";
const TASK = ".task";
const LENGTH_BYTES = 4;

export class LogCopyFiles {
  readonly #directory: string;
  readonly #files = new Map<string, LogCopyFile>();
  /** Files known to end with a complete part. Empty after a restart (V2). */
  readonly #intact = new WeakSet<LogCopyFile>();
  /** The latest append. They run in turn: a node may have two links, and the disk may hang. */
  #latest: Promise<void> = Promise.resolve();

  private constructor(directory: string) {
    this.#directory = directory;
  }

  static async open(directory: string): Promise<LogCopyFiles> {
    const files = new LogCopyFiles(directory);
    await fs.mkdir(directory, { recursive: true, mode: 0o700 });
    for (const nodeId of await fs.readdir(directory)) {
      for (const name of await fs.readdir(join(directory, nodeId))) {
        const path = join(directory, nodeId, name);
        const file = files.#file(nodeId, name.replace(/\..*/, ""));
        if (name.endsWith(TASK)) {
          const deleted = decode(deletedTaskSchema, await readOrEmpty(path));
          if (deleted.ok) file.deleted = deleted.value;
          continue;
        }
        const { size, mtimeMs } = await fs.stat(path);
        file.bytes += size;
        file.at = Math.max(file.at, Math.floor(mtimeMs));
      }
    }
    return files;
  }

  get files(): Iterable<LogCopyFile> {
    return this.#files.values();
  }

  get(nodeId: string, taskId: string): LogCopyFile | undefined {
    return this.#files.get(`${nodeId}/${taskId}`);
  }

  getOrAdd(nodeId: string, taskId: string): LogCopyFile | undefined {
    return NAME.test(nodeId) && NAME.test(taskId) ? this.#file(nodeId, taskId) : undefined; // V1
  }

  async writeDeletedTask(file: LogCopyFile, deleted: DeletedTask): Promise<void> {
    await fs.mkdir(join(this.#directory, file.nodeId), { recursive: true, mode: 0o700 });
    await fs.writeFile(`${this.#getPath(file)}${TASK}`, encode(deleted), { mode: 0o600 });
  }

  /** Appends parts of one task, in order. */
  async append(nodeId: NodeId, taskId: TaskId, parts: readonly TaskLogChunk[]): Promise<void> {
    const file = this.getOrAdd(nodeId, taskId);
    if (file === undefined) return;
    const write = this.#latest.then(() => this.#write(file, parts));
    // A failure reaches the caller but does not block the next write.
    this.#latest = write.catch(() => undefined);
    await write;
  }

  async read(nodeId: NodeId, taskId: TaskId): Promise<readonly TaskLogChunk[]> {
    const file = this.get(nodeId, taskId);
    if (file === undefined) return [];
    const path = this.#getPath(file);
    const halves = await Promise.all([`${path}${OLDER}`, path].map(readOrEmpty));
    return halves.flatMap((half) => [...decodeParts(half)]);
  }

  async remove(file: LogCopyFile): Promise<void> {
    this.#files.delete(`${file.nodeId}/${file.taskId}`);
    const path = this.#getPath(file);
    await Promise.all(
      ["", OLDER, TASK].map((suffix) => fs.rm(`${path}${suffix}`, { force: true })),
    );
    // Remove the node's directory if it is now empty.
    await fs.rmdir(join(this.#directory, file.nodeId)).catch(() => undefined);
  }

  /** Copies leave the reserve free, because a full disk stops the Raft log. */
  findShortage(): DiskAmount | undefined {
    return findShortage(measureDiskSpace(this.#directory), {});
  }

  async #write(file: LogCopyFile, parts: readonly TaskLogChunk[]): Promise<void> {
    const path = this.#getPath(file);
    const bytes = Buffer.concat(parts.flatMap(framed));
    await fs.mkdir(join(this.#directory, file.nodeId), { recursive: true, mode: 0o700 });
    if (!this.#intact.delete(file)) file.bytes -= await truncateTornPart(path);
    await fs.appendFile(path, bytes, { mode: 0o600 });
    this.#intact.add(file);
    file.bytes += bytes.length;
    file.at = Date.now();
    const { size } = await fs.stat(path);
    if (size < LOG_COPY_TASK_BYTES_MAX / 2) return;
    await fs.rename(path, `${path}${OLDER}`);
    file.bytes = size;
  }

  #file(nodeId: string, taskId: string): LogCopyFile {
    const key = `${nodeId}/${taskId}`;
    const file = this.#files.get(key) ?? { nodeId, taskId, bytes: 0, at: 0 };
    this.#files.set(key, file);
    return file;
  }

  #getPath({ nodeId, taskId }: LogCopyFile): string {
    return join(this.#directory, nodeId, taskId);
  }
}

function framed(part: TaskLogChunk): readonly Uint8Array[] {
  const bytes = encode(part);
  const length = Buffer.alloc(LENGTH_BYTES);
  length.writeUInt32BE(bytes.length);
  return [length, bytes];
}

function* decodeParts(half: Buffer): Iterable<TaskLogChunk> {
  for (const bytes of completeFrames(half)) {
    const part = decode(taskLogChunkSchema, bytes);
    if (!part.ok) return;
    yield part.value;
  }
}

function* completeFrames(half: Buffer): Iterable<Buffer> {
  for (let at = 0; at + LENGTH_BYTES <= half.length; ) {
    const from = at + LENGTH_BYTES;
    at = from + half.readUInt32BE(at);
    if (at > half.length) return; // V2
    yield half.subarray(from, at);
  }
}

/** Truncates a torn part at the end of the file. Returns the number of bytes removed. */
async function truncateTornPart(path: string): Promise<number> {
  const half = await readOrEmpty(path);
  let intact = 0;
  for (const { length } of completeFrames(half)) intact += LENGTH_BYTES + length;
  if (intact < half.length) await fs.truncate(path, intact);
  return half.length - intact;
}

function readOrEmpty(path: string): Promise<Buffer> {
  return fs.readFile(path).catch(() => Buffer.alloc(0));
}
