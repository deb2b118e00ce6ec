/** Reconstructs what followed the loss of nodes from the survivors' logs. Pure. */

import { type LogEvent } from "@skein/common/io/log";
import { tryParseJson } from "@skein/common/json";
import { hasMessageCode, type MessageCode } from "@skein/common/model/message-codes";
import { numberAt, textAt } from "../api/json-path.ts";

/** One line of a node's log. */
export interface NodeLogLine {
  /** Milliseconds since 1970. */
  readonly at: number;
  readonly node: string;
  readonly entry: unknown;
}

export interface NodeFailure {
  /** Milliseconds since 1970. */
  readonly at: number;
  /** Names of all nodes, by id and by address without its port. */
  readonly names: ReadonlyMap<string, string>;
  readonly killed: ReadonlySet<string>;
}

export interface FailureTimelineRow {
  /** Milliseconds after the loss. */
  readonly ms: number;
  /** The names of the nodes that logged the event. */
  readonly nodes: readonly string[];
  readonly what: string;
}

/** Skips invalid lines, since the last one may be half written. */
export function readNodeLog(node: string, text: string): readonly NodeLogLine[] {
  return text.split("\n").flatMap((line) => {
    const entry = tryParseJson(line);
    const at = Date.parse(textAt(entry, "time"));
    return Number.isNaN(at) ? [] : [{ at, node, entry }];
  });
}

/** Sorts events by time. An event that several nodes noticed is one row, timed by the last node. */
export function buildFailureTimeline(
  lines: readonly NodeLogLine[],
  loss: NodeFailure,
): readonly FailureTimelineRow[] {
  const rows: FailureTimelineRow[] = [];
  const noticed = new Map<string, { ms: number; nodes: string[]; first: number }>();
  for (const line of [...lines].sort((a, b) => a.at - b.at)) {
    if (line.at < loss.at) continue;
    const ms = line.at - loss.at;
    const shared = describeDetection(line.entry, loss);
    if (shared !== undefined) {
      const row = noticed.get(shared) ?? { ms, nodes: [], first: ms };
      noticed.set(shared, row);
      if (!row.nodes.includes(line.node)) row.nodes.push(line.node);
      row.ms = ms;
      continue;
    }
    const what = describeRoleChange(line.entry);
    if (what !== undefined) rows.push({ ms, nodes: [line.node], what });
  }
  for (const [what, { ms, nodes, first }] of noticed) {
    const range = nodes.length > 1 ? `${what}; the first after ${first} ms` : what;
    rows.push({ ms, nodes, what: range });
  }
  return rows.sort((a, b) => a.ms - b.ms);
}

/** Returns the manager that leads and accepts writes after the loss, if there is one yet. */
export function findNewLeader(
  lines: readonly NodeLogLine[],
  loss: NodeFailure,
): string | undefined {
  const ready = lines.filter(({ at, entry }) => at >= loss.at && isReadyLeader(entry));
  return ready.sort((a, b) => a.at - b.at).at(-1)?.node;
}

/** Lists which node knows that which killed node is dead, as in "worker-2 of manager-1". */
export function listFailureObservers(
  lines: readonly NodeLogLine[],
  loss: NodeFailure,
): ReadonlySet<string> {
  const known = lines.flatMap(({ at, node, entry }) => {
    const lost = isEvent(entry, "member-dead") ? readNodeName(entry, "nodeId", loss) : "";
    return at >= loss.at && loss.killed.has(lost) ? [`${node} of ${lost}`] : [];
  });
  return new Set(known);
}

function isEvent(entry: unknown, event: LogEvent & MessageCode): boolean {
  const code = textAt(entry, "event") || undefined;
  return hasMessageCode({ code, message: textAt(entry, "message") }, event);
}

function describeDetection(entry: unknown, loss: NodeFailure): string | undefined {
  if (isEvent(entry, "manager-link-closed")) {
    const peer = readNodeName(entry, "address", loss);
    return loss.killed.has(peer) ? `lost the connection to ${peer}` : undefined;
  }
  if (!isEvent(entry, "member-dead")) return undefined;
  const lost = readNodeName(entry, "nodeId", loss);
  return loss.killed.has(lost) ? `gossip: ${lost} is dead` : undefined;
}

function describeRoleChange(entry: unknown): string | undefined {
  if (!isEvent(entry, "raft-role")) return undefined;
  const term = numberAt(entry, "term_");
  if (isReadyLeader(entry)) return "serves reads and writes";
  switch (textAt(entry, "role_")) {
    case "pre-candidate":
      return "starts a pre-vote";
    case "candidate":
      return `candidate, term ${term}`;
    case "leader":
      return `elected leader, term ${term}`;
    default:
      return undefined;
  }
}

function isReadyLeader(entry: unknown): boolean {
  const isLeader = isEvent(entry, "raft-role") && textAt(entry, "role_") === "leader";
  return isLeader && Reflect.get(Object(entry), "ready") === true;
}

function readNodeName(entry: unknown, key: string, { names }: NodeFailure): string {
  const id = textAt(entry, key).replace(/:\d+$/, "");
  return names.get(id) ?? id;
}
