/** Streams that stay open until a page closes them: followed logs, and terminals in tasks. */
import { setTimeout as sleep } from "node:timers/promises";
import { containerId } from "@skein/common/api/container";
import { taskId } from "@skein/common/ids";
import type {
  DashboardCalls,
  StreamInput,
  StreamStatus,
  TerminalDimensions,
} from "@skein/dashboard/calls";
import { compileSearch, encodeLogViewLine } from "@skein/dashboard/model/log-lines";
import { stripTerminalEscapes } from "@skein/dashboard/model/terminal";
import { ApiClient } from "../api/client.ts";
import { fieldAt, numberAt, textAt } from "../api/json-path.ts";
import { type TaskLogLine, withRequestTime } from "../api/log-frames.ts";
import { callApi } from "../commands/shared/requests.ts";
import { CommandError } from "../commands/shared/target.ts";
import { DASHBOARD_READ_TIMEOUT_MS } from "./limits.ts";
import { readLog } from "./log-reader.ts";
import type { ClusterWatch } from "./watch.ts";

export interface DashboardStream {
  write(input: StreamInput): void;
  close(): void;
  readonly ended: Promise<void>;
}

export interface DashboardStreamOptions {
  readonly watch: ClusterWatch;
  /** Resolves when the page can take more. */
  readonly send: (text: string, status?: StreamStatus) => Promise<void>;
}

/** A browser accepts output faster than it can draw it, so each stream is limited to this rate. */
const STREAM_CHARACTERS_PER_MS = 4000;
const STREAM_PAUSE_MS = 20;
const LOG_BATCH_CHARACTERS = 32_000;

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

/** Follows the log of a service, a slot or a task. */
export async function openLogStream(
  params: DashboardCalls["logs"]["params"],
  { watch, send }: DashboardStreamOptions,
): Promise<DashboardStream> {
  const sendLimited = limitRate(send);
  const abort = new AbortController();
  const format = createLineFormatter(params, createSlotLookup(watch));
  // Lines that arrive together share a message, because each message costs the browser time.
  let batch = "";
  let sending = Promise.resolve();
  const flush = (): void => {
    if (batch !== "") sending = sendLimited(batch);
    batch = "";
  };
  let lastStatus: StreamStatus = "reading";
  const ended = readLog(params, {
    watch,
    signal: abort.signal,
    onStatus: (status) => {
      flush();
      if (status !== lastStatus) void send("", status);
      lastStatus = status;
    },
    onLine: async (line) => {
      const text = await format(line);
      if (text === undefined) return;
      await sending;
      if (batch === "") setImmediate(flush);
      batch += text;
      if (batch.length >= LOG_BATCH_CHARACTERS) flush();
    },
  }).then(flush);
  return { write: () => undefined, close: () => abort.abort(), ended };
}

/** The formatter returns undefined for a line that does not match the search. */
function createLineFormatter(
  { access, search = "" }: DashboardCalls["logs"]["params"],
  getSlotName: SlotLookup,
): (line: TaskLogLine) => Promise<string | undefined> {
  const wanted = compileSearch(search);
  return async (line) => {
    const isNotice = line.notice !== undefined;
    const text = stripTerminalEscapes(line.text);
    if (!isNotice && !wanted.test(text)) return undefined;
    if (access) {
      const { time } = withRequestTime(line);
      const request = await withSlotName(text, getSlotName);
      return encodeLogViewLine({ time, task: "", text: request, isNotice });
    }
    const { time, taskId: id, deletedTask } = line;
    const task = deletedTask?.split("@")[0] ?? (id && (await getSlotName(id)));
    return encodeLogViewLine({ time, task, text, isNotice });
  };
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
  /** A broken connection looks like an exit, so the same manager must confirm the exit. */
  const reportLoss = async (): Promise<void> => {
    const request = { path: `${path}/json`, timeoutMs: DASHBOARD_READ_TIMEOUT_MS, once: true };
    const exec = await new ApiClient(api.endpoints.slice(0, 1)).call({ method: "GET", ...request });
    if (!exec.ok || fieldAt(exec.value, "Running") === true) await send("", "lost");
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
    ended: forward().then(reportLoss, reportLoss),
  };
}
