/**
 * The dispatcher (swarmkit manager/dispatcher) holds the workers' sessions, sends assignments and
 * routes, stores reports and detects failed nodes. Each new leader creates its own dispatcher.
 *
 * Only the leader marks a node `down`. It does so when the session closed and a dial is refused,
 * when gossip declares a node without a session dead, or after silence. Replies wait for the
 * commit: `welcome` follows `join-node`, and `status-stored` follows `report-tasks`.
 *
 * Invariants (D1-D3 assignments.ts, D4 routes.ts, D5 broadcast-table.ts, D6-D7 status-queue.ts, D8
 * absence.ts, D12 routes.ts, D13 certificates.ts, D14 restart-wait.ts, D15 last-tasks.ts):
 *   D9.  Every node that is ready in the store is watched: it has a connection that sent hello, an
 *        absence with a deadline, or a decision in flight.
 *   D10. A node has at most one current connection: a newer one closes the older.
 *   D11. Time during which this manager was stalled does not count as a node's silence.
 */

import { unreachable } from "@skein/common/assert";
import type { Machine, Wake } from "@skein/common/host/machine";
import { type NodeId, sessionId } from "@skein/common/ids";
import { getHeartbeatMs } from "@skein/common/model/cluster";
import { formatLinkRejection } from "@skein/common/model/message-codes";
import type { Node, NodeDescription } from "@skein/common/model/node";
import { passThroughValue, type ValueRecorder } from "@skein/common/recording/draws";
import { earliest, type Instant, later } from "@skein/common/time";
import { DISPATCH_VERSION, type MessageFromWorker } from "@skein/common/wire/dispatch-messages";
import type { SecretDecryptor } from "../../store/open-secret.ts";
import type { ClusterView } from "../../store/view.ts";
import type { DisconnectedNode } from "./absence.ts";
import { AssignmentStream } from "./assignments.ts";
import {
  checkWorkerHello,
  createConnection,
  extendDeadlineAfterStall,
  getHeartbeatDeadline,
  isDeclaredDown,
  recordWorkerContact,
  type WorkerConnection,
} from "./connection.ts";
import type { LiveConnection } from "./connection-table.ts";
import { ConnectionTable, isInSession, recordRemovedNode } from "./connection-table.ts";
import type { NodeDownDecision } from "./down-decisions.ts";
import { DISPATCH_CONNECTIONS_MAX, DISPATCH_RESTART_MS_MAX } from "./limits.ts";
import { NodeMonitor } from "./node-monitor.ts";
import { NodeTimeouts } from "./node-timeouts.ts";
import { PendingProposals } from "./pending-proposals.ts";
import type {
  DispatcherContext,
  DispatcherEffect,
  DispatcherInput,
  DispatcherOptions,
} from "./protocol.ts";
import { TaskStatusQueue } from "./status-queue.ts";
import { TaskStatusWriter } from "./status-writer.ts";
import { buildCaUpdate, listCaUpdateRecipients, splitCaUpdate } from "./trust-notice.ts";
import { WorkerUpdateSender } from "./update-sender.ts";

/**
 * A timer that fires this late means that the leader stalled. Heartbeats may be waiting unread, so
 * the nodes' deadlines are extended.
 */
const DISPATCH_STALL_MS = 500;

export interface Dispatcher extends Machine<DispatcherInput, DispatcherEffect> {
  /** Exposes the internal state, for `describe` and the invariants. */
  inspect(): DispatcherState;
}

export interface DispatcherState {
  readonly connections: readonly WorkerConnection[];
  /** The current connection of each node (D10). */
  readonly current: readonly WorkerConnection[];
  readonly absences: readonly (readonly [NodeId, DisconnectedNode])[];
  readonly verdicts: readonly (readonly [NodeId, NodeDownDecision])[];
  readonly routesVersion: number;
  readonly proposals: number;
}

export function createDispatcher(options: DispatcherOptions): Dispatcher {
  return new DispatcherMachine(options);
}

