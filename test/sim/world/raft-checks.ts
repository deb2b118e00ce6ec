/**
 * Watches every Raft machine in a world. It checks the cluster's invariants after every step, and
 * three rules of durability:
 *
 *   1. Data reported as durable survives any crash. A recovered log equals the durable log of the
 *      previous process, possibly plus a prefix of the writes that were in flight.
 *   2. A vote or an acknowledgement arrives only after it is on the sender's disk.
 *   3. A restarted member recovers nothing that was never written.
 */
import { assert } from "@skein/common/assert";
import type { RaftId } from "@skein/common/ids";
import type { RaftClusterInvariants } from "@skein/raft/invariants";
import { createRaftClusterInvariants } from "@skein/raft/invariants";
import type {
  RaftEffect,
  RaftEntry,
  RaftInput,
  RaftMessage,
  RecoveredRaftState,
} from "@skein/raft/protocol";
import type { CreateRaftOptions, Raft, RaftStatus } from "@skein/raft/raft";
import { createRaft } from "@skein/raft/raft";
import { MemoryDisk, type PersistEffect } from "../../../packages/raft/src/testing/memory-disk.ts";
import type { Counts } from "../report.ts";

/** A model of what one member's disk must contain. */
interface Promised {
  disk: MemoryDisk;
  /** The number of persist effects reported as durable to the current process. */
  durable: number;
  /** Persist effects not yet reported as durable. Any prefix of them may survive a crash. */
  writing: PersistEffect[];
}

type Step = Parameters<Raft["step"]>[1];

export class RaftChecks {
  readonly #promised = new Map<RaftId, Promised>();
  readonly #invariants: RaftClusterInvariants = createRaftClusterInvariants(
    (id, index, term) => this.#promised.get(id)?.disk.holds(index, term) ?? false,
  );
  #steps = 0;
  readonly #counts = {
    elections: 0,
    "configuration changes": 0,
    "snapshots sent": 0,
    "snapshots installed": 0,
    "entries cut off": 0,
  };

  /** A replacement for `createRaft` that adds the checks. */
  readonly create = (options: CreateRaftOptions): Raft => {
    const { id, recovered } = options;
    const before = this.#promised.get(id);
    if (before !== undefined) checkRecovered(id, before, recovered);
    const promised: Promised = { disk: new MemoryDisk(recovered), durable: 0, writing: [] };
    this.#promised.set(id, promised);
    const raft = withStatusKept(createRaft(options));
    this.#invariants.started(raft);
    return { ...raft, step: (now, input) => this.#step(raft, promised, { now, input }) };
  };

  /** How often each notable event occurred. A zero means that the run did not test it. */
  counts(): Counts {
    return { ...this.#counts };
  }

  steps(): number {
    return this.#steps;
  }

  #step(
    raft: Raft,
    promised: Promised,
    { now, input }: { readonly now: Parameters<Raft["step"]>[0]; readonly input: Step },
  ): readonly RaftEffect[] {
    const { id, lastIndex: last } = raft.status();
    this.#before(id, promised, input);
    const effects = raft.step(now, input);
    for (const effect of effects) {
      this.#count(input, effect, last);
      if (effect.kind === "persist") promised.writing.push(effect);
    }
    this.#invariants.stepped(raft, effects);
    this.#steps += 1;
    return effects;
  }

  #count(input: Step, effect: RaftEffect, last: number): void {
    const counts = this.#counts;
    const isChange = effect.kind === "appended" && input.kind === "change";
    const isElected = effect.kind === "role" && effect.role === "leader" && !effect.ready;
    const first = effect.kind === "persist" ? effect.entries[0]?.index : undefined;
    if (isChange) counts["configuration changes"] += 1;
    if (isElected) counts.elections += 1;
    if (effect.kind === "send-snapshot") counts["snapshots sent"] += 1;
    if (effect.kind === "install-snapshot") counts["snapshots installed"] += 1;
    if (first !== undefined && first <= last) counts["entries cut off"] += 1;
  }

  #before(id: RaftId, promised: Promised, input: Step): void {
    if (input.kind === "persisted") {
      const made = promised.writing.splice(0, input.upTo - promised.durable);
      for (const effect of made) promised.disk.write(effect);
      promised.durable = input.upTo;
    } else if (input.kind === "compact") {
      promised.disk.saveSnapshot(input.meta);
    } else if (input.kind === "receive") {
      this.#arrived(input, id);
    }
  }

  #arrived({ from, message }: Extract<RaftInput, { kind: "receive" }>, to: RaftId): void {
    this.#invariants.released(from, to, message);
    const sender = this.#promised.get(from);
    if (sender === undefined) return;
    const wrong = notBacked(sender.disk, message, { from, to });
    assert(
      wrong === undefined,
      () => `${from} -> ${to} ${message.kind} t${message.term}: ${wrong}`,
    );
  }
}

