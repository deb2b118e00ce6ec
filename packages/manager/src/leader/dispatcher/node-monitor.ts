/**
 * Detects nodes that are down. Watches the nodes that have no session with this leader, and marks
 * one down when its deadline passes or a probe proves that its process has ended.
 */

import type { NodeId, RaftId, SessionId } from "@skein/common/ids";
import type { DownCause, Node } from "@skein/common/model/node";
import { earliest, type Instant, later } from "@skein/common/time";
import type { FailureEvidence } from "@skein/gossip/protocol";
import type { ClusterView } from "../../store/view.ts";
import {
  type DisconnectedNode,
  DisconnectedNodes,
  type ProbeResult,
  RESTART_OVERDUE,
} from "./absence.ts";
import type { WorkerConnection } from "./connection.ts";
import type { ConnectionTable } from "./connection-table.ts";
import { type NodeDownDecision, NodeDownDecisions } from "./down-decisions.ts";
import { DISPATCH_CRASH_MS_MAX, DISPATCH_RESTART_MS_MAX } from "./limits.ts";
import type { NodeTimeouts } from "./node-timeouts.ts";
import type { PendingProposals } from "./pending-proposals.ts";
import type { DispatcherContext } from "./protocol.ts";
import { buildRestartCommand, getRestartEvidence, hasAnnouncedRestart } from "./restart-wait.ts";

export class NodeMonitor {
  private readonly view: ClusterView;
  private readonly roster: ConnectionTable;
  private readonly ledger: PendingProposals;
  private readonly patience: NodeTimeouts;
  private readonly absent = new DisconnectedNodes();
  private readonly pending = new NodeDownDecisions();

  constructor(
    view: ClusterView,
    roster: ConnectionTable,
    ledger: PendingProposals,
    patience: NodeTimeouts,
  ) {
    this.patience = patience;
    this.view = view;
    this.roster = roster;
    this.ledger = ledger;
  }

  /**
   * Called on a new leader. Gives every ready node some time to reconnect. A leader transfers its
   * leadership before its node restarts, and may not have stored the restart. So its node is
   * treated as restarting too. A node that stops for good is marked down before the transfer.
   */
  begin(now: Instant, transferredBy: RaftId | undefined): void {
    const deadline = this.patience.returning(now);
    // A probe costs a handshake too, so it waits until most nodes have dialled twice.
    const probeFrom = later(now, 2 * this.patience.reconnectSpreadMs());
    for (const node of this.view.nodes.list()) {
      const { id, status, manager } = node;
      if (status.state !== "ready") continue;
      const hasTransferred = transferredBy !== undefined && manager?.raftId === transferredBy;
      if (hasTransferred || hasAnnouncedRestart(node)) {
        this.awaitRestart(now, id, later(now, DISPATCH_RESTART_MS_MAX));
      } else this.absent.returning(probeFrom, id, status.session, deadline);
    }
  }

  absences(): readonly (readonly [NodeId, DisconnectedNode])[] {
    return this.absent.list();
  }

  decisions(): readonly (readonly [NodeId, NodeDownDecision])[] {
    return this.pending.list();
  }

  /** Stops watching a node that has connected. */
  connected(nodeId: NodeId): void {
    this.absent.end(nodeId);
  }

  /** Stores an announced restart. The command says `ready`, so it must not follow a `down`. */
  storeRestart(ctx: DispatcherContext, nodeId: NodeId): void {
    const node = this.view.nodes.get(nodeId);
    if (node === undefined || this.pending.has(nodeId)) return;
    const command = buildRestartCommand(node);
    if (command !== undefined) this.ledger.propose(ctx, command, { kind: "farewell" });
  }

  /** Starts watching a node whose connection has closed (D9). */
  disconnected(now: Instant, { nodeId, heardAt, patientUntil }: WorkerConnection): void {
    if (!this.needsWatch(nodeId)) return;
    if (patientUntil !== undefined && patientUntil > now) {
      this.awaitRestart(now, nodeId, patientUntil);
    } else {
      this.absent.lost(now, nodeId, this.findSession(nodeId), this.patience.disconnected(heardAt));
    }
  }

  nodeChanged(now: Instant, nodeId: NodeId, after: Node | undefined): void {
    if (after?.status.state !== "ready") {
      this.absent.end(nodeId);
      this.pending.end(nodeId);
      return;
    }
    const absence = this.absent.get(nodeId);
    if (absence !== undefined && absence.session !== after.status.session) {
      this.absent.end(nodeId);
    }
    // A session may be stored after its connection closed. Nothing else would notice that absence.
    if (!this.needsWatch(nodeId) || this.absent.get(nodeId) !== undefined) return;
    this.absent.lost(now, nodeId, after.status.session, this.patience.disconnected(now));
  }

