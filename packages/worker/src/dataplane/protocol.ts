/**
 * Messages between the agent and the data plane, which runs in its own thread or process. They are
 * plain values. The data plane owns published ports, streams between nodes and the probing of
 * target ports.
 */

import type { EntryCounts, ProbeResult, SiteProbe } from "@skein/common/api/site";
import type { NodeId, ServiceId, TaskId } from "@skein/common/ids";
import type { Subnet } from "@skein/common/ipv4";
import type { IngressSettings } from "@skein/common/model/ingress-settings";
import type { WarningCode } from "@skein/common/model/message-codes";
import type { AttachedNetwork } from "@skein/common/model/network";
import type { PortMap } from "@skein/common/model/port-map";
import type { ServiceRoute, Transport } from "@skein/common/model/routes";
import type { MessageFromRelayClient, RelayCall } from "@skein/common/wire/relay-messages";
import type { DnsClientConfig } from "../dns/clients.ts";
import type { PoolShortage } from "../pools/pool-monitor.ts";

export interface PublishedPortId {
  readonly publishedPort: number;
  /** Absent: TCP. */
  readonly transport?: Transport;
}

/** Another node's data plane. */
export interface DataPlanePeer {
  readonly dataAddress: string;
  readonly nodeId: NodeId;
}

export interface ServedTable {
  readonly routes: readonly ServiceRoute[];
  /** Nodes with backends that are marked down. The data plane reports those it cannot reach. */
  readonly suspectNodes?: readonly DataPlanePeer[];
  /** The cluster's setting. Absent: ports listen on the advertised address. */
  readonly publishAddresses?: readonly string[];
  readonly ingress?: IngressSettings;
  /** With a health path: the node is about to close its ports. */
  readonly isStopping?: boolean;
  /** With a health path: the leader has sent the certificates that exist. */
  readonly hasAllKeys?: boolean;
}

/** A task of this node, as the data plane must know it. */
export interface LocalTask {
  readonly taskId: TaskId;
  readonly serviceId?: ServiceId;
  /** "web.1" */
  readonly name: string;
  /** "127.65.0.5" */
  readonly hostAddress: string;
  /**
   * Target ports to probe until each has accepted a connection. A task without any is in rotation
   * as soon as it runs.
   */
  readonly targetPorts: readonly number[];
  /** UDP target ports. They are not probed, because UDP has no handshake. */
  readonly udpPorts?: readonly number[];
  /**
   * The task's process group. Its sockets are inspected if nothing listens at the task's address.
   */
  readonly pid: number;
  /** True: refuse new relayed streams with `draining`, so that ingress takes the next task. */
  readonly draining: boolean;
  /** The task serves after its stop signal. */
  readonly stopping?: true;
  /** The task fails its health check and runs on. */
  readonly unhealthy?: true;
  /** The task's overlay networks. Absent if it is only on the default network. */
  readonly networks?: readonly AttachedNetwork[];
  /** The servers of `--dns`. */
  readonly dnsServers?: readonly string[];
  /** Its own network's loopback addresses are joined to the machine's. */
  readonly forwardsLocalhost?: boolean;
}

/** What a socket from the launcher of a local cluster is for. */
export type HandedSocket =
  /** It listens on 127.0.0.1:<port>. */
  | { readonly kind: "handed-port"; readonly publishedPort: number }
  /** It is a client that the launcher has accepted. It may be for one task of this node. */
  | {
      readonly kind: "handed-connection";
      readonly publishedPort: number;
      readonly pinnedTo?: TaskId | undefined;
    };

