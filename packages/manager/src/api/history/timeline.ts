/** The cluster's recent changes in order, one line each, with their reasons. */
import type { ApiEvent } from "@skein/common/api/engine-event";
import type { TimelineEntry } from "@skein/common/api/skein-responses";
import { formatWallTime } from "@skein/common/api/time";
import { nodeId } from "@skein/common/ids";
import type { Slot } from "@skein/common/model/task";
import type { ClusterView, RowChange } from "../../store/view.ts";
import { changeToEvents } from "../engine/event.ts";

export interface TimelineQuery {
  /** A service, node, task or config, by name or id prefix. Undefined selects all. */
  readonly object: string | undefined;
  /** How many of the newest entries to return. */
  readonly limit: number;
}

/** Oldest first. */
export function buildTimeline(
  view: ClusterView,
  changes: readonly RowChange[],
  { object, limit }: TimelineQuery,
): readonly TimelineEntry[] {
  const reasons = new Map<string, string>();
  const named: TimelineEntry[] = [];
  const byId: TimelineEntry[] = [];
  for (const change of changes) {
    if (change.table === "slot") noteReasons(reasons, change);
    const names = {
      taskReason: (taskId: string) => reasons.get(taskId),
      nodeName: (id: string) => view.nodes.get(nodeId(id))?.description.hostname,
    };
    for (const event of changeToEvents(change, change.at ?? 0, names)) {
      // A container's events only repeat those of its task.
      if (event.type === "container") continue;
      if (object === undefined || isNamed(event, object)) named.push(toEntry(event));
      else if (event.id.startsWith(object)) byId.push(toEntry(event));
    }
  }
  // Names win over id prefixes: a service named "r" would otherwise match one id in 36.
  return (named.length > 0 ? named : byId).slice(-limit);
}

/**
 * Keeps the reason for each task's next change. Slots come before their tasks. A task that loses
 * its slot stops for the reason that its successor was created for, not for its own.
 */
function noteReasons(reasons: Map<string, string>, change: RowChange): void {
  // The table's name determines the row's type (store/view.ts).
  const [before, after] = [change.before, change.after] as readonly (Slot | undefined)[];
  for (const taskId of [before?.taskId, after?.taskId]) {
    if (taskId === undefined) continue;
    if (after?.reason === undefined) reasons.delete(taskId);
    else reasons.set(taskId, after.reason);
  }
}

function isNamed({ attributes }: ApiEvent, object: string): boolean {
  const { name = "", service = "", node = "" } = attributes;
  return [name, service, node].includes(object);
}

function toEntry({ type, action, id, attributes, at }: ApiEvent): TimelineEntry {
  const { name = "", reason, warning, node, ...rest } = attributes;
  const changed = [...new Set(Object.keys(rest).map((key) => key.replace(/\.(old|new)$/, "")))];
  const parts = changed.flatMap((key) => {
    const before = rest[`${key}.old`];
    const after = rest[`${key}.new`];
    if (after === undefined) return [];
    return [before === undefined ? `${key} ${after}` : `${key} ${before} -> ${after}`];
  });
  const on = node === undefined ? [] : [`on ${node}`];
  const what = [action, ...parts, ...on].join(", ");
  const text = [what, reason, warning].filter((part) => part !== undefined).join(": ");
  return { at: formatWallTime(at), object: `${type} ${name}`, id, text };
}