  markDown(
    ctx: DispatcherContext,
    nodeId: NodeId,
    reason: string,
    cause: DownCause = "silent",
  ): void {
    this.absent.end(nodeId);
    const command = this.pending.markDown(this.view, nodeId, { reason, cause });
    if (command !== undefined) this.ledger.propose(ctx, command, { kind: "judge", nodeId });
  }

  /** Handles the result of proposing to mark a node down. A node still ready stays watched (D9). */
  downCommitted(now: Instant, result: { readonly nodeId: NodeId; readonly ok: boolean }): void {
    this.pending.committed(now, this.view, result);
    this.nodeChanged(now, result.nodeId, this.view.nodes.get(result.nodeId));
  }

  probed(ctx: DispatcherContext, result: ProbeResult): void {
    const { now } = ctx;
    const { nodeId, target, outcome } = result;
    const silence = this.patience.restarting(now);
    const reason =
      target === "data-plane"
        ? this.absent.dataPortProbed(now, result, silence)
        : this.absent.probed(now, result);
    if (reason === undefined) return;
    const isCrash = target === undefined && outcome === "refused";
    if (!isCrash || getRestartEvidence(this.view.nodes.get(nodeId)) !== "answer") {
      return this.markDown(ctx, nodeId, reason, "ended");
    }
    // Its init system starts the worker again, and its data plane may still serve the tasks.
    const limit = { at: later(now, DISPATCH_CRASH_MS_MAX), reason };
    this.absent.watchDataPort(now, nodeId, { evidence: "answer", limit, isCrash }, silence);
  }

  /**
   * Handles a failure reported by gossip. A session or a restart overrules the report.
   */
  gossiped(
    ctx: DispatcherContext,
    report: { readonly nodeId: NodeId; readonly evidence: FailureEvidence },
  ): void {
    const absence = this.absent.get(report.nodeId);
    if (absence === undefined || absence.kind === "restarting") return;
    if (report.evidence === "refused") return this.absent.reported(ctx.now, report.nodeId);
    const prefix = "cannot be reached by other nodes";
    if (report.evidence === "left") {
      // A worker that left may be restarting with its tasks, so its cause is not `stopped`.
      return this.markDown(ctx, report.nodeId, `${prefix}: it was stopped`, "ended");
    }
    // Silence is a guess whoever reports it, so the heartbeat period and the slack apply.
    const at = this.patience.afterGossip(ctx.now);
    this.absent.shorten(report.nodeId, { at, reason: `${prefix}: no answer` });
  }

  flush(ctx: DispatcherContext): void {
    const at = this.wakeAt();
    if (at === undefined || at > ctx.now) return;
    for (const [nodeId, { session, restart }] of this.absent.takeProbes(ctx.now)) {
      const { controlAddress = "", dataAddress = "" } =
        this.view.nodes.get(nodeId)?.description ?? {};
      const port =
        restart === undefined
          ? { address: controlAddress }
          : ({ address: dataAddress, target: "data-plane" } as const);
      if (port.address === "") continue;
      const probe = { kind: "probe", nodeId, ...port } as const;
      ctx.emit(session === undefined ? probe : { ...probe, session });
    }
    for (const { nodeId, reason, cause } of this.absent.takeDue(ctx.now, this.patience)) {
      this.markDown(ctx, nodeId, reason, cause);
    }
    for (const command of this.pending.retries(ctx.now)) {
      this.ledger.propose(ctx, command, { kind: "judge", nodeId: command.nodeId });
    }
  }

  /** After its own stall, this manager gives the nodes as much time as a new leader would (D11). */
  extendAfterStall(now: Instant, lateMs: number): void {
    this.absent.extendAfterStall(lateMs, this.patience.returning(now).at);
  }

  restartDeadlines(now: Instant): void {
    this.absent.restartDeadlines(this.patience.disconnected(now));
  }

  wakeAt(): Instant | undefined {
    return earliest(this.absent.wakeAt(), this.pending.wakeAt());
  }

  private awaitRestart(now: Instant, nodeId: NodeId, until: Instant): void {
    this.absent.restarting(nodeId, this.findSession(nodeId), until);
    const evidence = getRestartEvidence(this.view.nodes.get(nodeId));
    if (evidence === "none") return;
    const restart = { evidence, limit: { at: until, reason: RESTART_OVERDUE }, isCrash: false };
    this.absent.watchDataPort(now, nodeId, restart, this.patience.restarting(now));
  }

  private needsWatch(nodeId: NodeId): boolean {
    if (this.view.nodes.get(nodeId)?.status.state !== "ready") return false;
    return this.roster.findCurrent(nodeId) === undefined && !this.pending.has(nodeId);
  }

  private findSession(nodeId: NodeId): SessionId | undefined {
    return this.view.nodes.get(nodeId)?.status.session;
  }
}
