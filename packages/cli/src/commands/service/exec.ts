/** `skein exec`: runs a program in a task's directory and environment. */
import type { Socket } from "node:net";
import { containerId } from "@skein/common/api/container";
import type { TaskId } from "@skein/common/ids";
import type { ApiClient } from "../../api/client.ts";
import { textAt } from "../../api/json-path.ts";
import { tryCallRoute } from "../../api/typed-call.ts";
import { compareNames } from "../../output/order.ts";
import type { SkeinCommand } from "../shared/command.ts";
import {
  callRoute,
  connectApi,
  getServiceName,
  getTaskSlot,
  listTasks,
  toCommandError,
} from "../shared/requests.ts";
import { CommandError, type GlobalFlags } from "../shared/target.ts";

interface ExecFlags extends GlobalFlags {
  readonly interactive?: boolean;
  readonly tty?: boolean;
}

export function addExecCommand(program: SkeinCommand): void {
  program
    .subcommand("exec <task> <command...>", "Run a command in a running task")
    .option("-i, --interactive", "Attach standard input. Without -t, do not allocate a pseudo-TTY")
    .option("-t, --tty", "Allocate a pseudo-TTY if run in a terminal (default without -i)")
    .passThroughOptions()
    .examples("skein exec -it web sh", "skein exec web.1 ls -l")
    .run(exec);
}

async function exec(task: string, args: readonly string[], flags: ExecFlags): Promise<void> {
  const what = `run ${args[0] ?? ""} in ${task}`;
  const api = await connectApi(flags, what);
  const { stdin, stdout } = process;
  const isTerminal = stdin.isTTY === true && stdout.isTTY === true;
  const Tty = isTerminal && (flags.tty === true || flags.interactive !== true);
  const attached = { AttachStdin: true, AttachStdout: true, AttachStderr: true };
  const size = Tty ? { ConsoleSize: [stdout.rows, stdout.columns] } : {};
  const body = { ...attached, ...size, Tty, Cmd: args };
  const target = await resolveTarget(api, task, what);
  const { Id: id } = await callRoute(api, "POST /containers/{id}/exec", what, { id: target, body });
  const opened = await api.connect(`/exec/${id}/start`, { Detach: false, Tty, ...size });
  if (!opened.ok) throw toCommandError(opened.error, what);
  if (Tty) stdin.setRawMode(true);
  stdin.pipe(opened.value);
  try {
    await copyOutput(opened.value, Tty);
  } finally {
    if (Tty) stdin.setRawMode(false);
    stdin.unpipe().destroy();
  }
  const ended = await callRoute(api, "GET /exec/{id}/json", what, { id });
  process.exitCode = ended.ExitCode ?? 0;
}

/**
 * Maps a service's name to its first running task, on a ready node if there is one. Any other name
 * is returned unchanged.
 */
async function resolveTarget(api: ApiClient, name: string, what: string): Promise<string> {
  const service = await tryCallRoute(api, "GET /services/{id}", { id: name });
  if (!service.ok || getServiceName(service.value) !== name) return name;
  // A standalone container with exactly this name takes precedence.
  const path = `/containers/${encodeURIComponent(name)}/json`;
  const container = await api.call({ method: "GET", path });
  if (container.ok && textAt(container.value, "Name") === `/${name}`) return name;
  const running = (await listTasks(api, [`service=${service.value.ID}`], what))
    .filter((task) => task.Status.State === "running" && task.DesiredState !== "shutdown")
    .sort((a, b) => compareNames(getTaskSlot(a), getTaskSlot(b)));
  // A task that waits with its volume on a lost node keeps its last state, "running".
  const nodes = await callRoute(api, "GET /nodes", what);
  const ready = new Set(nodes.filter(({ Status }) => Status.State === "ready").map(({ ID }) => ID));
  const first = running.find(({ NodeID = "" }) => ready.has(NodeID)) ?? running[0];
  if (first !== undefined) return containerId(first.ID as TaskId);
  throw new CommandError(`Cannot ${what}: the service has no running task\nRun: skein ps ${name}`);
}

const HEADER_BYTES = 8;
const STDERR = 2;

/** A terminal's output is raw. Other output comes in Docker's frames: stream, length, data. */
async function copyOutput(socket: Socket, isRaw: boolean): Promise<void> {
  let pending: Buffer = Buffer.alloc(0);
  for await (const chunk of socket) {
    // A socket without an encoding gives buffers.
    if (isRaw) process.stdout.write(chunk as Buffer);
    else pending = writeFrames(Buffer.concat([pending, chunk as Buffer]));
  }
}

/** Writes all complete frames and returns the remaining bytes. */
function writeFrames(bytes: Buffer): Buffer {
  let rest = bytes;
  while (rest.length >= HEADER_BYTES) {
    const end = HEADER_BYTES + rest.readUInt32BE(4);
    if (rest.length < end) break;
    const to = rest[0] === STDERR ? process.stderr : process.stdout;
    to.write(rest.subarray(HEADER_BYTES, end));
    rest = rest.subarray(end);
  }
  return rest;
}
