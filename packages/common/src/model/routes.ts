/**
 * The serving table every node gets: which ports are published, which services have names on which
 * overlay networks, and which tasks serve. A node that is cut off serves the last one it got.
 */
import * as v from "valibot";
import type { NetworkId, NodeId, ServiceId, TaskId } from "../ids.ts";
import { count, type Decoded, flag, id, shortText, strings } from "../schema.ts";
import { serviceDomainSchema } from "./domain.ts";
import { ingressOptionsSchema } from "./ingress-options.ts";
import { networkAddressSchema } from "./network.ts";
import type { PortSpec } from "./service.ts";
import { SHARED_LOOPBACK } from "./shared-loopback.ts";

/**
 * Why a backend is used only when there is no better one, least serious reason first.
 * `node`: the leader marked its node down, or gossip declared it dead. `unhealthy`: it fails its
 * health check. `busy`: it is stopped, or does not accept its queued connections.
 */
export const BACKEND_SUSPICIONS = ["node", "unhealthy", "busy"] as const;
export type BackendSuspicion = (typeof BACKEND_SUSPICIONS)[number];

export const backendSchema = v.object({
  taskId: id<TaskId>(),
  nodeId: id<NodeId>(),
  /** The node's data address, where `/stream` is served: "127.0.1.4:4789". */
  dataAddress: shortText,
  /** The task's overlay address: "10.65.0.5". */
  address: shortText,
  slot: v.exactOptional(count),
  /** Its addresses on overlay networks. */
  networks: v.exactOptional(v.array(networkAddressSchema)),
  /** Its `--hostname`, which resolves on those networks. */
  hostname: v.exactOptional(shortText),
  /** The TCP ports that the task listens on. A virtual address forwards these. */
  listens: v.exactOptional(v.array(count)),
  /** The task does not have the current version of its published service. */
  outdated: v.exactOptional(v.literal(true)),
  suspect: v.exactOptional(v.picklist(BACKEND_SUSPICIONS)),
  /** The task's version is on trial, and gets a fixed share of the traffic. */
  trial: v.exactOptional(v.literal(true)),
  /** TCP target ports that the task does not listen on. Each node adds this from gossip. */
  closedPorts: v.exactOptional(v.array(count)),
  /** On the loopback plane: frames reach the task. Each node adds this from gossip. */
  framed: v.exactOptional(v.literal(true)),
  /** An expected task that has never been in rotation. Each node adds this from gossip. */
  starting: v.exactOptional(v.literal(true)),
  /** The task serves after its stop signal. Each node adds this from gossip. */
  stopping: v.exactOptional(v.literal(true)),
});

/** A service's attachment to an overlay network, which decides what its names resolve to. */
export const serviceAttachmentSchema = v.object({
  networkId: id<NetworkId>(),
  /** The network's name. */
  network: shortText,
  subnet: shortText,
  /** Present: the network has IPv6. */
  subnet6: v.exactOptional(shortText),
  aliases: strings,
  /** Absent if the names resolve to the tasks themselves (`dnsrr`). */
  vip: v.exactOptional(shortText),
  /** Traffic between machines is encrypted. */
  encrypted: v.exactOptional(v.literal(true)),
});
export type ServiceAttachment = Decoded<typeof serviceAttachmentSchema>;

export const serviceDnsNamesSchema = v.object({
  /** The stack the service is part of. */
  stack: v.exactOptional(shortText),
  dnsrr: flag,
  attachments: v.array(serviceAttachmentSchema),
  /** Target ports with a name, for SRV. */
  namedPorts: v.array(v.object({ name: shortText, port: count })),
});
export type ServiceDnsNames = Decoded<typeof serviceDnsNamesSchema>;

const portSchema = v.object({ publishedPort: count, targetPort: count });

/** The protocol of a published port. */
export type Transport = "tcp" | "udp";

const loopbackPortSchema = v.object({
  protocol: v.picklist(["tcp", "udp"]),
  hostAddress: shortText,
  publishedPort: count,
  targetPort: count,
  /**
   * The port was published without an address, by a service that cannot leave the machine of
   * `skein up`. The nodes of that machine serve it as if it were in `ports` or `udpPorts`.
   */
  isLocal: v.exactOptional(v.literal(true)),
});
export type LoopbackPort = Decoded<typeof loopbackPortSchema>;

