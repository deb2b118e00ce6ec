/**
 * A local cluster publishes its ports on loopback. A machine that has joined it opens a port to its
 * network only if the service can leave the machine of `skein up`, or if the port is published on
 * 0.0.0.0. The serving table and all messages take their answer from this file.
 */
import { isDomainPort } from "@skein/common/model/domain";
import { readSetLabel } from "@skein/common/model/labels/read";
import type { Node } from "@skein/common/model/node";
import { getPortNumbersKey, PUBLIC_ADDRESS } from "@skein/common/model/port-address";
import { PUBLISH_ADVERTISED, resolvePublishAddresses } from "@skein/common/model/publish-addresses";
import type { PortSpec, ServiceSpec } from "@skein/common/model/service";
import { SHARED_LOOPBACK } from "@skein/common/model/shared-loopback";
import type { Task } from "@skein/common/model/task";
import type { ClusterView } from "../../store/view.ts";
import { hasNamedVolume } from "../../store/volumes/mounts.ts";
import { listJoinedNodes, listUsableJoinedNodes } from "./joined-machines.ts";

/** `undecided`: the service has volumes, and the nodes of its first tasks will hold them. */
type Reach = "local" | "undecided" | "joined";

function decideReach(view: ClusterView, spec: ServiceSpec): Reach {
  if (listUsableJoinedNodes(view, spec).length === 0) return "local";
  if (!hasNamedVolume(spec.task) || spec.mode.kind.startsWith("global")) return "joined";
  const service = view.serviceByName(spec.name);
  const holders = listVolumeHolders(service === undefined ? [] : view.tasksOfService(service.id));
  if (holders.size === 0) return "undecided";
  return listJoinedNodes(view).some(({ id }) => holders.has(id)) ? "joined" : "local";
}

/** An ended task stands for its slot until the next task has a node. */
function listVolumeHolders(tasks: readonly Task[]): ReadonlySet<Task["nodeId"]> {
  const placed = tasks.filter(({ nodeId }) => nodeId !== undefined);
  const isWanted = ({ desired }: Task): boolean => desired === "running" || desired === "ready";
  const filled = new Set(placed.filter(isWanted).map(({ slot }) => slot));
  const current = placed.filter((task) => isWanted(task) || !filled.has(task.slot));
  return new Set(current.map(({ nodeId }) => nodeId));
}

/** Returns the test for a port that the user has published on 0.0.0.0. */
function matchPublicPorts(spec: ServiceSpec): (port: PortSpec) => boolean {
  const entries = readSetLabel(spec.labels, "skein.placement.ports") ?? [];
  const stated = entries.filter(({ hostAddress }) => hostAddress === PUBLIC_ADDRESS);
  const keys = new Set(stated.map(getPortNumbersKey));
  const fixed = new Set(spec.ports.map(getPortNumbersKey));
  const isDomainPublic = stated.some(isDomainPort);
  return (port) => {
    if (spec.domain !== undefined && isDomainPort(port)) return isDomainPublic;
    // The label does not have the number that the cluster has assigned.
    const written = fixed.has(getPortNumbersKey(port)) ? port : { ...port, publishedPort: 0 };
    return keys.has(getPortNumbersKey(written));
  };
}

/** Returns the test for an ingress port without an address that joined machines keep closed. */
export function matchLocalPorts(view: ClusterView, spec: ServiceSpec): (port: PortSpec) => boolean {
  if (listJoinedNodes(view).length === 0 || decideReach(view, spec) === "joined")
    return () => false;
  const isPublic = matchPublicPorts(spec);
  return (port) => port.mode === "ingress" && port.hostAddress === undefined && !isPublic(port);
}

/** Returns the lookup of the joined machines that open a port to their network. */
function findOpeners(view: ClusterView, spec: ServiceSpec): (port: PortSpec) => readonly Node[] {
  const isLocal = matchLocalPorts(view, spec);
  return (port) => {
    if (port.hostAddress !== undefined || isLocal(port)) return [];
    if (port.mode === "ingress") return listJoinedNodes(view).filter(hasAddress);
    return decideReach(view, spec) === "local" ? [] : listUsableJoinedNodes(view, spec);
  };
}

function hasAddress({ description }: Node): boolean {
  return description.address !== "";
}

function listNodeAddresses(view: ClusterView, { description: { address } }: Node): string[] {
  return resolvePublishAddresses(view.cluster?.publishAddresses, { address }).map((entry) =>
    entry === PUBLISH_ADVERTISED ? address : entry,
  );
}

/**
 * Returns the lookup of a port's addresses, loopback first. It gives undefined if the port has its
 * own address, or if no machine has joined.
 */
export function findPortAddresses(
  view: ClusterView,
  spec: ServiceSpec,
): (port: PortSpec) => readonly string[] | undefined {
  if (listJoinedNodes(view).length === 0) return () => undefined;
  const listOpeners = findOpeners(view, spec);
  return (port) => {
    if (port.hostAddress !== undefined) return undefined;
    const outside = listOpeners(port).flatMap((node) => listNodeAddresses(view, node));
    return [...new Set([SHARED_LOOPBACK, ...outside])];
  };
}

/** Tells the user which ports of these services are open on joined machines. */
export function listJoinedPortNotices(view: ClusterView, specs: readonly ServiceSpec[]): string[] {
  const joined = listJoinedNodes(view).filter(hasAddress);
  if (joined.length === 0) return [];
  return specs.flatMap((spec) => {
    const listOpeners = findOpeners(view, spec);
    const open = spec.ports.filter((port) => listOpeners(port).length > 0);
    const isUndecided = decideReach(view, spec) === "undecided";
    const later = isUndecided ? spec.ports.filter(matchLocalPorts(view, spec)) : [];
    const condition = " if a task of it runs on a joined machine";
    return [
      ...formatNotice(spec, open, [...new Set(open.flatMap(listOpeners))], ""),
      ...formatNotice(spec, later, joined, condition),
    ];
  });
}

function formatNotice(
  { name }: ServiceSpec,
  ports: readonly PortSpec[],
  nodes: readonly Node[],
  condition: string,
): readonly string[] {
  if (ports.length === 0) return [];
  const numbers = ports.map(({ publishedPort, targetPort }) =>
    publishedPort === 0 ? `the port assigned for ${targetPort}` : `port ${publishedPort}`,
  );
  const machines = nodes.map(
    ({ description }) => `${description.hostname} (${description.address})`,
  );
  return [
    `${name} is open to the network on ${machines.join(", ")}, at ` +
      `${[...new Set(numbers)].join(", ")}${condition}. To close a port, publish it on 127.0.0.1`,
  ];
}
