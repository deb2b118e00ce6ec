/** Records on a node that a slot has started to use a volume there. The first claim wins. */
import type { Node } from "@skein/common/model/node";
import { type Task, taskName } from "@skein/common/model/task";
import type { VolumeClaim } from "@skein/common/model/volume-claims";
import {
  parseVolumeClaims,
  RESTORED_VOLUME_SLOT,
  withVolumeClaims,
} from "@skein/common/model/volume-claims";
import { VOLUME_CLAIMS_MAX } from "../../limits.ts";
import type { Command } from "../../store/command.ts";
import type { ControllerContext, ControllerDecision } from "../../store/decision.ts";
import type { ClusterView } from "../../store/view.ts";
import {
  findSlotVolumeLocations,
  isStatefulService,
  listTaskVolumes,
} from "../../store/volume-locations.ts";
import { listActiveServices, listSlotStates } from "./slot-state.ts";

export function claimVolumes({ view }: ControllerContext): ControllerDecision {
  const added = new Map<Node, VolumeClaim[]>();
  for (const service of listActiveServices(view)) {
    if (!isStatefulService(service.spec)) continue;
    for (const { task } of listSlotStates(view, service)) {
      if (task?.nodeId === undefined || !hasStarted(task)) continue;
      const node = view.nodes.get(task.nodeId);
      // Claim nothing on a node that is down: the user may have released its volumes on purpose.
      if (node?.status.state !== "ready") continue;
      const claims = unclaimed(view, task);
      if (claims.length > 0) added.set(node, [...(added.get(node) ?? []), ...claims]);
    }
  }
  return { commands: [...added].flatMap(([node, claims]) => addClaims(node, claims)) };
}

/** A rejected task wrote nothing, and its successor may try another node. */
function hasStarted({ status }: Task): boolean {
  return status.state === "starting" || status.state === "running" || status.exitCode !== undefined;
}

function unclaimed(view: ClusterView, task: Task): readonly VolumeClaim[] {
  const homes = findSlotVolumeLocations(view, task);
  return listTaskVolumes(task)
    .filter((volume) => !homes.some((home) => home.volume === volume))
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