type Received<K extends MessageFromWorker["kind"]> = Extract<
  MessageFromWorker,
  { readonly kind: K }
>;
type Input<K extends DispatcherInput["kind"]> = Extract<DispatcherInput, { readonly kind: K }>;

export class DispatcherMachine implements Dispatcher {
  private readonly view: ClusterView;
  private readonly newId: () => string;
  private readonly patience: NodeTimeouts;
  private readonly roster = new ConnectionTable();
  private readonly ledger = new PendingProposals();
  private readonly open: SecretDecryptor;
  private readonly noted: ValueRecorder;
  private readonly delivery: WorkerUpdateSender;
  private readonly reporting: TaskStatusWriter;
  private readonly watch: NodeMonitor;
  private readonly removed = new Set<NodeId>();
  private managers: readonly string[];
  /** No connection times out before this. It is a lower bound, so heartbeats need not update it. */
  private sweepAt: Instant | undefined;
  private promisedAt: Instant | undefined;

  constructor(options: DispatcherOptions) {
    const { view, newId, now, managers, delayMs = () => 0 } = options;
    this.view = view;
    this.newId = newId;
    this.patience = new NodeTimeouts(getHeartbeatMs(view.cluster), delayMs, view);
    this.managers = managers;
    this.open = options.openSecret ?? (() => undefined);
    this.noted = options.noted ?? passThroughValue;
    this.delivery = new WorkerUpdateSender(view, this.roster, this.open);
    this.reporting = new TaskStatusWriter(view, this.roster, this.ledger, this.noted);
    this.watch = new NodeMonitor(view, this.roster, this.ledger, this.patience);
    this.watch.begin(now, options.transferredBy);
    this.promisedAt = this.wakeAt();
  }

  step(now: Instant, input: DispatcherInput | Wake): readonly DispatcherEffect[] {
    const effects: DispatcherEffect[] = [];
    const ctx: DispatcherContext = { now, emit: (effect) => effects.push(effect) };
    this.extendAfterStall(now);
    this.handle(ctx, input);
    if (this.sweepAt !== undefined && this.sweepAt <= now) this.sweep(ctx);
    this.watch.flush(ctx);
    this.reporting.flush(ctx);
    this.delivery.flush(ctx);
    this.promisedAt = this.wakeAt();
    return effects;
  }

  wakeAt(): Instant | undefined {
    const streams = earliest(this.delivery.wakeAt(), this.reporting.wakeAt());
    return earliest(earliest(this.sweepAt, this.watch.wakeAt()), streams);
  }

  inspect(): DispatcherState {
    const connections = this.roster.list();
    return {
      connections,
      current: connections.filter((each) => this.roster.findCurrent(each.nodeId) === each),
      absences: this.watch.absences(),
      verdicts: this.watch.decisions(),
      routesVersion: this.delivery.routesVersion(),
      proposals: this.ledger.size,
    };
  }

  private handle(ctx: DispatcherContext, input: DispatcherInput | Wake): void {
    switch (input.kind) {
      case "wake":
        return;
      case "opened":
        return this.opened(ctx, input);
      case "received":
        return this.received(ctx, input);
      case "closed":
        return this.closed(ctx, input.connection);
      case "probed":
        return this.watch.probed(ctx, input);
      case "changed":
        return this.changed(ctx, input);
      case "committed":
        return this.committed(ctx, input);
      case "managers":
        return this.sendManagers(ctx, input.managers);
      default:
        return unreachable(input);
    }
  }

  private opened(ctx: DispatcherContext, { connection: id, nodeId, role }: Input<"opened">): void {
    if (this.roster.size >= DISPATCH_CONNECTIONS_MAX) {
      const reason = `more than ${DISPATCH_CONNECTIONS_MAX} connections`;
      ctx.emit({ kind: "close", connection: id, reason });
      return;
    }
    const connection = createConnection(ctx.now, { id, nodeId, role });
    this.roster.add(connection);
    this.sweepBy(getHeartbeatDeadline(connection, this.patience).at);
  }

