/**
 * Ties a running replica to its volumes if it is tied to none: the cluster has no table of volumes
 * yet, or a tool has replaced all labels of its node.
 */
import type { Node } from "@skein/common/model/node";
import { type Task, taskName } from "@skein/common/model/task";
import { isTerminal } from "@skein/common/model/task-state";
import {
  parseVolumeClaims,
  RESTORED_VOLUME_SLOT,
  type VolumeClaim,
  withVolumeClaims,
} from "@skein/common/model/volume-claims";
import type { Command } from "../../store/command.ts";
import type { ControllerContext, ControllerDecision } from "../../store/decision.ts";
import { VOLUME_CLAIMS_MAX } from "../../store/limits.ts";
import type { ClusterView } from "../../store/view.ts";
import { hasVolumeTable, listOwnCopies } from "../../store/volumes/copies.ts";
import { listTaskVolumes } from "../../store/volumes/mounts.ts";
import { isStatefulService } from "../../store/volumes/policy.ts";
import { hasTaskStarted } from "../../store/volumes/writes.ts";
import { listActiveServices, listSlotStates } from "../orchestrator/slot-state.ts";

export function claimVolumes({ view }: ControllerContext): ControllerDecision {
  const added = new Map<Node, VolumeClaim[]>();
  for (const service of listActiveServices(view)) {
    if (!isStatefulService(service.spec)) continue;
    for (const { task } of listSlotStates(view, service)) {
      if (task?.nodeId === undefined || !hasTaskStarted(task)) continue;
      // The user may have removed the volume of a task that has ended.
      if (hasVolumeTable(view) && isTerminal(task.status.state)) continue;
      const node = view.nodes.get(task.nodeId);
      // Claim nothing on a node that is down: the user may have released its volumes on purpose.
      if (node?.status.state !== "ready") continue;
      const claims = unclaimed(view, task);
      if (claims.length > 0) added.set(node, [...(added.get(node) ?? []), ...claims]);
    }
  }
  return { commands: [...added].flatMap(([node, claims]) => addClaims(node, claims)) };
}

function unclaimed(view: ClusterView, task: Task): readonly VolumeClaim[] {
  const own = listOwnCopies(view, task);
  return listTaskVolumes(task)
    .filter((volume) => !own.some(({ name }) => name === volume))
    .map((volume) => ({ volume, slot: taskName(task) }));
}

function addClaims({ id, version, spec }: Node, added: readonly VolumeClaim[]): readonly Command[] {
  const claims = parseVolumeClaims(spec.labels).filter(
    ({ volume, slot }) =>
      slot !== RESTORED_VOLUME_SLOT || !added.some((claim) => claim.volume === volume),
  );
  if (claims.length >= VOLUME_CLAIMS_MAX) return [];
  const labels = withVolumeClaims(spec.labels, [...claims, ...added].slice(0, VOLUME_CLAIMS_MAX));
  return [{ kind: "update-node", nodeId: id, version, spec: { ...spec, labels } }];
}
