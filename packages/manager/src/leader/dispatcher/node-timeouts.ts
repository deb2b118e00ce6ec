/**
 * How long the leader waits for a silent node. A deadline is a number of heartbeat periods. When it
 * passes, the leader adds slack for its own slowness, as in Lifeguard's local health (Dadgar and
 * others, 2018). Slack is zero on a quiet cluster, and a refused connection never waits for it.
 */
import { HEARTBEAT_MS_DEFAULT } from "@skein/common/model/limits";
import { addDelaySample, createRecentMax, recentMaxMs } from "@skein/common/recent-max";
import { type Instant, instant, later } from "@skein/common/time";
import {
  type HeartbeatResponse,
  QUIET_HEARTBEATS_MAX,
  RECONNECT_SPREAD_MS_MAX,
} from "@skein/common/wire/dispatch-messages";
import { computeBaseSlackMs } from "@skein/raft/slack";
import { SLOW_WRITE_MS_MIN, SLOW_WRITE_WINDOW_MS } from "../../limits.ts";
import type { ClusterView } from "../../store/view.ts";

/** A node is down after this many heartbeat periods of silence, so two may be lost or late. */
const DISPATCH_SILENCE_PERIODS = 3;
/** A slow leader waits this many of its recent delays longer for a heartbeat. */
const DISPATCH_SESSION_DELAYS = 2;
/** A slow leader waits this many delays longer for a reconnect: two dials of four round trips. */
const DISPATCH_RECONNECT_DELAYS = 8;
/** Most time that a slow leader adds to a node's deadline. */
const DISPATCH_SLACK_MS_MAX = 20_000;
/** How often an extended deadline is checked, because the leader may be fast again. */
const DISPATCH_SLACK_CHECK_MS = 250;
/** A stall of the leader counts as a delay of this length at most. */
const DISPATCH_LAG_MS_MAX = 2000;
/** A late `hello` counts as a delay of this length at most, since it affects all nodes. */
const DISPATCH_ROUND_TRIP_MS_MAX = 1000;
/** Interval between the leader's heartbeats to a worker whose session is still being stored. */
const DISPATCH_JOINING_MS = 500;
/** Heartbeat periods that nodes have to reconnect to a new leader before they are marked down. */
const DISPATCH_RECONNECT_PERIODS = 5;
/** Shortest time that nodes have to reconnect to a new leader, however short the period is. */
const DISPATCH_RECONNECT_MS_MIN = 5000;
/** This many nodes may reconnect at the same moment. */
const DISPATCH_SPREAD_NODES_MIN = 50;
/** Each further node adds this to the time over which reconnects are spread: 33 a second. */
const DISPATCH_SPREAD_NODE_MS = 30;
/** The first dials are spread over this part of that time: 100 a second. */
const DISPATCH_FIRST_SPREAD_DIVISOR = 3;
/** A node has time for this many delayed dials: managers may be down, or know no leader yet. */
const DISPATCH_SPREAD_DIALS = 4;
/**
 * The heartbeats of a large cluster arrive in this many bursts per period. Waking up for each one
 * would cost the leader more than handling it.
 */
const DISPATCH_HEARTBEAT_GROUPS = 2;

/** A deadline that has passed is either final, or is checked again later. */
export type NodeTimeoutDecision =
  | { readonly kind: "expired"; readonly reason: string }
  | { readonly kind: "extended"; readonly checkAt: Instant };

export interface NodeDeadline {
  readonly at: Instant;
  readonly reason: string;
}

export class NodeTimeouts {
  heartbeatMs: number;
  private readonly managerDelayMs: () => number;
  private readonly view: ClusterView;
  private readonly lag = createRecentMax();
  private readonly roundTrip = createRecentMax();
  /** The delay at the last check. One step may check thousands of deadlines. */
  private measured: { readonly at: Instant; readonly ms: number } | undefined;

  constructor(heartbeatMs: number, managerDelayMs: () => number, view: ClusterView) {
    this.view = view;
    this.heartbeatMs = heartbeatMs;
    this.managerDelayMs = managerDelayMs;
  }

  /** The deadline of a node that was last heard at `heardAt`. */
  silence(heardAt: Instant): NodeDeadline {
    return silentFor(heardAt, DISPATCH_SILENCE_PERIODS * this.heartbeatMs);
  }

  /** The deadline of a node that has lost its session with this leader. */
  disconnected(heardAt: Instant): NodeDeadline {
    return silentFor(heardAt, DISPATCH_SILENCE_PERIODS * this.heartbeatMs + this.dialDelaysMs());
  }

  /**
   * The workers of a large cluster delay each dial by a random part of this. Their handshakes would
   * otherwise time out in the managers' queues, and delay Raft until the next election.
   */
  reconnectSpreadMs(): number {
    const nodes = this.view.nodes.size;
    const ms = Math.max(0, nodes - DISPATCH_SPREAD_NODES_MIN) * DISPATCH_SPREAD_NODE_MS;
    return Math.min(ms, RECONNECT_SPREAD_MS_MAX);
  }

