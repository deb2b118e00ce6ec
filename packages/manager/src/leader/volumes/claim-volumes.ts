/**
 * Ties a running replica to its volumes if it is tied to no copy. That happens when the user
 * forgets the copy that it runs on, or the one that it has failed over from.
 */
import type { Node } from "@skein/common/model/node";
import { type Task, taskName } from "@skein/common/model/task";
import { isTerminal } from "@skein/common/model/task-state";
import { volumeCopyKey } from "@skein/common/model/volume";
import type { CommandOf } from "../../store/command.ts";
import type { ControllerContext, ControllerDecision } from "../../store/decision.ts";
import type { ClusterView } from "../../store/view.ts";
import { createCopy, listOwnCopies } from "../../store/volumes/copies.ts";
import { listTaskVolumes } from "../../store/volumes/mounts.ts";
import { isFailoverJob, isStatefulService } from "../../store/volumes/policy.ts";
import { addSlots, hasTaskStarted } from "../../store/volumes/writes.ts";
import { listActiveServices, listSlotStates } from "../orchestrator/slot-state.ts";
import { planJobCopies } from "./failover-jobs.ts";

/** Copies claimed in one run. Their commands cause the next run. */
const RUN_CLAIMS_MAX = 100;

interface CopyClaim {
  readonly node: Node;
  readonly name: string;
  readonly slots: readonly string[];
}

export function claimVolumes({ view, wall }: ControllerContext): ControllerDecision {
  const claims = new Map<string, CopyClaim>();
  for (const service of listActiveServices(view)) {
    if (!isStatefulService(service.spec)) continue;
    for (const { task } of listSlotStates(view, service)) {
      if (task?.nodeId === undefined || !hasTaskStarted(task)) continue;
      // The user may have removed the volume of a task that has ended.
      if (isTerminal(task.status.state)) continue;
      const node = view.nodes.get(task.nodeId);
      // Claim nothing on a node that is down: the user may have released its volumes on purpose.
      if (node?.status.state !== "ready") continue;
      for (const name of listUnclaimedVolumes(view, task)) {
        const key = volumeCopyKey(name, node.id);
        claims.set(key, { node, name, slots: [...(claims.get(key)?.slots ?? []), taskName(task)] });
      }
    }
  }
  const due = [...claims.values()].slice(0, RUN_CLAIMS_MAX);
  const ofJobs = listActiveServices(view)
    .filter(({ spec }) => isFailoverJob(view, spec))
    .flatMap(({ spec }) => planJobCopies(view, spec) ?? []);
  return { commands: [...due.map((claim) => planClaim(view, wall, claim)), ...ofJobs] };
}

function listUnclaimedVolumes(view: ClusterView, task: Task): readonly string[] {
  const own = listOwnCopies(view, task);
  return listTaskVolumes(task).filter((volume) => !own.some(({ name }) => name === volume));
}

/** The copy has the data of these slots too. The store refuses that if its row has changed. */
export function planClaim(
  view: ClusterView,
  wall: number,
  { node, name, slots }: CopyClaim,
): CommandOf<"write-volume-sets"> {
  const copy = view.volumes.get(volumeCopyKey(name, node.id)) ?? createCopy(name, node, wall);
  const row = addSlots({ ...copy, hasData: true }, slots);
  return {
    kind: "write-volume-sets",
    sets: [],
    copies: [{ id: row.id, version: row.version, row }],
  };
}