export type MessageToDataPlane =
  /** The whole serving table; sent at every change (small: published services only). */
  | ({ readonly kind: "routes" } & ServedTable)
  /** A certificate of published ports with its key, as PEM; routes name it. */
  | { readonly kind: "certificate"; readonly name: string; readonly data: Uint8Array }
  /** Addresses of all nodes of the cluster; sent at every change. */
  | { readonly kind: "hosts"; readonly hosts: readonly string[] }
  | ConfinementMessage
  | { readonly kind: "task"; readonly task: LocalTask }
  | { readonly kind: "task-gone"; readonly taskId: TaskId }
  | (HandedSocket & { readonly fd: number })
  /**
   * Closes the launcher's listening sockets, and drains its clients. The response is `withdrawn`.
   * With `ports`, it closes only those, keeps all clients, and has no response.
   */
  | { readonly kind: "withdraw"; readonly ports?: readonly number[] }
  | { readonly kind: "launcher"; readonly bindsLoopback: boolean }
  | { readonly kind: "scrape"; readonly id: number }
  | { readonly kind: "close" };

/** See node/confinement.ts. */
export interface ConfinementMessage {
  readonly kind: "confinement";
  readonly isConfined: boolean;
}

/** Sent when the tasks run in a different network namespace from the node. */
export interface InnerNetworkMessage {
  readonly kind: "way";
  /** The command prefix that runs a program in that namespace. */
  readonly command: readonly string[];
}

/** The worker's options for DNS, virtual addresses and outbound connections. */
export interface OverlayOptionsMessage {
  readonly kind: "overlay-options";
  /** Sources that DNS answers besides tasks, nodes and the machine. */
  readonly dnsRanges: readonly Subnet[];
  /** The egress proxy keeps a connection to a silent server. */
  readonly skipsOutboundTimeout?: boolean;
}

/** Announces a task early: it uses names and virtual addresses before it counts as running. */
export interface DnsClientMessage {
  readonly kind: "placed";
  readonly address: string;
  /** Absent: the task has ended. */
  readonly client?: Omit<DnsClientConfig, "links" | "isBuild">;
}

/** On the loopback plane: a task has entered or left its node's inner network. */
export interface FramedReport {
  readonly taskId: TaskId;
  readonly isFramed: boolean;
}

/** A task in a network namespace of its own. */
export interface TaskRun {
  readonly taskId: TaskId;
  /** Differs after each start of the task, and of its node's agent. */
  readonly run: string;
  /** IPv4 and IPv6. Empty until the agent announces a task that it has adopted. */
  readonly addresses: readonly string[];
}

/** The addresses by which connections lead to a task. */
export interface FlowTarget {
  readonly addresses: readonly string[];
  readonly vips: readonly string[];
  readonly isPublished: boolean;
}

/** Tells the node's plane which flows to end. */
export interface EndedFlows {
  /** All addresses whose UDP senders are balanced again. */
  readonly udp: readonly string[];
  /** All addresses whose TCP connections are reset. */
  readonly tcp: readonly string[];
  /** The tasks that have just entered `tcp`. */
  readonly ended: readonly FlowTarget[];
  /** Tasks that may have started again at the same addresses. Their kernels reset what is stale. */
  readonly restarted: readonly FlowTarget[];
}

/** The leader's questions about the site. A `SiteAnswer` with the same id follows. */
export type SiteQuery =
  | { readonly kind: "read-entries"; readonly id: string }
  | { readonly kind: "probe-site"; readonly id: string; readonly probe: SiteProbe };

export interface SiteAnswer {
  readonly kind: "site-answer";
  readonly id: string;
  readonly entries?: readonly EntryCounts[];
  readonly result?: ProbeResult;
}

