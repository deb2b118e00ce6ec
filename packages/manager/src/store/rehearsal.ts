/**
 * A rehearsal is a restored cluster whose original may still run. It writes no backups, and holds
 * its jobs, alerts and certificate orders. Unless the user allows outbound connections, it is also
 * confined: its tasks reach nothing outside (docs/internals/volumes.md).
 */
import { parsePinnedImage } from "@skein/common/image/reference";
import { isOneOffJob } from "@skein/common/model/one-off";
import type { Task } from "@skein/common/model/task";
import { wantsOwnNetwork } from "@skein/common/model/task-network";
import type { ClusterView } from "./view.ts";

export function isRehearsal({ cluster }: Pick<ClusterView, "cluster">): boolean {
  return cluster?.labels?.["skein.rehearsal"] === "true";
}

export function isConfined(view: Pick<ClusterView, "cluster">): boolean {
  return isRehearsal(view) && view.cluster?.labels?.["skein.rehearsal.outbound"] !== "true";
}

/** Why something is held, and the commands that end that. */
export const REHEARSAL_REASON = "the cluster is a rehearsal";
export const END_REHEARSAL_COMMAND = "skein swarm update --end-rehearsal";
export const ALLOW_OUTBOUND_COMMAND = "skein swarm update --allow-outbound";

/** Why the task may not start, as shown by `service ps`. */
export function explainRehearsalHold(view: ClusterView, task: Task): string | undefined {
  if (!isRehearsal(view)) return undefined;

  // `skein service run` still works, so that the user can check the data.
  const service = view.services.get(task.serviceId);
  const isOneOff = service !== undefined && isOneOffJob(service.spec);
  if (task.iteration !== undefined && !isOneOff) return `held: ${REHEARSAL_REASON}`;

  const leak = isConfined(view) ? findLeak(view, task, isOneOff) : undefined;
  return leak && `held: ${REHEARSAL_REASON}, and ${leak}; to start it: ${ALLOW_OUTBOUND_COMMAND}`;
}

/** How the task could reach outside, although its node is confined. */
function findLeak({ cluster }: ClusterView, { spec }: Task, isOneOff: boolean): string | undefined {
  const { image, labels, mounts = [] } = spec.process;
  if (mounts.some(({ storage, readOnly }) => storage === "network" && !readOnly)) {
    return "it would write to a file server";
  }
  if (parsePinnedImage(image) === undefined) return isOneOff ? undefined : "it is a plain process";

  const isLoopback = (cluster?.plane ?? "loopback") === "loopback";
  const sharesNetwork = spec.hostNetwork || (isLoopback && !wantsOwnNetwork(labels, true));
  return sharesNetwork ? "it uses its node's network" : undefined;
}
