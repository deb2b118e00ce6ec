/**
 * What a leader knows about one peer's log (thesis 3.5, 10.2.1): how far it matches, and which
 * appends are in flight. A peer is in one of three states:
 *
 *   probe      The match point is unknown. The leader sends one append and waits for the response.
 *   replicate  The logs match up to `match`. Appends are pipelined, limited by the window.
 *   snapshot   The peer needs compacted entries. A snapshot is being sent, and appends wait.
 *
 * Invariants:
 *   P1. `match` never decreases while this leader leads; `next` > `match`.
 *   P2. The window never exceeds its message limit. Once it reaches its byte limit, no append is
 *       added.
 */
import { assert } from "@skein/common/assert";
import { type LogIndex, logIndex } from "@skein/common/ids";
import type { Instant } from "@skein/common/time";
import { toLogIndex } from "./log.ts";

interface Inflight {
  readonly last: LogIndex;
  readonly bytes: number;
  readonly sentAt: Instant;
}

export type ProgressState = "probe" | "replicate" | "snapshot";

export interface PeerProgress {
  state: ProgressState;
  match: LogIndex;
  next: LogIndex;
  /**
   * In state `probe`: an append is unanswered or a snapshot was not delivered, so the leader sends
   * no append. A heartbeat response ends the pause.
   */
  paused: boolean;
  /** In state `replicate`: the unanswered appends, oldest first. */
  inflight: Inflight[];
  inflightBytes: number;
  /** In state `snapshot`: the snapshot's index. Later entries are kept until the transfer ends. */
  snapshotIndex: LogIndex | undefined;
  /** The highest commit index sent to this peer. */
  commitTold: LogIndex;
  /** The newest heartbeat round this peer responded to (6.4). */
  round: number;
  /** When this peer last responded in this term. Undefined if never, or if its process is gone. */
  contactAt: Instant | undefined;
  /** How long the peer took to acknowledge its latest append: a round trip and a disk sync. */
  acknowledgedMs: number | undefined;
}

export interface InflightLimits {
  readonly inflightMax: number;
  readonly inflightBytesMax: number;
}

export function createProgress(last: LogIndex, contactAt: Instant | undefined): PeerProgress {
  return {
    state: "probe",
    match: logIndex(0),
    next: toLogIndex(last + 1),
    paused: false,
    inflight: [],
    inflightBytes: 0,
    snapshotIndex: undefined,
    commitTold: logIndex(0),
    round: 0,
    contactAt,
    acknowledgedMs: undefined,
  };
}

export function becomeProbe(peer: PeerProgress, next: LogIndex): void {
  reset(peer, "probe");
  peer.next = next > peer.match ? next : toLogIndex(peer.match + 1); // P1
}

export function becomeReplicate(peer: PeerProgress): void {
  reset(peer, "replicate");
  peer.next = toLogIndex(peer.match + 1);
}

export function becomeSnapshot(peer: PeerProgress, index: LogIndex): void {
  reset(peer, "snapshot");
  peer.snapshotIndex = index;
}

/** The peer acknowledged everything up to `index`. */
export function acknowledgeAppend(peer: PeerProgress, index: LogIndex, now: Instant): void {
  if (index > peer.match) peer.match = index;
  if (peer.next <= peer.match) peer.next = toLogIndex(peer.match + 1);
  let done = 0;
  for (const sent of peer.inflight) {
    if (sent.last > index) break;
    peer.inflightBytes -= sent.bytes;
    peer.acknowledgedMs = now - sent.sentAt;
    done += 1;
  }
  peer.inflight.splice(0, done);
  assert(peer.next > peer.match, () => `next ${peer.next} <= match ${peer.match}`);
}

/**
 * How long this peer takes for an append, estimated from the latest one and the oldest in flight.
 */
export function appendLatencyMs(peer: PeerProgress, now: Instant): number {
  return Math.max(peer.acknowledgedMs ?? 0, now - (peer.inflight[0]?.sentAt ?? now));
}

/** Records that an append ending at `sent.last` was sent. */
export function recordSentAppend(peer: PeerProgress, sent: Inflight): void {
  if (peer.state === "probe") {
    peer.paused = true;
    return;
  }
  assert(peer.state === "replicate", () => `an append left in state ${peer.state}`);
  peer.next = toLogIndex(sent.last + 1);
  peer.inflight.push(sent);
  peer.inflightBytes += sent.bytes;
}

export function isWindowFull(peer: PeerProgress, limits: InflightLimits): boolean {
  return (
    peer.inflight.length >= limits.inflightMax || peer.inflightBytes >= limits.inflightBytesMax
  );
}

/** Frees the oldest slot in the window. Its append may be lost, and then no response frees it. */
export function releaseOldestInflight(peer: PeerProgress): void {
  const oldest = peer.inflight.shift();
  if (oldest !== undefined) peer.inflightBytes -= oldest.bytes;
}

function reset(peer: PeerProgress, state: ProgressState): void {
  peer.state = state;
  peer.paused = false;
  peer.inflight = [];
  peer.inflightBytes = 0;
  peer.snapshotIndex = undefined;
}