/** Adds the messages that the shell handles itself, such as those about partitions. */
export type MessageToDataPlaneHost =
  | MessageToDataPlane
  /**
   * Simulates a network partition without root. Refuses every frame to and from `addresses`, and
   * every frame from `deafTo`. Traffic with all other hosts is restored.
   */
  | {
      readonly kind: "cut";
      readonly addresses: readonly string[];
      readonly deafTo?: readonly string[];
    }
  /** Simulates a slow link: what this node sends to other nodes leaves this much later. */
  | { readonly kind: "slow"; readonly linkMs: number }
  /** A local cluster was opened to other machines, or closed. */
  | { readonly kind: "port-map"; readonly portMap?: PortMap }
  /**
   * The managers that relay to nodes that cannot be dialled. `isShut`: this node is such a node.
   */
  | { readonly kind: "reach"; readonly managers: readonly string[]; readonly isShut: boolean }
  /** Another node wants a link with this data plane. */
  | { readonly kind: "call"; readonly call: RelayCall; readonly manager: string }
  /** The identity files were renewed: read them again. */
  | { readonly kind: "identity" }
  | SiteQuery
  | InnerNetworkMessage
  | DnsClientMessage
  | OverlayOptionsMessage
  /** The removed nodes, the nodes that are workers, and each node's control address by its id. */
  | {
      readonly kind: "peers";
      readonly removed: readonly string[];
      readonly demoted: readonly string[];
      readonly addresses: readonly (readonly [string, string])[];
    };

/** The node leaves something unserved because of a limit or a taken port, or no longer does. */
export interface FaultReport {
  readonly kind: "fault";
  readonly name: "listen-addresses" | "virtual-ports" | "dns" | "ports";
  readonly isPresent: boolean;
  readonly cause?: string | undefined;
}

export type MessageFromDataPlane =
  | FaultReport
  | SiteAnswer
  /** All services whose requests mostly fail, at every change. */
  | { readonly kind: "fault"; readonly name: "requests"; readonly services: readonly string[] }
  /** All pools that have run short of late, at every change. */
  | { readonly kind: "fault"; readonly name: "pools"; readonly shortages: readonly PoolShortage[] }
  | { readonly kind: "ready" }
  | { readonly kind: "withdrawn" }
  | { readonly kind: "cut-applied" }
  /** The response to a `call` that the data plane does not accept. */
  | { readonly kind: "refused"; readonly manager: string; readonly refusal: MessageFromRelayClient }
  | { readonly kind: "failed"; readonly error: string }
  /** The task serves its target ports, except `closedPorts`, which `warning` names. */
  | {
      readonly kind: "in-rotation";
      readonly taskId: TaskId;
      readonly closedPorts?: readonly number[];
      readonly warning?: string;
    }
  /** The task closed all its ports. With `busy` it still listens, but accepts no connection. */
  | {
      readonly kind: "out-of-rotation";
      readonly taskId: TaskId;
      readonly reason: string;
      readonly busy?: true;
      /** The busy program has accepted connections before, so it does not hang in its start. */
      readonly hasServed?: true;
      readonly closedPorts?: readonly number[];
    }
  /** Whether a draining task has open HTTP requests, on any node, while another task serves. */
  | { readonly kind: "draining"; readonly taskId: TaskId; readonly awaitsRequests: boolean }
  /** A `stopping` task has answered with 5xx, on any node. */
  | { readonly kind: "server-error"; readonly taskId: TaskId }
  /** All `suspectNodes` that do not respond to this node. */
  | { readonly kind: "unreachable"; readonly nodes: readonly NodeId[] }
  /** Why a starting task does not serve. `ports` becomes the `warningPorts` of its status. */
  | {
      readonly kind: "warning";
      readonly taskId: TaskId;
      readonly message: string;
      readonly code?: WarningCode;
      readonly ports?: readonly number[];
    }
  /** The TCP ports a task of an overlay network listens on, at every change. */
  | { readonly kind: "listens"; readonly taskId: TaskId; readonly ports: readonly number[] }
  /** A published port opened, closed, or failed to open. `error` is the system's message. */
  | ({ readonly kind: "listening"; readonly hostAddress?: string } & PublishedPortId)
  | ({ readonly kind: "unlistened" } & PublishedPortId)
  | ({ readonly kind: "listen-failed"; readonly error: string } & PublishedPortId)
  /** Response to `scrape`: metrics in the Prometheus text format. */
  | { readonly kind: "metrics"; readonly id: number; readonly text: string };
