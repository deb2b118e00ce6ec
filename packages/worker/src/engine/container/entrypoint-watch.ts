/** Watches the start of a container that has a single user id, for the loop of exec-loop.ts. */
import { appendFileSync, existsSync } from "node:fs";
import type { Clock } from "@skein/common/io/clock";
import { formatMachineFault } from "@skein/common/model/machine-fault";
import { explainSingleId } from "@skein/common/system/preflight/probes";
import { listThreadChildren, readProcessStat } from "@skein/common/system/process/process-stat";
import { readCommandLine, readProcessTree } from "../process/stat.ts";
import { readContainerPid } from "./container.ts";
import { getErrorOutputPath } from "./container-start.ts";
import { ExecLoopDetector, type ExecSample } from "./exec-loop.ts";

const SAMPLE_MS = 100;
/** The entrypoint is the first process, or the child of an init program. */
const PROCESSES_MAX = 2;
/** Tells command lines apart, and bounds what is kept of each. */
const COMMAND_LINE_MAX = 256;

export interface EntrypointWatch {
  /** The task's directory. */
  readonly directory: string;
  readonly clock: Clock;
  readonly isOver: () => boolean;
  /** Called at most once, with the reason and the remedy. */
  readonly looping: (reason: string) => void;
}

export function watchEntrypoint({ directory, clock, isOver, looping }: EntrypointWatch): void {
  const first = readContainerPid(directory);
  if (first === undefined) return;
  const detector = new ExecLoopDetector();
  const sample = (): void => {
    if (isOver()) return;
    const tree = readProcessTree(first, listThreadChildren);
    const isBusy = tree.some(({ state }) => state === "R" || state === "D");
    const result = detector.observe(tree.slice(0, PROCESSES_MAX).map(readExecSample), isBusy);
    if (result === "unknown") clock.after(SAMPLE_MS, sample);
    if (result !== "looping") return;
    const cause = "the entrypoint restarts itself endlessly to drop root";
    const hint = "unless --user names its final user";
    looping(`${cause}, ${hint}. On this node ${formatMachineFault(explainSingleId())}`);
  };
  sample();
}

function readExecSample({ pid }: { readonly pid: number }): ExecSample {
  const commandLine = readCommandLine(pid).slice(0, COMMAND_LINE_MAX);
  return { pid, commandLine, stack: String(readProcessStat(pid)?.stackStart) };
}

/** Adds the reason to the ended task's output, where `docker run` and `logs` show it. */
export function logKillReason(directory: string, terminal: true | undefined, reason: string): void {
  const path = getErrorOutputPath(directory, terminal);
  try {
    if (existsSync(path)) appendFileSync(path, `skein: ${reason}\n`);
  } catch {
    // The disk is full. The task's status has the reason too.
  }
}