  /** The deadline of a node that must find this new leader. */
  returning(now: Instant): NodeDeadline {
    const { at, reason } = silentFor(now, this.reconnectMs());
    return { at, reason: `${reason} after a change of leader` };
  }

  /** The deadline of a node whose worker restarts, and whose data port responded at `heardAt`. */
  restarting(heardAt: Instant): NodeDeadline {
    const { at, reason } = silentFor(heardAt, this.reconnectMs());
    return { at, reason: `proxy ${reason} while the worker was away` };
  }

  /** Gossip's own timeouts stand for the default silence. A longer period adds the difference. */
  afterGossip(now: Instant): Instant {
    const moreMs = Math.max(0, this.heartbeatMs - HEARTBEAT_MS_DEFAULT);
    return later(now, DISPATCH_SILENCE_PERIODS * moreMs);
  }

  /** When a worker whose session is being stored gets its next heartbeat. */
  keepAliveAt(lastAt: Instant): Instant {
    return later(lastAt, DISPATCH_JOINING_MS);
  }

  stalled(now: Instant, lateMs: number): void {
    addDelaySample(this.lag, now, Math.min(lateMs, DISPATCH_LAG_MS_MAX), SLOW_WRITE_WINDOW_MS);
  }

  /** The time from a link's opening to its `hello` is one round trip. */
  helloReceived(now: Instant, openedAt: Instant): void {
    const ms = Math.min(now - openedAt, DISPATCH_ROUND_TRIP_MS_MAX);
    if (ms >= SLOW_WRITE_MS_MIN) addDelaySample(this.roundTrip, now, ms, SLOW_WRITE_WINDOW_MS);
  }

  /**
   * The response to a heartbeat. It reports the lag, so that workers stay with a late leader. A
   * quiet heartbeat gets one only for that.
   */
  response(now: Instant, connection: number, isQuiet: boolean): HeartbeatResponse | undefined {
    const lagMs = Math.ceil(recentMaxMs(this.lag, now));
    if (isQuiet && lagMs === 0) return undefined;
    const response = { kind: "heartbeat", ...(lagMs > 0 && { lagMs }) } as const;
    const reconnectSpreadMs = this.reconnectSpreadMs();
    if (reconnectSpreadMs === 0) return response;
    const { heartbeatMs } = this;
    const groupMs =
      ((connection % DISPATCH_HEARTBEAT_GROUPS) * heartbeatMs) / DISPATCH_HEARTBEAT_GROUPS;
    // Followers wait this much longer for a silent leader, so workers gain nothing by noticing it.
    const quietPeriods = Math.floor(computeBaseSlackMs(this.view.nodes.size) / heartbeatMs);
    return Object.assign(response, {
      reconnectSpreadMs,
      firstSpreadMs: Math.ceil(reconnectSpreadMs / DISPATCH_FIRST_SPREAD_DIVISOR),
      beatInMs: Math.round(heartbeatMs - ((now + groupMs) % heartbeatMs)),
      quietMs: Math.min(quietPeriods, QUIET_HEARTBEATS_MAX) * heartbeatMs,
    });
  }

  /** Decides on a deadline that has passed. A node that must reconnect needs more round trips. */
  overdue(
    now: Instant,
    { at, reason }: NodeDeadline,
    node: "connected" | "absent",
  ): NodeTimeoutDecision {
    const delays = node === "connected" ? DISPATCH_SESSION_DELAYS : DISPATCH_RECONNECT_DELAYS;
    const slackMs = Math.min(delays * this.delayMs(now), DISPATCH_SLACK_MS_MAX);
    if (now < at + slackMs) {
      // The slack may expire before it is used up.
      const checkAt = instant(Math.min(at + slackMs, now + DISPATCH_SLACK_CHECK_MS));
      return { kind: "extended", checkAt };
    }
    const seconds = Math.floor((now - at) / 1000);
    const more = seconds === 0 ? "" : `, and ${seconds} s more because the cluster is slow`;
    return { kind: "expired", reason: reason + more };
  }

  private reconnectMs(): number {
    const ms = Math.max(DISPATCH_RECONNECT_MS_MIN, DISPATCH_RECONNECT_PERIODS * this.heartbeatMs);
    return ms + this.dialDelaysMs();
  }

  private dialDelaysMs(): number {
    return DISPATCH_SPREAD_DIALS * this.reconnectSpreadMs();
  }

  private delayMs(now: Instant): number {
    if (this.measured?.at !== now) this.measured = { at: now, ms: this.managerDelayMs() };
    return Math.max(this.measured.ms, recentMaxMs(this.lag, now), recentMaxMs(this.roundTrip, now));
  }
}

function silentFor(since: Instant, ms: number): NodeDeadline {
  return { at: later(since, ms), reason: `silent for ${ms / 1000} s` };
}
