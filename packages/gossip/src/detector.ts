/**
 * The failure detector's bookkeeping (SWIM §3, Lifeguard §IV). A probe is a ping, then a second
 * ping plus pings through helpers, then an alert. The detector also tracks the probes it relays for
 * other members, and the local health score (0 is healthy).
 *
 * Invariants:
 *   F1. The health score rises on signs that this member itself is unwell: a failed probe, a helper
 *       that sent no nack, a suspicion of this member, a late wake-up. The score falls with each
 *       answered probe. Every timeout is multiplied by (health + 1).
 *   F2. A member has one probe at a time. An ack ends the probe, also if a helper relays it. A
 *       member that sends any message during the probe is not accused, because its ack may be
 *       queued behind a long message.
 *   F3. If this process stalls, the stall is added to every deadline, because the messages that
 *       arrived meanwhile are still unread.
 *   F4. A member's ping counts as our probe of that member, so mutual observers take turns. A
 *       member is still probed one interval after it was last known to be alive.
 */
import type { NodeId } from "@skein/common/ids";
import type { Random } from "@skein/common/io/random";
import { GOSSIP_HEALTH_MAX, GOSSIP_PROBE_MS } from "@skein/common/limits";
import { type Instant, instant, later, NEVER } from "@skein/common/time";
import { nextProbeAt, type ProbeTimeSlot } from "./slots.ts";

/**
 * Timeout of a direct probe, scaled by local health. After it other members are asked to probe. A
 * healthy event loop never lags this long.
 */
const GOSSIP_PROBE_TIMEOUT_MS = 500;
/**
 * Timeout of a probe through other members, scaled by local health. After it the silent member is
 * reported as a suspect.
 */
const GOSSIP_INDIRECT_TIMEOUT_MS = 500;
/**
 * A member that probes for another reports "no reply yet" at this share of the timeout. That shows
 * the requester that its own network works.
 */
const GOSSIP_NACK_PERCENT = 80;
/** Concurrent probes that a member runs for others. Further requests are ignored. */
const GOSSIP_RELAYS_MAX = 256;

export interface GossipProbe {
  readonly subject: NodeId;
  readonly seqs: readonly number[];
  readonly sentAt: Instant;
  readonly deadline: Instant;
  readonly indirect: boolean;
  /** The number of helpers that have sent neither an ack nor a nack. */
  readonly mute: number;
  /** True if the subject has sent some other message since the probe began. */
  readonly heard: boolean;
}

/** A probe run on behalf of another member. */
export interface RelayedProbe {
  readonly subject: NodeId;
  readonly link: number;
  readonly theirSeq: number;
  readonly sentAt: Instant;
  readonly nackAt: Instant | undefined;
  readonly until: Instant;
}

/** The probe work that is due. */
export interface DueProbes {
  readonly start: readonly NodeId[];
  readonly indirect: readonly NodeId[];
  readonly failed: readonly NodeId[];
  readonly nacks: readonly RelayedProbe[];
}

const NOTHING_DUE: DueProbes = { start: [], indirect: [], failed: [], nacks: [] };

export class FailureDetector {
  private readonly random: Random;
  private readonly nextAt = new Map<NodeId, Instant>();
  private readonly underWay = new Map<NodeId, GossipProbe>();
  private readonly bySeq = new Map<number, NodeId>();
  private readonly relays = new Map<number, RelayedProbe>();
  private readonly rtts = new Map<NodeId, number>();
  private slots: ReadonlyMap<NodeId, ProbeTimeSlot> | undefined;
  /** Cached earliest deadline, read at every step. Undefined if it must be recomputed. */
  private first: Instant | undefined;
  private score = 0;
  private seq = 0;

  constructor(random: Random) {
    this.random = random;
  }

  health(): number {
    return this.score;
  }

  getRtt(id: NodeId): number | undefined {
    return this.rtts.get(id);
  }

  observed(): readonly NodeId[] {
    return [...this.nextAt.keys()];
  }

  degradeHealth(): void {
    this.score = Math.min(GOSSIP_HEALTH_MAX, this.score + 1);
  }

