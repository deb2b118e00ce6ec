/**
 * Decides which messages one webhook gets. Observations drive it, so it needs no timer. It holds no
 * queue: each message is the difference between the problems and what the receiver has accepted.
 *
 * Invariants:
 *   N1. For each problem, the accepted messages alternate between firing and resolved.
 *   N2. A problem fires only after it was present for its delay. Short gaps do not reset that time.
 *   N3. A problem resolves only after it was absent, without a gap, for twice the delay. That time
 *       doubles whenever the problem returns soon after it was resolved.
 *   N4. At most one message is in flight. Failed attempts back off, for at least as long as
 *       the receiver asks. The pause is not stored, so a new leader does not keep it. It does not
 *       delay a test message, or the other machine, which reports a lost majority.
 *   N5. At most `ALERTS_MAX` problems are tracked.
 */
import { unreachable } from "@skein/common/assert";
import type { Instant } from "@skein/common/time";
import type {
  Alert,
  AlertEffect,
  AlertInput,
  AlertMessage,
  AlertState,
  Observation,
  ObservedProblem,
} from "./protocol.ts";

/** Problems tracked for one webhook. It bounds the memory, the stored state and a message. */
export const ALERTS_MAX = 200;
/** A longer gap between observations counts as this much, because nothing was seen meanwhile. */
const OBSERVATION_GAP_MS_MAX = 5000;
/** Every slow start passes through these states, so they get a longer delay. */
const STARTING_KINDS: ReadonlySet<string> = new Set([
  "task-pending",
  "task-not-serving",
  "manager-without-vote",
  "majority-on-one-machine",
  "certificate-not-issued",
]);
const STARTING_DELAY_FACTOR = 8;
/** A problem that returns within this time after it was resolved is flapping. */
const FLAP_WINDOW_MS = 3_600_000;
/** Longest time for which a flapping problem must stay away. */
const FLAP_RESOLVE_MS_MAX = 1_800_000;
/** The pause after the first failed delivery. It doubles with each further failure. */
const RETRY_MS_MIN = 2000;
/** Longest pause between two attempts to deliver. */
export const ALERT_RETRY_MS_MAX = 300_000;
/** Longest pause that a receiver can ask for. Problems are kept for much longer than this. */
const RETRY_AFTER_MS_MAX = 3_600_000;
/** Failed attempts in a row after which the error is shown to users. */
const FAILURES_SHOWN = 3;
/** The error is shown at once if the next attempt is further away than this. */
const PAUSE_SHOWN_MS = 60_000;
/** A problem that has been gone this long is dropped, even if its messages were not delivered. */
export const ALERT_UNDELIVERED_MS_MAX = 86_400_000;

interface Entry {
  alert: Alert;
  /** The receiver has accepted a firing message, and no resolution since. */
  isFiring: boolean;
  presentMs: number;
  absentMs: number;
  /** How often it returned soon after it was resolved. */
  flaps: number;
}

export class AlertMachine {
  readonly #delayMs: number;
  readonly #entries = new Map<string, Entry>();
  /** Recently resolved problems, oldest first. */
  readonly #resolved = new Map<string, { readonly at: Instant; readonly flaps: number }>();
  #observedAt: Instant | undefined;
  /** When the next message may be sent. Undefined while there is nothing to send. */
  #sendAt: number | undefined;
  #inFlight: AlertMessage | undefined;
  #failures = 0;
  #error: string | undefined;

  constructor(delayMs: number, stored: AlertState) {
    this.#delayMs = delayMs;
    this.#error = stored.error;
    for (const alert of stored.firing.slice(0, ALERTS_MAX)) {
      const entry = { alert, isFiring: true, presentMs: 0, absentMs: 0, flaps: 0 };
      this.#entries.set(toKey(alert), entry);
    }
  }

