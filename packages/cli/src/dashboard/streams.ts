/** Streams that stay open until a page closes them: followed logs, and terminals in tasks. */
import { setTimeout as sleep } from "node:timers/promises";
import { containerId } from "@skein/common/api/container";
import { taskId } from "@skein/common/ids";
import type { DashboardCalls, StreamInput, TerminalDimensions } from "@skein/dashboard/calls";
import { encodeLogViewLine } from "@skein/dashboard/model/log-lines";
import { stripTerminalEscapes } from "@skein/dashboard/model/terminal";
import { numberAt, textAt } from "../api/json-path.ts";
import { STREAM_RETRY_MS } from "../api/limits.ts";
import type { TaskLogLine } from "../api/log-frames.ts";
import { streamLogs } from "../commands/service/logs.ts";
import { callApi } from "../commands/shared/requests.ts";
import { CommandError } from "../commands/shared/target.ts";
import { DASHBOARD_READ_TIMEOUT_MS } from "./limits.ts";
import type { ClusterWatch } from "./watch.ts";

export interface DashboardStream {
  write(input: StreamInput): void;
  close(): void;
  readonly ended: Promise<void>;
}

export interface DashboardStreamOptions {
  readonly watch: ClusterWatch;
  /** Resolves when the page can take more. */
  readonly send: (text: string) => Promise<void>;
}

const LOG_TAIL = 200;
/** A browser accepts output faster than it can draw it, so each stream is limited to this rate. */
const STREAM_CHARACTERS_PER_MS = 4000;
const STREAM_PAUSE_MS = 20;

function limitRate(send: DashboardStreamOptions["send"]): DashboardStreamOptions["send"] {
  let characters = 0;
  return async (text) => {
    await send(text);
    characters += text.length;
    if (characters < STREAM_CHARACTERS_PER_MS * STREAM_PAUSE_MS) return;
    await sleep(characters / STREAM_CHARACTERS_PER_MS);
    characters = 0;
  };
}

/** Follows the log of a service or of one task. */
export async function openLogStream(
  params: DashboardCalls["logs"]["params"],
  { watch, send: sendNow }: DashboardStreamOptions,
): Promise<DashboardStream> {
  const { object, tail = LOG_TAIL, since, access, once } = params;
  const send = limitRate(sendNow);
  const abort = new AbortController();
  const { signal } = abort;
  const name = watch.state().tasks[object]?.id ?? object;
  const format = createLineFormatter(params, createSlotLookup(watch));
  /** The time of each task's last line. */
  const lastTimes = new Map<string, string>();
  const read = async (from: object): Promise<void> => {
    const before = new Map(lastTimes);
    const query = {
      follow: once ? "0" : "1",
      timestamps: "1",
      [access ? "access" : "deleted"]: "1",
      ...from,
    };
    const options = { query, what: `show the logs of ${object}`, signal };
    for await (const received of streamLogs(watch.api(), name, options)) {
      const line = withTime(received);
      if (line.time !== "") {
        if (line.time <= (before.get(line.taskId) ?? "")) continue;
        lastTimes.set(line.taskId, line.time);
      }
      const text = await format(line);
      if (text !== undefined) await send(text);
    }
  };
  const follow = async (): Promise<void> => {
    const start =
      since === undefined ? { tail: String(tail) } : { since: (since / 1000).toFixed(3) };
    for (;;) {
      try {
        return await read(lastTimes.size === 0 ? start : { since: knownUntil(lastTimes) });
      } catch (error) {
        if (signal.aborted) return;
        if (error instanceof CommandError) return send(`${error.message}\n`);
        // The manager died. Continue with another one.
        await sleep(STREAM_RETRY_MS);
      }
    }
  };
  return { write: () => undefined, close: () => abort.abort(), ended: follow() };
}

/** With a read-only certificate a line has no details, and its time is still part of its text. */
function withTime(line: TaskLogLine): TaskLogLine {
  if (line.time !== "") return line;
  const [, time = "", text = line.text] = /^(\d{4}-\S+Z) (.*)$/s.exec(line.text) ?? [];
  return { ...line, time, text };
}

