/**
 * The agent's session with the leader (swarmkit agent/session.go). It uses one link at a time: it
 * dials the managers in turn, follows redirects, sends `hello`, then sends heartbeats. It never
 * gives up. The backoff grows from 50 ms to 2 s, with jitter in its upper half so that nodes do not
 * all reconnect at once.
 *
 * States: unbegun -> dialing -> greeting -> live. A failure leads to waiting, then to dialing
 * again. `ended` is final.
 *
 * Invariants:
 *   L1. At most one link is in use; its number grows, and inputs of older links change nothing.
 *   L2. Nothing but `hello` is sent before the leader's `welcome`.
 *   L3. A lost live session is followed by a dial at once; only repeated failure makes it wait. In
 *       a large cluster, every dial but that after a redirect waits for a part of the spread. The
 *       spread starts short, and grows with the time since the session ended.
 *   L4. No manager is dialled before `begin`: if a `hello` omitted the tasks that run here, the
 *       leader would replace them elsewhere.
 *   L5. Only silence makes the agent leave a leader, not slow commits. Time during which the agent
 *       itself was stalled is not silence.
 *   L6. A manager whose dial timed out gets the long wait for TLS only if the agent has no better
 *       choice: a redirect names it as the leader, or the dials to all managers timed out.
 *
 * Divergence from Swarm: managers are tried in turn instead of by weight, since a redirect leads to
 * the leader in one hop.
 */

import type { Random } from "@skein/common/io/random";
import { DIAL_TIMEOUT_MS, HANDSHAKE_STEP_MS } from "@skein/common/limits";
import { type Instant, instant, later, untilTickMs } from "@skein/common/time";
import {
  type HeartbeatResponse,
  QUIET_HEARTBEATS_MAX,
  RECONNECT_SPREAD_MS_MAX,
} from "@skein/common/wire/dispatch-messages";
import type { AgentContext } from "./protocol.ts";

/** First pause after every manager was tried in vain. It doubles with each round. */
const SESSION_BACKOFF_MIN_MS = 50;
/** Longest pause between rounds over the managers. An agent never gives up. */
const SESSION_BACKOFF_MAX_MS = 2000;
/** Pause while managers respond but know no leader: an election is over within a second. */
const ELECTION_BACKOFF_MAX_MS = 200;
/** Timeout for a manager that accepted the connection to welcome or redirect the agent. */
const HELLO_TIMEOUT_MS = 2000;
/** The timeout of a greeting doubles each time that it expires, up to this. A session resets it. */
const HELLO_TIMEOUT_MS_MAX = 16_000;
/** A timer this late means that the agent stalled. That time is not the leader's silence. */
const SESSION_STALL_MS = 500;
/** Most time that an agent adds to its wait for a leader that reported a lagging event loop. */
const LEADER_LAG_MS_MAX = 2000;
/** A session with the leader that ends sooner does not reset the agent's reconnect backoff. */
const SESSION_STEADY_MS = 1000;
/** Heartbeats in a row without any message from the leader, before it counts as frozen. */
const SILENT_HEARTBEATS_MAX = 3;
/** Managers that an agent remembers: more than any cluster has. */
const MANAGERS_MAX = 32;
/** Redirects followed without a pause: two managers that name each other must not spin. */
const REDIRECTS_MAX = 3;

type SessionState =
  | { readonly kind: "unbegun" }
  | { readonly kind: "waiting"; readonly until: Instant }
  | { readonly kind: "dialing" }
  | { readonly kind: "greeting"; readonly until: Instant }
  | {
      readonly kind: "live";
      readonly since: Instant;
      readonly heartbeatMs: number;
      readonly beatAt: Instant;
      readonly heardAt: Instant;
      /** The leader has responded to a heartbeat, so its silence can be treated as a failure. */
      readonly answers: boolean;
      /** The lag that the leader last reported. It may be silent for that much longer. */
      readonly lagMs?: number;
    }
  | { readonly kind: "ended" };
/** The least part of a period between two heartbeats, so that a phase's jitter adds none. */
const BEAT_GAP_SHARE_MIN = 0.05;
/**
 * A handshake may take this part of the longest spread more, because it queues behind others.
 * A manager would still do the work of an abandoned one, and so soon finish none in time.
 */
const HANDSHAKE_SPREAD_SHARE = 1 / 3;
/** The spread is this many times the time without a session, so overloaded managers get relief. */
const SPREAD_GROWTH = 2;