  /**
   * Replaces the set of observed members. New members are first probed within one interval. A
   * member without a slot is probed at random times.
   */
  observe(
    now: Instant,
    subjects: readonly NodeId[],
    slots?: ReadonlyMap<NodeId, ProbeTimeSlot>,
  ): void {
    this.first = undefined;
    this.slots = slots;
    const wanted = new Set(subjects);
    for (const id of this.nextAt.keys()) {
      if (wanted.has(id)) continue;
      this.nextAt.delete(id);
      this.end(id);
      this.rtts.delete(id);
    }
    for (const id of wanted) {
      if (this.nextAt.has(id)) continue;
      this.nextAt.set(id, later(now, this.random.below(GOSSIP_PROBE_MS)));
    }
  }

  /** Returns the sequence number for a ping. The ack echoes it. */
  nextSeq(): number {
    this.seq += 1;
    return this.seq;
  }

  begin(now: Instant, subject: NodeId): number {
    const seq = this.nextSeq();
    const deadline = later(now, GOSSIP_PROBE_TIMEOUT_MS * (this.score + 1));
    const fresh = { subject, seqs: [seq], sentAt: now, deadline } as const;
    this.first = undefined;
    this.underWay.set(subject, { ...fresh, indirect: false, mute: 0, heard: false });
    this.bySeq.set(seq, subject);
    this.schedule(now, subject);
    return seq;
  }

  /**
   * Counts the subject's ping as our own probe of it (F4). An observer in poor health keeps
   * probing, because only answers restore its health.
   */
  pingedBy(now: Instant, subject: NodeId): void {
    if (this.score > 0 || !this.nextAt.has(subject) || this.underWay.has(subject)) return;
    this.schedule(now, subject);
  }

  /** Starts the indirect phase. The second ping and all helpers share one sequence number. */
  beginIndirect(now: Instant, subject: NodeId, helpers: number): number {
    const seq = this.nextSeq();
    const probe = this.underWay.get(subject);
    if (probe === undefined) return seq;
    const deadline = later(now, GOSSIP_INDIRECT_TIMEOUT_MS * (this.score + 1));
    const seqs = [...probe.seqs, seq];
    this.first = undefined;
    this.underWay.set(subject, { ...probe, seqs, deadline, indirect: true, mute: helpers });
    this.bySeq.set(seq, subject);
    return seq;
  }

  /** Ends our own probe on its ack and returns the subject. For relays, see `takeRelay`. */
  acked(now: Instant, seq: number): NodeId | undefined {
    const subject = this.bySeq.get(seq);
    const probe = subject === undefined ? undefined : this.underWay.get(subject);
    if (subject === undefined || probe === undefined) return undefined;
    if (!probe.indirect) this.rtts.set(subject, now - probe.sentAt);
    this.end(subject);
    this.score = Math.max(0, this.score - 1);
    return subject;
  }

  /** Records that the subject sent a message of any kind (F2). */
  noteMessageFrom(subject: NodeId): void {
    const probe = this.underWay.get(subject);
    if (probe?.heard === false) this.underWay.set(subject, { ...probe, heard: true });
  }

  /**
   * Records a helper's nack ("no reply yet"). A helper that responds does not count against our
   * health.
   */
  nacked(seq: number): void {
    const subject = this.bySeq.get(seq);
    const probe = subject === undefined ? undefined : this.underWay.get(subject);
    if (probe === undefined || subject === undefined || probe.mute === 0) return;
    this.underWay.set(subject, { ...probe, mute: probe.mute - 1 });
  }

  /** Starts a probe for another member. Returns undefined if too many relays are open. */
  relay(
    now: Instant,
    request: Pick<RelayedProbe, "subject" | "link" | "theirSeq">,
  ): number | undefined {
    if (this.relays.size >= GOSSIP_RELAYS_MAX) return undefined;
    const seq = this.nextSeq();
    const nackAt = later(now, (GOSSIP_INDIRECT_TIMEOUT_MS * GOSSIP_NACK_PERCENT) / 100);
    const until = later(now, GOSSIP_INDIRECT_TIMEOUT_MS * (GOSSIP_HEALTH_MAX + 1));
    this.first = undefined;
    this.relays.set(seq, { ...request, sentAt: now, nackAt, until });
    return seq;
  }

