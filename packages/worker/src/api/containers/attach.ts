/** `docker attach`: streams a container's output, and forwards input if it accepts any. */

import { once } from "node:events";
import {
  closeSync,
  constants,
  promises as fs,
  fstatSync,
  mkdirSync,
  openSync,
  watch,
} from "node:fs";
import { Socket } from "node:net";
import { dirname, join } from "node:path";
import type { Duplex, Writable } from "node:stream";
import { finished } from "node:stream/promises";
import { setTimeout as sleep } from "node:timers/promises";
import { containerState, isStandalone } from "@skein/common/api/container";
import type { LogQuery } from "@skein/common/api/log-frame";
import {
  encodeStreamFrame,
  formatLogGap,
  getStreamContentType,
  RAW_STREAM_TYPE,
} from "@skein/common/api/log-frame";
import type { TaskId } from "@skein/common/ids";
import { onceClosed } from "@skein/common/system/http/disconnect";
import { ApiException, type Reply, SENT_REPLY } from "@skein/common/system/http/reply";
import type { RouteRequest } from "@skein/common/system/http/router";
import { hasQueryFlag, hijackConnection, requireBody } from "@skein/common/system/http/router";
import { HIJACK_PAUSE_MS, LOG_READ_BYTES } from "../../limits.ts";
import { FILE_HOLE_BLOCK_BYTES, isFileHole } from "../../logs/log-start.ts";
import type { ContainerDeps, LocalContainer } from "../deps.ts";
import { DetachKeyScanner, requireDetachKeys } from "../exec/detach-keys.ts";
import { streamLogLines } from "./logs.ts";
import { getContainer, isRunning, requireContainer, waitForTasks } from "./lookup.ts";

export async function attachContainer(
  deps: ContainerDeps,
  request: RouteRequest,
  attached: AttachedClients,
): Promise<Reply> {
  const container = requireContainer(deps, request.subject);
  const query = requireAttachQuery(request);
  const keys = requireDetachKeys(request.query.get("detachKeys") ?? "");
  // dockerode repeats its options as a body, which is not meant as input.
  if (request.incoming.headers["content-length"] !== undefined) await requireBody(request);
  const tty = container.spec.process.tty === true;
  // Tasks without a terminal are read line by line: only that reader follows log rotation.
  const sources = tty || isStandalone(container) ? openOutputs(deps, container, query) : undefined;
  const io = hijackConnection(
    request,
    tty ? RAW_STREAM_TYPE : getStreamContentType(request.apiVersion),
  );
  const closed = new AbortController();
  io.on("error", () => io.destroy());
  onceClosed(io, () => closed.abort());
  attached.add(container.taskId, io);
  const withStdin = hasQueryFlag(request, "stdin");
  const startInput = () =>
    void (withStdin ? forwardInput(deps, io, { container, tty, keys }) : io.resume());
  const release = deps.standalone.output.hold(container.taskId);
  try {
    await sleep(HIJACK_PAUSE_MS);
    if (sources === undefined) streamLogLines(deps, io, { container, query }, startInput);
    else {
      startInput();
      await Promise.all(sources.map((source) => followRawOutput(source, io, closed.signal)));
      io.end();
    }
  } catch {
    io.destroy(); // The client or the container is gone.
  } finally {
    release();
  }
  return SENT_REPLY;
}

function requireAttachQuery(request: RouteRequest): LogQuery {
  const flag = (name: string): boolean => hasQueryFlag(request, name);
  if (!flag("stream") && !flag("logs")) {
    const message = "Bad parameters: either the stream or the logs parameter must be set";
    throw new ApiException(400, "bad-request", message);
  }
  return {
    follow: flag("stream"),
    stdout: flag("stdout"),
    stderr: flag("stderr"),
    details: false,
    timestamps: false,
    tail: flag("logs") ? undefined : 0,
    since: undefined,
    until: undefined,
  };
}

/** Call this before responding to the client, which may start the container at once. */
function openOutputs(
  deps: ContainerDeps,
  container: LocalContainer,
  query: LogQuery,
): readonly RawOutputSource[] {
  const { taskId, spec, status } = container;
  const standalone = deps.standalone.task(taskId);
  const endsBefore = standalone?.exitCount;
  const withLogs = query.tail === undefined;
  // Without `logs`, a client of a stopped container waits for its next run: `docker start -a`.
  const follows = query.follow && !(withLogs && containerState(status) === "exited");
  const mayWrite = (): boolean => {
    if (!follows) return false;
    if (standalone !== undefined)
      return deps.standalone.has(taskId) && standalone.exitCount === endsBefore;
    const now = getContainer(deps, taskId);
    return now !== undefined && isRunning(now);
  };
  return (["stdout", "stderr"] as const).map((name) => {
    const path = join(deps.engine.directory(taskId), name);
    const size = ensureOutputFile(path);
    const frame = (bytes: Uint8Array, stream = name): Uint8Array => {
      if (!query[name]) return Buffer.alloc(0);
      return spec.process.tty === true ? bytes : encodeStreamFrame(stream, bytes);
    };
    return { path, from: withLogs ? 0 : size, frame, mayWrite, watch: deps.worker.watchTasks };
  });
}

interface InputOptions {
  readonly container: LocalContainer;
  readonly tty: boolean;
  readonly keys: readonly number[];
}