/** Why the next dial may have to wait. */
type RetryCause = "none" | "failed" | "no-leader";

export class AgentSession {
  private readonly random: Random;
  /** The managers from `node.json`. Always kept, so a wrong list cannot cut the agent off. */
  private readonly configured: readonly string[];
  private addresses: readonly string[];
  private cursor = 0;
  /** The leader's address from the last redirect. It is dialled next. */
  private hint: string | undefined;
  private redirects = 0;
  /** Attempts in a row that led to no steady session. */
  private failures = 0;
  /** Set once a greeting has timed out, until the next session. */
  private greetingMs: number | undefined;
  /** The managers whose last dial timed out (L6). */
  private timedOut: readonly string[] | undefined;
  /** The address of the current link. */
  private address: string | undefined;
  /** The longest random delay of a dial. Set only in a large cluster. */
  private spreadMs: number | undefined;
  /** The same just after a session has ended. */
  private firstSpreadMs: number | undefined;
  /** When the last session ended. Set only in a large cluster. */
  private lostAt: Instant | undefined;
  /** The manager to dial first when this session ends. Set only in a large cluster. */
  private successor: string | undefined;
  /** Heartbeats leave whole periods before or after this. Set only in a large cluster. */
  private beatPhase: Instant | undefined;
  /** Heartbeats up to this time ask for no response, so the leader's silence counts from it. */
  private quietUntil: Instant | undefined;
  private linkNumber = 0;
  private state: SessionState = { kind: "unbegun" };

  constructor(configured: readonly string[], random: Random) {
    this.random = random;
    this.configured = configured;
    this.addresses = unique(configured);
  }

  /** Starts dialling. `saved` holds the managers that the previous agent saved. */
  begin(now: Instant, saved: readonly string[], ctx: AgentContext): void {
    this.updateManagers(saved);
    this.cursor = this.addresses.length === 0 ? 0 : this.random.below(this.addresses.length);
    this.dial(now, ctx);
  }

  hasBegun(): boolean {
    return this.state.kind !== "unbegun";
  }

  /** Takes over the leader's list of managers; true when it changed. */
  updateManagers(managers: readonly string[]): boolean {
    const room = Math.max(0, MANAGERS_MAX - this.configured.length);
    const merged = unique([...managers.slice(0, room), ...this.configured]);
    const changed = merged.join() !== this.addresses.join();
    this.addresses = merged;
    return changed;
  }

  managers(): readonly string[] {
    return this.addresses;
  }

  /** True when this link is the one in use (L1). */
  owns(link: number): boolean {
    return link === this.linkNumber && this.hasLink();
  }

  isLive(): boolean {
    return this.state.kind === "live";
  }

  link(): number {
    return this.linkNumber;
  }

  opened(now: Instant): void {
    this.timedOut = this.timedOut?.filter((address) => address !== this.address);
    this.state = { kind: "greeting", until: later(now, this.helloTimeoutMs()) };
  }

  /** Begins a session, or changes the heartbeat period of the live one. */
  welcomed(now: Instant, heartbeatMs: number): void {
    const beatAt = nextBeatAt(now, heartbeatMs, undefined);
    if (this.state.kind === "live") {
      this.state = { ...this.state, heartbeatMs, beatAt };
      return;
    }
    this.redirects = 0;
    this.greetingMs = undefined;
    this.successor = undefined;
    this.quietUntil = undefined;
    this.state = { kind: "live", since: now, heartbeatMs, beatAt, heardAt: now, answers: false };
  }

  messageReceived(now: Instant): void {
    if (this.state.kind === "live") this.state = { ...this.state, heardAt: now };
    // A leader sends heartbeats while it stores the session (L5).
    if (this.state.kind === "greeting") this.opened(now);
  }

  heartbeatAcked(lagMs = 0): void {
    if (this.state.kind !== "live") return;
    this.state = { ...this.state, answers: true, lagMs: Math.min(lagMs, LEADER_LAG_MS_MAX) };
  }

