/** Converts changes of the store to Docker's events. */

import { buildContainerEvents } from "@skein/common/api/container-events";
import type { ApiEvent } from "@skein/common/api/engine-event";
import { formatWallTime } from "@skein/common/api/time";
import { escapeName } from "@skein/common/control-characters";
import type { Bundle } from "@skein/common/model/bundle";
import type { Cluster } from "@skein/common/model/cluster";
import type { Config } from "@skein/common/model/config";
import type { Image } from "@skein/common/model/image";
import type { OverlayNetwork } from "@skein/common/model/network";
import type { Node } from "@skein/common/model/node";
import type { Secret } from "@skein/common/model/secret";
import type { Service } from "@skein/common/model/service";
import { getReplicas } from "@skein/common/model/service-mode";
import type { Task } from "@skein/common/model/task";
import { listEndedProtections } from "../../leader/protections.ts";
import { isDeepEqual } from "../../store/compare.ts";
import { getJobPosition } from "../../store/job-times.ts";
import { nodeName } from "../../store/node-name.ts";
import type { RowChange } from "../../store/view.ts";
import { taskToContainer } from "../tasks.ts";
import { listSetEvents } from "../volumes/set-status/events.ts";
import { changeToTaskEvent, type EventNameLookup } from "./task-event.ts";

/** Returns the events of one change in order: Docker's, and for a task also our own task event. */
export function changeToEvents(
  change: RowChange,
  now: number,
  names: EventNameLookup,
): readonly ApiEvent[] {
  if (change.table === "task") {
    const [before, after] = rows<Task>(change).map((task) => task && taskToContainer(task));
    const decision = changeToTaskEvent(change, now, names);
    const containers = buildContainerEvents(before, after, now);
    return decision === undefined ? containers : [decision, ...containers];
  }
  if (change.table === "image") return imageEvents(change, now);
  if (change.table === "volume-set") return listSetEvents(change, now);
  const event = changeToEvent(change, now);
  return event === undefined ? [] : [event];
}

/** The event for a change to a row of the other tables. `now` is the time of a removal. */
export function changeToEvent(change: RowChange, now: number): ApiEvent | undefined {
  switch (change.table) {
    case "node":
      return rowEvent("node", change, now, describeNode);
    case "service":
      return serviceEvent(change, now);
    case "config":
      return rowEvent("config", change, now, describeConfig);
    case "secret":
      return rowEvent("secret", change, now, describeConfig);
    case "network":
      return networkEvent(change, now);
    case "bundle":
      return bundleEvent(change, now);
    case "cluster":
      return evictionEvent(change, now);
    case "image":
    case "task":
    case "slot":
    case "volume":
    case "volume-set":
    case "stack":
      return undefined;
  }
}

type Describe<Row> = (after: Row | undefined, before: Row | undefined) => Record<string, string>;

function rowEvent<Row extends Node | Config | Secret>(
  type: "node" | "config" | "secret",
  change: RowChange,
  now: number,
  describe: Describe<Row>,
): ApiEvent {
  const [before, after] = rows<Row>(change);
  const at = after?.updatedAt ?? now;
  return { type, action: change.action, id: change.id, attributes: describe(after, before), at };
}

/** Reports the removal when the service is marked removed, not when its last task is gone. */
function serviceEvent(change: RowChange, now: number): ApiEvent | undefined {
  const [before, after] = rows<Service>(change);
  if (before?.removed === true) return undefined;
  const isTrialReport =
    before?.specIndex === after?.specIndex && !isDeepEqual(before?.trial, after?.trial);
  if (isTrialReport) return undefined;
  const isRemoved = after === undefined || after.removed === true;
  return {
    type: "service",
    action: isRemoved ? "remove" : change.action,
    id: change.id,
    attributes: isRemoved ? { name: before?.spec.name ?? "" } : describeService(after, before),
    at: after?.updatedAt ?? now,
  };
}

/**
 * Reports only creation and removal by the user. A network's row also changes with every address,
 * and lingers after removal.
 */
function networkEvent(change: RowChange, now: number): ApiEvent | undefined {
  const [before, after] = rows<OverlayNetwork>(change);
  const isRemoved = before?.removedAt === undefined && after?.removedAt !== undefined;
  if (change.action !== "create" && !isRemoved) return undefined;
  const action = isRemoved ? "remove" : "create";
  const name = after?.spec.name ?? "";
  const at = after?.updatedAt ?? now;
  return { type: "network", action, id: change.id, attributes: { name, type: "overlay" }, at };
}

