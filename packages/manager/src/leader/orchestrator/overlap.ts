/** Decides whether a task may run beside its replacement. Updates have their own order. */
import { tryParseJson } from "@skein/common/json";
import { readLabel } from "@skein/common/model/labels/read";
import type { ServiceSpec } from "@skein/common/model/service";
import { isSingleton } from "@skein/common/model/singleton";
import type { Task } from "@skein/common/model/task";
import type { ClusterView } from "../../store/view.ts";
import { isTiedByBind } from "../../store/volumes/copies.ts";
import { isPinnedToVolumes } from "../../store/volumes/policy.ts";
import { isMember } from "./member-restarts.ts";

/** A drain, a broken constraint and a rebalance are each a `move`. */
export function mayOverlap(view: ClusterView, task: Task, cause: "move" | "unhealthy"): boolean {
  const spec = view.services.get(task.serviceId)?.spec;
  // A job's work would be done twice. The other tasks could compete for a lock.
  if (spec === undefined || task.iteration !== undefined) return false;
  if (isSingleton(task.spec) || isSingleton(spec.task) || statesStopFirst(spec)) return false;

  // The replacement of an unhealthy task may get the same node, and so the same volume.
  if (cause === "unhealthy") return !isMember(task);
  return !isPinnedToVolumes(spec) && !isTiedByBind(view, task);
}

/** The API leaves the order in `engine` empty if it is only the default (default-order.ts). */
function statesStopFirst({ update, labels, engine }: ServiceSpec): boolean {
  if (update?.order !== "stop-first") return false;
  const isLabelled = readLabel(labels, "skein.update.order") !== undefined;
  return isLabelled || Object(tryParseJson(engine)).UpdateConfig?.Order !== "";
}
