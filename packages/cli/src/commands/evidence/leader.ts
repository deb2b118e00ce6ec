/** Fetches the evidence that only the managers have: events, and the logs of deleted tasks. */
import { LOG_MASKED_PARAMETER } from "@skein/common/api/log-frame";
import type { TimelineEntry } from "@skein/common/api/skein-responses";
import type { ApiClient } from "../../api/client.ts";
import { streamLogs } from "../service/log-streams.ts";
import { callRoute } from "../shared/requests.ts";
import { formatTimedLines, type TimedText } from "./format.ts";
import { LOG_LINES_MAX, type LogText } from "./node-files.ts";

/** The newest events that are saved. */
const EVENTS_MAX = 10_000;
const WHAT = "ask the leader";

export interface NamedTask {
  readonly id: string;
  /** "web.1@worker-2" */
  readonly name: string;
}

export interface LeaderEvidence {
  readonly events: readonly TimelineEntry[];
  readonly deletedTasks: readonly NamedTask[];
}

/** Throws if no leader responds. */
export async function fetchLeaderEvidence(
  api: ApiClient,
  signal: AbortSignal,
): Promise<LeaderEvidence> {
  const options = { signal, once: true };
  const query = { limit: `${EVENTS_MAX}` };
  const [events, services] = await Promise.all([
    callRoute(api, "GET /skein/v1/timeline", WHAT, { ...options, query }),
    callRoute(api, "GET /services", WHAT, options),
  ]);

  const route = "GET /skein/v1/services/{id}/deleted-tasks";
  const deleted = await Promise.all(
    services.map(({ ID: id }) => callRoute(api, route, WHAT, { ...options, id })),
  );
  const newestFirst = deleted.flat().sort((a, b) => b.endedAt - a.endedAt);
  return {
    events,
    deletedTasks: newestFirst.map(({ id, name, node }) => ({ id, name: `${name}@${node}` })),
  };
}

/** The leader masks the lines. Throws if it does not respond. */
export async function fetchMaskedOutput(
  api: ApiClient,
  { id }: NamedTask,
  { bytesMax, signal }: { readonly bytesMax: number; readonly signal: AbortSignal },
): Promise<LogText> {
  const tail = `${LOG_LINES_MAX}`;
  const query = { tail, timestamps: "1", deleted: "1", [LOG_MASKED_PARAMETER]: "1" };
  const lines: TimedText[] = [];
  let [count, length] = [0, 0];
  for await (const { time, stream, text } of streamLogs(api, id, { query, what: WHAT, signal })) {
    const line = { at: Date.parse(time) || Date.now(), text: `${stream}  ${text}` };
    lines.push(line);
    count += 1;
    length += line.text.length;
    while (length > bytesMax) length -= lines.shift()?.text.length ?? length;
  }
  return { text: formatTimedLines(lines), isCut: count > lines.length || count >= LOG_LINES_MAX };
}