  private received(ctx: DispatcherContext, { connection: id, message }: Input<"received">): void {
    const connection = this.roster.get(id);
    if (connection === undefined) return;
    if (message.kind === "hello") return this.onHello(ctx, connection, message);
    recordWorkerContact(connection, ctx.now);
    if (isInSession(connection)) return this.onSessionMessage(ctx, connection, message);
    this.drop(ctx, connection, `${message.kind} before welcome`);
  }

  private onHello(
    ctx: DispatcherContext,
    connection: WorkerConnection,
    hello: Received<"hello">,
  ): void {
    const { nodeId, role } = connection;
    const error = checkWorkerHello(connection, hello.version, this.removed);
    if (error !== undefined) return this.drop(ctx, connection, error);
    const older = this.roster.findCurrent(nodeId);
    this.roster.makeCurrent(connection);
    if (older !== undefined) this.drop(ctx, older, "replaced by a newer session"); // D10
    this.watch.connected(nodeId);
    const session = sessionId(this.newId());
    this.patience.helloReceived(ctx.now, connection.heardAt);
    recordWorkerContact(connection, ctx.now);
    connection.phase = { kind: "joining", session, tasks: hello.tasks };
    this.sweepBy(this.patience.keepAliveAt(ctx.now));
    const { name, availability, description } = hello;
    const node = { nodeId, role, name, availability, description, session };
    const purpose = { kind: "join", connection: connection.id } as const;
    this.ledger.propose(ctx, { kind: "join-node", ...node }, purpose);
  }

  private joined(ctx: DispatcherContext, connection: WorkerConnection, ok: boolean): void {
    const { nodeId, phase } = connection;
    if (phase.kind !== "joining") return;
    if (!ok) return this.drop(ctx, connection, "failed to store the session");
    const { session, tasks } = phase;
    if (this.view.nodes.get(nodeId)?.status.session !== session) {
      return this.drop(ctx, connection, "the store rejected the session");
    }
    const assignments = new AssignmentStream(nodeId, this.open, this.noted);
    const reports = new TaskStatusQueue(nodeId);
    const live = Object.assign(connection, {
      phase: { kind: "live", session, assignments, reports } as const,
    });
    this.welcome(ctx, live);
    this.sendTrust(ctx, live);
    this.delivery.begin(ctx, live, tasks);
    this.reporting.addFromHello(live, tasks);
    this.sweepBy(assignments.ackDeadline());
  }

  private welcome(ctx: DispatcherContext, { id, phase: { session } }: LiveConnection): void {
    const welcome = { kind: "welcome", version: DISPATCH_VERSION, session } as const;
    const terms = { heartbeatMs: this.patience.heartbeatMs, managers: this.managers };
    ctx.emit({ kind: "send", connection: id, message: { ...welcome, ...terms } });
  }

  private onSessionMessage(
    ctx: DispatcherContext,
    connection: LiveConnection,
    message: Exclude<MessageFromWorker, { kind: "hello" }>,
  ) {
    switch (message.kind) {
      case "heartbeat":
        if (connection.described?.hasFailed)
          this.described(ctx, connection, connection.described.description);
        return this.onHeartbeat(ctx, connection.id, message.quiet === true);
      case "taken":
        return this.delivery.acknowledged(ctx, connection, message.version);
      case "status":
        return this.reported(ctx, connection, message);
      case "description":
        return this.described(ctx, connection, message.description);
      case "verdict":
        return this.watch.gossiped(ctx, message);
      case "leaving":
        return this.leaving(ctx, connection, message);
      default:
        return unreachable(message);
    }
  }

  private onHeartbeat(ctx: DispatcherContext, connection: number, isQuiet: boolean): void {
    const message = this.patience.response(ctx.now, connection, isQuiet);
    if (message !== undefined) ctx.emit({ kind: "send", connection, message });
  }

  private described(ctx: DispatcherContext, live: LiveConnection, description: NodeDescription) {
    const { id, nodeId, phase } = live;
    live.described = { description, hasFailed: false };
    const command = { kind: "describe-node", nodeId, session: phase.session, description } as const;
    this.ledger.propose(ctx, command, { kind: "describe", connection: id });
  }

