/** The cluster's state as the dashboard shows it. `calls.ts` has the messages that carry it. */

import type { TestLoadStats, TrafficFlow } from "./details.ts";

/** Times are milliseconds since 1970, durations end in `Ms`. */
export type Time = number;
/** The id of a node, which is the key of `nodes` and of `managers`. */
export type NodeKey = string;

export interface DashboardState {
  readonly cluster: DashboardCluster;
  readonly managers: RowsByKey<DashboardManager>;
  readonly nodes: RowsByKey<DashboardNode>;
  /** By name. */
  readonly services: RowsByKey<DashboardService>;
  /** The current tasks by `key`, and the replaced ones by `id`. `model/tasks.ts` selects them. */
  readonly tasks: RowsByKey<DashboardTask>;
  /** The last loss of nodes and its consequences. Null if no node was lost yet. */
  readonly loss: NodeLoss | null;
  /**
   * Entries of the log, ascending by term and index, the newest `DASHBOARD_LISTS_MAX.log` ranges.
   */
  readonly log: readonly LogEntryRange[];
  readonly votes: readonly ElectionVote[];
  readonly verdicts: readonly MemberStateChange[];
  readonly events: readonly DashboardEvent[];
  readonly rates: readonly RequestRates[];
}

export type RowsByKey<Row> = Readonly<Record<string, Row>>;
export type DashboardTableName = "managers" | "nodes" | "services" | "tasks";
export type DashboardListName = "log" | "votes" | "verdicts" | "events" | "rates";

/** The page drops the oldest beyond these, as the server does. */
export const DASHBOARD_LISTS_MAX: Readonly<Record<DashboardListName, number>> = {
  log: 512,
  votes: 128,
  verdicts: 256,
  events: 400,
  rates: 600,
};

/** The server sends a change this often, even an empty one, to show that the state is current. */
export const DASHBOARD_HEARTBEAT_MS = 2000;
/** After this long without a message, the page no longer trusts its state. */
export const DASHBOARD_SILENCE_MS = 4 * DASHBOARD_HEARTBEAT_MS;

export interface DashboardCluster {
  readonly name: string;
  /** True where nodes can be killed, started, frozen, thawed and cut off from here. */
  readonly local: boolean;
  /** When the last manager went silent. Only meaningful while none responds. */
  readonly seenAt?: Time;
  /** The highest term that any manager reported. */
  readonly term: number;
  readonly commit: number;
  /** Absent: nobody leads. */
  readonly leader?: NodeKey;
  /** When `leader` last changed. */
  readonly leaderSince: Time;
  readonly voters: number;
  /** How many of the voting managers respond. */
  readonly answering: number;
  /** No majority records changes, so nodes, services and tasks show their last known state. */
  readonly stale?: true;
  /** The managers that the other managers cannot reach. */
  readonly unreachable?: readonly NodeKey[];
  /** The voters whose own state cannot be read from here, although they may be healthy. */
  readonly unobserved?: readonly NodeKey[];
  /** No manager has listed the problems recently, so an empty list proves nothing. */
  readonly unchecked?: true;
  /** As in `skein status`: the most serious first. */
  readonly problems: readonly DashboardProblem[];
  /** Absent: the page's server sends no requests now. */
  readonly load?: TestLoadStats;
  /** The totals of the last load, from its stop until the next one starts. */
  readonly lastLoad?: TestLoadStats;
}

export interface DashboardProblem {
  /** Such as "crash-loop". */
  readonly kind?: string;
  readonly severity?: string;
  /** "cluster", or a kind and a name, such as "node worker-1". */
  readonly object: string;
  readonly text: string;
  /** What to do about it. */
  readonly remedy: string;
  /** The remedy is to start local nodes. */
  readonly suggestsStart?: boolean;
}

/** `elected`: a leader that cannot take writes yet. `learner`: it gets the log and has no vote. */
export type ManagerRole =
  | "leader"
  | "elected"
  | "candidate"
  | "pre-candidate"
  | "follower"
  | "learner";

