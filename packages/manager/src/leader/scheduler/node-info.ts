/** What the scheduler knows about a node: its row and the resources that its tasks hold. */
import type { NodeId } from "@skein/common/ids";
import { isNodeReserved, type Node } from "@skein/common/model/node";
import type { PortSpec } from "@skein/common/model/service";
import type { Task } from "@skein/common/model/task";
import { TASK_STATES } from "@skein/common/model/task-state";
import {
  type GenericResourceUnits,
  listNodeGenericResources,
  parseGenericUnits,
} from "./generic.ts";

export interface NodeInfo {
  readonly id: NodeId;
  readonly node: Node;
  /** Whether the node accepts any task. Copied from `node` for speed: every placement reads it. */
  readonly isReady: boolean;
  /** Whether it accepts only some tasks (availability.ts). */
  readonly isReserved: boolean;
  /** The number of active tasks (`isTaskActive`) of all services. */
  tasks: number;
  freeNanoCpus: number;
  freeMemoryBytes: number;
  /** Host-mode ports held. Never changed in place: nodes without any share one set. */
  hostPorts: ReadonlySet<string>;
  /** Generic resources held; nodes that hold none share one map. */
  generic: GenericResourceUnits;
}

/** The resources that a node's tasks hold in total. */
interface Load {
  readonly tasks: number;
  readonly nanoCpus: number;
  readonly memoryBytes: number;
  readonly hostPorts: ReadonlySet<string>;
  readonly generic: GenericResourceUnits;
}

const NO_PORTS: ReadonlySet<string> = new Set();
const NO_UNITS: GenericResourceUnits = new Map();
const NO_LOAD: Load = {
  tasks: 0,
  nanoCpus: 0,
  memoryBytes: 0,
  hostPorts: NO_PORTS,
  generic: NO_UNITS,
};

export function buildNodeInfo(node: Node, tasks: readonly Task[]): NodeInfo {
  const load = sumLoad(tasks);
  const isReserved = isNodeReserved(node.spec);
  return {
    id: node.id,
    node,
    isReady:
      node.status.state === "ready" &&
      (node.spec.availability === "active" || isReserved) &&
      node.description.diskFull !== true,
    isReserved,
    tasks: load.tasks,
    freeNanoCpus: node.description.nanoCpus - load.nanoCpus,
    freeMemoryBytes: node.description.memoryBytes - load.memoryBytes,
    hostPorts: load.hostPorts,
    generic: load.generic,
  };
}

/** Books a task on a node. A task that was told to stop holds its resources until it ends. */
export function reserveResources(info: NodeInfo, task: Task): void {
  const load = getTaskLoad(task);
  info.tasks += load.tasks;
  info.freeNanoCpus -= load.nanoCpus;
  info.freeMemoryBytes -= load.memoryBytes;
  info.hostPorts = union(info.hostPorts, load.hostPorts);
  info.generic = mergeUnits(info.generic, load.generic);
}

/** Frees a booked task's resources. The node's count of tasks only ranks it, and stays. */
export function releaseResources(info: NodeInfo, task: Task): void {
  const { nanoCpus, memoryBytes, hostPorts, generic } = getTaskLoad(task);
  info.freeNanoCpus += nanoCpus;
  info.freeMemoryBytes += memoryBytes;
  if (hostPorts.size > 0)
    info.hostPorts = new Set([...info.hostPorts].filter((key) => !hostPorts.has(key)));
  for (const [kind, units] of generic) {
    const left = removeUnits(info.generic.get(kind) ?? [], units);
    info.generic = new Map([...info.generic, [kind, left]]);
  }
}

/**
 * Whether the task is wanted and has not ended. Only active tasks count for spreading and for the
 * limit of replicas per node.
 */
export function isTaskActive(task: Task): boolean {
  return holdsResources(task) && (task.desired === "running" || task.desired === "ready");
}

export function hostPortKeys(ports: readonly PortSpec[]): readonly string[] {
  return ports
    .filter(({ mode }) => mode === "host")
    .map(({ publishedPort, protocol }) => `${publishedPort}/${protocol}`);
}

function holdsResources(task: Task): boolean {
  return TASK_STATES[task.status.state] <= TASK_STATES.running;
}

function sumLoad(tasks: readonly Task[]): Load {
  if (tasks.length === 0) return NO_LOAD;
  let count = 0;
  let nanoCpus = 0;
  let memoryBytes = 0;
  let hostPorts = NO_PORTS;
  let generic = NO_UNITS;
  for (const task of tasks) {
    if (!holdsResources(task)) continue;
    if (isTaskActive(task)) count += 1;
    nanoCpus += task.spec.reservedNanoCpus ?? 0;
    memoryBytes += task.spec.reservedMemoryBytes ?? 0;
    if (task.ports.length > 0) hostPorts = union(hostPorts, getHostPorts(task));
    if (task.generic !== undefined) generic = mergeUnits(generic, heldUnits(task.generic));
  }
  return { tasks: count, nanoCpus, memoryBytes, hostPorts, generic };
}

function getTaskLoad(task: Task): Load {
  return {
    tasks: isTaskActive(task) ? 1 : 0,
    nanoCpus: task.spec.reservedNanoCpus ?? 0,
    memoryBytes: task.spec.reservedMemoryBytes ?? 0,
    hostPorts: task.ports.length === 0 ? NO_PORTS : getHostPorts(task),
    generic: task.generic === undefined ? NO_UNITS : heldUnits(task.generic),
  };
}

function getHostPorts({ ports }: Task): ReadonlySet<string> {
  const keys = hostPortKeys(ports);
  return keys.length === 0 ? NO_PORTS : new Set(keys);
}

function heldUnits(generic: Readonly<Record<string, string>>): GenericResourceUnits {
  return new Map(Object.entries(generic).map(([kind, text]) => [kind, parseGenericUnits(text)]));
}

function mergeUnits(a: GenericResourceUnits, b: GenericResourceUnits): GenericResourceUnits {
  if (b.size === 0) return a;
  if (a.size === 0) return b;
  const kinds = new Set([...a.keys(), ...b.keys()]);
  return new Map(
    [...kinds].map((kind) => [kind, [...(a.get(kind) ?? []), ...(b.get(kind) ?? [])]]),
  );
}

function union(a: ReadonlySet<string>, b: ReadonlySet<string>): ReadonlySet<string> {
  if (b.size === 0) return a;
  return a.size === 0 ? b : new Set([...a, ...b]);
}

export function listFreeGenericResources(
  { node, generic }: NodeInfo,
  kind: string,
): readonly string[] {
  return removeUnits(listNodeGenericResources(node, kind), generic.get(kind) ?? []);
}

/** Counted units have no names, so each of `taken` removes only one. */
function removeUnits(units: readonly string[], taken: readonly string[]): readonly string[] {
  const held = [...taken];
  return units.filter((unit) => {
    const at = held.indexOf(unit);
    if (at < 0) return true;
    held.splice(at, 1);
    return false;
  });
}

/** Picks the task's units on a node that has enough. Each kind maps to a count or to names. */
export function chooseGenericUnits(info: NodeInfo, task: Task): Readonly<Record<string, string>> {
  const chosen: Record<string, string> = {};
  for (const [kind, count] of Object.entries(task.spec.generic ?? {})) {
    const units = listFreeGenericResources(info, kind).slice(0, count);
    chosen[kind] = units.every((unit) => unit === "") ? String(count) : units.join(",");
  }
  return chosen;
}