  private reported(
    ctx: DispatcherContext,
    connection: LiveConnection,
    message: Received<"status">,
  ): void {
    const { sequence, reports } = message;
    if (this.reporting.status(connection, sequence, reports)) return;
    this.drop(ctx, connection, formatLinkRejection("more statuses pending than the limit allows"));
  }

  /** A restarting worker keeps its tasks for a while. A stopping worker's node is down at once. */
  private leaving(
    ctx: DispatcherContext,
    connection: LiveConnection,
    message: Received<"leaving">,
  ): void {
    if (message.restarting) {
      const waitMs = Math.min(message.backWithinMs, DISPATCH_RESTART_MS_MAX);
      connection.patientUntil = later(ctx.now, waitMs);
      return this.watch.storeRestart(ctx, connection.nodeId);
    }
    connection.isLeaving = true;
    this.watch.markDown(ctx, connection.nodeId, "worker was stopped", "stopped");
  }

  private closed(ctx: DispatcherContext, id: number): void {
    const connection = this.roster.get(id);
    if (connection !== undefined) this.forget(ctx, connection);
  }

  private drop(ctx: DispatcherContext, connection: WorkerConnection, reason: string): void {
    ctx.emit({ kind: "close", connection: connection.id, reason });
    this.forget(ctx, connection);
  }

  private forget(ctx: DispatcherContext, connection: WorkerConnection): void {
    if (isInSession(connection)) this.reporting.flushClosed(ctx, connection);
    this.roster.remove(connection);
    this.watch.disconnected(ctx.now, connection);
  }

  private changed(ctx: DispatcherContext, { changes }: Input<"changed">): void {
    for (const change of changes) {
      this.delivery.changed(change, (nodeId, after) => this.nodeChanged(ctx, nodeId, after));
      const recipients = listCaUpdateRecipients(this.view, this.roster, change);
      for (const live of recipients) this.sendTrust(ctx, live);
    }
    if (getHeartbeatMs(this.view.cluster) !== this.patience.heartbeatMs) this.periodChanged(ctx);
  }

  /** Workers take the period from another `welcome`. All deadlines restart. */
  private periodChanged(ctx: DispatcherContext): void {
    this.patience.heartbeatMs = getHeartbeatMs(this.view.cluster);
    for (const live of this.roster.live()) {
      recordWorkerContact(live, ctx.now);
      this.welcome(ctx, live);
    }
    this.watch.restartDeadlines(ctx.now);
    this.sweepBy(ctx.now);
  }

  private nodeChanged(ctx: DispatcherContext, nodeId: NodeId, after: Node | undefined): void {
    const current = this.roster.findCurrent(nodeId);
    if (after === undefined) {
      recordRemovedNode(this.removed, nodeId);
      if (current !== undefined) this.drop(ctx, current, "the node was removed from the cluster");
    } else if (current !== undefined && isDeclaredDown(current, after)) {
      this.drop(ctx, current, `the node was declared down: ${after.status.message}`);
    }
    this.watch.nodeChanged(ctx.now, nodeId, after);
  }

  private sendTrust(ctx: DispatcherContext, { id, nodeId }: LiveConnection): void {
    const parts = splitCaUpdate(buildCaUpdate(this.view, nodeId, this.open));
    for (const message of parts) ctx.emit({ kind: "send", connection: id, message });
  }

  private committed(ctx: DispatcherContext, { token, ok }: Input<"committed">): void {
    const purpose = this.ledger.take(token);
    if (purpose === undefined || purpose.kind === "farewell") return;
    if (purpose.kind === "judge") {
      this.watch.downCommitted(ctx.now, { nodeId: purpose.nodeId, ok });
      return;
    }
    const connection = this.roster.get(purpose.connection);
    if (connection === undefined) return;
    if (purpose.kind === "join") return this.joined(ctx, connection, ok);
    if (!isInSession(connection)) return;
    if (purpose.kind === "describe") {
      // The session stays: the disk that has failed may be this manager's, and leases depend on it.
      if (!ok && connection.described) connection.described.hasFailed = true;
      return;
    }
    const { batch } = purpose;
    if (this.reporting.committed(ctx, connection, { batch, ok })) return;
    this.drop(ctx, connection, "failed to store task statuses");
  }

