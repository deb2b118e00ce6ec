/**
 * Checks the store's invariants by scanning everything, which is slow but simple. Tests and the
 * simulation run it after each command. Production code never does.
 */
import { compareIds } from "@skein/common/ids";
import { isBindName } from "@skein/common/model/bind-label";
import type { Service } from "@skein/common/model/service";
import { slotKey, type Task } from "@skein/common/model/task";
import { groupVolumeClaims } from "@skein/common/model/volume-claims";
import { parseAddressPool } from "./addresses.ts";
import { checkBundleExists } from "./bundle-uses.ts";
import { findNetworkViolations } from "./network-audit.ts";
import { isFurtherTarget, listRoutingRules } from "./ports.ts";
import { getTaskAddressRange } from "./subnets.ts";
import { portKey } from "./tables.ts";
import { isActiveTask } from "./task-writes.ts";
import type { ClusterView } from "./view.ts";
import { hasVolumeTable } from "./volumes/copies.ts";

/** One sentence for each broken invariant; none when all hold. */
export function findStoreViolations(view: ClusterView): readonly string[] {
  return [
    ...indexFaults(view),
    ...slotFaults(view),
    ...nameFaults(view),
    ...addressFaults(view),
    ...findNetworkViolations(view),
    ...versionFaults(view),
    ...bundleFaults(view),
    ...volumeFaults(view),
  ];
}

/** V3 (volumes/writes.ts): a node's labels show the slots of its copies. */
function volumeFaults(view: ClusterView): readonly string[] {
  if (!hasVolumeTable(view)) return view.volumes.size === 0 ? [] : ["volumes before their table"];
  return view.nodes.list().flatMap(({ id, spec }) => {
    const copies = view.volumes.list().filter(({ nodeId }) => nodeId === id);
    const stored = copies
      .filter(({ name }) => !isBindName(name))
      .flatMap(({ name, slots }) => slots.map((slot) => `${name}=${slot}`));
    const shown = [...groupVolumeClaims(spec.labels)].flatMap(([name, slots]) =>
      slots.map((slot) => `${name}=${slot}`),
    );
    const isSame = stored.sort().join() === shown.sort().join();
    return [
      ...differs(`volumesOfNode ${id}`, view.volumesOfNode(id), copies),
      ...(isSame ? [] : [`node ${id} shows ${shown.join()}, but has ${stored.join()}`]),
    ];
  });
}

/** T1: every index lists what a scan finds, in the same order. */
function indexFaults(view: ClusterView): readonly string[] {
  const tasks = view.tasks.list();
  const slots = view.slots.list();
  const isPending = ({ status }: Task) => status.state === "new" || status.state === "pending";
  const services = new Set(
    [...view.services.list(), ...tasks.map(toServiceRef)].map(({ id }) => id),
  );
  const nodes = new Set(tasks.flatMap(({ nodeId }) => nodeId ?? []));
  return [
    ...differs("pendingTasks", view.pendingTasks(), tasks.filter(isPending)),
    ...[...nodes].flatMap((id) =>
      differs(
        `tasksOfNode ${id}`,
        view.tasksOfNode(id),
        tasks.filter((task) => task.nodeId === id),
      ),
    ),
    ...[...services].flatMap((id) => [
      ...differs(
        `tasksOfService ${id}`,
        view.tasksOfService(id),
        tasks.filter((task) => task.serviceId === id),
      ),
      ...differs(
        `slotsOfService ${id}`,
        view.slotsOfService(id),
        slots.filter((slot) => slot.serviceId === id).toSorted((a, b) => a.slot - b.slot),
      ),
    ]),
    ...unsorted(
      "nodes",
      view.nodes.list().map(({ id }) => id),
    ),
    ...unsorted(
      "services",
      view.services.list().map(({ id }) => id),
    ),
    ...unsorted(
      "tasks",
      tasks.map(({ id }) => id),
    ),
    ...unsorted(
      "configs",
      view.configs.list().map(({ id }) => id),
    ),
    ...unsorted(
      "slots",
      slots.map(({ serviceId, slot }) => slotKey(serviceId, slot)),
    ),
  ];
}

/** A slot's current task exists. Fallbacks aside, a slot has one wanted task per version. */
function slotFaults(view: ClusterView): readonly string[] {
  const faults: string[] = [];
  for (const slot of view.slots.list()) {
    const key = slotKey(slot.serviceId, slot.slot);
    const task = slot.taskId === undefined ? undefined : view.tasks.get(slot.taskId);
    const service = view.services.get(slot.serviceId);
    if (service === undefined || service.removed === true) faults.push(`slot ${key}: no service`);
    if (task === undefined) faults.push(`slot ${key}: its task is missing`);
    else if (task.fallback === true) faults.push(`slot ${key}: its task is a fallback`);
    else if (task.generation !== slot.generation) faults.push(`slot ${key}: generation of task`);
  }
  // During a drain, the old task serves next to the new task (`servesUntil`).
  const drained = new Set(
    view.slots
      .list()
      .filter(({ servesUntil }) => servesUntil !== undefined)
      .map(({ serviceId, slot }) => slotKey(serviceId, slot)),
  );
  const wanted = view.tasks
    .list()
    .filter((task) => task.fallback !== true)
    .filter((task) => isActiveTask(task) && !drained.has(slotKey(task.serviceId, task.slot)));
  const names = wanted.map((task) => `${slotKey(task.serviceId, task.slot)} v${task.taskIndex}`);
  for (const name of repeated(names)) faults.push(`slot ${name}: two wanted tasks`);
  return faults;
}

