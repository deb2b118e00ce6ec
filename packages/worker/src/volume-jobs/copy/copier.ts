/** The agent's side of the copy process: it starts one for each call, and pauses for it. */
import type { ChildProcess } from "node:child_process";
import { createHash } from "node:crypto";
import { existsSync, promises as fs } from "node:fs";
import { join, resolve } from "node:path";
import { createInterface } from "node:readline";
import { type Duplex, finished, type Readable, type Writable } from "node:stream";
import { fileURLToPath } from "node:url";
import { errorMessage } from "@skein/common/error-message";
import { tryParseJson } from "@skein/common/json";
import { validateVolumeName } from "@skein/common/model/volume-name";
import { fail, ok, type Result } from "@skein/common/result";
import { DISK_FULL_REASON, isDiskFullError } from "@skein/common/system/fs/no-space";
import { removeTree } from "@skein/common/system/fs/remove-tree";
import {
  type BackgroundOptions,
  explainMemoryKill,
  setUrgent,
  startBackground,
} from "@skein/common/system/process/background";
import { findBootId } from "@skein/common/system/process/boot-id";
import type { Pause } from "../interfaces.ts";
import type { CaptureRequest, CopyOptions, PatchSummary, VolumeCopier } from "./interfaces.ts";
import { type CopyMessage, type CopyOrder, FD, type PauseAnswer } from "./protocol.ts";
import { confineNode, getCopyEnvironment, type VisiblePath } from "./sandbox.ts";

export interface VolumeCopierDeps {
  /** The bundle `volume-copy.mjs`. */
  readonly program: URL;
  readonly wall: () => number;
}

/** V8 would otherwise let garbage grow to several times the index. */
const NODE_FLAGS = ["--max-semi-space-size=4", "--heap-growing-percent=30"];
/** How long a process waits for one that a previous agent left in the same directory. */
const LOCK_WAIT_SECONDS = 120;

interface Run extends CopyOptions {
  readonly order: CopyOrder;
  readonly visible?: readonly VisiblePath[];
  readonly patchIn?: string | Readable;
  readonly patchOut?: Writable;
  readonly indexIn?: string | undefined;
  readonly indexOut?: string | undefined;
  readonly pauses?: Pauses;
}

export function createVolumeCopier(deps: VolumeCopierDeps): VolumeCopier {
  const program = fileURLToPath(deps.program);
  const apply = (patchIn: string | Readable, path: string, reserveBytes = 0): Run => {
    const [directory, isStream] = [resolve(path), typeof patchIn !== "string"];
    const isRealRoot = process.getuid?.() === 0;
    const order = { kind: "apply", directory, isStream, reserveBytes, isRealRoot } as const;
    return { order, patchIn, visible: [{ path: directory, access: "rw" }] };
  };
  return {
    emptyDigest: createHash("sha256").digest("hex"),
    capture: (request) => capture(program, request, new Pauses(request, deps.wall)),
    verifyPatch: (patchIn, options) =>
      run(program, { ...options, order: { kind: "verify-patch" }, patchIn }),
    applyPatch: (patch, directory, options) =>
      run(program, { ...options, ...apply(patch, directory) }),
    applyStream: (patch, directory, options) =>
      run(program, { ...options, ...apply(patch, directory, options?.reserveBytes) }),
    buildIndex: (path, indexOut, options) => {
      const order = { kind: "build-index", directory: resolve(path) } as const;
      const visible = [{ path: order.directory, access: "ro" }] as const;
      return run(program, { ...options, order, indexOut, visible });
    },
    verifyIndex: (indexIn, options) =>
      run(program, { ...options, order: { kind: "verify-index" }, indexIn }),
  };
}

async function capture(
  program: string,
  request: CaptureRequest,
  pauses: Pauses,
): ReturnType<VolumeCopier["capture"]> {
  const { volumes, mode, index: indexIn, nextIndex: indexOut, reserveBytes, maxPauseMs } = request;
  const [root, workDirectory] = [resolve(request.root), resolve(request.workDirectory)];
  const missing = volumes.find(
    (name) => validateVolumeName(name) !== undefined || !existsSync(join(root, name)),
  );
  if (missing !== undefined) return fail(`volume ${missing} has no directory on this node`);
  const visible: VisiblePath[] = volumes.map((name) => ({ path: join(root, name), access: "ro" }));
  const order: CopyOrder = {
    ...{ kind: "capture", root, volumes, mode, workDirectory, reserveBytes, maxPauseMs },
    hasIndex: indexIn !== undefined,
    writesIndex: indexOut !== undefined,
    readsAll: request.readsAll === true,
    bootId: findBootId(),
  };
  const removeWork = (): Promise<void> => removeTree(workDirectory);
  try {
    if (mode !== "final") {
      await removeWork();
      await fs.mkdir(workDirectory, { recursive: true, mode: 0o700 });
      visible.push({ path: workDirectory, access: "rw" });
    }
    const files = { indexIn, indexOut, patchOut: request.output };
    const done = await run<PatchSummary>(program, { ...request, ...files, order, visible, pauses });
    if (!done.ok) return done;
    return ok({ ...done.value, takenAt: pauses.lastAt, pauseMs: Math.round(pauses.totalMs) });
  } catch (error) {
    return fail(explain(errorMessage(error)));
  } finally {
    await removeWork().catch(() => undefined);
  }
}

/** The pauses of one capture. Its calls run in order, and never reject. */
class Pauses {
  /** When the last pause began, or else the capture. */
  lastAt: number;
  totalMs = 0;
  readonly #request: CaptureRequest;
  readonly #wall: () => number;
  #current: Pause | undefined;
  #last: Promise<unknown> = Promise.resolve();

