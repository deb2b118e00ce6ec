/**
 * Keeps the results of this node's probes. The quick ones run before the node describes itself, the
 * others before its first container. A fault is tried again when the programs or settings that it
 * depends on have changed, and at growing intervals. So a remedy needs no restart.
 */
import { statSync } from "node:fs";
import { tmpdir } from "node:os";
import { isDeepStrictEqual } from "node:util";
import { errorMessage } from "@skein/common/error-message";
import type { MachineFault } from "@skein/common/model/machine-fault";
import { explainUnchecked } from "@skein/common/preflight/findings";
import { runContainerProbes, runQuickProbes } from "@skein/common/system/preflight/check-machine";
import { readHostSysctls } from "@skein/common/system/preflight/read-host";
import { findHostTool } from "@skein/common/system/process/host-tool";

/** How often a node with a fault looks for changed programs and settings. */
const WATCH_MS = 2000;
/** The longest wait before a fault is tried again although nothing has changed. */
const RETRY_MS_MAX = 600_000;

export class NodeChecks {
  readonly #stateDir: string;
  #quick: readonly MachineFault[] | undefined;
  #ofContainers: readonly MachineFault[] = [];
  #unchecked: readonly MachineFault[] = [];
  /** The latest run of the probes for containers. Undefined until something needs them. */
  #run: Promise<void> | undefined;
  #isRunning = false;
  #inputs = "";
  #probedAt = 0;
  #retryMs = 2 * WATCH_MS;
  #changed: () => void = () => undefined;

  constructor(stateDir = tmpdir()) {
    this.#stateDir = stateDir;
  }

  /** The faults that are known now. The first call runs the quick probes. */
  faults(): readonly MachineFault[] {
    return [...(this.#quick ?? this.#probeQuick()), ...this.#ofContainers];
  }

  /** Notes about the probes of the latest run that have shown nothing. */
  unchecked(): readonly MachineFault[] {
    return this.#unchecked;
  }

  /** The faults after every probe has run. Usually they have, and this costs a few system calls. */
  async checkContainers(): Promise<readonly MachineFault[]> {
    this.update();
    this.#run ??= this.#probeContainers();
    await this.#run;
    return this.faults();
  }

  /** Runs every probe now. Callers that arrive meanwhile share the run. */
  async recheck(): Promise<readonly MachineFault[]> {
    if (!this.#isRunning) {
      this.#report(() => this.#probeQuick());
      this.#run = this.#probeContainers();
    }
    await this.#run;
    return this.faults();
  }

  /** Repeats the probes that have run, if their results may be outdated. */
  update(): void {
    const isDue = this.faults().length > 0 && performance.now() - this.#probedAt >= this.#retryMs;
    if (this.#isRunning || (!isDue && readInputs() === this.#inputs)) return;
    this.#retryMs = Math.min(2 * this.#retryMs, RETRY_MS_MAX);
    this.#report(() => this.#probeQuick());
    if (this.#run !== undefined) this.#run = this.#probeContainers();
  }

  /** Calls `changed` whenever the faults change. Returns the function that stops it. */
  watch(changed: () => void): () => void {
    this.#changed = changed;
    const timer = setInterval(() => {
      if (this.faults().length > 0) this.update();
    }, WATCH_MS).unref();
    return () => {
      clearInterval(timer);
      this.#changed = () => undefined;
    };
  }

  #probeQuick(): readonly MachineFault[] {
    this.#inputs = readInputs();
    this.#probedAt = performance.now();
    this.#quick = runQuickProbes();
    return this.#quick;
  }

  async #probeContainers(): Promise<void> {
    this.#isRunning = true;
    // A probe that cannot run has shown nothing. The task then reports its own error.
    const notes: MachineFault[] = [];
    const run = runContainerProbes(this.#stateDir, this.#quick ?? [], (note) => notes.push(note));
    const found = await run.catch((error: unknown) => {
      notes.push(explainUnchecked("the support for containers", errorMessage(error)));
      return [];
    });
    this.#unchecked = notes;
    this.#isRunning = false;
    this.#report(() => {
      this.#ofContainers = found;
    });
  }

  #report(change: () => void): void {
    const before = this.faults();
    change();
    if (!isDeepStrictEqual(before, this.faults())) this.#changed();
  }
}

/** A text that changes when a program or setting that the probes use does. */
function readInputs(): string {
  const programs = ["crun", "ip", "nft", "unshare"].map((name) => {
    const path = findHostTool(name);
    return [path, statSync(path, { throwIfNoEntry: false })?.ctimeMs];
  });
  return JSON.stringify([programs, readHostSysctls()]);
}
