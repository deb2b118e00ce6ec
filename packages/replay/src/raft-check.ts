/**
 * Runs the simulator's invariants of Raft over a replay. The simulator sees every disk and every
 * step. A recording has gaps, so what was not recorded gets the benefit of the doubt.
 */
import type { LogIndex, RaftId, Term } from "@skein/common/ids";
import { createRaftClusterInvariants } from "@skein/raft/invariants";
import type { RaftEffect } from "@skein/raft/protocol";
import type { Raft } from "@skein/raft/raft";
import type { RaftStepRecord } from "./raft-replayer.ts";

type Persist = Extract<RaftEffect, { readonly kind: "persist" }>;

/** What a member's disk holds, going by its writes and their completions. */
interface MemberDisk {
  /** The snapshot covers the log up to here. */
  covered: number;
  last: number;
  readonly terms: Map<number, Term>;
  /** Writes in flight, by their sequence number. */
  readonly writes: Map<number, Persist>;
}

/** Each method throws a `BugError` that names the broken invariant. */
export class RaftInvariantChecker {
  /** Only of members whose recording is running. */
  readonly #disks = new Map<RaftId, MemberDisk>();
  /** The highest index that a member acknowledged while nothing recorded it. */
  readonly #granted = new Map<RaftId, number>();
  readonly #invariants = createRaftClusterInvariants((id, index, term) =>
    this.#holds(id, index, term),
  );

  started(raft: Raft): void {
    const { id, snapshotIndex, lastIndex, leading } = raft.status();
    const terms = new Map(raft.log().entries.map(({ index, term }) => [index, term]));
    this.#disks.set(id, { covered: snapshotIndex, last: lastIndex, terms, writes: new Map() });
    for (const peer of leading?.peers ?? []) this.#grant(peer.id, peer.match);
    this.#invariants.started(raft);
  }

  /** `isWitnessed` is true if the received message was also recorded where it was sent. */
  stepped(raft: Raft, { input, effects, released }: RaftStepRecord, isWitnessed: boolean): void {
    const { id, persistsIssued, persistsDurable } = raft.status();
    if (input.kind === "receive" && !isWitnessed) {
      const { from, message } = input;
      if (message.kind === "append") this.#invariants.assume(message.entries);
      if (message.kind === "append-response" && message.accepted) this.#grant(from, message.index);
    }
    const disk = this.#disks.get(id);
    const persist = effects.find((effect) => effect.kind === "persist");
    if (persist !== undefined) disk?.writes.set(persistsIssued, persist);
    if (disk !== undefined) completeWrites(disk, persistsDurable);
    this.#invariants.stepped(raft, effects);
    for (const { to, message } of released) this.#invariants.released(id, to, message);
  }

  ended(raft: Raft): void {
    this.#disks.delete(raft.status().id);
  }

  #grant(id: RaftId, index: number): void {
    this.#granted.set(id, Math.max(index, this.#granted.get(id) ?? 0));
  }

  #holds(id: RaftId, index: LogIndex, term: Term): boolean {
    const disk = this.#disks.get(id);
    if (disk === undefined || index <= Math.max(disk.covered, this.#granted.get(id) ?? 0)) {
      return true;
    }
    return index <= disk.last && disk.terms.get(index) === term;
  }
}

function completeWrites(disk: MemberDisk, durable: number): void {
  for (const [sequence, { snapshot, entries }] of disk.writes) {
    if (sequence > durable) return;
    disk.writes.delete(sequence);
    disk.covered = snapshot?.index ?? disk.covered;
    disk.last = entries.at(-1)?.index ?? snapshot?.index ?? disk.last;
    for (const { index, term } of entries) disk.terms.set(index, term);
  }
}