export interface DashboardManager {
  readonly id: NodeKey;
  readonly name: string;
  /** If false, the other fields are its last report, from `toldAt`. */
  readonly answers: boolean;
  readonly toldAt: Time;
  /** Only in a replay: its recording has ended. Whether it still runs is unknown. */
  readonly hasEnded?: boolean;
  readonly role: ManagerRole;
  readonly term: number;
  readonly votedFor?: NodeKey;
  /** The leader that it knows of. */
  readonly follows?: NodeKey;
  readonly commit: number;
  readonly applied: number;
  readonly first: number;
  readonly last: number;
  /** Where each term begins in its log, ascending: [index, term]. The last one ends at `last`. */
  readonly terms: readonly (readonly [index: number, term: number])[];
  /** Only on a leader: the replication progress of each follower. */
  readonly followers?: RowsByKey<FollowerProgress>;
}

export interface FollowerProgress {
  /** Its log is known to equal the leader's up to here. */
  readonly match: number;
  readonly next: number;
  readonly state: "probe" | "replicate" | "snapshot";
}

/**
 * Neighbouring entries with one term and one command: [first index, last index, term, command].
 * The same term and index mean the same entry on every manager. Commands are named in lower case,
 * as in "create-service"; "noop" begins a term, "config" changes the managers.
 */
export type LogEntryRange = readonly [first: number, last: number, term: number, command: string];

export interface ElectionVote {
  readonly at: Time;
  readonly term: number;
  readonly from: NodeKey;
  readonly to: NodeKey;
  readonly granted: boolean;
  /** A pre-vote: it only says how the manager would vote. */
  readonly pre: boolean;
}

export interface MemberStateChange {
  readonly at: Time;
  readonly by: NodeKey;
  readonly about: NodeKey;
  /** `alive` after `suspect`: the node refuted it. */
  readonly verdict: "alive" | "suspect" | "dead";
}

export interface DashboardNode {
  readonly id: NodeKey;
  readonly name: string;
  readonly role: "manager" | "worker";
  readonly address: string;
  /** What the cluster believes. */
  readonly state: "ready" | "down" | "unknown" | "disconnected";
  readonly availability: "active" | "pause" | "drain";
  /** Set if the node runs only tasks whose constraints select it. */
  readonly reserved?: true;
  /**
   * What was done to its processes on this machine. Absent in a remote cluster. `cut`: its links to
   * the other nodes are blocked.
   */
  readonly local?: "running" | "killed" | "frozen" | "cut";
  /** The delays that `skein slow` has set: "disk +500ms, link +200ms". */
  readonly slow?: string;
  /** The tasks that ran when it went silent. Behind a partition they still run. */
  readonly unreachableTasks?: readonly Pick<DashboardTask, "key" | "id" | "service" | "slot">[];
  /** When `state` or `local` last changed. */
  readonly since: Time;
}

export interface DashboardService {
  readonly id: string;
  readonly name: string;
  readonly mode: "replicated" | "global" | "job";
  readonly running: number;
  readonly desired: number;
  /** Published ports on every node. */
  readonly ports: readonly number[];
  /** The `version` of its newest tasks. */
  readonly version: number;
  /** The number of its current spec `Version`. Scaling changes it, too. Absent in a past state. */
  readonly specVersion?: number;
  readonly update?: { readonly state: string; readonly message: string };
  /** Of the spec in force. Absent in a past state. */
  readonly rollout?: "progressing" | "blocked" | "failed" | "complete";
  readonly stack?: string;
  /** Absent in a past state. */
  readonly image?: string;
  /** Set if it runs a program of the node, whose image is only "host". */
  readonly command?: string;
  readonly job?: DashboardJob;
  /** The kind of its most serious problem. */
  readonly problem?: string;
}

/** A job's latest run. */
export interface DashboardJob {
  /** `new`: it has never run. `restored`: a rollback restored its spec without running it. */
  readonly state: "new" | "restored" | "waiting" | "running" | "retrying" | "failed" | "complete";
  readonly completed: number;
  readonly total: number;
  /** When the run ended, or else when it began. */
  readonly at?: Time;
  /** The next scheduled time. */
  readonly next?: Time;
}

