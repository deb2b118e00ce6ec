/**
 * Detects a node whose link keeps closing for the same reason, which reconnecting will not fix. The
 * reason is written to the node's status message, so that every manager can show it. So is the
 * reason of a worker that keeps exiting.
 */

import type { NodeId } from "@skein/common/ids";
import type { Clock, Timer } from "@skein/common/io/clock";
import type { LinkCloseInfo } from "@skein/common/io/network";
import { hasMessageCode, parseCloseReason } from "@skein/common/model/message-codes";
import type { ProposalCallback } from "../replication/proposals.ts";
import type { Command } from "../store/command.ts";
import type { ClusterView } from "../store/view.ts";

/**
 * A node's link to the leader that closes twice within this time for the same reason is reported as
 * a problem. The report is kept this long too.
 */
export const LINK_FAULT_WINDOW_MS = 60_000;

interface Deps {
  readonly view: ClusterView;
  readonly clock: Pick<Clock, "after">;
  propose(command: Command, done: ProposalCallback): void;
}

interface Fault {
  readonly reason: string;
  readonly isRepeated: boolean;
  readonly timer: Timer;
}

const REPEATED = "its connection to the leader keeps closing: ";

export class LinkFaultReporter {
  readonly #deps: Deps;
  readonly #isGoingDown: (nodeId: NodeId) => boolean;
  readonly #faults = new Map<NodeId, Fault>();

  /**
   * `isGoingDown` is true while a state change that the dispatcher decided for the node is pending.
   */
  constructor(deps: Deps, isGoingDown: (nodeId: NodeId) => boolean) {
    this.#deps = deps;
    this.#isGoingDown = isGoingDown;
  }

  ended(nodeId: NodeId, { kind, reason: sent }: LinkCloseInfo): void {
    const closed = parseCloseReason(sent);
    const reason = closed.message;
    // The dispatcher handles silence and lost connections itself.
    const isRejected = hasMessageCode(closed, "link-rejected");
    if (kind !== "overflow" && kind !== "protocol" && !isRejected) return;
    const before = this.#faults.get(nodeId);
    before?.timer.cancel();
    const timer = this.#deps.clock.after(LINK_FAULT_WINDOW_MS, () => {
      this.#faults.delete(nodeId);
      const status = this.#deps.view.nodes.get(nodeId)?.status;
      if (status?.state === "ready") this.#write(nodeId, "");
    });
    const isRepeated =
      before !== undefined && withoutNumbers(before.reason) === withoutNumbers(reason);
    this.#faults.set(nodeId, { reason: isRepeated ? before.reason : reason, isRepeated, timer });
    this.nodeChanged(nodeId);
  }

  /** The node must have no session. Its tasks may still run, as those of a silent node. */
  keepsExiting(nodeId: NodeId, reason: string): void {
    const status = this.#deps.view.nodes.get(nodeId)?.status;
    const message = `its worker keeps exiting: ${reason.slice(0, 500)}`;
    if (status?.session === undefined || status.message === message) return;
    const { session, state, cause } = status;
    const kept = state === "down" && cause !== undefined ? cause : "silent";
    this.#deps.propose(
      {
        kind: "set-node-state",
        nodeId,
        session,
        state: "down",
        message,
        cause: kept,
        keepsExiting: true,
      },
      () => undefined,
    );
  }

  /** Restores the fault message, which a new session or a state change may have replaced. */
  nodeChanged(nodeId: NodeId): void {
    const fault = this.#faults.get(nodeId);
    if (fault?.isRepeated) this.#write(nodeId, REPEATED + fault.reason.slice(0, 500));
  }

  close(): void {
    for (const { timer } of this.#faults.values()) timer.cancel();
  }

  /**
   * Changes only the node's status message. The command repeats the current state, so it names the
   * session and is skipped while a state change is pending (`isGoingDown`).
   */
  #write(nodeId: NodeId, message: string): void {
    const status = this.#deps.view.nodes.get(nodeId)?.status;
    if (status?.session === undefined || status.message === message || this.#isGoingDown(nodeId))
      return;
    const { state, session } = status;
    this.#deps.propose(
      { kind: "set-node-state", nodeId, session, state, message },
      () => undefined,
    );
  }
}

function withoutNumbers(reason: string): string {
  return reason.replace(/\d+/g, "");
}