/** Caches `status()` between steps, because the checks call it after every event. */
function withStatusKept(raft: Raft): Raft {
  let status: RaftStatus | undefined;
  return {
    step: (now, input) => {
      status = undefined;
      return raft.step(now, input);
    },
    wakeAt: () => raft.wakeAt(),
    status: () => {
      status ??= raft.status();
      return status;
    },
    log: () => raft.log(),
  };
}

/** Says how the sender's disk fails to back the message. A later term on disk is always fine. */
function notBacked(
  disk: MemoryDisk,
  message: RaftMessage,
  { from, to }: { readonly from: RaftId; readonly to: RaftId },
): string | undefined {
  const { hardState, lastIndex } = disk;
  const vote = message.kind === "vote" ? from : to;
  const votes = message.kind === "vote" || (message.kind === "vote-response" && message.granted);
  const accepts = message.kind === "append-response" && message.accepted;
  if (hardState.term > message.term || (!votes && !accepts)) return undefined;
  if (hardState.term < message.term) return `its disk is in term ${hardState.term}`;
  if (votes && hardState.votedFor !== vote) return `its disk has a vote for ${hardState.votedFor}`;
  if (!accepts) return undefined;
  if (lastIndex >= message.index) return undefined;
  return `accepts ${message.index}, its disk ends at ${lastIndex}`;
}

/** Checks that a restarted member recovered all durable data and invented none (rules 1 and 3). */
function checkRecovered(id: RaftId, before: Promised, recovered: RecoveredRaftState): void {
  const faults: string[] = [];
  const { disk } = before;
  for (let made = 0; made <= before.writing.length; made += 1) {
    const fault = difference(disk.recovered(), recovered);
    if (fault === undefined) return;
    faults.push(fault);
    const next = before.writing[made];
    if (next !== undefined) disk.write(next);
  }
  assert(false, () => `${id} recovers another log than it was promised: ${faults.join("; or ")}`);
}

function difference(promised: RecoveredRaftState, found: RecoveredRaftState): string | undefined {
  const { hardState } = promised;
  const { term, votedFor } = found.hardState;
  const { index, term: snapshotTerm } = found.snapshot;
  // A snapshot of a later term may be durable before Raft hears of it (and of its term).
  const isLifted = term > hardState.term && term === snapshotTerm;
  if (!isLifted && (term !== hardState.term || votedFor !== hardState.votedFor)) {
    return `term ${term} vote ${votedFor}, not ${hardState.term} vote ${hardState.votedFor}`;
  }
  if (index < promised.snapshot.index) return `snapshot ${index} < ${promised.snapshot.index}`;
  // A leader's snapshot replaces a log that does not contain the snapshot's last entry.
  const isNew = index > promised.snapshot.index && !holds(promised.entries, found.snapshot);
  const expected = isNew ? [] : promised.entries.filter((entry) => entry.index > index);
  const wanted = expected.map(toName).join(" ");
  const have = found.entries.map(toName).join(" ");
  return wanted === have ? undefined : `entries [${have}], not [${wanted}]`;
}

function holds(entries: readonly RaftEntry[], at: Pick<RaftEntry, "index" | "term">): boolean {
  return entries.some((entry) => entry.index === at.index && entry.term === at.term);
}

function toName(entry: RaftEntry): string {
  return `${entry.index}:${entry.term}`;
}
