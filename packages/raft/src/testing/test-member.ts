/**
 * One member driven by hand. The test decides which messages arrive, when time passes and when
 * writes complete, and inspects what the member sends. The driver's rules apply (persist before
 * send, completions in order), but there is no timer, so a test can stop between any two events.
 */
import { assert, must } from "@skein/common/assert";
import type { Wake } from "@skein/common/host/machine";
import { type LogIndex, logIndex, type RaftId, raftId, type Term, term } from "@skein/common/ids";
import type { Random } from "@skein/common/io/random";
import { type Instant, instant, later } from "@skein/common/time";
import { checkRaftInvariants } from "../member-invariants.ts";
import type {
  RaftConfiguration,
  RaftEffect,
  RaftEntry,
  RaftInput,
  RaftMessage,
  RaftMessageOf,
  RecoveredRaftState,
  SnapshotMeta,
} from "../protocol.ts";
import { createRaft, type Raft } from "../raft.ts";
import type { RaftLimits } from "../timing.ts";
import { MemoryDisk, type PersistEffect } from "./memory-disk.ts";
import { seededRandom } from "./random.ts";

export interface Sent {
  readonly to: RaftId;
  readonly message: RaftMessage;
}

export interface MemberOptions {
  readonly id?: string;
  readonly voters?: readonly string[];
  readonly outgoing?: readonly string[];
  readonly learners?: readonly string[];
  /** The terms of the entries 1 … n. */
  readonly log?: readonly number[];
  readonly term?: number;
  readonly votedFor?: string;
  readonly commit?: number;
  /** The last index and term of an initial snapshot. `log` then starts after it. */
  readonly snapshot?: { readonly index: number; readonly term: number };
  readonly limits?: Partial<RaftLimits>;
  readonly random?: Random;
  /** If false, persist effects stay pending until the test calls `persist()`. */
  readonly autoPersist?: boolean;
}

/** Called after each step and for each message that leaves; the cluster's checkers listen here. */
export interface MemberObserver {
  stepped(raft: Raft, effects: readonly RaftEffect[]): void;
  released(from: RaftId, sent: Sent): void;
}

type EffectOf<Kind extends RaftEffect["kind"]> = Extract<RaftEffect, { readonly kind: Kind }>;

export class TestMember {
  readonly id: RaftId;
  readonly raft: Raft;
  readonly disk: MemoryDisk;
  /** All effects so far except sends, in order. A message appears in `sent` once it is released. */
  readonly effects: RaftEffect[] = [];
  readonly sent: Sent[] = [];
  now: Instant;
  autoPersist: boolean;
  observer: MemberObserver | undefined;
  #issued = 0;
  #durable = 0;
  #writes: PersistEffect[] = [];
  #held: { readonly until: number; readonly sent: Sent }[] = [];

  constructor(options: MemberOptions = {}, now: Instant = instant(0)) {
    this.id = raftId(options.id ?? "n1");
    this.now = now;
    this.autoPersist = options.autoPersist ?? true;
    const recovered = recoveredFrom(options);
    this.disk = new MemoryDisk(recovered);
    const random = options.random ?? seededRandom(1);
    const limits = options.limits ?? {};
    this.raft = createRaft({ id: this.id, recovered, random, now, limits });
  }

  step(input: RaftInput | Wake): readonly RaftEffect[] {
    const effects = this.raft.step(this.now, input);
    checkRaftInvariants(this.raft);
    this.observer?.stepped(this.raft, effects);
    for (const effect of effects) this.#take(effect);
    if (this.autoPersist) this.persist();
    return effects;
  }

  receive(from: string, message: RaftMessage): readonly RaftEffect[] {
    return this.step({ kind: "receive", from: raftId(from), message });
  }

  propose(token: number, bytes = 1): readonly RaftEffect[] {
    return this.step({ kind: "propose", token, data: new Uint8Array(bytes).fill(token % 251) });
  }

