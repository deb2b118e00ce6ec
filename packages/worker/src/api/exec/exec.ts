/** `docker exec`: runs a program inside a task and connects it to the client's raw connection. */

import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { constants } from "node:os";
import type { Duplex } from "node:stream";
import { setTimeout as sleep } from "node:timers/promises";
import { containerId } from "@skein/common/api/container";
import {
  encodeStreamFrame,
  getStreamContentType,
  RAW_STREAM_TYPE,
} from "@skein/common/api/log-frame";
import { fail, ok, type Result } from "@skein/common/result";
import { closeWhenClientLeaves, onceClosed } from "@skein/common/system/http/disconnect";
import {
  ApiException,
  empty,
  errorReply,
  orThrow,
  type Reply,
  SENT_REPLY,
  typedJson,
} from "@skein/common/system/http/reply";
import { hijackConnection, type RouteRequest, requireBody } from "@skein/common/system/http/router";
import { killProcessGroup } from "@skein/common/system/process/kill";
import { buildSpawnCommand } from "../../engine/process/launch.ts";
import { describeSystemError } from "../../engine/process/resolve.ts";
import { checkTerminalSupport } from "../../engine/process/terminal.ts";
import { HIJACK_PAUSE_MS } from "../../limits.ts";
import {
  getContainer,
  isRunning,
  requireContainer,
  requireRunningContainer,
} from "../containers/lookup.ts";
import type { ContainerDeps, LocalContainer } from "../deps.ts";
import { decodeGoBody, execStartShape } from "../request-shapes.ts";
import { DetachKeyScanner, parseDetachKeys, requireDetachKeys } from "./detach-keys.ts";
import type { ExecInstance, ExecRegistry } from "./registry.ts";
import type { ExecProgram, ExecSpec, TerminalSize } from "./spec.ts";
import { parseConsoleSize, parseExecSpec, resolveExec, toTerminalSize } from "./spec.ts";
import { openTerminal, resizeProcessTerminal } from "./terminal.ts";

/** Wait for an exec's last output after it exits: another process may hold the pipe open. */
const EXEC_DRAIN_MS = 2000;

export async function createExec(
  deps: ContainerDeps,
  request: RouteRequest,
  execs: ExecRegistry,
): Promise<Reply> {
  const { status, taskId } = requireRunningContainer(deps, request.subject);
  if (status.paused === true) {
    const message = `Container ${containerId(taskId)} is paused, unpause the container before exec`;
    return errorReply(409, "paused", message);
  }
  const spec = orThrow(parseExecSpec(await requireBody(request)));
  requireDetachKeys(spec.detachKeys);
  const missing = spec.tty ? checkTerminalSupport() : undefined;
  if (missing !== undefined) {
    return errorReply(501, "no-terminal", `Cannot execute with a terminal: ${missing}`);
  }
  return typedJson<"POST /containers/{id}/exec">({ Id: execs.create(taskId, spec).id }, 201);
}

const INVALID_SIZE = "h and w must be numbers from 1 to 65535";

function readTerminalSize({ query }: RouteRequest): TerminalSize | undefined {
  return toTerminalSize(Number(query.get("h") ?? ""), Number(query.get("w") ?? ""));
}

export async function resizeExec(request: RouteRequest, execs: ExecRegistry): Promise<Reply> {
  const { id, resize } = execs.require(request.subject);
  const size = readTerminalSize(request);
  if (size === undefined)
    return errorReply(400, "bad-request", `invalid terminal size: ${INVALID_SIZE}`);
  const error = resize === undefined ? "it has no terminal, or is not running" : await resize(size);
  if (error === undefined) return empty();
  return errorReply(409, "no-terminal", `Cannot resize exec ${id}: ${error}`);
}

export async function resizeContainer(deps: ContainerDeps, request: RouteRequest): Promise<Reply> {
  const { taskId, spec } = requireContainer(deps, request.subject);
  const reject = (reason: string): Reply =>
    errorReply(409, "no-terminal", `Cannot resize container ${request.subject}: ${reason}`);
  if (spec.process.tty !== true) return reject("it has no terminal");
  const size = readTerminalSize(request);
  if (size === undefined) return reject(INVALID_SIZE);
  const pids = (await deps.engine.members(taskId)).map(({ pid }) => pid);
  const error = await resizeProcessTerminal(pids, size);
  return error === undefined ? empty() : reject(error);
}

export async function startExec(
  deps: ContainerDeps,
  request: RouteRequest,
  execs: ExecRegistry,
): Promise<Reply> {
  const exec = execs.require(request.subject);
  const body = orThrow(decodeGoBody(execStartShape, await requireBody(request)));
  const container = markRunning(deps, exec);
  const size = parseConsoleSize(body.ConsoleSize) ?? exec.spec.size;
  const program = await resolveExec(deps, container, exec.spec).catch(toFailure);
  const start = async () =>
    program.ok
      ? deps.volumes.access.useTask<ChildProcess>(exec.taskId, "an exec", () =>
          run(exec, { ...program.value, size }).then(ok, toFailure),
        )
      : program;
  if (body.Detach === true) {
    const child = await start();
    if (!child.ok) return errorReply(400, "exec-failed", markStartFailed(exec, child.error));
    return empty();
  }
  // As in Docker, the start request decides on framing, even if the exec has a terminal.
  const isRaw = body.Tty === true;
  const io = hijackConnection(
    request,
    isRaw ? RAW_STREAM_TYPE : getStreamContentType(request.apiVersion),
  );
  io.on("error", () => undefined);
  await sleep(HIJACK_PAUSE_MS);
  const child = await start();
  if (child.ok) connect(exec, io, child.value, isRaw);
  else {
    // The connection is already hijacked, so the error is sent as output, as in Docker.
    const text = Buffer.from(`${markStartFailed(exec, child.error)}\r\n`);
    io.end(isRaw ? text : encodeStreamFrame("stdout", text));
  }
  return SENT_REPLY;
}

