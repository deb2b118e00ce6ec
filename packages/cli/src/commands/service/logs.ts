/** `skein logs` and `skein service logs`: what tasks print, each line with its task and node. */

import { setMaxListeners } from "node:events";
import { errorMessage } from "@skein/common/error-message";
import type { LinePattern } from "@skein/common/io/line-matcher";
import { InvalidArgumentError } from "commander";
import type { ApiClient } from "../../api/client.ts";
import { CUT_TAIL_LINES, markCutTails } from "../../api/cut-tails.ts";
import { type LogBlockBatch, toLogBlock } from "../../api/log-blocks.ts";
import { type TaskLogLine, withRequestTime } from "../../api/log-frames.ts";
import { mergeLogs } from "../../api/merge-logs.ts";
import type { SkeinCommand } from "../shared/command.ts";
import { parseCountFlag, parseTimeFlag } from "../shared/flag-parsers.ts";
import { connectApi } from "../shared/requests.ts";
import { CommandError, type GlobalFlags } from "../shared/target.ts";
import { expandStack } from "../shared/tasks.ts";
import { LogPrinter } from "./log-printer.ts";
import { LogSearch } from "./log-search.ts";
import { type LogStreamOptions, openLogBlocks, streamLogBatches } from "./log-streams.ts";

/** Names in one request. With a pattern, they must fit into 16 KiB of headers. */
const REQUEST_NAMES_MAX = 100;

interface LogFlags extends GlobalFlags {
  readonly follow?: boolean;
  readonly timestamps?: boolean;
  readonly tail?: number | "all";
  readonly since?: string;
  readonly until?: string;
  readonly grep?: RegExp;
  readonly ignoreCase?: boolean;
  readonly raw?: boolean;
  readonly access?: boolean;
}

export function addLogsCommand(parent: SkeinCommand): void {
  const self = parent.name() === "service" ? "skein service logs" : "skein logs";
  parent
    .subcommand("logs <service...>", "Show the logs of services, stacks or tasks, merged by time")
    .option("-f, --follow", "Follow the log output")
    .option("-t, --timestamps", "Show timestamps")
    .option("-n, --tail <n>", "Number of lines to show from the end of each task's log", parseTail)
    .option(
      "--since <time>",
      "Show logs since a time, such as 10m or 2026-01-31T10:00:00Z",
      parseLogTime,
    )
    .option("--until <time>", "Show logs before a time", parseLogTime)
    .option("--grep <pattern>", "Show only lines that match a regular expression", parsePattern)
    .option("-i, --ignore-case", "Ignore case in --grep")
    .option("--raw", "Do not prefix lines with the task name")
    .option("--access", "Show the access log of the published ports instead")
    .examples(
      `${self} web`,
      `${self} --follow --tail 20 web.1`,
      `${self} --since 12h --grep error web db`,
    )
    .run(printLogs);
}

function parseTail(value: string): number | "all" {
  return value === "all" ? value : parseCountFlag(value);
}

/** Returns Unix seconds, as the API takes them. */
function parseLogTime(value: string): string {
  return /^\d+(\.\d+)?$/.test(value) ? value : (parseTimeFlag(value) / 1000).toFixed(3);
}

function parsePattern(value: string): RegExp {
  try {
    return new RegExp(value);
  } catch (error) {
    throw new InvalidArgumentError(`${errorMessage(error)}.`);
  }
}

export async function printLogs(given: string | readonly string[], flags: LogFlags): Promise<void> {
  const what = `show the logs of ${[given].flat().join(", ")}`;
  const query = buildLogQuery(flags, what);
  const api = await connectApi(flags, what);
  const { follow = false, json = false, timestamps = false, access = false } = flags;
  const pattern = flags.grep && {
    source: flags.grep.source,
    ignoreCase: flags.ignoreCase === true,
  };
  const hasPrefix = flags.raw !== true && !json && !access;
  const printer = new LogPrinter({ json, timestamps, hasPrefix });
  // The progress line would mix with the output of a pager, or of any later command of a pipe.
  const search = pattern && new LogSearch(pattern, what, !follow && process.stdout.isTTY === true);
  const stop = new AbortController();
  setMaxListeners(0, stop.signal);
  try {
    const names = [...new Set([given].flat())];
    const options = { query, what, pattern, signal: stop.signal };
    const opened = await (access ? openAccessStreams : openStreams)(api, names, options);
    const mayBeCut = access && Number(flags.tail) > CUT_TAIL_LINES;
    const marked = mayBeCut ? opened.map(markCutTails) : opened;
    const streams = marked.map((stream) => search?.filter(stream) ?? stream);
    for await (const blocks of mergeLogs(streams, { follow })) {
      if (blocks.length > 0) search?.hideProgress();
      await printer.print(blocks);
    }
  } finally {
    stop.abort();
    search?.close();
  }
}

async function openStreams(
  api: ApiClient,
  names: readonly string[],
  options: LogStreamOptions & { readonly pattern: LinePattern | undefined },
): Promise<readonly AsyncIterable<LogBlockBatch>[]> {
  const streams: AsyncIterable<LogBlockBatch>[] = [];
  for (let at = 0; at < names.length; at += REQUEST_NAMES_MAX) {
    const some = names.slice(at, at + REQUEST_NAMES_MAX);
    streams.push(await openLogBlocks(api, some, options));
  }
  return streams;
}

/** Access logs come in Docker's format, which needs a request for each service. */
async function openAccessStreams(
  api: ApiClient,
  given: readonly string[],
  { query, what, signal }: LogStreamOptions,
): Promise<readonly AsyncIterable<LogBlockBatch>[]> {
  const names = new Set<string>();
  for (const name of given) {
    for (const one of await expandStack(api, name, what)) names.add(one);
  }
  const all = { timestamps: "1", positions: "1", ...query };
  const options = { query: all, what, ...(signal && { signal }) };
  return [...names].map(async function* (name) {
    for await (const lines of streamLogBatches(api, name, options)) {
      yield { blocks: lines.map(withRequestTime).map(toLogBlock) };
    }
  });
}

function buildLogQuery(flags: LogFlags, what: string): Record<string, string> {
  const { since, until, access = false, follow = false } = flags;
  if (access && ((since ?? until) !== undefined || flags.timestamps === true)) {
    throw new CommandError(
      `Cannot ${what}: --access cannot be used with --since, --until or --timestamps`,
    );
  }
  if (follow && until !== undefined) {
    throw new CommandError(`Cannot ${what}: --follow cannot be used with --until`);
  }
  return {
    follow: follow ? "1" : "0",
    tail: String(flags.tail ?? "all"),
    ...(since !== undefined && { since }),
    ...(until !== undefined && { until }),
    ...(access && { access: "1" }),
  };
}

/** True for the manager's own report of missing output. */
export function isNotice({ taskId, time }: TaskLogLine): boolean {
  return taskId === "" && time === "";
}

/** True for every line that no filter may drop. */
export function isAboutMissingOutput(line: TaskLogLine): boolean {
  return line.notice !== undefined || isNotice(line);
}
