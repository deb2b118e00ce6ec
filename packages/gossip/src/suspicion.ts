/**
 * Suspicions and how long they last (Lifeguard §IV-B; several observers, as in Rapid §4.2).
 *
 * Invariants:
 *   S1. A suspicion names an epoch and a round. A later "alive" statement clears it.
 *   S2. An observer counts once. More observers can only shorten the remaining time.
 *   S3. `refused` from two observers expires at once, because two hosts were told by a kernel that
 *       nothing listens. `refused` from one observer leaves the suspect time to refute.
 *   S4. No suspicion expires before the postponement ends. Alerts queued during our own stall do
 *       not shorten it, because their refutations may be queued behind them.
 */
import { compareIds, type NodeId } from "@skein/common/ids";
import { GOSSIP_RINGS } from "@skein/common/limits";
import { earliest, type Instant, later, NEVER } from "@skein/common/time";
import type { MemberStateUpdate } from "@skein/common/wire/gossip-messages";
import type { FailureEvidence } from "./protocol.ts";

/**
 * Suspicion timeout once enough independent observers agree. With both probe timeouts it exceeds 3
 * s, so a process that pauses for less is never declared dead.
 */
export const GOSSIP_SUSPECT_MIN_MS = 2200;
/** Suspicion timeout when only one of several observers suspects: six times the minimum. */
export const GOSSIP_SUSPECT_MAX_MS = 13_200;
/**
 * Suspicion timeout when only one observer saw a refused dial. The suspect can refute meanwhile.
 */
export const GOSSIP_REFUSED_MS = 300;

export interface Suspicion {
  readonly subject: NodeId;
  readonly epoch: number;
  readonly round: number;
  readonly since: Instant;
  readonly silent: ReadonlySet<NodeId>;
  readonly refused: ReadonlySet<NodeId>;
  readonly until: Instant;
}

/** How many observers give the shortest timeout: half of the possible observers, at most 2. */
export function countRequiredObservers(members: number): number {
  return Math.max(1, Math.ceil(Math.min(GOSSIP_RINGS, members - 2) / 2));
}

/** How long a silent member stays a suspect, given the number of observers that reported it. */
export function computeSuspicionTimeoutMs(observers: number, needed: number): number {
  if (observers >= needed) return GOSSIP_SUSPECT_MIN_MS;
  const span = GOSSIP_SUSPECT_MAX_MS - GOSSIP_SUSPECT_MIN_MS;
  const share = Math.log(observers) / Math.log(needed);
  return Math.round(GOSSIP_SUSPECT_MAX_MS - span * share);
}

const NONE: readonly Suspicion[] = [];

export class SuspicionTable {
  private readonly suspicions = new Map<NodeId, Suspicion>();
  /** Suspects whose suspicion has expired and who await a verdict. */
  private readonly judgedIds = new Set<NodeId>();
  private postponedTo: Instant | undefined;
  /** Cached earliest deadline of the other suspects. Undefined if it must be recomputed. */
  private first: Instant | undefined = NEVER;

  get(subject: NodeId): Suspicion | undefined {
    return this.suspicions.get(subject);
  }

  /** Sorted by subject. */
  list(): readonly Suspicion[] {
    return [...this.suspicions.values()].toSorted((a, b) => compareIds(a.subject, b.subject));
  }

  /** Records an observer's alert. Returns true if the alert was new. */
  add(now: Instant, alert: MemberStateUpdate, members: number): boolean {
    const { subject, epoch, round } = alert;
    const known = this.suspicions.get(subject);
    const same = known !== undefined && known.epoch === epoch && known.round === round;
    const { observer, evidence } = alert;
    const isRefused = evidence === "refused";
    if (observer === undefined) return false;
    if (same && (isRefused ? known.refused : known.silent).has(observer)) return false; // S2
    const silent = new Set(same ? known.silent : []);
    const refused = new Set(same ? known.refused : []);
    (isRefused ? refused : silent).add(observer);
    const since = same ? known.since : now;
    const due = later(since, waitMs({ silent, refused }, countRequiredObservers(members)));
    const soonest = earliest(same ? known.until : undefined, due) ?? due;
    const until = latest(soonest, this.postponedTo); // S4
    this.suspicions.set(subject, { subject, epoch, round, since, silent, refused, until });
    if (this.judgedIds.has(subject)) return true;
    if (known !== undefined && known.until === this.first) this.first = undefined;
    else if (this.first !== undefined && until < this.first) this.first = until;
    return true;
  }

  clear(subject: NodeId): void {
    const known = this.suspicions.get(subject);
    if (known === undefined) return;
    this.suspicions.delete(subject);
    if (!this.judgedIds.delete(subject) && known.until === this.first) this.first = undefined;
  }

  /** Returns the newly expired suspicions, sorted by subject. Each is returned once. */
  takeDue(now: Instant): readonly Suspicion[] {
    if (this.firstDue() > now) return NONE;
    const due: Suspicion[] = [];
    let first = NEVER;
    for (const suspicion of this.suspicions.values()) {
      const { subject, until } = suspicion;
      if (until > now && until >= first) continue;
      if (this.judgedIds.has(subject)) continue;
      if (until <= now) due.push(suspicion);
      else first = until;
    }
    this.first = first;
    for (const { subject } of due) this.judgedIds.add(subject);
    return due.sort((a, b) => compareIds(a.subject, b.subject));
  }

  /**
   * Records that the subject no longer awaits a verdict. If it is still suspected, the suspicion
   * becomes due again.
   */
  judged(subject: NodeId): void {
    if (this.judgedIds.delete(subject)) this.first = undefined;
  }

  /** Keeps all suspicions from expiring before `until`. Used after a stall of this process. */
  postpone(until: Instant): void {
    this.postponedTo = latest(until, this.postponedTo);
    for (const [subject, suspicion] of this.suspicions) {
      if (suspicion.until < until) this.suspicions.set(subject, { ...suspicion, until });
    }
    this.first = undefined;
  }

  /** Ignores suspects that await a verdict, because the verdicts have their own timer. */
  wakeAt(): Instant | undefined {
    const first = this.firstDue();
    return first === NEVER ? undefined : first;
  }

  private firstDue(): Instant {
    if (this.first !== undefined) return this.first;
    let first = NEVER;
    for (const { subject, until } of this.suspicions.values()) {
      if (until < first && !this.judgedIds.has(subject)) first = until;
    }
    this.first = first;
    return first;
  }
}

function latest(a: Instant, b: Instant | undefined): Instant {
  return b === undefined || b < a ? a : b;
}

export function getFailureEvidence({ refused }: Suspicion): FailureEvidence {
  return refused.size > 0 ? "refused" : "silent";
}

function waitMs(
  { silent, refused }: Pick<Suspicion, "silent" | "refused">,
  needed: number,
): number {
  if (refused.size >= 2) return 0; // S3
  if (refused.size === 1) return GOSSIP_REFUSED_MS;
  return computeSuspicionTimeoutMs(silent.size, needed);
}
