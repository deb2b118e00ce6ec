/**
 * Inputs and effects of the agent. The agent numbers its links and ignores inputs from old ones.
 */

import type { NodeId, TaskId } from "@skein/common/ids";
import type { LogLevel } from "@skein/common/io/log";
import type { LinkCloseInfo } from "@skein/common/io/network";
import type { Random } from "@skein/common/io/random";
import type { Availability, NodeDescription } from "@skein/common/model/node";
import type { ValueRecorder } from "@skein/common/recording/draws";
import type { WallTime } from "@skein/common/time";
import type {
  Assignment,
  CaUpdate,
  MessageFromWorker,
  MessageToWorker,
} from "@skein/common/wire/dispatch-messages";
import type { FailureEvidence } from "@skein/gossip/protocol";
import type { MessageFromDataPlane, MessageToDataPlane } from "../dataplane/protocol.ts";
import type { AdoptedTask, EngineEvent, HealthCheckSpec, RunSpec } from "../engine/engine.ts";
import type { TaskDefaults } from "./task-defaults.ts";
import type { RestartCause, TaskDatabaseEntry, TaskRecord } from "./task-record.ts";

/** A task that the agent wants to start without a leader. */
export interface GateRequest {
  readonly assignment: Assignment;
  readonly cause: RestartCause;
}

/** The host's response to `ask-gate` (restart-gate.ts). */
export interface GateInput {
  readonly kind: "gate";
  readonly admitted: readonly TaskId[];
  readonly refused: readonly { readonly taskId: TaskId; readonly reason: string }[];
  /** The values of the tasks' secrets and configs. */
  readonly files: readonly {
    readonly id: string;
    readonly data: Uint8Array;
    readonly isTemplate?: true;
  }[];
}

/** A task that would run if the node had a leader. */
export interface WaitingTask {
  readonly taskId: TaskId;
  readonly name: string;
  readonly reason: string;
}

export type AgentInput =
  /** The first input: the records in the database and the tasks that the engine found. */
  | {
      readonly kind: "restore";
      readonly records: readonly TaskRecord[];
      readonly managers: readonly string[];
      readonly found: readonly AdoptedTask[];
    }
  | { readonly kind: "opened"; readonly link: number }
  | { readonly kind: "received"; readonly link: number; readonly message: MessageToWorker }
  | { readonly kind: "closed"; readonly link: number; readonly end: LinkCloseInfo }
  | { readonly kind: "engine"; readonly event: EngineEvent }
  | { readonly kind: "data-plane"; readonly message: MessageFromDataPlane }
  /** This node's gossip declared another node dead. */
  | { readonly kind: "verdict"; readonly nodeId: NodeId; readonly evidence: FailureEvidence }
  /** The node has a new certificate. The current session would still show the old role. */
  | { readonly kind: "reconnect" }
  /** The node's description has changed. */
  | { readonly kind: "described" }
  /** The node has learnt of its removal outside the session. */
  | { readonly kind: "removed" }
  /**
   * A planned shutdown. With `keepTasks`, the agent returns within `backWithinMs` to adopt them.
   * With `machineStops`, the tasks that it stops may start again after the next boot.
   */
  | {
      readonly kind: "leave";
      readonly keepTasks: boolean;
      readonly backWithinMs: number;
      readonly machineStops?: boolean;
    }
  | GateInput
  /** Without a session, the node has learned from a peer that the task is no longer wanted. */
  | { readonly kind: "withdrawn"; readonly taskId: TaskId; readonly reason: string };

export type AgentEffect =
  | {
      readonly kind: "dial";
      readonly link: number;
      readonly address: string;
      readonly handshakeTimeoutMs?: number;
    }
  | { readonly kind: "send"; readonly link: number; readonly message: MessageFromWorker }
  | { readonly kind: "close"; readonly link: number; readonly reason: string }
  | { readonly kind: "save"; readonly entry: TaskDatabaseEntry }
  | { readonly kind: "prepare"; readonly spec: RunSpec }
  | { readonly kind: "start"; readonly taskId: TaskId }
  | { readonly kind: "check"; readonly spec: HealthCheckSpec }
  | { readonly kind: "stop"; readonly taskId: TaskId; readonly graceMs?: number }
  | { readonly kind: "remove"; readonly taskId: TaskId }
  | { readonly kind: "ask-gate"; readonly requests: readonly GateRequest[] }
  /** An ended task begins its next run. `after` says what ended the last one. */
  | {
      readonly kind: "restarted";
      readonly taskId: TaskId;
      readonly name: string;
      readonly count: number;
      readonly after: string;
    }
  | { readonly kind: "data-plane"; readonly message: MessageToDataPlane }
  /** An update from the store for gossip to spread. Precedes the `data-plane` effect it causes. */
  | {
      readonly kind: "learnt";
      readonly message: Extract<MessageToWorker, { readonly kind: "members" | "routes" }>;
    }
  | {
      readonly kind: "note";
      readonly level: LogLevel;
      readonly message: string;
      readonly fields?: Readonly<Record<string, unknown>>;
    }
  | { readonly kind: "count"; readonly name: string }
  | { readonly kind: "trust"; readonly notice: CaUpdate }
  /** The shutdown is complete: tasks have ended or are kept, and status reporting is over. */
  | { readonly kind: "left" };

/** Collects the effects of one step of the agent. */
export interface AgentContext {
  emit(effect: AgentEffect): void;
}

export interface AgentOptions {
  readonly nodeId: NodeId;
  readonly name: string;
  readonly availability: Availability;
  /** The managers' addresses from `node.json`, such as "127.0.1.1:2377". */
  readonly managers: readonly string[];
  readonly defaults: TaskDefaults;
  readonly random: Random;
  /** Wall time for the `at` of statuses: display only. */
  readonly wall: () => WallTime;
  readonly describe: () => NodeDescription;
  /** The maximum number of tasks that start at the same time. */
  readonly startsMax: number;
  /** The agent starts its tasks again while it has no leader (local-restarts.ts). */
  readonly restartsLocally?: boolean;
  /** Absent if the agent is not recorded. */
  readonly noted?: ValueRecorder;
}

/** What `/info` and the metrics show of the session. */
export interface AgentSessionInfo {
  readonly connected: boolean;
  readonly managers: readonly string[];
  readonly unreported: number;
}