  private sendManagers(ctx: DispatcherContext, managers: readonly string[]): void {
    this.managers = managers;
    for (const { id } of this.roster.live()) {
      ctx.emit({ kind: "send", connection: id, message: { kind: "managers", managers } });
    }
  }

  /** Closes the connections that have timed out, and schedules the next sweep. */
  private sweep(ctx: DispatcherContext): void {
    this.sweepAt = undefined;
    for (const connection of this.roster.list()) {
      const result = sweepConnection(ctx, connection, this.patience);
      if (result.kind === "open") this.sweepBy(result.checkAt);
      else if (result.kind === "silent") this.timedOut(ctx, connection, result.reason);
      else this.drop(ctx, connection, formatLinkRejection(result.reason));
    }
  }

  private timedOut(ctx: DispatcherContext, connection: WorkerConnection, reason: string): void {
    const isCurrent = this.roster.findCurrent(connection.nodeId) === connection;
    const isRestarting = (connection.patientUntil ?? 0) > ctx.now;
    if (isCurrent && !isRestarting) this.watch.markDown(ctx, connection.nodeId, reason);
    this.drop(ctx, connection, reason);
  }

  private sweepBy(at: Instant | undefined): void {
    this.sweepAt = earliest(this.sweepAt, at);
  }

  /** Extends the deadlines after a late wake-up, since heartbeats may still be unread (D11). */
  private extendAfterStall(now: Instant): void {
    const lateMs = this.promisedAt === undefined ? 0 : now - this.promisedAt;
    if (lateMs < DISPATCH_STALL_MS) return;
    this.patience.stalled(now, lateMs);
    for (const connection of this.roster.list()) extendDeadlineAfterStall(connection, now, lateMs);
    this.watch.extendAfterStall(now, lateMs);
  }
}

type SweepResult =
  | { readonly kind: "open"; readonly checkAt: Instant | undefined }
  /** `silent` marks the node down. `stuck` only ends the session. */
  | { readonly kind: "silent" | "stuck"; readonly reason: string };

/** Checks the deadlines of one connection. */
function sweepConnection(
  ctx: DispatcherContext,
  connection: WorkerConnection,
  timeouts: NodeTimeouts,
): SweepResult {
  const { now } = ctx;
  const keepAliveAt = keepAlive(ctx, connection, timeouts);
  const silence = getHeartbeatDeadline(connection, timeouts);
  const overdue = silence.at <= now ? timeouts.overdue(now, silence, "connected") : undefined;
  if (overdue?.kind === "expired") return { kind: "silent", reason: overdue.reason };
  const ackBy = isInSession(connection) ? connection.phase.assignments.ackDeadline() : undefined;
  if (ackBy !== undefined && ackBy <= now) {
    return { kind: "stuck", reason: "assignments were not taken in time" };
  }
  const checkAt = earliest(overdue?.checkAt ?? silence.at, earliest(ackBy, keepAliveAt));
  return { kind: "open", checkAt };
}

/**
 * A joining worker may send nothing, and waits while the leader sends heartbeats. The timeout of
 * the proposal bounds that wait. Returns when the next heartbeat is due.
 */
function keepAlive(
  ctx: DispatcherContext,
  connection: WorkerConnection,
  timeouts: NodeTimeouts,
): Instant | undefined {
  if (connection.phase.kind !== "joining") return undefined;
  const at = timeouts.keepAliveAt(connection.heardAt);
  if (at > ctx.now) return at;
  ctx.emit({ kind: "send", connection: connection.id, message: { kind: "heartbeat" } });
  recordWorkerContact(connection, ctx.now);
  return timeouts.keepAliveAt(ctx.now);
}
