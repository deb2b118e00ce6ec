/** Messages between the scale scenario and a process that hosts nodes. */

export interface HostedNodeAddress {
  readonly name: string;
  readonly address: string;
}

export interface HostJoinRequest {
  readonly kind: "join";
  /** "address:port" of a manager. */
  readonly remote: string;
  readonly token: string;
  readonly nodes: readonly HostedNodeAddress[];
  /** True: the nodes keep the route and member tables, and so take part in gossip. */
  readonly gossips: boolean;
}

/** A host responds to `count` with its `HostCounts`. After `freeze` it responds to nothing. */
export type HostRequest = HostJoinRequest | { readonly kind: "count" | "freeze" };

/** Totals over a host's nodes. */
export interface HostCounts {
  /** Nodes that have a session with a leader now. */
  connected: number;
  sessions: number;
  tasksStarted: number;
  tasksStopped: number;
  /** Bytes received from managers. */
  bytes: number;
}