/** Every bundle version that a service uses or could roll back to exists. No bundle is empty. */
function bundleFaults(view: ClusterView): readonly string[] {
  const live = view.services.list().filter(({ removed }) => removed !== true);
  const missing = live.flatMap((service) => {
    const history = (service.history ?? []).map(({ spec }) => spec);
    // An eviction leaves only the previous spec's.
    const specs = [service.spec, ...history.slice(0, view.cluster?.lastEviction ? 1 : undefined)];
    const isMissing = specs.some((spec) => !checkBundleExists(view, spec).ok);
    return isMissing ? [`service ${service.id} runs in a bundle that is not kept`] : [];
  });
  const empty = view.bundles.list().filter(({ versions }) => versions.length === 0);
  return [...missing, ...empty.map(({ id }) => `bundle ${id} has no version`)];
}

/** T2: names and published ports belong to one service that is not removed. */
function nameFaults(view: ClusterView): readonly string[] {
  const live = view.services.list().filter(({ removed }) => removed !== true);
  const ingress = live.flatMap(({ ports }) => ports.filter(({ mode }) => mode === "ingress"));
  const host = new Set(live.flatMap((service) => hostPorts(service)));
  const configs = view.configs.list();
  return [
    ...repeated(live.map(({ spec }) => spec.name)).map((name) => `service name ${name} twice`),
    ...repeated(configs.map(({ spec }) => spec.name)).map((name) => `config name ${name} twice`),
    ...repeated(live.flatMap((service) => ingressPorts(view, service))).map(
      (port) => `port ${port} twice`,
    ),
    ...ingress.filter((port) => host.has(portKey(port))).map((port) => `${portKey(port)} on host`),
    ...ingress.filter((port) => port.publishedPort === 0).map(() => "a port is not assigned"),
    ...live
      .filter((service) => view.serviceByName(service.spec.name) !== service)
      .map(({ id }) => `service ${id} is not found by name`),
    ...repeated(view.secrets.list().map(({ spec }) => spec.name)).map(
      (name) => `secret ${name} twice`,
    ),
    ...configs
      .filter((config) => view.configByName(config.spec.name) !== config)
      .map(({ id }) => `config ${id} is not found by name`),
  ];
}

/** Each ingress port with its request rule. Services with different rules may share a port. */
function ingressPorts(view: ClusterView, { ports, spec }: Service): readonly string[] {
  return ports
    .filter((port) => port.mode === "ingress" && !isFurtherTarget(spec, port))
    .flatMap((port) => {
      const rules = listRoutingRules(view, spec, port);
      return (rules.length === 0 ? [""] : rules).map((rule) => `${portKey(port)} ${rule}`);
    });
}

function hostPorts({ ports }: Service): readonly string[] {
  return ports.filter(({ mode }) => mode === "host").map(portKey);
}

/** T3 and W4: no address is held twice, and no task waits while an address is free. */
function addressFaults(view: ClusterView): readonly string[] {
  const tasks = view.tasks.list();
  const held = [
    ...tasks.flatMap(({ address }) => address ?? []),
    ...view.services.list().flatMap(({ ingressAddress }) => ingressAddress ?? []),
  ];
  const pool = parseAddressPool(getTaskAddressRange(view.cluster?.taskPool ?? ""));
  // Tasks with networks may still wait: the leader's allocator, not `apply`, retries them.
  const isWaiting = (task: Task) =>
    task.status.state === "new" && isActiveTask(task) && task.spec.networks === undefined;
  const isFree = pool !== undefined && held.length < pool.usable;
  return [
    ...repeated(held).map((address) => `address ${address} twice`),
    ...(isFree ? tasks.filter(isWaiting).map(({ id }) => `task ${id} waits for no reason`) : []),
    ...tasks
      .filter(({ address, status }) => address === undefined && status.state === "pending")
      .map(({ id }) => `task ${id} is pending without an address`),
  ];
}

/** No row is newer than the state, and a service has `taskIndex <= specIndex <= version`. */
function versionFaults(view: ClusterView): readonly string[] {
  const rows = [...view.nodes.list(), ...view.services.list(), ...view.tasks.list()];
  return [
    ...[...rows, ...view.configs.list()]
      .filter(({ version }) => version > view.index)
      .map(({ id }) => `${id} is newer than the state`),
    ...view.services
      .list()
      .filter((row) => row.taskIndex > row.specIndex || row.specIndex > row.version)
      .map(({ id }) => `service ${id}: versions out of order`),
  ];
}

function toServiceRef(task: Task): { readonly id: Task["serviceId"] } {
  return { id: task.serviceId };
}

function differs<Row>(
  what: string,
  indexed: readonly Row[],
  scanned: readonly Row[],
): readonly string[] {
  const isSame =
    indexed.length === scanned.length && indexed.every((row, at) => row === scanned[at]);
  return isSame ? [] : [`${what}: ${indexed.length} rows, a scan finds ${scanned.length}`];
}

function unsorted(what: string, ids: readonly string[]): readonly string[] {
  const sorted = ids.toSorted(compareIds);
  return ids.every((id, at) => id === sorted[at]) ? [] : [`${what} are not sorted`];
}

function repeated(values: readonly string[]): readonly string[] {
  const seen = new Set<string>();
  return values.filter((value) => seen.size === seen.add(value).size);
}