/**
 * The event for a change to a bundle, including a change in which of its versions are kept. The
 * digest is that of the newest version.
 */
function bundleEvent(change: RowChange, now: number): ApiEvent {
  const [before, after] = rows<Bundle>(change);
  const [newest] = (after ?? before)?.versions ?? [];
  return {
    type: "bundle",
    action: change.action,
    id: change.id,
    at: after?.updatedAt ?? now,
    attributes: { name: change.id, digest: newest?.digest ?? "" },
  };
}

function evictionEvent(change: RowChange, at: number): ApiEvent | undefined {
  const [before, after] = rows<Cluster>(change).map((cluster) => cluster?.lastEviction);
  if (after === undefined || isDeepEqual(before, after)) return undefined;
  const { id, bundle, name, node } = after;
  const reason = `${node} is short of disk space, and no current or last good revision needs it`;
  const attributes = { name: bundle ?? name, reason };
  return { type: bundle ? "bundle" : "image", action: "evict", id, at, attributes };
}

function imageEvents(change: RowChange, now: number): readonly ApiEvent[] {
  const [before, after] = rows<Image>(change);
  const id = (after ?? before)?.variants[0]?.config ?? change.id;
  const at = after?.updatedAt ?? now;
  const event = (action: string, name: string): ApiEvent => ({
    type: "image",
    action,
    id,
    at,
    attributes: { name },
  });
  const only = (image?: Image, other?: Image) =>
    image?.names.filter((name) => !other?.names.includes(name)) ?? [];
  const arrival = after?.origins.length === 0 ? "load" : "pull";
  return [
    ...only(after, before).map((name) => event(before === undefined ? arrival : "tag", name)),
    ...only(before, after).map((name) => event("untag", name)),
    ...(after === undefined ? [event("delete", id)] : []),
  ];
}

function describeService(after: Service, before: Service | undefined): Record<string, string> {
  const warning = listEndedProtections(before?.spec, after.spec).join("; ");
  return {
    name: after.spec.name,
    ...(warning && { warning }),
    ...difference("replicas", replicas(before), replicas(after)),
    ...difference("updatestate", before?.updateStatus?.state, after.updateStatus?.state),
    ...difference("traffic", before?.traffic?.taskIndex, after.traffic?.taskIndex),
    ...describeRun(after, before),
  };
}

/** Describes a scheduled job whose time to run has arrived: the job either ran or was skipped. */
function describeRun({ job }: Service, before: Service | undefined): Record<string, string> {
  const previous = before?.job;
  // A new schedule starts at its creation time, which is not a run.
  if (previous === undefined || job?.scheduledFor === undefined) return {};
  const isNew = job.startedAt !== previous.startedAt || job.skipped !== undefined;
  const time = getJobPosition(job);
  if (!isNew || time <= getJobPosition(previous)) return {};
  const reason = job.skipped === undefined ? "scheduled run" : `skipped: ${job.skipped}`;
  return { "scheduled.new": formatWallTime(time), reason };
}

function replicas(service: Service | undefined): number | undefined {
  return service === undefined ? undefined : getReplicas(service.spec.mode);
}

function describeNode(after: Node | undefined, before: Node | undefined): Record<string, string> {
  const named = after ?? before;
  return {
    name: named === undefined ? "" : escapeName(nodeName(named)),
    ...(before === undefined || after === undefined
      ? {}
      : {
          ...difference("availability", before.spec.availability, after.spec.availability),
          ...difference("role", before.spec.role, after.spec.role),
          ...difference("state", before.status.state, after.status.state),
        }),
  };
}

type Named = { readonly spec: { readonly name?: string } } | undefined;

function describeConfig(after: Named, before: Named) {
  return { name: (after ?? before)?.spec.name ?? "" };
}

type Scalar = string | number | undefined;

function difference(name: string, before: Scalar, after: Scalar): Record<string, string> {
  if (before === after || (name === "replicas" && before === undefined)) return {};
  return {
    ...(after === undefined ? {} : { [`${name}.new`]: String(after) }),
    ...(before === undefined ? {} : { [`${name}.old`]: String(before) }),
  };
}

function rows<Row>(change: RowChange): readonly [before: Row | undefined, after: Row | undefined] {
  // The table's name determines the type of the rows (store/view.ts), but `Change` cannot say so.
  return [change.before as Row | undefined, change.after as Row | undefined];
}