/** The formatter returns undefined for a line that does not match the search. */
function createLineFormatter(
  { access, search = "" }: DashboardCalls["logs"]["params"],
  getSlotName: SlotLookup,
): (line: TaskLogLine) => Promise<string | undefined> {
  const wanted = search.toLowerCase();
  return async ({ time, taskId: id, deletedTask, text: raw }) => {
    if (access) return `${await withSlotName(raw, getSlotName)}\n`;
    const text = stripTerminalEscapes(raw);
    if (time !== "" && !text.toLowerCase().includes(wanted)) return undefined;
    const task = deletedTask?.split("@")[0] ?? (id && (await getSlotName(id)));
    return encodeLogViewLine({ time, task, text });
  };
}

/** The time up to which the lines of all tasks have arrived. */
function knownUntil(lastTimes: ReadonlyMap<string, string>): string | undefined {
  return [...lastTimes.values()].sort()[0];
}

/** An access line ends with the id of the task that answered, and the time that it took. */
async function withSlotName(line: string, getSlotName: SlotLookup): Promise<string> {
  const [, start, id, end] = /^(.* )([a-z0-9]{25})( \S+)$/.exec(line) ?? [];
  return id === undefined ? line : `${start}${await getSlotName(id)}${end}`;
}

type SlotLookup = (id: string) => Promise<string>;

/** Finds the slot ("web.3") of a task by its id, once. A replaced task is looked up in the API. */
function createSlotLookup(watch: ClusterWatch): SlotLookup {
  const names = new Map<string, string>();
  const lookUp = async (id: string): Promise<string> => {
    const { tasks, services } = watch.state();
    const current = Object.values(tasks).find((task) => task.id === id);
    if (current !== undefined) return current.key;
    const path = `/tasks/${encodeURIComponent(id)}`;
    const response = await watch
      .api()
      .call({ method: "GET", path, timeoutMs: DASHBOARD_READ_TIMEOUT_MS, once: true });
    const task = response.ok ? response.value : undefined;
    const service = Object.values(services).find((row) => row.id === textAt(task, "ServiceID"));
    if (service === undefined) return id.slice(0, 12);
    const fallback = service.mode === "job" ? 0 : textAt(task, "NodeID");
    return `${service.name}.${numberAt(task, "Slot") || fallback}`;
  };
  return async (id) => {
    const name = names.get(id) ?? (await lookUp(id));
    names.set(id, name);
    return name;
  };
}

/** Bash if the task has it, otherwise sh. */
const SHELL = ["sh", "-c", "command -v bash >/dev/null && exec bash; exec sh"];

export async function openTerminalStream(
  { task: key, ...size }: DashboardCalls["terminal"]["params"],
  { watch, send }: DashboardStreamOptions,
): Promise<DashboardStream> {
  const what = `open a terminal in ${key}`;
  const task = watch.state().tasks[key];
  if (task?.state !== "running") throw new CommandError(`Cannot ${what}: it is not running`);
  const api = watch.api();
  const io = { AttachStdin: true, AttachStdout: true, AttachStderr: true, Tty: true };
  const consoleSize = [size.rows, size.columns];
  const created = await callApi(
    api,
    {
      method: "POST",
      path: `/containers/${containerId(taskId(task.id))}/exec`,
      body: { ...io, Cmd: SHELL, Env: ["TERM=xterm-256color"], ConsoleSize: consoleSize },
    },
    what,
  );
  const path = `/exec/${textAt(created, "Id")}`;
  const opened = await api.connect(`${path}/start`, { Tty: true, ConsoleSize: consoleSize });
  if (!opened.ok) throw new CommandError(`Cannot ${what}: ${opened.error.message}`);
  const connection = opened.value;
  connection.setEncoding("utf8");
  const forward = async (): Promise<void> => {
    const sendLimited = limitRate(send);
    for await (const text of connection) await sendLimited(String(text));
  };
  const resize = ({ rows, columns }: TerminalDimensions): void => {
    const query = { h: String(rows), w: String(columns) };
    void api.call({ method: "POST", path: `${path}/resize`, query });
  };
  return {
    write: ({ text, size: next }) => {
      if (text !== undefined) connection.write(text);
      if (next !== undefined) resize(next);
    },
    close: () => void connection.destroy(),
    ended: forward().catch(() => undefined),
  };
}
