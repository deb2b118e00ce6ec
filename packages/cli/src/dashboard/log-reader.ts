/**
 * Reads a log for as long as a page wants it: first the stored lines, so that a search has an end,
 * then new ones. It makes a new request whenever one breaks, or may have stopped without a word.
 */
import { setTimeout as sleep } from "node:timers/promises";
import { errorMessage } from "@skein/common/error-message";
import type { LogStreamParams, StreamStatus } from "@skein/dashboard/calls";
import { buildSearchPattern } from "@skein/dashboard/model/terminal";
import type { DashboardState } from "@skein/dashboard/protocol";
import type { ApiClient } from "../api/client.ts";
import { STREAM_RETRY_MS } from "../api/limits.ts";
import { listRangedLines } from "../api/log-blocks.ts";
import type { TaskLogLine } from "../api/log-frames.ts";
import {
  type LogStreamOptions,
  openLogBlocks,
  streamLogBatches,
} from "../commands/service/log-streams.ts";
import { findCallError } from "../commands/shared/requests.ts";
import { LogPositions } from "./log-positions.ts";
import type { ClusterWatch } from "./watch.ts";

const LOG_TAIL = 200;
/** A manager dials a node once. One that did not respond, but is not down, is tried this often. */
const NODE_RETRY_MS = 5000;
const SOURCE_CHECK_MS = 500;

export interface LogReaderOptions {
  readonly watch: Pick<ClusterWatch, "api" | "state">;
  readonly signal: AbortSignal;
  readonly onLine: (line: TaskLogLine) => Promise<void>;
  readonly onStatus: (status: StreamStatus) => void;
}

/** Resolves when the log has ended, or was refused, or the signal was aborted. */
export async function readLog(params: LogStreamParams, options: LogReaderOptions): Promise<void> {
  const { tail = LOG_TAIL, since, access = false, once } = params;
  const start = since === undefined ? { tail: String(tail) } : { since: (since / 1000).toFixed(3) };
  const positions = new LogPositions(access);
  let follows = access;
  while (!options.signal.aborted) {
    const query = {
      follow: follows ? "1" : "0",
      ...(follows ? (positions.findStart() ?? start) : start),
    };
    const result = await requestLog(params, query, positions, options);
    if (result === "refused") return;
    positions.restart();
    if (result === "interrupted") await sleep(STREAM_RETRY_MS);
    else if (follows || once) return;
    else follows = true;
  }
}

async function requestLog(
  params: LogStreamParams,
  query: Readonly<Record<string, string>>,
  positions: LogPositions,
  { watch, signal, onLine, onStatus }: LogReaderOptions,
): Promise<"complete" | "interrupted" | "refused"> {
  const abort = new AbortController();
  const follows = query["follow"] === "1";
  const sources = describeSources(watch.state(), follows);
  const silent = new Map<string, number>();
  const timer = setInterval(() => {
    const state = watch.state();
    const isRetryDue = [...silent].some(
      ([id, at]) => state.nodes[id]?.state === "ready" && Date.now() - at > NODE_RETRY_MS,
    );
    // Without a leader no new request can succeed, while this one may still work.
    const canRequest = state.cluster.leader !== undefined && !state.cluster.stale;
    if (canRequest && (isRetryDue || describeSources(state, follows) !== sources)) abort.abort();
  }, SOURCE_CHECK_MS);
  const stop = (): void => abort.abort();
  signal.addEventListener("abort", stop);
  try {
    const batches = streamLines(watch.api(), params, {
      query,
      what: `show the logs of ${params.object}`,
      signal: abort.signal,
      onOpen: () => onStatus(follows ? "following" : "reading"),
    });
    for await (const lines of batches) {
      for (const line of lines) {
        if (line.notice === "unreachable") silent.set(line.nodeId, Date.now());
        for (const added of positions.accept(line)) if (!added.isSkipped) await onLine(added);
      }
    }
    return "complete";
  } catch (error) {
    const { status = 0 } = findCallError(error) ?? {};
    if ([400, 403, 404].includes(status)) {
      const [text = ""] = errorMessage(error).split("\n");
      await onLine({ stream: "stderr", time: "", taskId: "", nodeId: "", notice: "lost", text });
      return "refused";
    }
    if (!abort.signal.aborted) onStatus("waiting");
    return "interrupted";
  } finally {
    clearInterval(timer);
    signal.removeEventListener("abort", stop);
  }
}

/** Nodes leave out most lines that do not match the search. The caller must check the rest. */
async function* streamLines(
  api: ApiClient,
  { object, access, search = "" }: LogStreamParams,
  options: LogStreamOptions,
): AsyncGenerator<Iterable<TaskLogLine>> {
  if (access) {
    const query = { timestamps: "1", positions: "1", access: "1", ...options.query };
    return yield* streamLogBatches(api, object, { ...options, query });
  }
  const source = buildSearchPattern(search);
  const pattern = search === "" ? undefined : { source, ignoreCase: true };
  const batches = await openLogBlocks(api, [object], { ...options, pattern });
  for await (const { blocks } of batches) yield* blocks.map(listRangedLines);
}

/** A frozen leader closes no connection, and a followed log lacks the nodes that came after it. */
function describeSources({ cluster, nodes }: DashboardState, follows: boolean): string {
  const ready = Object.values(nodes).filter(({ state }) => follows && state === "ready");
  return `${cluster.leader} ${ready.map(({ id }) => id)}`;
}