/**
 * Forwards the client's input once the program has started. When the input ends, a standalone
 * container's stdin is closed. A task's stdin stays open, because another client may attach.
 */
async function forwardInput(
  deps: ContainerDeps,
  io: Duplex,
  { container, tty, keys }: InputOptions,
) {
  const closed = new AbortController();
  onceClosed(io, () => closed.abort());
  if (!tty && container.spec.process.stdin !== true) return void io.resume();
  const standalone = deps.standalone.task(container.taskId);
  const input = isStandalone(container)
    ? await waitForTasks(
        deps,
        () => (standalone?.isRunning === true ? standalone.input : undefined),
        closed.signal,
      )
    : openInput(deps, container);
  if (input === undefined) return void io.resume();
  if (!isStandalone(container)) onceClosed(io, () => input.destroy());
  if (!tty) return void io.pipe(input);
  const scanner = new DetachKeyScanner(keys);
  io.on("data", (chunk: Buffer) => {
    const { pass, detached } = scanner.scan(chunk);
    if (!input.write(pass)) {
      io.pause();
      input.once("drain", () => io.resume());
    }
    if (detached) io.end();
  });
}

/** Returns undefined if the task takes no input or has ended. */
function openInput({ engine }: ContainerDeps, { taskId, spec }: LocalContainer) {
  const { tty, stdin } = spec.process;
  if (tty !== true && stdin !== true) return undefined;
  try {
    // With O_NONBLOCK, opening a pipe that has no reader fails instead of blocking.
    const flags = constants.O_WRONLY | constants.O_NONBLOCK;
    const fd = openSync(join(engine.directory(taskId), "stdin"), flags);
    const socket = new Socket({ fd, readable: false, writable: true });
    socket.on("error", () => undefined); // EPIPE: the program has ended.
    return socket;
  } catch {
    return undefined;
  }
}

/** How long a `wait` request lets attached clients read a container's last output. */
const ATTACH_DRAIN_MS = 2000;

/** As in Docker, `wait` responds only after attached clients have all the output. */
export class AttachedClients {
  readonly #open = new Map<Writable, TaskId>();

  add(taskId: TaskId, client: Writable): void {
    this.#open.set(client, taskId);
    onceClosed(client, () => this.#open.delete(client));
  }

  async drained(taskId: TaskId): Promise<void> {
    const options = { readable: false, signal: AbortSignal.timeout(ATTACH_DRAIN_MS) };
    const clients = [...this.#open].filter(([, id]) => id === taskId);
    await Promise.allSettled(clients.map(([client]) => finished(client, options)));
  }
}

interface RawOutputSource {
  readonly path: string;
  readonly from: number;
  readonly frame: (bytes: Uint8Array, stream?: "stderr") => Uint8Array;
  readonly mayWrite: () => boolean;
  /** Calls the listener when the result of `mayWrite` may have changed. */
  readonly watch: (listener: () => void) => { cancel(): void };
}

/** Returns the file's size. Creates it if needed, so it can be watched before the first start. */
function ensureOutputFile(path: string): number {
  mkdirSync(dirname(path), { recursive: true, mode: 0o700 });
  const fd = openSync(path, "a", 0o600);
  const { size } = fstatSync(fd);
  closeSync(fd);
  return size;
}

/** The zeros are still sent: on a compressing file system, a program's own can look trimmed. */
const GAP_CAUSE = "output was dropped before it was read, and zeros take its place";
const STAT_BLOCK_BYTES = 512;

/** Trimmed output is a hole at the front of the file, and takes no space. */
async function isTrimmed(file: fs.FileHandle, position: number): Promise<boolean> {
  const { size, blocks } = await file.stat();
  if (position >= size - blocks * STAT_BLOCK_BYTES) return false;
  const { buffer } = await file.read({ buffer: Buffer.alloc(FILE_HOLE_BLOCK_BYTES), position: 0 });
  return isFileHole(buffer);
}

/** Resolves when all output has been forwarded, or when `signal` reports the reader gone. */
export async function followRawOutput(
  source: RawOutputSource,
  io: Writable,
  signal: AbortSignal,
): Promise<void> {
  let wake = (): void => undefined;
  let position = source.from;
  let wasInGap = false;
  const watcher = watch(source.path, () => wake());
  const changes = source.watch(() => wake());
  signal.addEventListener("abort", () => wake());
  const buffer = Buffer.allocUnsafe(LOG_READ_BYTES);
  let file: fs.FileHandle | undefined;
  try {
    file = await fs.open(source.path, "r");
    while (!signal.aborted) {
      const woken = new Promise<void>((resolve) => {
        wake = resolve;
      });
      // Check before reading, so that the last read gets everything written up to the exit.
      const isFinished = !source.mayWrite();
      const { bytesRead } = await file.read(buffer, 0, buffer.length, position);
      const bytes = Buffer.from(buffer.subarray(0, bytesRead));
      const isInGap = isFileHole(bytes) && (await isTrimmed(file, position));
      position += bytesRead;
      if (!io.writable || (bytesRead === 0 && isFinished)) return;

      if (isInGap && !wasInGap) io.write(source.frame(formatLogGap(GAP_CAUSE), "stderr"));
      wasInGap = isInGap;
      if (bytesRead === 0) await woken;
      else if (!io.write(source.frame(bytes))) await once(io, "drain", { signal });
    }
  } finally {
    watcher.close();
    changes.cancel();
    await file?.close();
  }
}
