/**
 * Sends state to the workers: the complete sets after `welcome`, then increments. Certificates go
 * before the routes that name them (D13). Changed routes go before assignments, so that a node
 * sends no new stream to a task that it is told to stop (D4).
 */
import type { NodeId, ServiceId } from "@skein/common/ids";
import type { ServiceRoute } from "@skein/common/model/routes";
import { type Instant, instant, later } from "@skein/common/time";
import type {
  ClusterMember,
  MessageToWorker,
  TaskReport,
} from "@skein/common/wire/dispatch-messages";
import type { SecretDecryptor } from "../../store/open-secret.ts";
import type { ClusterView, RowChange } from "../../store/view.ts";
import { type DispatcherChangeCallbacks, notifyDispatcherOfChange } from "./affected-by-change.ts";
import { servingTable } from "./attachment-routes.ts";
import { BroadcastTable } from "./broadcast-table.ts";
import { CertificateTable } from "./certificates.ts";
import type { ConnectionTable, LiveConnection } from "./connection-table.ts";
import { memberTable } from "./members.ts";
import type { DispatcherContext } from "./protocol.ts";
import { FlushThrottle } from "./throttle.ts";

/** Changes within this interval are sent to a worker in one message. */
const DISPATCH_CHANGES_MS = 10;
/** The pause after a broadcast grows by this for each message to each worker. */
const DISPATCH_MESSAGE_PAUSE_MS = 0.5;
/** It also grows by this for each task in the routes that each worker was sent. */
const DISPATCH_BACKEND_PAUSE_MS = 0.001;
/** The longest pause after a broadcast, and so the longest delay of an assignment. */
const DISPATCH_PAUSE_MS_MAX = 5000;
/** Above this many workers, changes of the member table wait, since no task depends on them yet. */
const DISPATCH_MEMBERS_WORKERS_MIN = 50;
/** The pause between two broadcasts of the member table, for each further worker. */
const DISPATCH_MEMBERS_PAUSE_MS = 10;

export class WorkerUpdateSender {
  private readonly view: ClusterView;
  private readonly roster: ConnectionTable;
  private readonly routes: BroadcastTable<ServiceId, ServiceRoute>;
  private readonly members: BroadcastTable<NodeId, ClusterMember>;
  private readonly certificates: CertificateTable;
  /** Ids of the connections whose node has changed assignments. */
  private readonly dirty = new Set<number>();
  private readonly pace = new FlushThrottle(DISPATCH_CHANGES_MS);
  private membersDueAt: Instant | undefined;

  constructor(view: ClusterView, roster: ConnectionTable, open: SecretDecryptor) {
    this.view = view;
    this.roster = roster;
    this.routes = new BroadcastTable(servingTable, view);
    this.members = new BroadcastTable(memberTable, view);
    this.certificates = new CertificateTable(view, open);
  }

  routesVersion(): number {
    return this.routes.version();
  }

  /**
   * Sends a new session all its assignments, certificates, routes and members. `known` lists the
   * tasks from the worker's hello.
   */
  begin(ctx: DispatcherContext, connection: LiveConnection, known: readonly TaskReport[]): void {
    const { id, phase } = connection;
    const assignments = phase.assignments.complete(ctx.now, this.view, known);
    ctx.emit({ kind: "send", connection: id, message: assignments });
    if (phase.assignments.isDirty()) this.dirty.add(id);
    const tables = [...this.routes.complete(), ...this.members.complete()];
    for (const message of [...this.certificates.complete(), ...tables]) {
      ctx.emit({ kind: "send", connection: id, message });
    }
  }

  changed(change: RowChange, node: DispatcherChangeCallbacks["node"]): void {
    this.routes.reached(change.index);
    this.members.reached(change.index);
    this.certificates.changed(change);
    notifyDispatcherOfChange(this.view, change, {
      route: (id) => this.routes.mark(id),
      routesThatRead: (table) => this.routes.markReaders(table),
      assignment: (nodeId, taskId) => {
        const connection = this.roster.findLive(nodeId);
        connection?.phase.assignments.mark(taskId);
        if (connection !== undefined) this.dirty.add(connection.id);
      },
      assignments: (nodeId) => {
        const connection = this.roster.findLive(nodeId);
        connection?.phase.assignments.markAll();
        if (connection !== undefined) this.dirty.add(connection.id);
      },
      node: (nodeId, after) => {
        this.members.mark(nodeId);
        node(nodeId, after);
      },
    });
  }

  acknowledged(ctx: DispatcherContext, connection: LiveConnection, version: number): void {
    const { assignments } = connection.phase;
    assignments.acknowledged(ctx.now, version);
    // Changes that were held back while the worker lagged can be sent now (D3).
    if (assignments.isDirty()) this.dirty.add(connection.id);
  }

  flush(ctx: DispatcherContext): void {
    const dueAt = this.wakeAt();
    if (dueAt === undefined || dueAt > ctx.now) return;
    const tables = this.flushTables(ctx.now);
    this.pace.flushed(ctx.now, limitPause(getBroadcastPauseMs(tables, this.roster.size)));
    for (const message of [...this.certificates.flush(), ...tables]) {
      if (message === undefined) continue;
      for (const { id } of this.roster.live()) {
        ctx.emit({ kind: "send", connection: id, message });
      }
    }
    const dirty = [...this.dirty].sort((a, b) => a - b);
    this.dirty.clear();
    for (const id of dirty) {
      const connection = this.roster.get(id);
      if (connection?.phase.kind !== "live") continue;
      for (const message of connection.phase.assignments.flush(ctx.now, this.view)) {
        ctx.emit({ kind: "send", connection: id, message });
      }
    }
  }

  wakeAt(): Instant | undefined {
    const at = this.pace.dueAt();
    if (this.dirty.size > 0 || this.routes.isDirty() || this.certificates.isDirty()) return at;
    return this.members.isDirty() ? instant(Math.max(at, this.membersDueAt ?? at)) : undefined;
  }

  /** Waiting members go with the next routes, which may name tasks on them. */
  private flushTables(now: Instant): readonly MessageToWorker[] {
    const routes = this.routes.flush(this.view);
    if (routes.length === 0 && now < (this.membersDueAt ?? now)) return [];
    const members = this.members.flush(this.view);
    const further = this.roster.size - DISPATCH_MEMBERS_WORKERS_MIN;
    const pauseMs = limitPause(further * DISPATCH_MEMBERS_PAUSE_MS);
    if (members.length > 0 && pauseMs > 0) this.membersDueAt = later(now, pauseMs);
    return [...routes, ...members];
  }
}

/**
 * A few times what the broadcast costs the leader. Changes during the pause share the next one, so
 * broadcasts take a bounded share of the leader's time, however fast the tables change.
 */
function getBroadcastPauseMs(messages: readonly MessageToWorker[], workers: number): number {
  const tasks = messages
    .flatMap((message) => (message.kind === "routes" ? message.put : []))
    .flatMap(({ backends, expected = [], suspects = [] }) => [backends, expected, suspects])
    .reduce((sum, { length }) => sum + length, 0);
  const eachMs = messages.length * DISPATCH_MESSAGE_PAUSE_MS + tasks * DISPATCH_BACKEND_PAUSE_MS;
  return Math.floor(workers * eachMs);
}

function limitPause(pauseMs: number): number {
  return Math.min(pauseMs, DISPATCH_PAUSE_MS_MAX);
}
