/** Which named volumes a spec or a task mounts, and which services name a volume. */
import type { Mount } from "@skein/common/model/mount";
import type { Service, ServiceSpec, TaskSpec } from "@skein/common/model/service";
import type { Task } from "@skein/common/model/task";
import { expandTemplate } from "@skein/common/model/template";
import { validateVolumeName } from "@skein/common/model/volume-name";
import type { ClusterView } from "../view.ts";

/** A later task never reuses a volume that is named after a task. */
const TASK_TEMPLATE = /\{\{[^}]*\.Task\.(ID|Name)/;
const NODE_TEMPLATE = /\{\{[^}]*\.Node\./;

function listNamedMounts({ process }: TaskSpec): readonly Mount[] {
  return (process.mounts ?? []).filter(({ kind, source }) => kind === "volume" && source !== "");
}

/** Every node reaches a file server's files, and a tmpfs is empty once its tasks have ended. */
function listLocalMounts(spec: TaskSpec): readonly Mount[] {
  return listNamedMounts(spec).filter(
    ({ storage, source }) =>
      storage !== "network" && storage !== "memory" && !TASK_TEMPLATE.test(source),
  );
}

/** The volumes that tie a task to a node. The names may contain templates. */
export function listVolumeSources(spec: TaskSpec): readonly string[] {
  const sources = listLocalMounts(spec).map(({ source }) => source);
  return [...new Set(sources)].filter((source) => !NODE_TEMPLATE.test(source));
}

/** The volumes on which a task's successor could be a second writer. */
export function listWritableSources(spec: TaskSpec): readonly string[] {
  const mounts = listLocalMounts(spec).filter(({ readOnly }) => readOnly !== true);
  return [...new Set(mounts.map(({ source }) => source))];
}

export function hasNamedVolume(spec: TaskSpec): boolean {
  return spec.process.mounts !== undefined && listVolumeSources(spec).length > 0;
}

export type MountingTask = Pick<Task, "spec" | "serviceId" | "serviceName" | "slot">;

/** `listVolumeSources` with the templates expanded. A node rejects an invalid name. */
export function listTaskVolumes(task: MountingTask): readonly string[] {
  const { spec, serviceId, serviceName, slot } = task;
  if (spec.process.mounts === undefined) return [];
  const unused = { taskId: "", nodeId: "", nodeHostname: "", nodeLabels: {} };
  return listVolumeSources(spec).flatMap((source) => {
    const name = expandTemplate(source, { serviceId, serviceName, slot, ...unused });
    return name.ok && validateVolumeName(name.value) === undefined ? [name.value] : [];
  });
}

/** The services that mount the volume in any slot, or will once their held change applies. */
export function listVolumeServices(view: ClusterView, name: string): readonly Service[] {
  return view.services.list().filter((service) => {
    const { removed, spec, held } = service;
    if (removed === true) return false;
    const mounts = [spec, held?.spec ?? []].flat().flatMap(({ task }) => listNamedMounts(task));
    return mounts.some(({ source }) => mayExpandTo(source, spec.name, name));
  });
}

/** True if a task with this spec may have mounted the volume, whatever its slot and node. */
export function mayMountVolume({ spec, serviceName }: MountingTask, name: string): boolean {
  return listNamedMounts(spec).some(({ source }) => mayExpandTo(source, serviceName, name));
}

export function doesServiceMount({ spec, id }: Service, name: string): boolean {
  return mayMountVolume({ spec: spec.task, serviceName: spec.name, serviceId: id, slot: 0 }, name);
}

export function withServiceName(source: string, serviceName: string): string {
  return source.replaceAll(/\{\{ *\.Service\.Name *\}\}/g, () => serviceName);
}

/** Errs towards true: everything from the first unknown placeholder to the last matches. */
function mayExpandTo(source: string, serviceName: string, name: string): boolean {
  if (!source.includes("{{")) return source === name;
  const text = withServiceName(source, serviceName);
  const first = text.indexOf("{{");
  if (first < 0) return text === name;
  const ending = text.slice(text.lastIndexOf("}}") + 2);
  return name.startsWith(text.slice(0, first).trim()) && name.endsWith(ending.trim());
}

export function listCapturedSources({ task }: ServiceSpec): readonly string[] {
  const hasOptions = (name: string) =>
    task.process.mounts?.some(({ source, storage }) => source === name && storage !== undefined);
  return listVolumeSources(task).filter((name) => !hasOptions(name));
}
