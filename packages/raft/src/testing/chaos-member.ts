/**
 * One member in a chaos test (chaos.ts). It has the production driver around the Raft machine, a
 * disk with latency, a state machine that hashes the applied entries, and a process that can crash
 * and restart.
 */
import { assert, must } from "@skein/common/assert";
import { type EffectTiming, StateMachineDriver } from "@skein/common/host/driver";
import type { LogIndex, RaftId, Term } from "@skein/common/ids";
import type { Clock, Timer } from "@skein/common/io/clock";
import type { Random } from "@skein/common/io/random";
import { wallTime } from "@skein/common/time";
import type { RaftClusterInvariants } from "../invariants.ts";
import { toLogIndex } from "../log.ts";
import type { RaftEffect, RaftEntry, RaftInput, RaftMessage, SnapshotMeta } from "../protocol.ts";
import { type CreateRaftOptions, createRaft, type Raft } from "../raft.ts";
import type { RaftLimits } from "../timing.ts";
import type { EventQueue } from "./event-queue.ts";
import type { MemoryDisk, PersistEffect } from "./memory-disk.ts";

/** A digest of the applied entries. All members must have the same digest at the same index. */
export interface MachineState {
  readonly index: LogIndex;
  readonly term: Term;
  readonly digest: number;
}

export interface StoredSnapshot {
  readonly meta: SnapshotMeta;
  readonly state: MachineState;
}

/** The services that the chaos test provides to a member. */
export interface ChaosEnvironment {
  readonly queue: EventQueue;
  readonly random: Random;
  readonly invariants: RaftClusterInvariants;
  readonly limits: Partial<RaftLimits>;
  /** Replaces `createRaft`. The clock's timers stop when the member crashes. */
  readonly create?: ((options: CreateRaftOptions, clock: Clock) => Raft) | undefined;
  diskDelayMs(): number;
  deliver(from: RaftId, to: RaftId, message: RaftMessage): void;
  sendSnapshot(from: ChaosMember, to: RaftId, term: Term): void;
  applied(member: ChaosMember, entries: readonly RaftEntry[]): void;
  told(member: ChaosMember, effect: RaftEffect): void;
}

export class ChaosMember {
  readonly id: RaftId;
  readonly disk: MemoryDisk;
  machine: MachineState;
  /** The snapshots on disk, by index. Recovery needs the snapshot that the log starts after. */
  readonly snapshots = new Map<LogIndex, StoredSnapshot>();
  arrived: StoredSnapshot | undefined;
  raft: Raft | undefined;
  /** The process is paused until this time. Its timers and messages wait. */
  pausedUntil = 0;
  #around: ChaosEnvironment;
  #driver: StateMachineDriver<RaftInput, RaftEffect> | undefined;
  #life = 0;
  #writing: readonly PersistEffect[] = [];

  constructor(id: RaftId, disk: MemoryDisk, around: ChaosEnvironment) {
    this.id = id;
    this.disk = disk;
    this.#around = around;
    const meta = disk.recovered().snapshot;
    this.machine = { index: meta.index, term: meta.term, digest: 0 };
    this.snapshots.set(meta.index, { meta, state: this.machine });
  }

  get alive(): boolean {
    return this.raft !== undefined;
  }

  start(): void {
    const { queue, random, limits, invariants } = this.#around;
    const recovered = this.disk.recovered();
    const stored = must(this.snapshots.get(recovered.snapshot.index), "the recovered snapshot");
    this.machine = stored.state;
    const options = { id: this.id, recovered, random, now: queue.now, limits };
    const raft = this.#around.create?.(options, this.#clock()) ?? createRaft(options);
    this.raft = raft;
    invariants.started(raft);
    this.#driver = this.#createDriver(raft);
    this.submit({ kind: "wake" });
  }

  /** Loses all state that was not durable. A prefix of the batch being written may survive. */
  crash(): void {
    this.#driver?.close();
    this.#driver = undefined;
    this.raft = undefined;
    this.#life += 1;
    const made = this.#around.random.below(this.#writing.length + 1);
    for (const write of this.#writing.slice(0, made)) this.#write(write);
    this.#writing = [];
    this.arrived = undefined;
  }

  submit(input: RaftInput | { readonly kind: "wake" }): void {
    this.#driver?.submit(input);
  }

  /** Runs `what` after the delay and after any pause. A crash in between cancels it. */
  soon(delayMs: number, what: () => void): void {
    const life = this.#life;
    this.#around.queue.after(delayMs, () => {
      if (life !== this.#life) return;
      const wait = this.pausedUntil - this.#around.queue.now;
      if (wait > 0) this.soon(wait, what);
      else what();
    });
  }

