/**
 * Sends state to the workers: the complete sets after `welcome`, then increments. Certificates go
 * before the routes that name them (D13). Changed routes go before assignments, so that a node
 * sends no new stream to a task that it is told to stop (D4).
 */
import type { NodeId, ServiceId } from "@skein/common/ids";
import type { ServiceRoute } from "@skein/common/model/routes";
import type { Instant } from "@skein/common/time";
import type { ClusterMember, TaskReport } from "@skein/common/wire/dispatch-messages";
import type { OpenSecret } from "../../store/open-secret.ts";
import type { Change, ClusterView } from "../../store/view.ts";
import type { Concerned } from "./affected-by-change.ts";
import { tellConcerned } from "./affected-by-change.ts";
import { BroadcastTable } from "./broadcast-table.ts";
import { CertificateTable } from "./certificates.ts";
import { DISPATCH_CHANGES_MS } from "./limits.ts";
import { memberTable } from "./members.ts";
import { Pace } from "./pace.ts";
import type { Turn } from "./protocol.ts";
import type { LiveConnection, Roster } from "./roster.ts";
import { routeTable } from "./routes.ts";

export class Delivery {
  private readonly view: ClusterView;
  private readonly roster: Roster;
  private readonly routes: BroadcastTable<ServiceId, ServiceRoute>;
  private readonly members: BroadcastTable<NodeId, ClusterMember>;
  private readonly certificates: CertificateTable;
  /** Ids of the connections whose node has changed assignments. */
  private readonly dirty = new Set<number>();
  private readonly pace = new Pace(DISPATCH_CHANGES_MS);

  constructor(view: ClusterView, roster: Roster, open: OpenSecret) {
    this.view = view;
    this.roster = roster;
    this.routes = new BroadcastTable(routeTable, view);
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
  begin(turn: Turn, connection: LiveConnection, known: readonly TaskReport[]): void {
    const { id, phase } = connection;
    const assignments = phase.assignments.complete(turn.now, this.view, known);
    turn.emit({ kind: "send", connection: id, message: assignments });
    if (phase.assignments.isDirty()) this.dirty.add(id);
    const tables = [...this.routes.complete(), ...this.members.complete()];
    for (const message of [...this.certificates.complete(), ...tables]) {
      turn.emit({ kind: "send", connection: id, message });
    }
  }

  changed(change: Change, node: Concerned["node"]): void {
    this.routes.reached(change.index);
    this.members.reached(change.index);
    this.certificates.changed(change);
    tellConcerned(this.view, change, {
      route: (id) => this.routes.mark(id),
      assignment: (nodeId, taskId) => {
        const connection = this.roster.liveOf(nodeId);
        connection?.phase.assignments.mark(taskId);
        if (connection !== undefined) this.dirty.add(connection.id);
      },
      assignments: (nodeId) => {
        const connection = this.roster.liveOf(nodeId);
        connection?.phase.assignments.markAll();
        if (connection !== undefined) this.dirty.add(connection.id);
      },
      node: (nodeId, after) => {
        this.members.mark(nodeId);
        node(nodeId, after);
      },
    });
  }

  taken(turn: Turn, connection: LiveConnection, version: number): void {
    const { assignments } = connection.phase;
    assignments.taken(turn.now, version);
    // Changes that were held back while the worker lagged can be sent now (D3).
    if (assignments.isDirty()) this.dirty.add(connection.id);
  }

  flush(turn: Turn): void {
    if (!this.isWaiting() || !this.pace.isDue(turn.now)) return;
    this.pace.flushed(turn.now);
    const tables = [...this.routes.flush(this.view), ...this.members.flush(this.view)];
    for (const message of [...this.certificates.flush(), ...tables]) {
      if (message === undefined) continue;
      for (const { id } of this.roster.live()) {
        turn.emit({ kind: "send", connection: id, message });
      }
    }
    const dirty = [...this.dirty].sort((a, b) => a - b);
    this.dirty.clear();
    for (const id of dirty) {
      const connection = this.roster.get(id);
      if (connection?.phase.kind !== "live") continue;
      for (const message of connection.phase.assignments.flush(turn.now, this.view)) {
        turn.emit({ kind: "send", connection: id, message });
      }
    }
  }

  wakeAt(): Instant | undefined {
    return this.isWaiting() ? this.pace.dueAt() : undefined;
  }

  private isWaiting(): boolean {
    const tables = [this.routes, this.members, this.certificates];
    return this.dirty.size > 0 || tables.some((table) => table.isDirty());
  }
}
