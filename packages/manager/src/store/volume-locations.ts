/** Finds the nodes that hold a task's volumes, and whether its service must stay on them. */
import { readStoredDuration } from "@skein/common/model/duration-label";
import type { Node } from "@skein/common/model/node";
import type { ServiceSpec, TaskSpec } from "@skein/common/model/service";
import { type Task, taskName } from "@skein/common/model/task";
import { expandTemplate } from "@skein/common/model/template";
import { parseVolumeClaims } from "@skein/common/model/volume-claims";
import { VOLUME_WAIT_MS_DEFAULT } from "../limits.ts";
import type { ClusterView } from "./view.ts";

/** The service label that says whether tasks `stay` on their volumes' node or `failover`. */
export const VOLUME_PLACEMENT_LABEL = "skein.placement.volumes";
/** The service label that says how long a task on a node that is down keeps its slot. */
export const NODE_WAIT_LABEL = "skein.placement.wait";

/** Matches volume names templated on a task or node. A later task does not reuse such a volume. */
const PER_TASK_TEMPLATE = /\{\{[^}]*\.(Node\.|Task\.(ID|Name))/;

/** Every node reaches a file server's files, and a tmpfs is empty once its tasks have ended. */
function listVolumeSources({ process }: TaskSpec): readonly string[] {
  return (process.mounts ?? [])
    .filter(
      ({ kind, source }) => kind === "volume" && source !== "" && !PER_TASK_TEMPLATE.test(source),
    )
    .filter(({ storage }) => storage !== "network" && storage !== "memory")
    .map(({ source }) => source);
}

/** True if the tasks mount a volume of their node that outlives them. */
export function hasNamedVolume(task: TaskSpec): boolean {
  return listVolumeSources(task).length > 0;
}

/** True for a replicated service with named volumes. Global tasks cannot move, and jobs end. */
export function isStatefulService({ mode, task }: ServiceSpec): boolean {
  return mode.kind === "replicated" && hasNamedVolume(task);
}

export function isPinnedToVolumes(spec: ServiceSpec): boolean {
  return spec.labels[VOLUME_PLACEMENT_LABEL] === "stay" && isStatefulService(spec);
}

export function getDownNodeWaitMs(spec: ServiceSpec): number {
  const configured = readStoredDuration(spec.labels[NODE_WAIT_LABEL]);
  return configured ?? (isPinnedToVolumes(spec) ? VOLUME_WAIT_MS_DEFAULT : 0);
}

/**
 * Sets `VOLUME_PLACEMENT_LABEL` to its default, `stay`, on a service that starts to use volumes. A
 * service that an earlier release stored without this label gets none and keeps failing over.
 * Clients do not see the added label, because inspect returns `spec.engine`.
 */
export function withVolumePolicy(spec: ServiceSpec, before?: ServiceSpec): ServiceSpec {
  if (!isStatefulService(spec) || VOLUME_PLACEMENT_LABEL in spec.labels) return spec;
  if (
    before !== undefined &&
    isStatefulService(before) &&
    !(VOLUME_PLACEMENT_LABEL in before.labels)
  )
    return spec;
  return { ...spec, labels: { ...spec.labels, [VOLUME_PLACEMENT_LABEL]: "stay" } };
}

export function listTaskVolumes({ spec, serviceId, serviceName, slot }: Task): readonly string[] {
  const unused = { taskId: "", nodeId: "", nodeHostname: "", nodeLabels: {} };
  return listVolumeSources(spec).flatMap((source) => {
    const name = expandTemplate(source, { serviceId, serviceName, slot, ...unused });
    return name.ok ? [name.value] : [];
  });
}

export interface VolumeLocation {
  readonly volume: string;
  readonly node: Node;
}

/** The nodes on which the task's own slot has used the volumes that the task mounts. */
export function findSlotVolumeLocations(view: ClusterView, task: Task): readonly VolumeLocation[] {
  return listTaskVolumes(task).flatMap(
    (volume) => getIndex(view).get(`${volume}/${taskName(task)}`) ?? [],
  );
}

/** The nodes on which any slot has used the volumes that the task mounts. */
export function findVolumeLocations(view: ClusterView, task: Task): readonly VolumeLocation[] {
  return listTaskVolumes(task).flatMap((volume) => getIndex(view).get(volume) ?? []);
}

type Index = Map<string, VolumeLocation[]>;

/** Cached per node list. The store returns the same list until a node changes. */
const indexes = new WeakMap<readonly Node[], Index>();

/** Indexes the nodes that hold volumes, by "volume" and by "volume/slot". */
function getIndex(view: ClusterView): Index {
  const nodes = view.nodes.list();
  const known = indexes.get(nodes);
  if (known !== undefined) return known;
  const index: Index = new Map();
  for (const node of nodes) {
    for (const { volume, slot } of parseVolumeClaims(node.spec.labels)) {
      for (const key of [volume, `${volume}/${slot}`]) {
        const locations = index.get(key) ?? [];
        locations.push({ volume, node });
        index.set(key, locations);
      }
    }
  }
  indexes.set(nodes, index);
  return index;
}
