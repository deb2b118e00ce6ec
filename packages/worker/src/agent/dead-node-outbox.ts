/**
 * Reports to the leader which nodes this node's gossip declared dead. A report is sent at once,
 * and again to any leader found soon after. Then it is dropped: the leader detects failures too.
 */

import type { NodeId } from "@skein/common/ids";
import type { Instant } from "@skein/common/time";
import type { MessageFromWorker } from "@skein/common/wire/dispatch-messages";
import type { FailureEvidence } from "@skein/gossip/protocol";
import type { AgentContext } from "./protocol.ts";

/** How long a node keeps its report that a peer is dead, while no leader is reachable. */
const DEAD_PEER_REPORT_TTL_MS = 10_000;
/** Reports of dead peers kept for the leader: never more than half a cluster is declared dead. */
const DEAD_PEER_REPORTS_MAX = 1000;

type Report = Extract<MessageFromWorker, { readonly kind: "verdict" }>;

interface Entry {
  readonly evidence: FailureEvidence;
  readonly at: Instant;
}

interface Leader {
  isLive(): boolean;
  link(): number;
}

interface Context extends AgentContext {
  readonly now: Instant;
}

export class DeadNodeOutbox {
  private readonly kept = new Map<NodeId, Entry>();

  add(ctx: Context, report: Pick<Report, "nodeId" | "evidence">, leader: Leader): void {
    const { nodeId, evidence } = report;
    this.dropOld(ctx.now);
    if (this.kept.size < DEAD_PEER_REPORTS_MAX) this.kept.set(nodeId, { evidence, at: ctx.now });
    if (leader.isLive()) send(ctx, leader, { kind: "verdict", nodeId, evidence });
  }

  /** Sends the recent reports to a leader that has just welcomed this agent. */
  welcomed(ctx: Context, leader: Leader): void {
    this.dropOld(ctx.now);
    for (const [nodeId, { evidence }] of this.kept) {
      send(ctx, leader, { kind: "verdict", nodeId, evidence });
    }
  }

  private dropOld(now: Instant): void {
    for (const [nodeId, { at }] of this.kept) {
      if (now - at > DEAD_PEER_REPORT_TTL_MS) this.kept.delete(nodeId);
    }
  }
}

function send(ctx: AgentContext, leader: Leader, message: Report): void {
  ctx.emit({ kind: "send", link: leader.link(), message });
}
