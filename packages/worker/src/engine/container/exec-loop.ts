/**
 * Recognizes an entrypoint that cannot drop root. In a container with a single user id, `setuid`
 * succeeds without effect. An entrypoint like PostgreSQL's executes itself again until it is no
 * longer root, and so spins without any output.
 */

export interface ExecSample {
  readonly pid: number;
  readonly commandLine: string;
  /** The start of the process's stack, which the kernel chooses again at each `execve`. */
  readonly stack: string;
}

/** A process that executes one command line this often is in a loop. */
const EXECS_MAX = 8;
/** After this many samples without an `execve`, the container has started its program. */
const QUIET_SAMPLES_MAX = 100;
/** Bounds the samples, and so the memory, for a container that keeps executing other programs. */
const SAMPLES_MAX = 1200;

export class ExecLoopDetector {
  #previous: readonly ExecSample[] = [];
  /** How often each process was seen to execute each command line. */
  readonly #execs = new Map<string, number>();
  #samples = 0;
  #quietSamples = 0;
  #busySamples = 0;

  /**
   * `isBusy` tells whether a process of the container was running or waiting for a disk. A script
   * that sleeps between its attempts waits for something else, and is left alone.
   */
  observe(processes: readonly ExecSample[], isBusy: boolean): "looping" | "settled" | "unknown" {
    this.#samples += 1;
    this.#quietSamples += 1;
    if (isBusy) this.#busySamples += 1;
    let execsMost = 0;
    for (const { pid, commandLine, stack } of processes) {
      const before = this.#previous.find((sample) => sample.pid === pid);
      if (before === undefined || commandLine === "") continue;
      if (before.stack === stack && before.commandLine === commandLine) continue;
      const key = `${pid} ${commandLine}`;
      const execs = (this.#execs.get(key) ?? 0) + 1;
      this.#execs.set(key, execs);
      execsMost = Math.max(execsMost, execs);
      this.#quietSamples = 0;
    }
    this.#previous = processes;
    if (execsMost >= EXECS_MAX && this.#busySamples >= 0.8 * this.#samples) return "looping";
    const isOver = this.#quietSamples >= QUIET_SAMPLES_MAX || this.#samples >= SAMPLES_MAX;
    return isOver ? "settled" : "unknown";
  }
}
