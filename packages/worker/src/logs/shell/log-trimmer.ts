/**
 * Limits the size of task output. It punches a hole over the oldest part of a long file, while the
 * task keeps writing at the end. On a file system without holes the file is truncated instead,
 * which loses all output so far. Tasks append, so they continue at the new end.
 *
 * Unlike truncation, a hole keeps the offsets of readers valid, and retains the newest output.
 */
import { execFile } from "node:child_process";
import { promises as fs } from "node:fs";
import { join } from "node:path";
import type { Log } from "@skein/common/io/log";
import type { Metrics } from "@skein/common/io/metrics";
import { LOG_RETAINED_BYTES_MAX } from "../../limits.ts";
import { OUTPUT_STREAMS, type OutputStreamName } from "../log-files.ts";
import { FILE_HOLE_BLOCK_BYTES } from "../log-start.ts";
import { type Poller, startPoller } from "./poller.ts";

/** Excess output allowed before trimming, so that a hole is not punched for every line. */
export const LOG_SLACK_BYTES = 16 * 1024 * 1024;
/** How often output sizes are checked. Between checks a program can write without limit. */
const LOG_TRIM_INTERVAL_MS = 2000;

export interface LogTrimmerOptions {
  /** The absolute path that holds the tasks' directories. */
  readonly directory: string;
  /** Tasks whose output may grow. */
  readonly tasks: () => readonly LogTrimmerTask[];
  /** The size that the tailer last saw, if it follows the stream. This saves a system call. */
  readonly knownSize: (task: string, stream: OutputStreamName) => number | undefined;
  readonly log: Log;
  readonly metrics: Metrics;
}

export interface LogTrimmerTask {
  readonly taskId: string;
  /** Bytes kept of each stream. The default and the maximum is LOG_RETAINED_BYTES_MAX. */
  readonly keepBytes?: number;
}

const BLOCK_BYTES = 512;
/**
 * macOS has no `fallocate`, but its perl can call fcntl(2). 99 is F_PUNCHHOLE, which takes two
 * unused integers, an offset and a length.
 */
const MAC_PUNCH_HOLE =
  'my ($bytes, $path) = @ARGV; my $range = pack "IIqq", 0, 0, 0, $bytes; ' +
  'open(FILE, "+<", $path) && fcntl(FILE, 99, $range) or die "$!\\n"';

export class LogTrimmer {
  readonly #options: LogTrimmerOptions;
  #poller: Poller | undefined;

  constructor(options: LogTrimmerOptions) {
    this.#options = options;
  }

  /** Calls `poll` periodically until `close`. */
  start(): void {
    this.#poller = startPoller(
      () => LOG_TRIM_INTERVAL_MS,
      () => this.poll(),
    );
  }

  close(): void {
    this.#poller?.close();
  }

  /** Checks every output file once, and trims those that are too long. */
  async poll(): Promise<void> {
    for (const { taskId, keepBytes = LOG_RETAINED_BYTES_MAX } of this.#options.tasks()) {
      // Holes consist of whole blocks, so keep at least one.
      const limit = Math.max(FILE_HOLE_BLOCK_BYTES, Math.min(keepBytes, LOG_RETAINED_BYTES_MAX));
      for (const stream of OUTPUT_STREAMS) {
        if ((this.#options.knownSize(taskId, stream) ?? Infinity) <= limit) continue;
        await this.#trim(join(this.#options.directory, taskId, stream), limit);
      }
    }
  }

  async #trim(path: string, limit: number): Promise<void> {
    const { log, metrics } = this.#options;
    const found = await fs.stat(path).catch(() => undefined);
    if (found === undefined) return;
    // Count allocated bytes, which exclude earlier holes.
    const allocated = Math.min(found.size, found.blocks * BLOCK_BYTES);
    const slack = Math.min(LOG_SLACK_BYTES, limit);
    if (allocated <= limit + slack) return;
    const blocks = Math.floor((found.size - limit) / FILE_HOLE_BLOCK_BYTES);
    const failed = await punchHole(path, blocks * FILE_HOLE_BLOCK_BYTES);
    metrics.count("skein_log_bytes_dropped_total", allocated - limit);
    if (failed === undefined) return;
    log.write("warn", "cannot punch a hole; truncating the output", { path, reason: failed });
    await fs.truncate(path, 0).catch((error: unknown) => {
      log.write("error", "cannot truncate the output", { path, error: String(error) });
    });
  }
}

/** Resolves with an error, or with undefined on success. */
function punchHole(path: string, bytes: number): Promise<string | undefined> {
  const [program, ...args] =
    process.platform === "darwin"
      ? ["/usr/bin/perl", "-e", MAC_PUNCH_HOLE]
      : ["fallocate", "--punch-hole", "--offset", "0", "--length"];
  return new Promise((resolve) => {
    execFile(program, [...args, String(bytes), path], (error, _out, err) => {
      resolve(error === null ? undefined : err.trim() || error.message);
    });
  });
}
