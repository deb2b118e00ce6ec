/**
 * Invariant O2: scaling down removes slots that do not serve first. Among equals it takes from the
 * fullest spread branch, then the fullest node, then the highest number.
 */
import { configId, secretId } from "@skein/common/ids";
import type { Node } from "@skein/common/model/node";
import type { Service, ServiceSpec } from "@skein/common/model/service";
import type { Slot, Task } from "@skein/common/model/task";
import type { ClusterView } from "../../store/view.ts";
import { listServiceBinds } from "../../store/volumes/binds.ts";
import { hasNamedVolume } from "../../store/volumes/mounts.ts";
import { getSpreadValue, listSpreadLabels } from "../scheduler/spread.ts";
import { canReplacePredecessor, listSlotStates } from "./slot-state.ts";

export function orderForRemoval(view: ClusterView, service: Service): readonly Slot[] {
  const ranked = listSlotStates(view, service).map(({ slot, task }) => {
    const node = task?.nodeId && view.nodes.get(task.nodeId);
    return { slot, use: rankUsefulness(view, task), path: getPath(service, node), load: 0 };
  });
  ranked.reverse().sort((a, b) => a.use - b.use);

  // A slot's load is the number of slots that its node or branch still has at its turn. The sort is
  // stable, so the inner levels break the ties of the outer ones.
  const depth = hasNumberedReplicas(view, service.spec) ? 0 : (ranked[0]?.path.length ?? 0);
  for (let level = depth; level > 0; level -= 1) {
    const loads = new Map<string, number>();
    for (const entry of ranked.toReversed()) {
      const branch = entry.path.slice(0, level).join("\n");
      entry.load = (loads.get(branch) ?? 0) + 1;
      loads.set(branch, entry.load);
    }
    ranked.sort((a, b) => a.use - b.use || b.load - a.load);
  }
  return ranked.map(({ slot }) => slot);
}

/** The node's branches, outermost first, and the node itself unless the service packs nodes. */
function getPath({ spec: { task } }: Service, node: Node | undefined): readonly string[] {
  const branches = listSpreadLabels(task).map((label) => (node ? getSpreadValue(node, label) : ""));
  return task.strategy === "binpack" ? branches : [...branches, node?.id ?? ""];
}

/** True if a replica's number stands for its data or its name. A templated file may use it. */
function hasNumberedReplicas(view: ClusterView, spec: ServiceSpec): boolean {
  const { process } = spec.task;
  if (hasNamedVolume(spec.task) || listServiceBinds(spec).length > 0) return true;
  if (/\.Task\.Slot|SKEIN_TASK_SLOT/.test(JSON.stringify(process))) return true;
  return (process.files ?? []).some(
    ({ id }) => (view.configs.get(configId(id)) ?? view.secrets.get(secretId(id)))?.spec.templating,
  );
}

/** Serving tasks are kept longest, then running tasks. */
function rankUsefulness(view: ClusterView, task: Task | undefined): number {
  if (task?.status.state !== "running") return 0;
  return canReplacePredecessor(view, task) ? 2 : 1;
}