  /** Completes the first `count` pending writes, and releases the messages that waited for them. */
  persist(count = this.#writes.length): void {
    if (count === 0) return;
    for (const write of this.#writes.splice(0, count)) this.disk.write(write);
    this.#durable += count;
    const released = this.#held.filter((held) => held.until <= this.#durable);
    this.#held = this.#held.filter((held) => held.until > this.#durable);
    for (const { sent } of released) this.#leave(sent);
    this.step({ kind: "persisted", upTo: this.#durable });
  }

  /** Advances time and wakes the member at each of its deadlines. */
  advance(milliseconds: number): void {
    const end = later(this.now, milliseconds);
    for (let at = this.raft.wakeAt(); at !== undefined && at <= end; at = this.raft.wakeAt()) {
      if (at > this.now) this.now = at;
      this.step({ kind: "wake" });
    }
    this.now = end;
  }

  /** Advances time without waking the member, as if its process were paused. */
  stall(milliseconds: number): void {
    this.now = later(this.now, milliseconds);
  }

  /** Removes and returns the messages sent since the last call. */
  take(): readonly Sent[] {
    return this.sent.splice(0);
  }

  /** Like `take`, but returns only messages of this kind and discards the rest. */
  takeKind<Kind extends RaftMessage["kind"]>(kind: Kind): readonly RaftMessageOf<Kind>[] {
    const isKind = (message: RaftMessage): message is RaftMessageOf<Kind> => message.kind === kind;
    return this.take()
      .map((sent) => sent.message)
      .filter(isKind);
  }

  all<Kind extends RaftEffect["kind"]>(kind: Kind): readonly EffectOf<Kind>[] {
    const isKind = (effect: RaftEffect): effect is EffectOf<Kind> => effect.kind === kind;
    return this.effects.filter(isKind);
  }

  /** The entries applied so far, as `index:term`. */
  applied(): readonly string[] {
    return this.all("apply").flatMap((effect) => effect.entries.map((e) => `${e.index}:${e.term}`));
  }

  /** The log as `index:term` words. */
  logWords(): readonly string[] {
    return this.raft.log().entries.map((entry) => `${entry.index}:${entry.term}`);
  }

  /** What a new process would find after a crash now: only what the disk has completed. */
  crash(): RecoveredRaftState {
    return this.disk.recovered();
  }

  get status() {
    return this.raft.status();
  }

  #take(effect: RaftEffect): void {
    if (effect.kind === "send") {
      const sent = { to: effect.to, message: effect.message };
      const hold = effect.timing === "after-durable" && this.#durable < this.#issued;
      if (hold) this.#held.push({ until: this.#issued, sent });
      else this.#leave(sent);
      return;
    }
    this.effects.push(effect);
    if (effect.kind !== "persist") return;
    this.#issued += 1;
    this.#writes.push(effect);
  }

  #leave(sent: Sent): void {
    this.sent.push(sent);
    this.observer?.released(this.id, sent);
  }
}

/** A member that has won an election. Its no-op is not yet acknowledged by any peer. */
export function electedMember(options: MemberOptions = {}): TestMember {
  const member = new TestMember(options);
  electMember(member);
  return member;
}

/** Runs an election in which the other voters grant every request. */
export function electMember(member: TestMember): void {
  for (let round = 0; round < 3 && member.status.role !== "leader"; round += 1) {
    const at = must(member.raft.wakeAt(), "an election timeout");
    if (at > member.now) member.now = at;
    member.step({ kind: "wake" });
    grantAll(member);
    grantAll(member);
  }
  assert(member.status.role === "leader", () => `${member.id} was not elected`);
}

function grantAll(member: TestMember): void {
  for (const { to, message } of member.take()) {
    if (message.kind !== "pre-vote" && message.kind !== "vote") continue;
    const kind = message.kind === "vote" ? "vote-response" : "pre-vote-response";
    member.receive(to, { kind, term: message.term, granted: true });
    if (member.status.role === "leader") return;
  }
}

export function buildConfiguration(options: MemberOptions): RaftConfiguration {
  const voters = (options.voters ?? ["n1", "n2", "n3"]).map(raftId);
  const learners = (options.learners ?? []).map(raftId);
  const base = { voters, learners, addresses: {} };
  if (options.outgoing === undefined) return base;
  return { ...base, outgoing: options.outgoing.map(raftId) };
}

export function buildSnapshotMeta(
  index: number,
  atTerm: number,
  options: MemberOptions,
): SnapshotMeta {
  return {
    index: logIndex(index),
    term: term(atTerm),
    configuration: buildConfiguration(options),
  };
}

export function entry(
  index: number,
  atTerm: number,
  kind: RaftEntry["kind"] = "command",
): RaftEntry {
  const data = kind === "command" ? new Uint8Array([index % 251, atTerm % 251]) : new Uint8Array(0);
  return { index: logIndex(index), term: term(atTerm), kind, data };
}

/** Entries `from` … with the given terms. */
export function entriesFrom(from: number, terms: readonly number[]): readonly RaftEntry[] {
  return terms.map((atTerm, offset) => entry(from + offset, atTerm));
}

export function append(options: {
  readonly term: number;
  readonly prev: readonly [index: number, term: number];
  readonly entries?: readonly RaftEntry[];
  readonly commit?: number;
}): RaftMessage {
  const [prevIndex, prevTerm] = options.prev;
  return {
    kind: "append",
    term: term(options.term),
    prevIndex: logIndex(prevIndex),
    prevTerm: term(prevTerm),
    commit: logIndex(options.commit ?? 0),
    entries: options.entries ?? [],
  };
}

export function accepted(atTerm: number, index: number): RaftMessage {
  return appendResponse(atTerm, { accepted: true, index, hint: [0, 0] });
}

export function rejected(
  atTerm: number,
  index: number,
  hint: readonly [index: number, term: number],
): RaftMessage {
  return appendResponse(atTerm, { accepted: false, index, hint });
}

export function ballot(
  kind: "vote" | "pre-vote",
  atTerm: number,
  last: readonly [index: number, term: number],
  force = false,
): RaftMessage {
  const [lastIndex, lastTerm] = last;
  const log = { lastIndex: logIndex(lastIndex), lastTerm: term(lastTerm) };
  return { kind, term: term(atTerm), ...log, force };
}

export function grant(kind: "vote" | "pre-vote", atTerm: number, granted = true): RaftMessage {
  return { kind: `${kind}-response`, term: term(atTerm), granted };
}

export function heartbeat(atTerm: number, options: { commit?: number; round?: number } = {}) {
  const { commit = 0, round = 1 } = options;
  return { kind: "heartbeat", term: term(atTerm), commit: logIndex(commit), round } as const;
}

function appendResponse(
  atTerm: number,
  response: {
    readonly accepted: boolean;
    readonly index: number;
    readonly hint: readonly [index: number, term: number];
  },
): RaftMessage {
  return {
    kind: "append-response",
    term: term(atTerm),
    accepted: response.accepted,
    index: logIndex(response.index),
    hintIndex: logIndex(response.hint[0]),
    hintTerm: term(response.hint[1]),
  };
}

function recoveredFrom(options: MemberOptions): RecoveredRaftState {
  const at = options.snapshot ?? { index: 0, term: 0 };
  const entries = entriesFrom(at.index + 1, options.log ?? []);
  const lastTerm = entries.at(-1)?.term ?? at.term;
  const atTerm: Term = term(options.term ?? lastTerm);
  const commit: LogIndex = logIndex(options.commit ?? at.index);
  const vote = options.votedFor === undefined ? {} : { votedFor: raftId(options.votedFor) };
  const snapshot = buildSnapshotMeta(at.index, at.term, options);
  return { hardState: { term: atTerm, commit, ...vote }, snapshot, entries };
}
