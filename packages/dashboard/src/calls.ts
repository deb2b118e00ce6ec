/**
 * The protocol between `skein dashboard` and the browser: JSON messages over one WebSocket.
 *
 * The page sends `DashboardAuthMessage` first. The server responds with `InitialStateMessage`,
 * which holds the whole state, and then sends a `DashboardStateChange` for each change. A row is
 * sent in full and replaces the one under its key. A response repeats the id of its request.
 */

import type {
  AlertWebhook,
  ChangeReport,
  ClusterUsage,
  EndedTasks,
  MembershipViews,
  NodeMetrics,
  ResourceKind,
  ResourceList,
  ServiceConfig,
  ServiceVersion,
  StackRevision,
  TaskTransition,
  TestLoadStats,
} from "./details.ts";
import type { ExperimentProgress } from "./experiment.ts";
import type { DashboardIncident, DashboardReplayStep, ReplaySeekTarget } from "./incident.ts";
import type {
  DashboardState,
  DashboardStateChange,
  NodeKey,
  PastClusterState,
  ServiceFlows,
  Time,
} from "./protocol.ts";

/** `look` is read-only: it allows no changes and no terminal. */
export type DashboardAccess = "full" | "look";

// ---------------------------------------------------------------- server to page

/** The last message of a server that ends with its local cluster. */
export interface ClusterStoppedMessage {
  readonly kind: "stopped";
  /** Starts the cluster again. */
  readonly command: string;
}

/** Sent with full access only: after the first state, and at each change. */
export interface ExperimentMessage {
  readonly kind: "experiment";
  /** The running experiment, or else the last one. Absent if the server has run none. */
  readonly progress?: ExperimentProgress | undefined;
}

export type DashboardServerMessage =
  | ClusterStoppedMessage
  | InitialStateMessage
  | DashboardStateChange
  | ExperimentMessage
  | DashboardResponse
  | StreamOutput;

export interface InitialStateMessage {
  readonly kind: "welcome";
  readonly rights: DashboardAccess;
  /** The server's clock, to correct the browser's. */
  readonly now: Time;
  readonly state: DashboardState;
  /** Only from `skein replay --page`. No `Change` follows then, and `seek` is the only call. */
  readonly replay?: { readonly incident: DashboardIncident; readonly step: DashboardReplayStep };
}

/** `message` names cause and remedy. */
export type DashboardResponse =
  | { readonly kind: "answer"; readonly id: number; readonly ok: true; readonly value: unknown }
  | { readonly kind: "answer"; readonly id: number; readonly ok: false; readonly message: string };

/** Output of the `logs` or `terminal` request with this id. `end` marks the last one. */
export interface StreamOutput {
  readonly kind: "output";
  readonly id: number;
  readonly text: string;
  /** Present when it changes. A stream begins with `reading`. */
  readonly status?: StreamStatus;
  readonly end?: true;
}

/**
 * A log is `reading` its stored lines, then `following` new ones, and `waiting` while no manager
 * serves it. A terminal cannot resume, so it is `lost`.
 */
export type StreamStatus = "reading" | "following" | "waiting" | "lost";

// ---------------------------------------------------------------- page to server

/**
 * The first message, within three seconds. A wrong token closes the socket with
 * `DASHBOARD_CLOSE_CODES.token`.
 */
export interface DashboardAuthMessage {
  readonly token: string;
}

export const DASHBOARD_CLOSE_CODES = { message: 4400, token: 4401, slow: 4408 } as const;

export type DashboardClientMessage = DashboardAuthMessage | DashboardRequest | StreamInput;

export type DashboardRequest = {
  [Name in keyof DashboardCalls]: {
    readonly id: number;
    readonly do: Name;
  } & DashboardCalls[Name]["params"];
}[keyof DashboardCalls];

/** Input for the `logs` or `terminal` stream whose request id is `to`. `close` ends the stream. */
export interface StreamInput {
  readonly to: number;
  readonly text?: string;
  readonly size?: TerminalDimensions;
  readonly close?: true;
}

export interface TerminalDimensions {
  readonly columns: number;
  readonly rows: number;
}

interface NodeParams {
  readonly node: NodeKey;
}
interface ServiceParams {
  readonly service: string;
}
/** One node, the nodes of one service, or else all nodes. */
export type UsageScope = Partial<NodeParams & ServiceParams>;

export interface LogStreamParams {
  /** A service, a slot such as "web.3", or a task's id. */
  readonly object: string;
  /** The number of lines from the end of each task's log. */
  readonly tail?: number;
  /** Takes the place of `tail`, and includes deleted tasks. */
  readonly since?: Time;
  /** Only lines that contain this text, ignoring case. */
  readonly search?: string;
  /** Ends after the stored lines, instead of following the log. */
  readonly once?: true;
  /** The access log of a service. */
  readonly access?: true;
}

