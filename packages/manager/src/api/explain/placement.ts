/** Explains for each node whether the scheduler would place a task there now, and if not, why. */
import type { NodeEligibility } from "@skein/common/api/skein-responses";
import type { Task } from "@skein/common/model/task";
import type { StoreTime } from "@skein/common/time";
import { explainNodeRejection } from "../../leader/scheduler/explain-node.ts";
import { buildPipeline } from "../../leader/scheduler/pipeline.ts";
import { PlacementTracker } from "../../leader/scheduler/placement-tracker.ts";
import { selectCopies } from "../../leader/volumes/select-copies.ts";
import { nodeName } from "../../store/node-name.ts";
import type { ClusterView } from "../../store/view.ts";
import { describeData } from "../../store/volumes/binds.ts";

/** Sorted by node name. */
export function explainNodeEligibility(
  view: ClusterView,
  task: Task,
  now: StoreTime,
): readonly NodeEligibility[] {
  const context = { view, now, wall: 0, newId: () => "" };
  const pipeline = buildPipeline(view, task);
  const choices = selectCopies(view, task);
  return new PlacementTracker(context)
    .candidates(task)
    .filter(({ info }) => task.pinnedTo === undefined || task.pinnedTo === info.id)
    .map((candidate): NodeEligibility => {
      const node = nodeName(candidate.info.node);
      const [elsewhere] =
        choices.find((copies) =>
          copies.every(({ nodeId, isMissing }) => isMissing || nodeId !== candidate.info.id),
        ) ?? [];
      const reason =
        elsewhere === undefined
          ? explainNodeRejection(pipeline, candidate)
          : `does not have ${describeData(elsewhere.name)}`;
      return reason === undefined ? { node } : { node, reason };
    })
    .sort((a, b) => (a.node < b.node ? -1 : 1));
}
