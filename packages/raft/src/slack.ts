/**
 * Slack is the time that a member adds to its timeouts while the cluster is slow. The thesis (3.9)
 * needs a round of messages to be much shorter than the election timeout. A fixed timeout breaks
 * that rule on slow disks, slow links and starved processes. Safety never depends on slack.
 *
 *   T1. Election slack lengthens the wait for the outcome of an election. It follows from the time
 *       that votes take, and ends as soon as there is a leader.
 *   T2. Contact slack lengthens the wait for a silent leader or quorum. It grows only if a silence
 *       ends within the same term, which shows that the other side was slow and not dead. It ends
 *       RAFT_CONTACT_SLACK_WINDOW_MS after the last such silence.
 *   T3. A crash adds no slack, and no slack delays the first campaign after `peer-gone`.
 *   T4. A large cluster always has some contact slack. Its leader is busy for longer at a time, and
 *       a needless election makes every node reconnect.
 */
import type { Term } from "@skein/common/ids";
import type { RecentMax } from "@skein/common/recent-max";
import { addDelaySample, createRecentMax, recentMaxMs } from "@skein/common/recent-max";
import type { Instant } from "@skein/common/time";
import type { RaftLimits } from "./timing.ts";

/** After this long without a late leader or quorum, the usual election timeout applies again. */
export const RAFT_CONTACT_SLACK_WINDOW_MS = 10_000;
/** A silence of more election timeouts than this was an outage. It does not lengthen them. */
const RAFT_OUTAGE_TIMEOUTS = 4;
/** The base slack grows by RAFT_BASE_SLACK_STEP_MS for each full group of this many nodes. */
const RAFT_BASE_SLACK_NODES = 100;
const RAFT_BASE_SLACK_STEP_MS = 300;
const RAFT_BASE_SLACK_MS_MAX = 3000;

export interface TimeoutSlack {
  electionMs: number;
  /** The least contact slack (T4). */
  baseMs?: number;
  /** The latest write of term and vote, while it is not durable. */
  saving: { readonly sequence: number; readonly since: Instant } | undefined;
  /** When the last such write became durable. A candidate's requests leave then. */
  savedAt: Instant | undefined;
  readonly contact: RecentMax;
  /** The last message between a leader and this member, for the latest two terms that had one. */
  heard: { readonly term: Term; at: Instant }[];
}

interface Member {
  readonly slack: TimeoutSlack;
  readonly limits: RaftLimits;
  readonly now: Instant;
}

export function createTimeoutSlack(): TimeoutSlack {
  const contact = createRecentMax();
  return { electionMs: 0, saving: undefined, savedAt: undefined, contact, heard: [] };
}

/**
 * The slack for something that waits on a step of this duration. A write may queue behind another,
 * so the step counts twice. The usual timeouts cover steps shorter than a heartbeat interval.
 */
export function computeTimeoutSlackMs({ limits }: Member, stepMs: number): number {
  return stepMs < limits.heartbeatMs ? 0 : Math.min(2 * stepMs, limits.electionSlackMsMax);
}

/** Records that a step of an election has lasted from `since` until now (T1). */
export function recordElectionStep(member: Member, since: Instant | undefined): void {
  if (since === undefined) return;
  const { slack, now } = member;
  slack.electionMs = Math.max(slack.electionMs, computeTimeoutSlackMs(member, now - since));
}

export function contactSlackMs({ slack, now }: Member): number {
  return Math.max(slack.baseMs ?? 0, recentMaxMs(slack.contact, now));
}

export function computeBaseSlackMs(nodes: number): number {
  const steps = Math.floor(nodes / RAFT_BASE_SLACK_NODES);
  return Math.min(steps * RAFT_BASE_SLACK_STEP_MS, RAFT_BASE_SLACK_MS_MAX);
}

/** Records that the leader of `term` and this member are in contact now (T2). */
export function recordContact(member: Member, term: Term): void {
  const { slack, now } = member;
  for (const contact of slack.heard) {
    if (contact.term !== term) continue;
    recordSilence(member, now - contact.at);
    contact.at = now;
    return;
  }
  if (term > (slack.heard.at(-1)?.term ?? 0))
    slack.heard = [...slack.heard.slice(-1), { term, at: now }];
}

/** One silence at most doubles the shortest timeout, so a single pause costs little. */
function recordSilence(member: Member, silenceMs: number): void {
  const { electionTimeoutMsMin, electionTimeoutMsMax, contactSlackMsMax } = member.limits;
  if (silenceMs < electionTimeoutMsMin) return;
  const slackMs = contactSlackMs(member);
  if (silenceMs > RAFT_OUTAGE_TIMEOUTS * (electionTimeoutMsMax + slackMs)) return;
  const grownMs = Math.min(silenceMs, 2 * slackMs + electionTimeoutMsMin, contactSlackMsMax);
  addDelaySample(member.slack.contact, member.now, grownMs, RAFT_CONTACT_SLACK_WINDOW_MS);
}
