/**
 * Lists the machine's processes with their task marks (task-marks.ts), and remembers the marks
 * between passes. Linux tells an ordinary user nothing about an exec, so a pass still reads the
 * `stat` of each process. The marks take five more files, and are read only if `stat` shows a new
 * process or a new program.
 *
 * Invariants:
 *   S1. A caller gets a pass that began after its call.
 *   S2. Marks are remembered for the program that ran before they were read, and only if whole.
 *   S3. A pass follows processes that fork and exit, or exec, while it runs, for a few rounds.
 */
import { setImmediate as nextTurn, setTimeout as sleep } from "node:timers/promises";
import { type ProcessStat, parseProcessStat } from "../../proc-stat.ts";
import { readProcLine } from "./proc-file.ts";
import { listPids } from "./process-stat.ts";
import { HAS_PROCFS } from "./ps.ts";
import {
  type MarkSources,
  readMarkSources,
  type ScannedProcess,
  scanTaskProcesses,
  toTaskMarkers,
} from "./task-marks.ts";

/** A pass yields to the event loop after this long, so that heartbeats are not delayed. */
const PROC_SLICE_MS = 5;
/** Listings of /proc in one pass. A busy machine has new processes in each. */
const SCAN_ROUNDS_MAX = 5;
/** The pause before a process that was inside `execve` is read again. */
const EXEC_PAUSE_MS = 2;
/** PF_FORKNOEXEC in the flags of `stat`: the process has called no `execve` since its fork. */
const FORKED_FLAG = 0x40;
/** PF_KTHREAD. A kernel thread has no marks, and its name changes with its work. */
const KERNEL_THREAD_FLAG = 0x20_0000;
const NO_MARKS: ReadonlySet<string> = new Set();

export interface ProcBackend {
  listPids(): readonly number[];
  /** The text of /proc/PID/stat. Empty if the process is gone. */
  readStat(pid: number): string;
  /** Undefined if the system lacks the resources to read them now. */
  readMarks(pid: number): MarkSources | undefined;
}

const SYSTEM_PROC: ProcBackend = {
  listPids: () => listPids().filter((pid) => pid !== process.pid),
  readStat: (pid) => readProcLine(`/proc/${pid}/stat`),
  readMarks: readMarkSources,
};

interface Reading {
  /** A process that has not run since has the same text, which then needs no parsing. */
  readonly text: string;
  readonly found: ScannedProcess;
  /** The marks hold until the next exec (S2). */
  readonly isSettled: boolean;
}

export class ProcessScanner {
  readonly #proc: ProcBackend;
  readonly #readings = new Map<number, Reading>();
  /** The processes of one pass that have the same marks share one set. */
  readonly #markSets = new Map<string, ReadonlySet<string>>();
  #next: Promise<readonly ScannedProcess[]> | undefined;
  #current: Promise<unknown> = Promise.resolve();

  constructor(proc = SYSTEM_PROC) {
    this.#proc = proc;
  }

  /** Every living process but this one. Callers that ask before a pass begins share it (S1). */
  all(): Promise<readonly ScannedProcess[]> {
    if (this.#next !== undefined) return this.#next;
    const pass = this.#runAfter(this.#current);
    this.#next = pass;
    this.#current = pass.catch(() => undefined);
    return pass;
  }

  /** Call after giving a process a mark from outside, as by moving it into a cgroup. */
  forget(pid: number): void {
    this.#readings.delete(pid);
  }

  async #runAfter(previous: Promise<unknown>): Promise<readonly ScannedProcess[]> {
    await previous;
    // Timers that are due together then share the pass.
    await nextTurn();
    this.#next = undefined;
    return this.#proc === SYSTEM_PROC && !HAS_PROCFS ? [...scanTaskProcesses()] : this.#scan();
  }

  async #scan(): Promise<readonly ScannedProcess[]> {
    const seen = new Map<number, Reading | undefined>();
    let sliceEnd = performance.now() + PROC_SLICE_MS;
    for (let round = 0; round < SCAN_ROUNDS_MAX; round += 1) {
      const pending = this.#proc
        .listPids()
        .filter((pid) => !seen.has(pid) || isBusy(seen.get(pid)));
      if (pending.length === 0) break; // S3
      if (pending.some((pid) => seen.has(pid))) await sleep(EXEC_PAUSE_MS);
      for (const pid of pending) {
        seen.set(pid, this.#read(pid));
        if (performance.now() < sliceEnd) continue;
        await nextTurn();
        sliceEnd = performance.now() + PROC_SLICE_MS;
      }
    }

    this.#markSets.clear();
    for (const pid of this.#readings.keys()) {
      if (seen.get(pid) === undefined) this.#readings.delete(pid);
    }
    return [...seen.values()].filter((one) => one !== undefined).map(({ found }) => found);
  }

  /** Undefined if the process has ended. */
  #read(pid: number): Reading | undefined {
    const text = this.#proc.readStat(pid);
    const known = this.#readings.get(pid);
    if (known?.text === text) return known;

    const stat = parseProcessStat(text);
    if (stat === undefined || stat.isOver) return undefined;

    const isKnown = known !== undefined && isSameProgram(known.found, stat);
    const { marks, isSettled } = isKnown
      ? { marks: known.found.marks, isSettled: true }
      : this.#readMarks(stat);
    const reading = { text, found: Object.assign(stat, { marks }), isSettled };
    if (isSettled) this.#readings.set(pid, reading);
    else this.#readings.delete(pid);
    return reading;
  }

  #readMarks(stat: ProcessStat): { marks: ReadonlySet<string>; isSettled: boolean } {
    if ((stat.flags & KERNEL_THREAD_FLAG) !== 0) return { marks: NO_MARKS, isSettled: true };

    const sources = this.#proc.readMarks(stat.pid);
    if (sources === undefined) return { marks: NO_MARKS, isSettled: false };

    const marks = this.#markSets.get(sources.text) ?? toTaskMarkers(sources.text);
    this.#markSets.set(sources.text, marks);
    if (stat.isInExec) return { marks, isSettled: false };
    if (sources.hasEnvironment) return { marks, isSettled: true };

    // The environment also reads as empty if an exec or the exit began after `stat` was read.
    const after = parseProcessStat(this.#proc.readStat(stat.pid));
    return { marks, isSettled: after !== undefined && isSameProgram(stat, after) };
  }
}

/** Whether a second reading may show more. A process inside `execve` is never in state "S". */
function isBusy(reading: Reading | undefined): boolean {
  if (reading === undefined || reading.isSettled) return false;
  return !reading.found.isInExec || reading.found.state !== "S";
}

/**
 * A reused pid has another start time. An exec gives the stack and the environment new addresses.
 * Where those are hidden or not random, the flag shows the first exec, and the name most others.
 */
function isSameProgram(before: ProcessStat, now: ProcessStat): boolean {
  if (before.startTime !== now.startTime) return false;
  if ((now.flags & KERNEL_THREAD_FLAG) !== 0) return true;
  return (
    (before.flags & FORKED_FLAG) === (now.flags & FORKED_FLAG) &&
    before.name === now.name &&
    before.stackStart === now.stackStart &&
    before.environmentStart === now.environmentStart &&
    before.environmentEnd === now.environmentEnd
  );
}
