/** A machine's disk. It outlives processes and delivers completions to the current process. */
import type { Clock } from "@skein/common/io/clock";
import { instant, wallTime } from "@skein/common/time";
import type { SimProcessClock } from "../sim-clock.ts";
import { type DiskCall, SimDisk } from "../sim-disk.ts";
import type { SimRandom } from "../sim-random.ts";

const NO_TIMER = { cancel: () => undefined };
const READS: readonly string[] = ["open", "list", "read", "size", "close"];

export class NodeDisk {
  readonly disk: SimDisk;
  #process: SimProcessClock | undefined;
  /** The factor by which syncs are slowed down. */
  slowness = 1;
  /** If set, every sync takes this long. */
  syncMs: number | undefined;
  /** While the disk hangs: the completions of its writes. */
  #hung: (() => void)[] | undefined;

  constructor(random: SimRandom) {
    const clock: Clock = {
      now: () => this.#process?.now() ?? instant(0),
      wall: () => this.#process?.wall() ?? wallTime(0),
      // A completion is an outside event, so a paused process gets it when it resumes.
      after: (delayMs, what) => {
        const process = this.#process;
        if (Number.isFinite(delayMs)) return process?.deliver(delayMs, what) ?? NO_TIMER;
        this.#hung?.push(() => process?.deliver(0, what));
        return NO_TIMER;
      },
    };
    const latency = (call: DiskCall): number => {
      if (this.#hung !== undefined && !READS.includes(call.kind)) return Number.POSITIVE_INFINITY;
      if (!call.isSynced) return 0.02;
      return this.syncMs ?? (this.slowness * random.between(500, 3000)) / 1000;
    };
    this.disk = new SimDisk({ clock, random, latency });
  }

  hang(): void {
    this.#hung ??= [];
  }

  turnReadOnly(): void {
    this.disk.setFault(({ kind }) => (READS.includes(kind) ? undefined : "io"));
  }

  repair(): void {
    this.disk.setFault(undefined);
    for (const complete of this.#hung ?? []) complete();
    this.#hung = undefined;
  }

  attach(process: SimProcessClock): void {
    this.#process = process;
  }
}