  constructor(request: CaptureRequest, wall: () => number) {
    this.#request = request;
    this.#wall = wall;
    this.lastAt = wall();
  }

  /** `child` is urgent while the tasks are frozen. Both changes are made outside the pause. */
  answer(kind: "freeze" | "thaw", child?: ChildProcess): Promise<PauseAnswer> {
    const answer = this.#last
      .then(() => (kind === "freeze" ? this.#freeze(child) : this.#thaw()))
      .catch((error: unknown) => fail(errorMessage(error)))
      .finally(() => child && !this.#current && setUrgent(child, false));
    this.#last = answer;
    return answer;
  }

  async #freeze(child?: ChildProcess): Promise<PauseAnswer> {
    if (child) await setUrgent(child, true);
    const frozen = await this.#request.freeze(this.#request.maxPauseMs);
    if (!frozen.ok) return frozen;
    this.#current = frozen.value;
    this.lastAt = this.#wall();
    return ok([...(frozen.value.unsettled ?? [])].map(Number));
  }

  async #thaw(): Promise<PauseAnswer> {
    const pause = this.#current;
    this.#current = undefined;
    const thawed = (await pause?.thaw()) ?? ok(0);
    this.totalMs += thawed.ok ? thawed.value : this.#wall() - this.lastAt;
    return thawed.ok ? ok([]) : thawed;
  }
}

async function run<T>(program: string, job: Run): Promise<Result<T, string>> {
  const opened: fs.FileHandle[] = [];
  const open = async (path: string | undefined, flags: string): Promise<number | "ignore"> => {
    if (path === undefined) return "ignore";
    const file = await fs.open(path, flags, 0o600);
    opened.push(file);
    return file.fd;
  };
  try {
    const { order, patchIn, visible = [] } = job;
    const stdio: BackgroundOptions["stdio"] = [
      typeof patchIn === "object" ? "pipe" : await open(patchIn, "r"),
      job.patchOut === undefined ? "ignore" : "pipe",
      ...(["pipe", "pipe"] as const),
      await open(job.indexIn, "r"),
      await open(job.indexOut, "w"),
    ];
    let [command, args] = await confineNode(
      [...NODE_FLAGS, program, JSON.stringify(order)],
      [{ path: program, access: "ro" }, ...visible],
    );
    if ("directory" in order) {
      await fs.access(order.directory);
      const lock = ["--no-fork", "--wait", String(LOCK_WAIT_SECONDS), order.directory];
      [command, args] = ["flock", [...lock, command, ...args]];
    }
    const child = startBackground([command, args], {
      stdio,
      env: getCopyEnvironment(),
      isUrgent: order.kind === "capture" ? order.mode === "final" : job.isUrgent,
      canBecomeUrgent: order.kind === "capture",
    });
    const result = await supervise(child, job);
    return result.ok ? ok(result.value as T) : fail(explain(result.error));
  } catch (error) {
    return fail(explain(errorMessage(error)));
  } finally {
    await job.pauses?.answer("thaw");
    await Promise.all(opened.map((file) => file.close()));
  }
}

/** Resolves when the process has ended, and all its output is passed on. */
async function supervise(child: ChildProcess, job: Run): Promise<Result<unknown, string>> {
  const { patchIn, patchOut, signal } = job;
  let result: Result<unknown, string> | undefined;
  let stopped: string | undefined;
  let stderr = "";
  const stop = (reason: string): void => {
    stopped ??= reason;
    child.kill("SIGKILL");
    child.stdout?.destroy();
  };
  const cancel = (): void => stop("the copy was cancelled");
  const onBroken = (error?: Error | null): void =>
    stop(`the transfer was interrupted${error ? ` (${error.message})` : ""}`);
  const closed = new Promise((done) => child.on("close", done));
  child.on("error", (error) => stop(`the copy process did not start: ${error.message}`));
  // A process that dies in a pause must not leave the tasks frozen until its output is read.
  child.on("exit", () => void job.pauses?.answer("thaw"));
  child.stderr?.on("data", (chunk: Buffer) => {
    stderr = (stderr + chunk.toString()).slice(0, 500);
  });
  const control = child.stdio[FD.control] as Duplex;
  const lines = createInterface({ input: control });
  for (const emitter of [control, lines, child.stdin]) emitter?.on("error", () => undefined);
  lines.on("line", (line) => {
    const message = tryParseJson(line) as CopyMessage | undefined;
    if (message?.kind === "result") result = message.result;
    else if (message?.kind === "progress") job.onProgress?.(message.bytes);
    else if (message !== undefined)
      void job.pauses
        ?.answer(message.kind, child)
        .then((it) => control.write(`${JSON.stringify(it)}\n`));
  });
  const cleanups = [() => signal?.removeEventListener("abort", cancel)];
  if (patchOut !== undefined) {
    child.stdout?.pipe(patchOut, { end: false });
    cleanups.push(finished(patchOut, { readable: false }, onBroken));
  }
  if (typeof patchIn === "object" && child.stdin !== null) {
    patchIn.pipe(child.stdin);
    cleanups.push(finished(patchIn, { writable: false }, (error) => error && onBroken(error)));
  }
  if (signal?.aborted) cancel();
  signal?.addEventListener("abort", cancel);
  await closed;
  for (const cleanup of cleanups) cleanup();
  if (stopped !== undefined) return fail(stopped);
  const end = stderr.trim() || `it ended with ${child.signalCode ?? `code ${child.exitCode}`}`;
  return result ?? fail(`the copy process failed: ${explainMemoryKill(child) ?? end}`);
}

function explain(error: string): string {
  const isFull = isDiskFullError(error) || error.includes("No space left on device");
  return isFull ? `${DISK_FULL_REASON}; free space there` : error;
}
