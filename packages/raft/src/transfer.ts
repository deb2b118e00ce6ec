/**
 * Leadership transfer (thesis 3.10). The leader stops accepting proposals and lets the target catch
 * up. It then tells the target to campaign at once, overriding the other members' vote lease.
 *
 *   X1. A transfer lives in the leader's role record, so it ends with the leadership. A leader that
 *       is deposed mid-transfer and re-elected accepts proposals again.
 *   X2. A transfer is abandoned if it does not succeed within the minimum election timeout, plus
 *       slack for a target whose disk is slow: it must store the log and then its vote.
 *   X3. Only the leader of the current term can make a voter campaign.
 */
import type { RaftId } from "@skein/common/ids";
import { later } from "@skein/common/time";
import type { PeerProgress } from "./progress.ts";
import { computeTimeoutSlackMs } from "./slack.ts";
import { effectiveConfig, type LeaderRole, type RaftState, sendMessage } from "./state.ts";

/**
 * Starts a transfer to `to`, or by default to the most up-to-date voter. Does nothing if there is
 * no such voter.
 */
export function startLeadershipTransfer(
  state: RaftState,
  leader: LeaderRole,
  to: RaftId | undefined,
): void {
  const target = to ?? pickTransferTarget(state, leader);
  if (target === undefined || !effectiveConfig(state).voters.includes(target)) return;
  const peer = leader.peers.get(target);
  if (peer === undefined || leader.transfer?.to === target) return;
  const slackMs = computeTimeoutSlackMs(state, peer.acknowledgedMs ?? 0);
  const deadline = later(state.now, state.limits.electionTimeoutMsMin + slackMs);
  leader.transfer = { to: target, deadline, told: false };
}

/** Runs after every step. Sends `timeout-now` once the target is caught up, or times out (X2). */
export function advanceLeadershipTransfer(state: RaftState, leader: LeaderRole): void {
  const { transfer } = leader;
  if (transfer === undefined) return;
  if (state.now >= transfer.deadline) {
    leader.transfer = undefined;
    return;
  }
  if (transfer.told || leader.peers.get(transfer.to)?.match !== state.log.last) return;
  transfer.told = true;
  sendMessage(state, transfer.to, {
    message: { kind: "timeout-now", term: state.term },
    timing: "now",
  });
}

/** The best transfer target: the reachable, non-departing voter with the highest `match`. */
export function pickTransferTarget(state: RaftState, leader: LeaderRole): RaftId | undefined {
  const configuration = effectiveConfig(state);
  let best: { readonly id: RaftId; readonly peer: PeerProgress } | undefined;
  for (const [id, peer] of leader.peers) {
    if (!configuration.voters.includes(id) || peer.contactAt === undefined) continue;
    if (best === undefined || peer.match > best.peer.match) best = { id, peer };
  }
  return best?.id;
}