/** Marks the exec as running, and returns its container. An exec can be started only once. */
function markRunning(deps: ContainerDeps, exec: ExecInstance): LocalContainer {
  if (exec.state !== "created") {
    const what = exec.state === "running" ? "is already running" : "has already run";
    throw new ApiException(409, "exec-started", `exec command ${exec.id} ${what}`);
  }
  const container = getContainer(deps, exec.taskId);
  if (container === undefined || !isRunning(container)) {
    throw new ApiException(409, "not-running", `the container of exec ${exec.id} is not running`);
  }
  exec.state = "running";
  return container;
}

/** Sets a shell's exit code (127: not found, 126: not executable), and returns the message. */
function markStartFailed(exec: ExecInstance, reason: string): string {
  exec.state = "ended";
  // The reason is in the words of crun or of Docker.
  exec.exitCode = /not found|no such file/.test(reason) ? 127 : 126;
  return `exec failed: ${reason}`;
}

type SizedProgram = ExecProgram & { readonly size: ExecSpec["size"] };

function toFailure(error: unknown): Result<never, string> {
  return fail(describeSystemError(error));
}

/** Rejects if the node cannot start the process. */
async function run(exec: ExecInstance, program: SizedProgram): Promise<ChildProcess> {
  const child = exec.spec.tty ? runInTerminal(exec, program) : runWithPipes(program);
  if (child.pid === undefined) throw (await once(child, "error"))[0];
  exec.pid = child.pid;
  child.on("exit", (code, signal) => {
    exec.state = "ended";
    exec.exitCode = code ?? 128 + constants.signals[signal ?? "SIGKILL"];
    delete exec.resize;
  });
  for (const stream of child.stdio) stream?.on("error", () => undefined); // EPIPE: it ended.
  // A terminal would show the end of input as a character, so its input stays open.
  if (!exec.spec.stdin && !exec.spec.tty) child.stdin?.end();
  return child;
}

function runInTerminal(exec: ExecInstance, program: SizedProgram): ChildProcess {
  const terminal = openTerminal(program, program.size);
  exec.resize = async (size) => {
    const done = await terminal.resize(size);
    return done.ok ? undefined : done.error;
  };
  return terminal.child;
}

function runWithPipes(program: SizedProgram): ChildProcess {
  const { file, args, options } = buildSpawnCommand(program, program.entrance);
  return spawn(file, args, {
    ...options,
    detached: true,
    stdio: ["pipe", "pipe", "pipe"],
  });
}

/** Copies both ways until the program has ended and its output is out, or the client detaches. */
function connect(exec: ExecInstance, io: Duplex, child: ChildProcess, isRaw: boolean): void {
  const { spec } = exec;
  const frame = (name: "stdout" | "stderr") => (chunk: Buffer) =>
    isRaw ? chunk : encodeStreamFrame(name, chunk);
  if (spec.stdout) copyOut(child.stdout, io, frame("stdout"));
  else child.stdout?.resume();
  if (spec.stderr) copyOut(child.stderr, io, frame("stderr"));
  else child.stderr?.resume();
  if (spec.stdin) copyIn(exec, io, child);
  else io.resume();
  const finish = (): void => {
    if (!io.writableEnded) io.end();
  };
  child.on("close", finish);
  child.on("error", finish);
  // Its children may hold the output open, but the client waits only for the program itself.
  child.on("exit", () => setTimeout(finish, EXEC_DRAIN_MS).unref());
  if (spec.tty) closeWhenClientLeaves(io);
  onceClosed(io, () => {
    // An interactive terminal hangs up. Any other program runs on, as in Docker.
    if (exec.state === "running" && spec.tty && spec.stdin && !detached.has(exec)) hangUp(child);
    child.stdout?.resume();
    child.stderr?.resume();
    if (!spec.tty) child.stdin?.end();
  });
}

const detached = new WeakSet<ExecInstance>();

function hangUp(child: ChildProcess): void {
  // `script` leads a process group, and blocks SIGHUP. Its end closes the terminal, and the kernel
  // then sends that signal to the program.
  if (child.pid !== undefined) killProcessGroup(child.pid, "SIGKILL");
}

function copyOut(
  from: ChildProcess["stdout"],
  io: Duplex,
  frame: (chunk: Buffer) => Uint8Array,
): void {
  from?.on("data", (chunk: Buffer) => {
    if (io.writableEnded || io.destroyed) return;
    if (io.write(frame(chunk))) return;
    from.pause();
    io.once("drain", () => from.resume());
  });
}

function copyIn(exec: ExecInstance, io: Duplex, child: ChildProcess): void {
  const { stdin } = child;
  if (stdin === null) return;
  if (!exec.spec.tty) {
    io.pipe(stdin);
    return;
  }
  const scanner = new DetachKeyScanner(parseDetachKeys(exec.spec.detachKeys) ?? []);
  io.on("data", (chunk: Buffer) => {
    const { pass, detached: isDetached } = scanner.scan(chunk);
    if (!stdin.write(pass)) {
      io.pause();
      stdin.once("drain", () => io.resume());
    }
    if (!isDetached) return;
    detached.add(exec);
    io.end();
  });
  if (io.readableEnded) stdin.end();
  io.on("end", () => {
    if (!detached.has(exec)) stdin.end();
  });
}
