/** `skein exec`: runs a program in a task's directory and environment. */
import type { Socket } from "node:net";
import { containerId } from "@skein/common/api/container";
import type { ApiTask } from "@skein/common/api/objects";
import type { TaskId } from "@skein/common/ids";
import type { ApiClient } from "../../api/client.ts";
import { textAt } from "../../api/json-path.ts";
import { tryCallRoute } from "../../api/typed-call.ts";
import type { SkeinCommand } from "../shared/command.ts";
import { pickRunningTasks } from "../shared/pick-task.ts";
import {
  callRoute,
  connectApi,
  getServiceName,
  listTasks,
  toCommandError,
} from "../shared/requests.ts";
import { CommandError, type GlobalFlags } from "../shared/target.ts";

const CREATE_EXEC = "POST /containers/{id}/exec";
/** How long a task's node may take to answer, while a task on another node is left to try. */
const NODE_ANSWER_MS = 3000;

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
  const tasks = await listServiceTasks(api, task, what);
  const id = tasks
    ? await createInTasks(api, tasks, { name: task, body, what })
    : (await callRoute(api, CREATE_EXEC, what, { id: task, body })).Id;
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

/** Returns the tasks to try for a service's name, and undefined for any other name. */
async function listServiceTasks(
  api: ApiClient,
  name: string,
  what: string,
): Promise<readonly ApiTask[] | undefined> {
  const service = await tryCallRoute(api, "GET /services/{id}", { id: name });
  if (!service.ok || getServiceName(service.value) !== name) return undefined;
  // A standalone container with exactly this name takes precedence.
  const path = `/containers/${encodeURIComponent(name)}/json`;
  const container = await api.call({ method: "GET", path });
  if (container.ok && textAt(container.value, "Name") === `/${name}`) return undefined;
  const tasks = await listTasks(api, [`service=${service.value.ID}`], what);
  return pickRunningTasks(tasks, await callRoute(api, "GET /nodes", what));
}

/**
 * Returns the exec's id. A dead node is listed as ready for some seconds, so the tasks are tried in
 * turn. That is safe, because an exec runs nothing until it is started.
 */
export async function createInTasks(
  api: ApiClient,
  candidates: readonly ApiTask[],
  { name, body, what }: { readonly name: string; readonly body: object; readonly what: string },
): Promise<string> {
  let tasks = candidates;
  for (let [task] = tasks; task !== undefined; [task] = tasks) {
    const { ID, NodeID } = task;
    const elsewhere = tasks.filter((other) => other.NodeID !== NodeID);
    const limit = elsewhere.length > 0 && { signal: AbortSignal.timeout(NODE_ANSWER_MS) };
    const id = containerId(ID as TaskId);
    const created = await tryCallRoute(api, CREATE_EXEC, { id, body, ...limit });
    if (created.ok) return created.value.Id;

    // The task is gone, has ended or is paused. Any other failure holds for its whole node.
    tasks = [404, 409].includes(created.error.status) ? tasks.slice(1) : elsewhere;
    if (tasks.length === 0) throw toCommandError(created.error, what);
  }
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