  /** Follows what the leader of a large cluster asks for. */
  setPacing(now: Instant, pacing: Omit<HeartbeatResponse, "kind">): void {
    if (this.state.kind !== "live") return;
    const { reconnectSpreadMs: spreadMs, beatInMs, quietMs = 0 } = pacing;
    this.spreadMs = spreadMs ? Math.min(spreadMs, RECONNECT_SPREAD_MS_MAX) : undefined;
    this.firstSpreadMs = pacing.firstSpreadMs;
    this.successor = pacing.successor;
    this.beatPhase = beatInMs === undefined ? undefined : later(now, beatInMs);
    const quietMsMax = QUIET_HEARTBEATS_MAX * this.state.heartbeatMs;
    this.quietUntil = quietMs > 0 ? later(now, Math.min(quietMs, quietMsMax)) : undefined;
  }

  /** From now on the leader's silence counts, even if it has never responded to a heartbeat. */
  expectHeartbeatAcks(now: Instant): void {
    if (this.state.kind !== "live" || this.state.answers) return;
    this.state = { ...this.state, answers: true, heardAt: now };
  }

  /** Dials the named leader at once. Backs off if none is named or after too many redirects. */
  redirected(now: Instant, leader: string | undefined, ctx: AgentContext): void {
    ctx.emit({ kind: "close", link: this.linkNumber, reason: "redirected" });
    this.redirects += 1;
    this.hint = leader;
    const follow = leader !== undefined && this.redirects <= REDIRECTS_MAX;
    if (!follow) this.redirects = 0;
    this.lost(now, follow ? "none" : "no-leader", ctx);
  }

  closed(now: Instant, isTimeout: boolean, ctx: AgentContext): void {
    if (isTimeout && this.state.kind === "dialing") {
      this.timedOut = this.addresses.filter(
        (address) => address === this.address || this.timedOut?.includes(address),
      );
    }
    this.lost(now, "failed", ctx);
  }

  /** Closes the current link and looks for a leader again. */
  abandon(now: Instant, reason: string, ctx: AgentContext): void {
    ctx.emit({ kind: "note", level: "warn", message: "left the leader", fields: { reason } });
    ctx.emit({ kind: "close", link: this.linkNumber, reason });
    this.lost(now, "failed", ctx);
  }

  end(ctx: AgentContext): void {
    if (this.hasLink()) {
      ctx.emit({ kind: "close", link: this.linkNumber, reason: "agent is shutting down" });
    }
    this.state = { kind: "ended" };
  }

  wakeAt(): Instant | undefined {
    const state = this.state;
    if (state.kind === "waiting" || state.kind === "greeting") return state.until;
    if (state.kind !== "live") return undefined;
    const silentAt = this.silentAt();
    return silentAt !== undefined && silentAt < state.beatAt ? silentAt : state.beatAt;
  }

  /** Runs due timers. Returns true if the session was abandoned, so the outbox must restart. */
  wake(now: Instant, ctx: AgentContext): boolean {
    this.extendAfterStall(now);
    const state = this.state;
    if (state.kind === "waiting" && now >= state.until) this.dial(now, ctx);
    if (state.kind === "greeting" && now >= state.until) {
      const waitedMs = this.helloTimeoutMs();
      this.greetingMs = Math.min(2 * waitedMs, HELLO_TIMEOUT_MS_MAX);
      this.abandon(now, `no response to hello within ${waitedMs} ms`, ctx);
      return true;
    }
    if (state.kind !== "live") return false;
    const silentAt = this.silentAt();
    if (silentAt !== undefined && now >= silentAt) {
      // Dialling the silent leader again would use up the time that its successor allows.
      if (this.addresses[this.cursor % this.addresses.length] === this.address) this.cursor += 1;
      this.abandon(now, `the leader was silent for ${now - state.heardAt} ms`, ctx);
      return true;
    }
    if (now >= state.beatAt) {
      const isQuiet = now - state.heartbeatMs / 2 < (this.quietUntil ?? Number.NEGATIVE_INFINITY);
      const message = { kind: "heartbeat", ...(isQuiet && { quiet: true as const }) } as const;
      ctx.emit({ kind: "send", link: this.linkNumber, message });
      this.state = { ...state, beatAt: nextBeatAt(now, state.heartbeatMs, this.beatPhase) };
    }
    return false;
  }

  private helloTimeoutMs(): number {
    return this.greetingMs ?? HELLO_TIMEOUT_MS;
  }

  /** A stalled agent has sent no heartbeat, and may not have read the leader's messages (L5). */
  private extendAfterStall(now: Instant): void {
    const { state } = this;
    const lateMs = now - (this.wakeAt() ?? now);
    if (lateMs < SESSION_STALL_MS) return;
    if (state.kind === "greeting") this.opened(now);
    if (state.kind !== "live") return;
    // The heartbeat that leaves now needs time for its response, however old the silence is.
    const recentAt = now - (SILENT_HEARTBEATS_MAX - 1) * state.heartbeatMs;
    const heardAt = instant(Math.min(now, Math.max(state.heardAt + lateMs, recentAt)));
    this.state = { ...state, heardAt, beatAt: now };
  }

