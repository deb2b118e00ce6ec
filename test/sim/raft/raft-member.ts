/** One simulated Raft member: a disk that outlives processes, and at most one process. */
import { assert } from "@skein/common/assert";
import { clusterId, type LogIndex, type RaftId } from "@skein/common/ids";
import { silentLog } from "@skein/common/io/log";
import { noMetrics } from "@skein/common/io/metrics";
import type { RaftConfiguration, RaftEffect } from "@skein/raft/protocol";
import type { CreateRaftOptions, Raft } from "@skein/raft/raft";
import { openRaftStorage } from "@skein/raft/wal/open-storage";
import type { RaftLimits } from "../../../packages/raft/src/timing.ts";
import type { ClientNode, RegisterServer } from "../clients/server.ts";
import type { SimClock, SimProcessClock } from "../sim-clock.ts";
import type { CrashLoss, SimDisk } from "../sim-disk.ts";
import type { SimRandom } from "../sim-random.ts";
import { NodeDisk } from "../world/node-disk.ts";
import { RaftProcess, type RaftWire } from "./raft-process.ts";

export interface RaftMemberOptions {
  readonly id: RaftId;
  /** The initial configuration of a new log. It is empty for a member that joins later. */
  readonly bootstrap: RaftConfiguration;
  readonly clock: SimClock;
  readonly random: SimRandom;
  readonly limits: Partial<RaftLimits>;
  /** The speed of this member's clock, in percent. */
  readonly pace: number;
  readonly wire: RaftWire;
  createRaft(options: CreateRaftOptions): Raft;
  /** Called when the process stopped itself because its disk failed. */
  ended(reason: string): void;
  applied(index: LogIndex, digest: number): void;
  roleChanged(effect: Extract<RaftEffect, { readonly kind: "role" }>): void;
}

const CLUSTER = clusterId("simulated");
const DIRECTORY = "raft";
/** Small, so that a run fills many segments. */
const SEGMENT_BYTES = 16 * 1024;

export class RaftMember implements ClientNode {
  readonly id: RaftId;
  readonly disk: NodeDisk;
  readonly #options: RaftMemberOptions;
  readonly #instantOffsetMs: number;
  readonly #compaction: { readonly everyEntries: number; readonly keepEntries: number };
  #clock: SimProcessClock | undefined;
  #process: RaftProcess | undefined;
  #lives = 0;
  #isRotten = false;
  #isLost = false;

  constructor(options: RaftMemberOptions) {
    const { id, random } = options;
    this.id = id;
    this.#options = options;
    this.disk = new NodeDisk(random.fork("disk"));
    this.#instantOffsetMs = random.between(0, 1_000_000);
    // Compact often, so that returning members need a snapshot to catch up.
    this.#compaction = {
      everyEntries: random.between(10, 150),
      keepEntries: random.between(1, 20),
    };
  }

  get name(): string {
    return this.id;
  }

  get lives(): boolean {
    return this.#clock !== undefined;
  }

  /** True if the log's last batch was corrupted. The member is then lost at its next start. */
  get isRotten(): boolean {
    return this.#isRotten;
  }

  /** True if the log was refused as corrupt. This member's id never comes back. */
  get isLost(): boolean {
    return this.#isLost;
  }

  /** Undefined while no process runs, or while the process is still opening its log. */
  get process(): RaftProcess | undefined {
    return this.#process;
  }

  /** The process, unless it is stopped (SIGSTOP). */
  get running(): RaftProcess | undefined {
    return this.#clock?.state() === "running" ? this.#process : undefined;
  }

  start(): void {
    if (this.#clock !== undefined || this.#isLost) return;
    const { id, bootstrap, random, pace } = this.#options;
    const process = this.#options.clock.process({
      instantOffsetMs: this.#instantOffsetMs,
      pace: pace / 100,
    });
    this.#clock = process;
    this.#lives += 1;
    this.disk.attach(process);
    const life = random.fork(`life-${this.#lives}`);
    openRaftStorage(
      {
        disk: this.disk.disk,
        directory: DIRECTORY,
        clusterId: CLUSTER,
        raftId: id,
        bootstrap,
        random: life,
        log: silentLog,
        metrics: noMetrics,
        clock: process,
        segmentBytes: SEGMENT_BYTES,
      },
      (opened) => {
        if (this.#clock !== process) return;
        if (!opened.ok) {
          const { code, message } = opened.error;
          this.#isLost = this.#isRotten && code === "corrupt";
          assert(this.#isLost || code === "io", () => `${id}: ${message}`);
          return this.#end(process, message);
        }
        const { limits, createRaft, wire, applied, roleChanged } = this.#options;
        this.#process = new RaftProcess({
          id,
          opened: opened.value,
          clock: process,
          raft: { random: life, limits },
          createRaft,
          wire,
          compaction: this.#compaction,
          fatal: (reason) => this.#end(process, reason),
          applied,
          roleChanged,
        });
      },
    );
  }

  /** Kills the process. `loss` says whether unsynced data is lost too, as in a power cut. */
  kill(loss: CrashLoss): void {
    if (this.#clock === undefined) return;
    this.#clock.kill();
    this.#clock = undefined;
    this.#process = undefined;
    this.disk.disk.observe(undefined);
    this.disk.disk.crash(loss);
  }

  /** Flips a bit in the last batch of the log. The process must already be dead. */
  rot(random: SimRandom): void {
    const { disk } = this.disk;
    const paths = disk.names(DIRECTORY).filter((name) => name.endsWith(".wal"));
    const path = paths.map((name) => `${DIRECTORY}/${name}`).findLast((one) => !isEmpty(disk, one));
    if (path === undefined) return;
    this.#isRotten = true;
    disk.corrupt(path, (bytes) => {
      const at = bytes.findLastIndex((byte) => byte !== 0) - random.between(8, 40);
      bytes[at] = (bytes[at] ?? 0) ^ (1 << random.below(8));
    });
  }

  stop(): void {
    this.#clock?.stop();
  }

  continue(): void {
    this.#clock?.continue();
  }

  /** Runs `what` after the delay in whichever process is alive then, waiting out any pause. */
  deliver(delayMs: number, what: (process: RaftProcess) => void): void {
    this.#options.clock.after(delayMs, () => {
      this.#clock?.hand(() => {
        if (this.#process !== undefined) what(this.#process);
      });
    });
  }

  serve(delayMs: number, what: (server: RegisterServer | undefined) => void): boolean {
    this.#clock?.deliver(delayMs, () => what(this.#process));
    return this.#clock !== undefined;
  }

  /** Kills the process after the failing step has finished, so that step's effects still happen. */
  #end(process: SimProcessClock, reason: string): void {
    this.#options.clock.after(0, () => {
      if (this.#clock !== process) return;
      this.kill("process");
      this.#options.ended(reason);
    });
  }
}

function isEmpty(disk: SimDisk, path: string): boolean {
  return disk.contents(path)?.every((byte) => byte === 0) ?? true;
}
