/**
 * Finds out whether the node can write, by syncing one byte every few seconds.
 *
 * Invariants:
 *   W1. A disk hangs only if no write at all completes on it. Latency alone is never a fault.
 *   W2. Only one probe is in flight, so it holds at most one thread.
 */
import type { Clock, Timer } from "@skein/common/io/clock";
import type { Disk, DiskError, DiskFile } from "@skein/common/io/disk";
import { MACHINE_FAULTS_MAX, type MachineFault } from "@skein/common/model/machine-fault";
import type { NodeDescription } from "@skein/common/model/node";
import { describeWriteFault } from "@skein/common/model/write-fault";

/** Time is counted in ticks, so that a pause of this process is not taken for one of the disk. */
const TICK_MS = 1000;
const PROBE_TICKS = 5;
const HANG_TICKS = 15;
const PATH = "write-probe";

export interface WriteWatchDeps {
  readonly disk: Disk;
  readonly clock: Clock;
  /** The writes of all programs that the device has completed, if the system counts them. */
  readonly countDeviceWrites?: () => number | undefined;
}

export class WriteWatch {
  readonly #deps: WriteWatchDeps;
  readonly #changed: (fault: MachineFault | undefined) => void;
  #fault: MachineFault | undefined;
  #timer: Timer | undefined;
  #isProbing = false;
  #isClosed = false;
  #ticks = 0;
  #deviceWrites: number | undefined;

  constructor(deps: WriteWatchDeps, changed: (fault: MachineFault | undefined) => void) {
    this.#deps = deps;
    this.#changed = changed;
  }

  get fault(): MachineFault | undefined {
    return this.#fault;
  }

  /** The fault comes first, so that no other displaces it. */
  addFault(description: NodeDescription): NodeDescription {
    if (this.#fault === undefined) return description;
    const faults = [this.#fault, ...(description.faults ?? [])].slice(0, MACHINE_FAULTS_MAX);
    return { ...description, faults };
  }

  start(): void {
    this.#timer = this.#deps.clock.after(TICK_MS, () => {
      this.start();
      this.#tick();
    });
  }

  close(): void {
    this.#isClosed = true;
    this.#timer?.cancel();
  }

  /** Takes the result of a synced write. A lack of space or of descriptors is no fault. */
  record(error: DiskError | undefined): void {
    const isShortage =
      error?.code === "no-space" || /EMFILE|ENFILE|ENOMEM/.test(error?.message ?? "");
    if (this.#isProbing) this.#ticks = 0;
    this.#set(error === undefined || isShortage ? undefined : describeWriteFault(error.message));
  }

  #tick(): void {
    this.#ticks += 1;
    if (!this.#isProbing) {
      if (this.#ticks >= PROBE_TICKS || this.#fault !== undefined) this.#probe();
      return;
    }
    const before = this.#deviceWrites;
    this.#deviceWrites = this.#deps.countDeviceWrites?.();
    if (this.#deviceWrites !== before) this.#ticks = 0; // W1
    if (this.#ticks >= HANG_TICKS) this.#set(describeWriteFault());
  }

  #probe(): void {
    const { disk } = this.#deps;
    this.#isProbing = true;
    this.#ticks = 0;
    const done = (error: DiskError | undefined): void => {
      this.record(error);
      this.#isProbing = false;
    };
    const write = (error: DiskError | undefined, file: DiskFile): void => {
      if (error !== undefined) return done(error);
      file.write(0, Uint8Array.of(1), (failure) => file.close(() => done(failure)));
    };
    disk.open(PATH, "read-write-synced", (error, file) => {
      if (error?.code === "not-found") disk.open(PATH, "create-synced", write);
      else write(error, file);
    });
  }

  #set(fault: MachineFault | undefined): void {
    if (this.#isClosed || fault?.problem === this.#fault?.problem) return;
    this.#fault = fault;
    this.#changed(fault);
  }
}