interface Call<Ask, Value> {
  readonly params: Ask;
  readonly value: Value;
}

/** With neither field, the change is made unless its command would ask a question. */
export interface ChangeParams {
  readonly dryRun?: true;
  /** The `digest` of the dry run that the user has confirmed. */
  readonly shown?: string;
}

type Change<Ask> = Call<Ask & ChangeParams, ChangeReport>;

interface RevisionParams {
  readonly stack: string;
  readonly revision: number;
}

/** Each request's parameters, and the `value` of its successful response. */
export interface DashboardCalls {
  readonly scale: Change<ServiceParams & { readonly replicas: number }>;
  /** Rolls a service back to `version`, or else to its previous version. */
  readonly rollback: Change<ServiceParams & { readonly version?: number }>;
  /** Replaces all tasks in turn, as an update does, though nothing has changed. */
  readonly renew: Change<ServiceParams & { readonly blueGreen?: true }>;
  /** Sends requests to its published port, until `unload` or for some minutes. */
  readonly load: Call<ServiceParams, EquivalentCommand>;
  readonly unload: Call<unknown, { readonly load?: TestLoadStats }>;
  /** Moves tasks of one service, or of all services, to emptier nodes. */
  readonly spread: Change<Partial<ServiceParams>>;
  readonly drain: Change<NodeParams>;
  /** Sets its availability. `freeze` stops its processes. */
  readonly pause: Change<NodeParams>;
  readonly activate: Change<NodeParams>;
  readonly promote: Change<NodeParams>;
  readonly demote: Change<NodeParams>;
  readonly gossip: Call<unknown, MembershipViews>;
  readonly flows: Call<ServiceParams, ServiceFlows>;
  readonly vitals: Call<NodeParams, NodeMetrics>;
  /** Starts a built-in experiment, or with `base64` a teacher's file. */
  readonly startExperiment: Call<{ readonly name: string; readonly base64?: string }, unknown>;
  /** Answers step `at`, or runs its action. Does nothing if another tab has done so. */
  readonly continueExperiment: Call<{ readonly at: number; readonly choice: number }, unknown>;
  readonly endExperiment: Call<unknown, unknown>;
  readonly kill: Call<NodeParams, EquivalentCommand>;
  readonly start: Call<NodeParams, EquivalentCommand>;
  readonly freeze: Call<NodeParams, EquivalentCommand>;
  readonly thaw: Call<NodeParams, EquivalentCommand>;
  /** Cuts it off from all others. */
  readonly cut: Call<NodeParams, EquivalentCommand>;
  readonly heal: Call<unknown, EquivalentCommand>;
  /** `object`: "web", "web.3" or a node's name. */
  readonly explain: Call<{ readonly object: string }, { readonly lines: readonly string[] }>;
  readonly versions: Call<ServiceParams, { readonly versions: readonly ServiceVersion[] }>;
  readonly config: Call<ServiceParams, ServiceConfig>;
  /** Each is `NAME=value`. No other response has the value of a variable. */
  readonly variables: Call<ServiceParams, readonly string[]>;
  readonly endedTasks: Call<ServiceParams, EndedTasks>;
  /** The disk usage of tasks is measured only for one node or service. */
  readonly usage: Call<UsageScope, ClusterUsage>;
  /** Secrets and configs need full access. */
  readonly resources: Call<{ readonly kind: ResourceKind }, ResourceList>;
  readonly webhooks: Call<unknown, readonly AlertWebhook[]>;
  /** Newest first. */
  readonly revisions: Call<{ readonly stack: string }, readonly StackRevision[]>;
  readonly rollbackStack: Change<RevisionParams>;
  /** The services that do not match the revision. Absent if that is unknown. */
  readonly drift: Call<RevisionParams, { readonly services?: readonly string[] | undefined }>;
  /** Sends a linearizable read to this manager only. */
  readonly read: Call<NodeParams, { readonly answered: boolean; readonly message: string }>;
  /** What the tasks of a slot went through, ascending. */
  readonly story: Call<{ readonly object: string }, { readonly steps: readonly TaskTransition[] }>;
  /** The cluster as it was. */
  readonly past: Call<{ readonly time: Time }, PastClusterState>;
  /** A step of a replay. */
  readonly seek: Call<
    ReplaySeekTarget,
    { readonly state: DashboardState; readonly step: DashboardReplayStep }
  >;
  /** `StreamOutput` follows until the stream is closed. model/log-lines.ts has its form. */
  readonly logs: Call<LogStreamParams, unknown>;
  readonly terminal: Call<{ readonly task: string } & TerminalDimensions, unknown>;
}

export interface EquivalentCommand {
  /** The equivalent command: "skein kill manager-2". */
  readonly command: string;
  readonly warnings?: readonly string[];
}