  takeRelay(seq: number): RelayedProbe | undefined {
    const relay = this.relays.get(seq);
    if (relay === undefined) return undefined;
    this.first = undefined;
    this.relays.delete(seq);
    return relay;
  }

  /**
   * Returns the sequence numbers of the probes of this subject that we run for other members. Their
   * pings wait for a link.
   */
  relaysTo(subject: NodeId): readonly number[] {
    return [...this.relays].filter(([, relay]) => relay.subject === subject).map(([seq]) => seq);
  }

  /** Returns the due work. Failed probes are ended and raise our own health score (F1). */
  takeDue(now: Instant): DueProbes {
    if (this.firstDue() > now) return NOTHING_DUE;
    this.first = undefined;
    const indirect: NodeId[] = [];
    const failed: NodeId[] = [];
    for (const probe of [...this.underWay.values()]) {
      if (probe.deadline > now) continue;
      if (probe.heard) {
        this.end(probe.subject);
        continue;
      }
      if (!probe.indirect) {
        indirect.push(probe.subject);
        continue;
      }
      this.end(probe.subject);
      failed.push(probe.subject);
      this.degradeHealth();
      if (probe.mute > 0) this.degradeHealth();
    }
    const start = [...this.nextAt].filter(([, at]) => at <= now).map(([id]) => id);
    return {
      start: start.filter((id) => !this.underWay.has(id)),
      indirect,
      failed,
      nacks: this.takeNacks(now),
    };
  }

  /** Moves the probe deadlines by the length of a stall of this process (F3). */
  postpone(milliseconds: number): void {
    this.degradeHealth();
    this.first = undefined;
    const shift = (at: Instant): Instant => instant(at + milliseconds);
    for (const [id, probe] of this.underWay) {
      this.underWay.set(id, { ...probe, deadline: shift(probe.deadline) });
    }
    for (const [id, at] of this.nextAt) this.nextAt.set(id, shift(at));
  }

  wakeAt(): Instant | undefined {
    const first = this.firstDue();
    return first === NEVER ? undefined : first;
  }

  probes(): readonly GossipProbe[] {
    return [...this.underWay.values()];
  }

  private schedule(now: Instant, subject: NodeId): void {
    const slot = this.slots?.get(subject);
    this.first = undefined;
    this.nextAt.set(subject, slot === undefined ? this.pickNextTime(now) : nextProbeAt(now, slot));
  }

  private pickNextTime(now: Instant): Instant {
    const jitter = this.random.below(GOSSIP_PROBE_MS / 5) - GOSSIP_PROBE_MS / 10;
    return later(now, GOSSIP_PROBE_MS + jitter);
  }

  private firstDue(): Instant {
    if (this.first !== undefined) return this.first;
    let first = NEVER;
    for (const [id, at] of this.nextAt) if (at < first && !this.underWay.has(id)) first = at;
    for (const { deadline } of this.underWay.values()) if (deadline < first) first = deadline;
    for (const { nackAt, until } of this.relays.values()) {
      const at = nackAt ?? until;
      if (at < first) first = at;
    }
    this.first = first;
    return first;
  }

  private takeNacks(now: Instant): readonly RelayedProbe[] {
    const due: RelayedProbe[] = [];
    for (const [seq, relay] of this.relays) {
      if (relay.until <= now) this.relays.delete(seq);
      else if (relay.nackAt !== undefined && relay.nackAt <= now) {
        due.push(relay);
        this.relays.set(seq, { ...relay, nackAt: undefined });
      }
    }
    return due;
  }

  private end(subject: NodeId): void {
    const probe = this.underWay.get(subject);
    if (probe === undefined) return;
    this.first = undefined;
    for (const seq of probe.seqs) this.bySeq.delete(seq);
    this.underWay.delete(subject);
  }
}
