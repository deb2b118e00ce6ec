/**
 * Writes this node's access logs, one file per service: `<directory>/<service>.log`, rotated to
 * `.1` when full. Lines are written in batches. If the disk is slow, lines are dropped and counted;
 * requests are never delayed.
 */
import { appendFile, mkdir, rename, stat } from "node:fs/promises";
import { basename, join } from "node:path";
import type { Log } from "@skein/common/io/log";
import type { Metrics } from "@skein/common/io/metrics";
import { ACCESS_FILE_BYTES_MAX } from "../../../limits.ts";
import { accessLogPath } from "../../../logs/log-files.ts";

/** Bytes of access log that wait for the disk. Further lines are dropped and counted. */
const ACCESS_QUEUE_BYTES_MAX = 4 * 1024 * 1024;
/** How often queued access log lines are written. */
export const ACCESS_WRITE_MS = 200;
/** Access log lines are collected in chunks of this size. */
const ACCESS_CHUNK_BYTES = 64 * 1024;

export interface AccessLogs {
  write(service: string, line: string): void;
  close(): void;
}

export interface AccessLogDeps {
  readonly directory: string;
  readonly log: Log;
  readonly metrics: Metrics;
}

export function openAccessLogs(deps: AccessLogDeps): AccessLogs {
  return new AccessFiles(deps);
}

/** Lines are queued as bytes. Long-lived strings would burden the garbage collector. */
interface Queue {
  /** Full buffers. `last` is the one being filled. */
  chunks: Buffer[];
  last: Buffer | undefined;
  used: number;
  /** The file's size in bytes. Undefined before the first write. */
  size: number | undefined;
}

/** The most UTF-8 bytes per UTF-16 code unit. */
const UTF8_BYTES_MAX = 3;

class AccessFiles implements AccessLogs {
  readonly #deps: AccessLogDeps;
  readonly #queues = new Map<string, Queue>();
  #queued = 0;
  #timer: NodeJS.Timeout | undefined;
  #writing = false;
  #hasWarned = false;

  constructor(deps: AccessLogDeps) {
    this.#deps = deps;
  }

  write(service: string, line: string): void {
    if (this.#queued + line.length > ACCESS_QUEUE_BYTES_MAX) {
      return this.#deps.metrics.count("skein_access_log_dropped_total", 1, { service });
    }
    let queue = this.#queues.get(service);
    if (queue === undefined) {
      queue = { chunks: [], last: undefined, used: 0, size: undefined };
      this.#queues.set(service, queue);
    }
    this.#queued += put(queue, line);
    this.#timer ??= setTimeout(() => void this.#flush(), ACCESS_WRITE_MS).unref();
  }

  close(): void {
    clearTimeout(this.#timer);
    void this.#flush();
  }

  async #flush(): Promise<void> {
    this.#timer = undefined;
    if (this.#writing) return;
    this.#writing = true;
    for (const [service, queue] of this.#queues) {
      const bytes = takeAll(queue);
      if (bytes.length > 0) await this.#append(service, queue, bytes);
      this.#queued -= bytes.length;
    }
    this.#writing = false;
    if (this.#queued > 0) this.#timer ??= setTimeout(() => void this.#flush(), ACCESS_WRITE_MS);
  }

  async #append(service: string, queue: Queue, bytes: Buffer): Promise<void> {
    const { directory, metrics, log } = this.#deps;
    const path = join(directory, basename(accessLogPath(service)));
    try {
      if (queue.size === undefined) {
        await mkdir(directory, { recursive: true, mode: 0o700 });
        queue.size = (await stat(path).catch(() => undefined))?.size ?? 0;
      }
      if (queue.size > ACCESS_FILE_BYTES_MAX) {
        await rename(path, `${path}.1`);
        queue.size = 0;
      }
      await appendFile(path, bytes, { mode: 0o600 });
      queue.size += bytes.length;
    } catch (error) {
      metrics.count("skein_access_log_dropped_total", 1, { service });
      if (!this.#hasWarned) log.write("warn", "cannot write an access log", { path, error });
      this.#hasWarned = true;
    }
  }
}

function put(queue: Queue, line: string): number {
  const maxBytes = line.length * UTF8_BYTES_MAX;
  if (queue.last === undefined || queue.used + maxBytes > queue.last.length) {
    if (queue.last !== undefined) queue.chunks.push(queue.last.subarray(0, queue.used));
    queue.last = Buffer.allocUnsafeSlow(Math.max(ACCESS_CHUNK_BYTES, maxBytes));
    queue.used = 0;
  }
  const written = queue.last.write(line, queue.used);
  queue.used += written;
  return written;
}

function takeAll(queue: Queue): Buffer {
  const { chunks, last, used } = queue;
  queue.chunks = [];
  queue.last = undefined;
  return Buffer.concat(last === undefined ? chunks : [...chunks, last.subarray(0, used)]);
}