  private hasLink(): boolean {
    return ["dialing", "greeting", "live"].includes(this.state.kind);
  }

  private silentAt(): Instant | undefined {
    if (this.state.kind !== "live" || !this.state.answers) return undefined;
    const { heardAt, heartbeatMs, lagMs = 0 } = this.state;
    const since = instant(Math.max(heardAt, this.quietUntil ?? heardAt));
    return later(since, SILENT_HEARTBEATS_MAX * heartbeatMs + lagMs);
  }

  private lost(now: Instant, cause: RetryCause, ctx: AgentContext): void {
    const state = this.state;
    if (state.kind === "ended") return;
    if (state.kind === "live" && now - state.since >= SESSION_STEADY_MS) this.failures = 0;
    else if (cause !== "none") this.failures += 1;
    if (state.kind === "live" && this.spreadMs !== undefined) {
      // A dial in vain costs another delay, so the lost leader comes last.
      this.cursor = this.addresses.indexOf(this.address ?? "") + 1;
      this.hint ??= this.successor;
      this.lostAt = now;
    }
    const pause = cause === "none" ? 0 : this.pause(cause) + this.spread(now);
    this.state = { kind: "waiting", until: later(now, pause) };
    if (pause === 0) this.dial(now, ctx);
  }

  private spread(now: Instant): number {
    const { spreadMs, firstSpreadMs, lostAt = now } = this;
    if (spreadMs === undefined) return 0;
    const grownMs = Math.max(firstSpreadMs || spreadMs, SPREAD_GROWTH * Math.floor(now - lostAt));
    return this.random.below(Math.min(spreadMs, grownMs));
  }

  /** The backoff: zero during the first round over all managers (L3), then doubling. */
  private pause(cause: "failed" | "no-leader"): number {
    const round = this.failures - this.addresses.length;
    if (round < 0) return 0;
    const most = cause === "no-leader" ? ELECTION_BACKOFF_MAX_MS : SESSION_BACKOFF_MAX_MS;
    const full = Math.min(most, SESSION_BACKOFF_MIN_MS * 2 ** Math.min(round, 10));
    return Math.ceil(full / 2) + this.random.below(Math.floor(full / 2) + 1);
  }

  private dial(now: Instant, ctx: AgentContext): void {
    const address = this.hint ?? this.addresses[this.cursor % this.addresses.length];
    const choices = this.hint === undefined ? this.addresses : [this.hint];
    const isSlow = choices.every((choice) => this.timedOut?.includes(choice)); // L6
    if (this.hint === undefined) this.cursor += 1;
    this.hint = undefined;
    if (address === undefined) {
      // No manager is known: node.json lists none. Retry later in case one is learnt.
      this.state = { kind: "waiting", until: later(now, SESSION_BACKOFF_MAX_MS) };
      return;
    }
    this.address = address;
    this.linkNumber += 1;
    this.state = { kind: "dialing" };
    const queuedMs = DIAL_TIMEOUT_MS + Math.floor((this.spreadMs ?? 0) * HANDSHAKE_SPREAD_SHARE);
    const handshakeTimeoutMs = Math.max(queuedMs, isSlow ? HANDSHAKE_STEP_MS : 0);
    const limit = handshakeTimeoutMs > DIAL_TIMEOUT_MS && { handshakeTimeoutMs };
    ctx.emit({ kind: "dial", link: this.linkNumber, address, ...limit });
  }
}

function unique(managers: readonly string[]): readonly string[] {
  return [...new Set(managers)];
}

/**
 * Heartbeats leave on the tick of the node's other routine work, to share its wake-up. In a large
 * cluster they leave in the leader's `phase`, to share the leader's.
 */
function nextBeatAt(now: Instant, heartbeatMs: number, phase: Instant | undefined): Instant {
  if (phase === undefined) return later(now, untilTickMs(now, heartbeatMs));
  const earliestAt = later(now, Math.floor(heartbeatMs * BEAT_GAP_SHARE_MIN));
  return later(phase, Math.ceil((earliestAt - phase) / heartbeatMs) * heartbeatMs);
}