/** The task that fills a slot now, or a replaced one that has not ended. */
export interface DashboardTask {
  /** Its slot: "web.3", or "web.<node id>" where a service runs once on every node. */
  readonly key: string;
  readonly id: string;
  readonly service: string;
  /** 0 where a service runs once on every node. */
  readonly slot: number;
  readonly node?: NodeKey;
  /** The node that ran the slot's previous task. */
  readonly from?: NodeKey;
  /** Docker's states: new, pending, assigned, preparing, starting, running, failed, ... */
  readonly state: string;
  readonly since: Time;
  readonly version?: number;
  readonly error?: string;
  /** How many tasks of its slot ended in a row before it. Absent if none did. */
  readonly restarts?: number;
  /** Its slot has a newer task, or was removed. It may still serve. */
  readonly isReplaced?: true;
  /** It is stopping. Its service no longer counts it as a replica. */
  readonly isStopping?: true;
}

export interface NodeLoss {
  readonly at: Time;
  /** The time of the fault itself is unknown, so `at` is when it was detected. */
  readonly countsFromDetection?: true;
  readonly how: "killed" | "frozen" | "cut" | "lost";
  readonly nodes: readonly NodeKey[];
  readonly leaderLost: boolean;
  /** What followed, ascending. */
  readonly steps: readonly { readonly ms: number; readonly text: string }[];
  /** The new leader, its term, and how long there was none. */
  readonly leader?: NodeKey;
  readonly term?: number;
  readonly gapMs?: number;
  /** How many task slots have moved to other nodes. `movedMs` is when the last of them did. */
  readonly moved: number;
  readonly movedMs?: number;
  /** Requests during `gapMs` only. Absent until every node's counters were read again. */
  readonly requests?: number;
  readonly failed?: number;
}

export interface DashboardEvent {
  readonly at: Time;
  readonly kind:
    | "loss"
    | "return"
    | "election"
    | "leader"
    | "move"
    | "crash"
    | "service"
    | "gossip";
  /** A sentence for the reader: "web.1 moved from worker-3 to worker-2". */
  readonly text: string;
  readonly node?: NodeKey;
  readonly service?: string;
}

/** One reading of the nodes' request counters. Services and nodes without a row had no requests. */
export interface RequestRates {
  /** By the clock of the page's server. */
  readonly at: Time;
  /** Absent if no node was counted. */
  readonly total?: RequestCounts;
  readonly services: RowsByKey<ServiceRate>;
  readonly nodes: RowsByKey<RequestCounts>;
  /** Nodes that may take requests, but were not counted. */
  readonly silent: readonly NodeKey[];
}

/** A reading of one service alone. */
export interface ServiceFlows extends RequestRates {
  readonly flows: readonly TrafficFlow[];
}

export interface RequestCounts {
  /** Requests a second, counted when they end. */
  readonly requests: number;
  /** The part of `requests` that failed. */
  readonly failures: number;
  /** How many have had no response for a second. Absent for a single task. */
  readonly waiting?: number | undefined;
}

export interface ServiceRate extends RequestCounts {
  /** Upper bounds of the median and the 99th percentile of latency, in milliseconds. */
  readonly p50?: number;
  readonly p99?: number;
}

/** A null row removes the row. `lists` are appended. Absent fields are unchanged. */
export interface DashboardStateChange {
  readonly kind: "change";
  readonly now: Time;
  readonly cluster?: DashboardCluster;
  readonly loss?: NodeLoss | null;
  readonly rows?: {
    readonly [Name in DashboardTableName]?: Readonly<
      Record<string, DashboardState[Name][string] | null>
    >;
  };
  readonly lists?: { readonly [Name in DashboardListName]?: DashboardState[Name] };
}

export interface PastClusterState {
  readonly at: Time;
  readonly nodes: RowsByKey<DashboardNode>;
  readonly services: RowsByKey<DashboardService>;
  readonly tasks: RowsByKey<DashboardTask>;
}