  /** Snapshots the applied state, and keeps `kept` entries for lagging members. */
  compact(kept: number): void {
    const status = must(this.raft, "a living member").status();
    if (status.applied <= status.snapshotIndex) return;
    assert(status.applied === this.machine.index, "the state machine lags behind Raft");
    const { index, term } = this.machine;
    const meta = { index, term, configuration: status.appliedConfiguration };
    this.snapshots.set(index, { meta, state: this.machine });
    this.disk.saveSnapshot(meta);
    const keepFrom = toLogIndex(Math.max(1, index + 1 - kept));
    this.submit({ kind: "compact", meta, keepFrom });
  }

  newestSnapshot(): StoredSnapshot {
    const { snapshot } = this.disk.recovered();
    return must(this.snapshots.get(snapshot.index), "the newest snapshot");
  }

  #createDriver(raft: Raft): StateMachineDriver<RaftInput, RaftEffect> {
    const { invariants } = this.#around;
    const checked = {
      step: (...input: Parameters<Raft["step"]>) => {
        const effects = raft.step(...input);
        invariants.stepped(raft, effects);
        return effects;
      },
      wakeAt: () => raft.wakeAt(),
    };
    const host = {
      timing: getTiming,
      perform: (effect: RaftEffect) => this.#perform(effect),
      persist: (batch: readonly RaftEffect[], done: (error: undefined) => void) =>
        this.#persist(batch.filter(isPersist), done),
      persisted: (upTo: number): RaftInput => ({ kind: "persisted", upTo }),
    };
    return new StateMachineDriver<RaftInput, RaftEffect>(checked, host, this.#clock());
  }

  #clock(): Clock {
    return {
      now: () => this.#around.queue.now,
      wall: () => wallTime(0),
      after: (delayMs, what): Timer => {
        let cancelled = false;
        this.soon(delayMs, () => {
          if (!cancelled) what();
        });
        return {
          cancel: () => {
            cancelled = true;
          },
        };
      },
    };
  }

  #persist(batch: readonly PersistEffect[], done: (error: undefined) => void): void {
    this.#writing = batch;
    this.soon(this.#around.diskDelayMs(), () => {
      this.#writing = [];
      for (const write of batch) this.#write(write);
      done(undefined);
    });
  }

  #write(effect: PersistEffect): void {
    this.disk.write(effect);
  }

  #perform(effect: RaftEffect): void {
    if (effect.kind === "send") this.#around.deliver(this.id, effect.to, effect.message);
    else if (effect.kind === "send-snapshot") {
      this.#around.sendSnapshot(this, effect.to, effect.term);
    } else if (effect.kind === "install-snapshot") this.#install(effect.meta);
    else if (effect.kind === "apply") this.#apply(effect.entries);
    else this.#around.told(this, effect);
  }

  #install(meta: SnapshotMeta): void {
    const arrived = must(this.arrived, "the snapshot to install");
    assert(arrived.meta.index === meta.index, "another snapshot than the one that arrived");
    this.snapshots.set(meta.index, arrived);
    this.machine = arrived.state;
  }

  #apply(entries: readonly RaftEntry[]): void {
    for (const entry of entries) {
      assert(entry.index === this.machine.index + 1, () => `applied ${entry.index} out of order`);
      const digest = fold(fold(this.machine.digest, entry.term), entry.data[0] ?? 0);
      this.machine = { index: entry.index, term: entry.term, digest };
    }
    this.#around.applied(this, entries);
  }
}

export function fold(digest: number, value: number): number {
  return (Math.imul(digest ^ value, 0x01000193) + 0x9e3779b9) >>> 0;
}

function getTiming(effect: RaftEffect): EffectTiming {
  if (effect.kind === "persist") return "persist";
  return effect.kind === "send" ? effect.timing : "now";
}

function isPersist(effect: RaftEffect): effect is PersistEffect {
  return effect.kind === "persist";
}