  /** Changes only when a message is accepted or dropped, or when deliveries start to fail. */
  get state(): AlertState {
    const entries = [...this.#entries.values()];
    const firing = entries.filter(({ isFiring }) => isFiring).map(({ alert }) => alert);
    return this.#error === undefined ? { firing } : { firing, error: this.#error };
  }

  step(now: Instant, input: AlertInput): readonly AlertEffect[] {
    switch (input.kind) {
      case "observed":
        this.#observe(now, input);
        return this.#maybeSend(now);
      case "sent":
        if (input.error === undefined) this.#accepted(now);
        else this.#failed(now, input.error, input.retryAfterMs);
        this.#inFlight = undefined;
        return [];
      case "tested":
        this.#endBackoff();
        return [];
      default:
        return unreachable(input);
    }
  }

  #observe(now: Instant, { problems, undecided, wall }: Observation): void {
    const elapsedMs = Math.min(now - (this.#observedAt ?? now), OBSERVATION_GAP_MS_MAX);
    this.#observedAt = now;
    // Of several problems with one key, the first is the most urgent.
    const present = new Map(problems.toReversed().map((problem) => [toKey(problem), problem]));
    for (const [key, entry] of this.#entries) {
      const problem = present.get(key);
      const isUndecided = undecided === "all" || undecided.includes(entry.alert.object);
      entry.absentMs = problem !== undefined || isUndecided ? 0 : entry.absentMs + elapsedMs;
      if (problem !== undefined && problem.isMuted !== true && !entry.isFiring) {
        entry.presentMs += elapsedMs;
        entry.alert = toAlert(problem, entry.alert.since);
      }
      if (this.#isObsolete(entry)) this.#entries.delete(key);
    }
    for (const problem of problems) this.#maybeTrack(now, problem, wall);
  }

  #maybeTrack(now: Instant, problem: ObservedProblem, wall: number): void {
    const key = toKey(problem);
    if (problem.isMuted === true || this.#entries.has(key)) return;
    if (this.#entries.size >= ALERTS_MAX) return; // N5
    const last = this.#resolved.get(key);
    const flaps = last !== undefined && now - last.at < FLAP_WINDOW_MS ? last.flaps + 1 : 0;
    const alert = toAlert(problem, wall);
    this.#entries.set(key, { alert, isFiring: false, presentMs: 0, absentMs: 0, flaps });
  }

  #isObsolete(entry: Entry): boolean {
    const needsMessage = entry.isFiring || this.#shouldFire(entry);
    return entry.absentMs >= (needsMessage ? ALERT_UNDELIVERED_MS_MAX : 2 * this.#delayMs);
  }

  /** N2 */
  #shouldFire({ isFiring, presentMs, alert }: Entry): boolean {
    // The node has already waited for its disk.
    if (alert.kind === "disk-failed") return !isFiring;
    const factor = STARTING_KINDS.has(alert.kind) ? STARTING_DELAY_FACTOR : 1;
    return !isFiring && presentMs >= factor * this.#delayMs;
  }

  /** N3 */
  #shouldResolve({ isFiring, absentMs, flaps }: Entry): boolean {
    const usualMs = 2 * this.#delayMs;
    const flappingMs = Math.min(usualMs * 2 ** flaps, FLAP_RESOLVE_MS_MAX);
    return isFiring && absentMs >= Math.max(usualMs, flappingMs);
  }

  #maybeSend(now: Instant): readonly AlertEffect[] {
    if (this.#inFlight !== undefined) return []; // N4
    const entries = [...this.#entries.values()];
    const firing = entries.filter((entry) => this.#shouldFire(entry));
    const due = firing.length > 0 ? firing : entries.filter((entry) => this.#shouldResolve(entry));
    if (due.length === 0) {
      if (this.#failures === 0) this.#sendAt = undefined;
      return [];
    }
    // One failure causes several problems within seconds. This wait puts them in one message.
    this.#sendAt ??= now + this.#delayMs / 3;
    if (now < this.#sendAt) return [];
    const alerts = due.map(({ alert }) => alert);
    this.#inFlight = { status: firing.length > 0 ? "firing" : "resolved", alerts };
    return [{ kind: "send", message: this.#inFlight }];
  }

  /** N1 */
  #accepted(now: Instant): void {
    this.#endBackoff();
    for (const alert of this.#inFlight?.alerts ?? []) {
      const key = toKey(alert);
      const entry = this.#entries.get(key);
      if (entry === undefined) continue;
      this.#resolved.delete(key);
      if (this.#inFlight?.status === "firing") entry.isFiring = true;
      else {
        this.#entries.delete(key);
        this.#resolved.set(key, { at: now, flaps: entry.flaps });
      }
    }
    for (const key of [...this.#resolved.keys()].slice(0, -ALERTS_MAX)) this.#resolved.delete(key);
  }

  /** N4 */
  #failed(now: Instant, error: string, retryAfterMs = 0): void {
    const backoffMs = Math.min(RETRY_MS_MIN * 2 ** this.#failures, ALERT_RETRY_MS_MAX);
    const pauseMs = Math.max(backoffMs, Math.min(retryAfterMs, RETRY_AFTER_MS_MAX));
    this.#sendAt = now + pauseMs;
    this.#failures += 1;
    if (this.#failures >= FAILURES_SHOWN || pauseMs > PAUSE_SHOWN_MS) this.#error = error;
  }

  #endBackoff(): void {
    this.#failures = 0;
    this.#sendAt = undefined;
    this.#error = undefined;
  }
}

function toKey({ kind, subject }: Pick<Alert, "kind" | "subject">): string {
  return `${kind} ${subject}`;
}

function toAlert({ isMuted: _isMuted, ...problem }: ObservedProblem, since: number): Alert {
  return { ...problem, since };
}