export const serviceRouteSchema = v.object({
  serviceId: id<ServiceId>(),
  name: shortText,
  /** TCP ports. */
  ports: v.array(portSchema),
  /** UDP ports, if there are any. */
  udpPorts: v.exactOptional(v.array(portSchema)),
  /**
   * Ports that answer at one loopback address. They are not in `ports` or `udpPorts`, because a
   * worker of an earlier release would serve them on its public addresses.
   */
  loopbackPorts: v.exactOptional(v.array(loopbackPortSchema)),
  /**
   * The service's domains, on ports 80 and 443. Those are not in `ports`, because a worker of an
   * earlier release would serve them without TLS. `thumbprint` answers ACME challenges. With
   * `isLocal`, only the machine of `skein up` serves them.
   */
  domain: v.exactOptional(
    v.object({
      ...serviceDomainSchema.entries,
      thumbprint: v.exactOptional(shortText),
      isLocal: v.exactOptional(v.literal(true)),
    }),
  ),
  /** Absent: the defaults. */
  ingress: v.exactOptional(ingressOptionsSchema),
  /** Present when the service is on an overlay network. */
  names: v.exactOptional(serviceDnsNamesSchema),
  /** The tasks that receive traffic ("in rotation"), sorted by task id. */
  backends: v.array(backendSchema),
  /**
   * Desired tasks that are not in rotation, sorted by task id. Such a task gets traffic as soon as
   * its own node reports it ready, even while all managers are down. In the table that a node
   * serves, these are the tasks on overlay networks that only their own addresses lead to.
   */
  expected: v.exactOptional(v.array(backendSchema)),
  /**
   * Tasks that the leader suspects, sorted by task id. They have a list of their own, because a
   * worker of an earlier release would treat them as sound. A node merges them into `backends`.
   */
  suspects: v.exactOptional(v.array(backendSchema)),
  /** No task serves all published ports, but a successor is starting. */
  hasSuccessor: v.exactOptional(v.literal(true)),
  /** The host-mode ports of one task. Only the task's own node has such a route. */
  hostMode: v.exactOptional(v.literal(true)),
  /** The row holds only the ports of this service, whose own row has the tasks (split-route.ts). */
  portsOf: v.exactOptional(id<ServiceId>()),
  /** In place of `portsOf`, for a service with an allow list. */
  allowListOf: v.exactOptional(id<ServiceId>()),
});
export type ServiceRoute = Decoded<typeof serviceRouteSchema>;
export type RouteBackend = Decoded<typeof backendSchema>;

export type RoutePorts = Pick<ServiceRoute, "ports" | "udpPorts" | "loopbackPorts">;

/** Sorts published ports into the lists of a route. The keys are in the schema's order. */
export function toRoutePorts(
  published: readonly PortSpec[],
  isLocal: (port: PortSpec) => boolean = () => false,
): RoutePorts {
  const listPublic = (transport: Transport): ServiceRoute["ports"] =>
    published
      .filter(
        (port) => port.protocol === transport && port.hostAddress === undefined && !isLocal(port),
      )
      .map(({ publishedPort, targetPort }) => ({ publishedPort, targetPort }));
  const udpPorts = listPublic("udp");
  const loopbackPorts = published.flatMap((port): readonly LoopbackPort[] => {
    const { protocol, hostAddress, publishedPort, targetPort } = port;
    if (protocol === "sctp") return [];
    if (hostAddress !== undefined) return [{ protocol, hostAddress, publishedPort, targetPort }];
    if (!isLocal(port)) return [];
    return [{ protocol, hostAddress: SHARED_LOOPBACK, publishedPort, targetPort, isLocal: true }];
  });
  return {
    ports: listPublic("tcp"),
    ...(udpPorts.length === 0 ? {} : { udpPorts }),
    ...(loopbackPorts.length === 0 ? {} : { loopbackPorts }),
  };
}

export function hasPublishedPorts(route: RoutePorts & Pick<ServiceRoute, "domain">): boolean {
  const { ports, udpPorts = [], loopbackPorts = [], domain } = route;
  return ports.length + udpPorts.length + loopbackPorts.length > 0 || domain !== undefined;
}

/** The tasks of a served route that other tasks can reach by address, in rotation or not. */
export function listAddressedTasks({ backends, expected }: ServiceRoute): readonly RouteBackend[] {
  return expected === undefined ? backends : [...backends, ...expected];
}

/** 0 for no suspicion. A higher rank is a worse backend. */
export function getSuspicionRank(suspicion: BackendSuspicion | undefined): number {
  return suspicion === undefined ? 0 : BACKEND_SUSPICIONS.indexOf(suspicion) + 1;
}

/** The least suspect of `backends`, in their order. Empty only if `backends` is empty. */
export function selectPreferredBackends(
  backends: readonly RouteBackend[],
): readonly RouteBackend[] {
  const best = backends.reduce(
    (rank, { suspect }) => Math.min(rank, getSuspicionRank(suspect)),
    BACKEND_SUSPICIONS.length as number,
  );
  return backends.filter(({ suspect }) => getSuspicionRank(suspect) === best);
}

/** The backends that get the clients of a published port with this target port. */
export function selectBackendsForPort(
  backends: readonly RouteBackend[],
  transport: Transport,
  targetPort: number,
): readonly RouteBackend[] {
  const isOpen = ({ closedPorts }: RouteBackend): boolean =>
    closedPorts?.includes(targetPort) !== true;
  return selectPreferredBackends(transport === "tcp" ? backends.filter(isOpen) : backends);
}
