/**
 * Writes this node's access logs, one file per service: `<directory>/<service>.log`, rotated to
 * `.1` when full. Lines are written in batches. If the disk is slow, lines are dropped and counted;
 * requests are never delayed. A log that another service has left under the name is set aside
 * first (logs/shell/access-files.ts).
 */
import { appendFile, mkdir, rename, stat } from "node:fs/promises";
import { basename, join } from "node:path";
import type { Log } from "@skein/common/io/log";
import type { Metrics } from "@skein/common/io/metrics";
import { ACCESS_FILE_BYTES_MAX } from "../../../limits.ts";
import { accessLogPath } from "../../../logs/log-files.ts";
import { claimAccessLog } from "../../../logs/shell/access-files.ts";

/** Bytes of access log that wait for the disk. Further lines are dropped and counted. */
const ACCESS_QUEUE_BYTES_MAX = 4 * 1024 * 1024;
/** How often queued access log lines are written. */
export const ACCESS_WRITE_MS = 200;
/** Access log lines are collected in chunks of this size. */
const ACCESS_CHUNK_BYTES = 64 * 1024;
/** How long a file's size and owner are trusted. Another process may move or delete the file. */
const ACCESS_RECHECK_MS = 10_000;

export interface AccessLogs {
  /** `id` is undefined if the service has left the routes. The log then keeps its owner. */
  write(service: string, id: string | undefined, line: string): void;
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
  readonly service: string;
  readonly id: string | undefined;
  /** Full buffers. `last` is the one being filled. */
  readonly chunks: Buffer[];
  last: Buffer | undefined;
  used: number;
}

/** What the last write left under a service's name. */
interface KnownFile {
  readonly id: string | undefined;
  size: number;
}

/** The most UTF-8 bytes per UTF-16 code unit. */
const UTF8_BYTES_MAX = 3;

class AccessFiles implements AccessLogs {
  readonly #deps: AccessLogDeps;
  /** By the service's ID, or else its name. A queue lasts until it is written. */
  #queues = new Map<string, Queue>();
  readonly #files = new Map<string, KnownFile>();
  #recheckAt = 0;
  #queued = 0;
  #timer: NodeJS.Timeout | undefined;
  #writing = false;
  #hasWarned = false;

  constructor(deps: AccessLogDeps) {
    this.#deps = deps;
  }

  write(service: string, id: string | undefined, line: string): void {
    if (this.#queued + line.length > ACCESS_QUEUE_BYTES_MAX) {
      return this.#deps.metrics.count("skein_access_log_dropped_total", 1, { service });
    }
    let queue = this.#queues.get(id ?? service);
    if (queue === undefined) {
      queue = { service, id, chunks: [], last: undefined, used: 0 };
      this.#queues.set(id ?? service, queue);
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
    if (performance.now() >= this.#recheckAt) {
      this.#files.clear();
      this.#recheckAt = performance.now() + ACCESS_RECHECK_MS;
    }
    const queues = this.#queues;
    this.#queues = new Map();
    for (const queue of queues.values()) {
      const bytes = joinChunks(queue);
      await this.#append(queue, bytes);
      this.#queued -= bytes.length;
    }
    this.#writing = false;
    if (this.#queued > 0) this.#timer ??= setTimeout(() => void this.#flush(), ACCESS_WRITE_MS);
  }

  async #append({ service, id }: Queue, bytes: Buffer): Promise<void> {
    const { directory, metrics, log } = this.#deps;
    const path = join(directory, basename(accessLogPath(service)));
    try {
      let file = this.#files.get(service);
      if (file === undefined || file.id !== id) {
        await mkdir(directory, { recursive: true, mode: 0o700 });
        if (id !== undefined) await claimAccessLog(directory, service, id);
        file = { id, size: (await stat(path).catch(() => undefined))?.size ?? 0 };
        this.#files.set(service, file);
      }
      if (file.size > ACCESS_FILE_BYTES_MAX) {
        await rename(path, `${path}.1`);
        file.size = 0;
      }
      await appendFile(path, bytes, { mode: 0o600 });
      file.size += bytes.length;
    } catch (error) {
      this.#files.delete(service);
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

function joinChunks({ chunks, last, used }: Queue): Buffer {
  return Buffer.concat(last === undefined ? chunks : [...chunks, last.subarray(0, used)]);
}
