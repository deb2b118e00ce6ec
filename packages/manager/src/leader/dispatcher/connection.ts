/**
 * A worker's connection to the leader. It goes through three phases:
 *
 * - opened: the worker has sent nothing yet.
 * - joining: the worker has sent `hello`, and its session is being stored. The leader sends
 *   heartbeats meanwhile, and counts no silence.
 * - live: the worker was welcomed, and receives assignments and routes.
 */

import type { NodeId, SessionId } from "@skein/common/ids";
import { formatLinkRejection } from "@skein/common/model/message-codes";
import type { Node, NodeDescription } from "@skein/common/model/node";
import { type Instant, instant, later } from "@skein/common/time";
import { DISPATCH_VERSION, type TaskReport } from "@skein/common/wire/dispatch-messages";
import type { AssignmentStream } from "./assignments.ts";
import type { NodeDeadline, NodeTimeouts } from "./node-timeouts.ts";
import type { TaskStatusQueue } from "./status-queue.ts";

/** A connection that sends no `hello` within this time is closed. */
const DISPATCH_HELLO_TIMEOUT_MS = 5000;

export interface WorkerConnection {
  readonly id: number;
  readonly nodeId: NodeId;
  readonly role: "manager" | "worker";
  heardAt: Instant;
  /** A stall of this manager has restarted the current silence. */
  isForgiven: boolean;
  /** The worker announced a restart. It may stay away until this time. */
  patientUntil: Instant | undefined;
  /** The worker announced that it stops for good. The node is down, but its reports still count. */
  isLeaving: boolean;
  /** The latest description in this session. After a failed write, a heartbeat repeats that. */
  described: { readonly description: NodeDescription; hasFailed: boolean } | undefined;
  phase:
    | { readonly kind: "opened" }
    | {
        readonly kind: "joining";
        readonly session: SessionId;
        readonly tasks: readonly TaskReport[];
      }
    | ActiveSessionPhase;
}

export interface ActiveSessionPhase {
  readonly kind: "live";
  readonly session: SessionId;
  readonly assignments: AssignmentStream;
  readonly reports: TaskStatusQueue;
}

export function createConnection(
  now: Instant,
  opened: Pick<WorkerConnection, "id" | "nodeId" | "role">,
): WorkerConnection {
  const { id, nodeId, role } = opened;
  const phase = { kind: "opened" } as const;
  return {
    id,
    nodeId,
    role,
    heardAt: now,
    isForgiven: false,
    patientUntil: undefined,
    isLeaving: false,
    described: undefined,
    phase,
  };
}

/** When the connection times out if nothing more arrives, and the reason to report. */
export function getHeartbeatDeadline(
  connection: WorkerConnection,
  timeouts: NodeTimeouts,
): NodeDeadline {
  const { phase, heardAt } = connection;
  if (phase.kind === "opened") {
    return { at: later(heardAt, DISPATCH_HELLO_TIMEOUT_MS), reason: "timed out waiting for hello" };
  }
  return timeouts.silence(heardAt);
}

export function recordWorkerContact(connection: WorkerConnection, now: Instant): void {
  connection.heardAt = now;
  connection.isForgiven = false;
}

/**
 * Extends the deadline after this manager stalled (D11). The first stall of a silence restarts it.
 * Further stalls only do not count, so a leader that is always late still notices a dead node.
 */
export function extendDeadlineAfterStall(
  connection: WorkerConnection,
  now: Instant,
  lateMs: number,
): void {
  const { heardAt, isForgiven } = connection;
  connection.heardAt = isForgiven ? instant(Math.min(now, heardAt + lateMs)) : now;
  connection.isForgiven = true;
}

/** Whether this live session was marked down, so that the worker must begin a new one. */
export function isDeclaredDown({ phase, isLeaving }: WorkerConnection, { status }: Node): boolean {
  if (phase.kind !== "live" || isLeaving) return false;
  return status.state === "down" && status.session === phase.session;
}

/** Why a `hello` is refused, or undefined if it is accepted. */
export function checkWorkerHello(
  { nodeId, phase }: WorkerConnection,
  version: number,
  removed: ReadonlySet<NodeId>,
): string | undefined {
  if (phase.kind !== "opened") return "duplicate hello";
  if (removed.has(nodeId)) return "the node was removed from the cluster";
  if (version === DISPATCH_VERSION) return undefined;
  return formatLinkRejection(
    `dispatch version ${version} is not supported: this manager requires ${DISPATCH_VERSION}`,
  );
}
