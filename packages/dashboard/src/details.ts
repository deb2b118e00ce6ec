/** Data that a screen requests while it is open. It is not part of the shared state. */

/** How one node's gossip sees another node. */
export interface ObservedMember {
  readonly state: "alive" | "suspect" | "dead";
  readonly rttMs?: number;
}

/** By the observer's id, then by the observed node's id. A silent node has no row. */
export type MembershipViews = Readonly<Record<string, Readonly<Record<string, ObservedMember>>>>;

/** Requests a second that entered at one node and went to one task. */
export interface TrafficFlow {
  readonly node: string;
  /** The task's id. */
  readonly task: string;
  readonly requests: number;
  readonly errors: number;
}

/** One reading of the process that serves a node's API. */
export interface NodeMetrics {
  readonly at: number;
  readonly cpuMs: number;
  readonly memoryBytes: number;
  readonly lagMs: number;
}

/** Requests that the page's server sends to a service, as their sender counts them. */
export interface TestLoadStats {
  readonly service: string;
  readonly ok: number;
  readonly retried: number;
  readonly failed: number;
  readonly waiting: number;
  readonly slowestMs: number;
}

export interface ServiceVersion {
  /** Its id, as `rollback --to` takes it. */
  readonly version: number;
  /** Counts from 1. */
  readonly number: number;
  readonly current: boolean;
  readonly imageGone?: boolean;
  /** The update to it was paused or rolled back automatically. */
  readonly failed?: boolean;
  /** When it was deployed. */
  readonly since?: number;
  /** Its differences from the previous version. */
  readonly changes: readonly {
    /** "TaskTemplate.ContainerSpec.Args" */
    readonly path: string;
    /** The old value, as JSON. */
    readonly before?: string;
    readonly after?: string;
    /** Stands in for values that are hidden: "COLOUR added". */
    readonly summary?: string;
  }[];
}

/** What the command says about a change. */
export interface ChangeReport {
  /** Its plan. */
  readonly lines: readonly string[];
  /** What changes in a service's spec. */
  readonly changes?: ServiceVersion["changes"] | undefined;
  readonly warnings: readonly string[];
  /** The command goes on only if the answer is yes. */
  readonly question?: { readonly reason: string; readonly text: string } | undefined;
  /** Identifies this report, and the version that it is about. */
  readonly digest: string;
}

export interface TaskTransition {
  readonly at: number;
  /** Id of the task. */
  readonly id: string;
  /** As in `DashboardTask`. */
  readonly state: string;
  readonly node?: string;
  readonly error?: string;
}

/** What a service runs. A read-only link gets no names of secrets and configs. */
export interface ServiceConfig {
  readonly image: string;
  readonly command: readonly string[];
  readonly schedule?: string | undefined;
  readonly urls: readonly string[];
  readonly ports: readonly string[];
  readonly mounts: readonly string[];
  readonly networks: readonly string[];
  readonly constraints: readonly string[];
  readonly limits: readonly string[];
  readonly reservations: readonly string[];
  readonly secrets: readonly string[];
  readonly configs: readonly string[];
  /** "NAME=value" for Skein's own labels that hold no credential, and "NAME" for the others. */
  readonly labels: readonly string[];
  readonly variableCount: number;
}

export interface EndedTask {
  readonly id: string;
  /** "web.1" */
  readonly name: string;
  /** The node's name. */
  readonly node: string;
  readonly state: string;
  readonly error?: string | undefined;
  readonly createdAt?: number | undefined;
  readonly endedAt: number;
}

export interface EndedTasks {
  /** Newest first. */
  readonly tasks: readonly EndedTask[];
  /** Why the list is incomplete. */
  readonly notes: readonly string[];
}

export interface StackRevision {
  readonly number: number;
  readonly at: number;
  readonly note: string;
  readonly outcome: string;
}

/** In cores or bytes. */
export interface UsedCapacity {
  readonly used: number;
  readonly total: number;
}

export interface MachineUsage {
  /** When it was read. */
  readonly at?: number;
  /** Absent until there are two readings. */
  readonly cpu?: UsedCapacity;
  readonly memory?: UsedCapacity;
  /** The file system that holds the node's state. */
  readonly disk?: UsedCapacity;
  readonly build?: string;
  /** Why values are missing. */
  readonly missing?: string;
}

export interface TaskUsage {
  /** When CPU and memory were read. */
  readonly at: number;
  readonly diskAt?: number | undefined;
  readonly cores?: number | undefined;
  readonly memoryBytes?: number | undefined;
  readonly diskBytes?: number | undefined;
}

/** By node id and by task id. */
export interface ClusterUsage {
  readonly at: number;
  readonly machines: Readonly<Record<string, MachineUsage>>;
  readonly tasks: Readonly<Record<string, TaskUsage>>;
}

export const RESOURCE_KINDS = [
  "volumes",
  "backups",
  "images",
  "networks",
  "secrets",
  "configs",
  "certificates",
] as const;
export type ResourceKind = (typeof RESOURCE_KINDS)[number];

export interface ResourceRow {
  readonly id: string;
  readonly name: string;
  /** Names of services and standalone containers. */
  readonly usedBy: readonly string[];
  /** Names of the nodes that have it. Absent if it belongs to the cluster. */
  readonly nodes?: readonly string[];
  readonly bytes?: number | undefined;
  /** When it was created or last updated. For a certificate, when it expires. */
  readonly at?: number | undefined;
  /** A network's driver, or how a certificate is renewed. */
  readonly type?: string;
  readonly subnets?: readonly string[];
  /** Of a volume's copy, as in `skein volume ls`, or of its backup. */
  readonly state?: string;
  /** What the `state` of a copy means. */
  readonly condition?: "ready" | "retired" | "node-removed" | "unavailable";
  readonly standbyAt?: number;
  readonly reason?: string;
}

export interface ResourceList {
  readonly rows: readonly ResourceRow[];
  /** Why the list is incomplete. */
  readonly notes: readonly string[];
}

export interface AlertWebhook {
  readonly name: string;
  readonly format: string;
  readonly delayMs: number;
  readonly firing: readonly { readonly kind: string; readonly subject: string }[];
  /** Why deliveries fail. */
  readonly error?: string;
}
