/**
 * Measures the CPU time of a command. Daemons detach, so only a cgroup counts them. The meter uses
 * one only where `cpuacct` is a hierarchy of its own: any other would change how the tests'
 * processes are scheduled, or which controllers their nodes may use. Elsewhere it counts the whole
 * machine for a job that runs alone, and otherwise the processes that were waited for.
 */
import { accessSync, constants, mkdtempSync, readdirSync, readFileSync, rmdirSync } from "node:fs";
import { cpus } from "node:os";
import { join } from "node:path";
import { setTimeout } from "node:timers/promises";
import { killProcess } from "@skein/common/system/process/kill";
import { readCommandLine } from "@skein/worker/engine/process/stat";

const MOUNT = "/sys/fs/cgroup/cpuacct";
/** Helpers such as esbuild's service end a moment after the process that started them. */
const EXIT_POLLS_MAX = 100;
const EXIT_POLL_MS = 20;
const PARENT = findParentCgroup();

export const COUNTS_DAEMONS = PARENT !== undefined;

/** In seconds. */
export interface Times {
  readonly wall: number;
  readonly cpu: number;
}

export class CpuMeter {
  readonly #cgroup = PARENT === undefined ? undefined : mkdtempSync(join(PARENT, "test-"));
  readonly #timesFile: string;

  readonly #machineAtStart: number | undefined;
  /** An interrupted run must not leave its clusters running beside the next one. */
  readonly #killDaemons = (): void => {
    if (this.#cgroup !== undefined) killCgroup(this.#cgroup);
  };

  /** `directory` holds the meter's file until `stop`. */
  constructor(directory: string, isAlone: boolean) {
    this.#timesFile = join(directory, "times");
    this.#machineAtStart = isAlone ? readMachineSeconds() : undefined;
    process.once("exit", this.#killDaemons);
  }

  wrap(command: readonly string[]): readonly string[] {
    if (this.#cgroup !== undefined) {
      return ["sh", "-c", 'echo $$ >"$0/cgroup.procs" && exec "$@"', this.#cgroup, ...command];
    }
    return ["sh", "-c", '"$@"; code=$?; times >>"$0"; exit $code', this.#timesFile, ...command];
  }

  /** Returns the seconds that all wrapped commands have used. */
  async stop(): Promise<number> {
    process.off("exit", this.#killDaemons);
    if (this.#cgroup === undefined) {
      if (this.#machineAtStart !== undefined) return readMachineSeconds() - this.#machineAtStart;
      return sumShellTimes(readFileSync(this.#timesFile, { encoding: "utf8", flag: "a+" }));
    }
    const processes = join(this.#cgroup, "cgroup.procs");
    for (let polls = 0; polls < EXIT_POLLS_MAX && readFileSync(processes).length > 0; polls += 1) {
      await setTimeout(EXIT_POLL_MS);
    }
    const nanoseconds = Number(readFileSync(join(this.#cgroup, "cpuacct.usage"), "utf8"));
    removeCgroup(this.#cgroup);
    return nanoseconds / 1e9;
  }
}

/** Adds up the output of the shell's `times`, such as `0m0.01s 1m2.50s`. */
export function sumShellTimes(text: string): number {
  return [...text.matchAll(/(\d+)m(\d+)[.,](\d+)s/g)]
    .map(([, minutes, whole, fraction]) => 60 * Number(minutes) + Number(`${whole}.${fraction}`))
    .reduce((sum, seconds) => sum + seconds, 0);
}

function readMachineSeconds(): number {
  return cpus().reduce((sum, { times }) => sum + times.user + times.nice + times.sys, 0) / 1000;
}

function killCgroup(directory: string): void {
  const pids = readFileSync(join(directory, "cgroup.procs"), "utf8").split("\n").filter(Boolean);
  for (const pid of pids) killProcess(Number(pid), "SIGKILL");
  for (const entry of readdirSync(directory, { withFileTypes: true })) {
    if (entry.isDirectory()) killCgroup(join(directory, entry.name));
  }
}

function findParentCgroup(): string | undefined {
  try {
    const own = /^\d+:cpuacct:(.*)$/m.exec(readFileSync("/proc/self/cgroup", "utf8"))?.[1];
    if (own === undefined) return undefined;
    accessSync(join(MOUNT, own), constants.W_OK);
    return join(MOUNT, own);
  } catch {
    // The system has no cgroups, or this user may not create one.
    return undefined;
  }
}

function removeCgroup(directory: string): void {
  for (const entry of readdirSync(directory, { withFileTypes: true })) {
    if (entry.isDirectory()) removeCgroup(join(directory, entry.name));
  }
  try {
    rmdirSync(directory);
  } catch (error) {
    const pids = readFileSync(join(directory, "cgroup.procs"), "utf8").split("\n").filter(Boolean);
    const left = pids.map((pid) => `${pid} ${readCommandLine(Number(pid)).replaceAll("\0", " ")}`);
    console.log(`A process outlived its test file: ${left.join("; ") || String(error)}`);
  }
}
