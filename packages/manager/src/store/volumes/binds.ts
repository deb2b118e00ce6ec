/**
 * Bind sources that hold data. They are rows of the table of volumes, named by their paths, and
 * place tasks by its rules (docs/internals/volumes.md). `apply` calls this code.
 */
import { isBindName, parseBindLabel } from "@skein/common/model/bind-label";
import { hasFeature } from "@skein/common/model/features";
import { isLocalNode, type Node } from "@skein/common/model/node";
import type { ServiceSpec, TaskSpec } from "@skein/common/model/service";
import { VOLUME_NAME_MAX } from "@skein/common/model/volume";
import type { ClusterView } from "../view.ts";
import { listTaskVolumes, listVolumeServices, type MountingTask } from "./mounts.ts";
import { findOwnerSpec, isFailoverJob, isTaskPinned } from "./policy.ts";

/** The label's paths of which `task` mounts the whole, a part, or a parent. */
export function listServiceBinds(
  { labels, task: current }: ServiceSpec,
  task: TaskSpec = current,
): readonly string[] {
  const label = labels["skein.placement.binds"];
  if (label === undefined || labels["skein.placement.volumes"] === "failover") return [];
  const listed = parseBindLabel(label);
  if (!listed.ok) return [];

  const sources = (task.process.mounts ?? []).flatMap(({ kind, source }) =>
    kind === "bind" ? toDirectory(source) : [],
  );
  const names = listed.value
    .map(toDirectory)
    .filter((path) => sources.some((source) => source.startsWith(path) || path.startsWith(source)))
    // Longer paths with one beginning count as one, which only keeps their tasks together.
    .map((path) => (path.slice(0, -1) || "/").slice(0, VOLUME_NAME_MAX));
  return [...new Set(names)];
}

/** "/a//b" becomes "/a/b/". */
function toDirectory(path: string): string {
  return `${path}/`.replaceAll(/\/(\.?\/)+/g, "/");
}

/** The label is the service's, so it also applies to tasks that were there before it. */
export function listTaskBinds(view: ClusterView, task: MountingTask): readonly string[] {
  if (task.spec.process.mounts === undefined || !hasFeature(view.cluster, "binds")) return [];
  const spec = findOwnerSpec(view, task);
  return spec === undefined ? [] : listServiceBinds(spec, task.spec);
}

/** The names of all copies that the task uses: its volumes and its bind sources. */
export function listTaskData(view: ClusterView, task: MountingTask): readonly string[] {
  const binds = listTaskBinds(view, task);
  return binds.length === 0 ? listTaskVolumes(task) : [...listTaskVolumes(task), ...binds];
}

/** Those of them that decide where the task runs. */
export function listPinningData(view: ClusterView, task: MountingTask): readonly string[] {
  const spec = task.spec.process.mounts && findOwnerSpec(view, task);
  const followsData = isTaskPinned(view, task) || (spec && isFailoverJob(view, spec));
  return followsData ? listTaskData(view, task) : listTaskBinds(view, task);
}

/** Those of them that get a row on `node`. A local cluster's bind sources are on all its nodes. */
export function listRecordedData(view: ClusterView, task: MountingTask, node: Node) {
  return isLocalNode(node) ? listTaskVolumes(task) : listTaskData(view, task);
}

/** The specs of the services that use a volume or a bind source. */
export function listDataUsers(view: ClusterView, name: string): readonly ServiceSpec[] {
  if (!isBindName(name)) return listVolumeServices(view, name).map(({ spec }) => spec);
  const specs = view.services.list().flatMap(({ removed, spec }) => (removed ? [] : spec));
  return specs.filter((spec) => listServiceBinds(spec).includes(name));
}

/** "volume data", "bind source /srv/data" */
export function describeData(name: string): string {
  return `${isBindName(name) ? "bind source" : "volume"} ${name}`;
}
