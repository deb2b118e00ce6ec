/** Requests the logs of tasks: line by line in Docker's format, or in blocks. */
import type { IncomingMessage } from "node:http";
import { text } from "node:stream/consumers";
import type { LinePattern } from "@skein/common/io/line-matcher";
import { type ApiClient, readApiError } from "../../api/client.ts";
import { type LogBlockBatch, readLogBlocks } from "../../api/log-blocks.ts";
import { readLogLineBatches, type TaskLogLine } from "../../api/log-frames.ts";
import { toCommandError } from "../shared/requests.ts";
import { CommandError, orFail } from "../shared/target.ts";

/** A URL must fit into 16 KiB of headers. So the client applies a longer pattern itself. */
const PATTERN_URL_BYTES_MAX = 4096;

export interface LogStreamOptions {
  readonly query: Readonly<Record<string, string>>;
  readonly what: string;
  /** The idle timeout. A value of 0 disables it. */
  readonly timeoutMs?: number;
  readonly signal?: AbortSignal;
  /** Called when a manager has accepted the request. */
  readonly onOpen?: () => void;
}

/** A task's id, its short id, or a name such as "web.1" or "agent.worker-2". */
const MAYBE_TASK = /^[a-z0-9]{12,25}$|\./;
/** If nothing has such a name, the error speaks of a task. */
const LIKELY_TASK = /^[a-z0-9]{25}$|\.\d+$/;

/** Streams the log of a service or a task. A service named like a task, "php8.2", wins. */
export async function* streamLogs(
  api: ApiClient,
  name: string,
  options: LogStreamOptions,
): AsyncGenerator<TaskLogLine> {
  for await (const lines of streamLogBatches(api, name, options)) yield* lines;
}

/** Like `streamLogs`, but yields the lines that arrived together at once. */
export async function* streamLogBatches(
  api: ApiClient,
  name: string,
  options: LogStreamOptions,
): AsyncGenerator<readonly TaskLogLine[]> {
  const { query, what } = options;
  const params = { stdout: "1", stderr: "1", details: "1", framed: "1", ...query };
  const isAccessLog = "access" in query;
  const kinds = MAYBE_TASK.test(name) && !isAccessLog ? ["services", "tasks"] : ["services"];
  const errors: CommandError[] = [];
  for (const kind of kinds) {
    const path = `/${kind}/${encodeURIComponent(name)}/logs`;
    const opened = await openStream(api, path, { ...options, query: params });
    if (opened instanceof CommandError) errors.push(opened);
    else return orFail(yield* readLogLineBatches(opened), what);
  }

  if (!LIKELY_TASK.test(name)) throw errors[0];
  if (!isAccessLog) throw errors[1];
  throw new CommandError(`Cannot ${what}: only a service has an access log\nRun: skein service ls`);
}

/** Opens one stream for services, stacks and tasks. Some of its blocks may be unfiltered. */
export async function openLogBlocks(
  api: ApiClient,
  names: readonly string[],
  { pattern, ...options }: LogStreamOptions & { readonly pattern: LinePattern | undefined },
): Promise<AsyncIterable<LogBlockBatch>> {
  const search = pattern && { grep: pattern.source, "ignore-case": pattern.ignoreCase ? "1" : "0" };
  const fits = new URLSearchParams(search).toString().length <= PATTERN_URL_BYTES_MAX;
  const query = { names: names.join(","), ...options.query, ...(fits && search) };
  const opened = await openStream(api, "/skein/v1/logs", { ...options, query });
  if (opened instanceof CommandError) throw opened;
  return (async function* () {
    orFail(yield* readLogBlocks(opened), options.what);
  })();
}

/** Returns the error of an unknown name, and throws any other. */
async function openStream(
  api: ApiClient,
  path: string,
  { what, onOpen, ...request }: LogStreamOptions,
): Promise<IncomingMessage | CommandError> {
  const response = await api.stream({ method: "GET", path, timeoutMs: 0, ...request });
  if (!response.ok) throw toCommandError(response.error, what);
  const status = response.value.statusCode ?? 0;
  if (status === 200) {
    onOpen?.();
    return response.value;
  }
  const error = toCommandError(readApiError(response.value, await text(response.value)), what);
  if (status !== 404) throw error;
  return error;
}
