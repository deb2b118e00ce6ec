/**
 * Turns `--ulimit` and `--oom-score-adj` into commands for the wrapper's shell, from which the task
 * inherits them. A process may change both for itself, but may only lower its hard limits.
 * Execs and health checks get the task's limits in the same way.
 */
import { ULIMIT_UNLIMITED } from "@skein/common/model/ulimit";
import type { RunSpec } from "../engine.ts";
import { shellQuote } from "../shell-quote.ts";
import { buildOomScoreCommands, defaultOomScore, OOM_SCORE_FILE } from "./priority.ts";

interface Ulimit {
  /** The letter of the shell's `ulimit`, the same in dash and in bash. */
  readonly letter: string;
  /** Bytes per unit of `ulimit`, or 1 for a plain count. */
  readonly unit: number;
}

export const ULIMIT_FLAGS: Readonly<Record<string, Ulimit>> = {
  core: { letter: "c", unit: 512 },
  cpu: { letter: "t", unit: 1 },
  data: { letter: "d", unit: 1024 },
  fsize: { letter: "f", unit: 512 },
  memlock: { letter: "l", unit: 1024 },
  nofile: { letter: "n", unit: 1 },
  stack: { letter: "s", unit: 1024 },
  as: { letter: "v", unit: 1024 },
};

/** Exits the wrapper shell, and writes the exit code to the status file as wrapper.ts does. */
const ABORT = "echo 125 >&4; exit 125";

/** Shell commands. One that sets what the spec asks for ends the wrapper if it fails. */
export function buildUlimitCommands({
  ulimits = [],
  oomScoreAdj,
  ownUser,
}: RunSpec): readonly string[] {
  const score = oomScoreAdj === undefined ? [] : [`echo ${oomScoreAdj} >${OOM_SCORE_FILE}`];
  // Allow group writes: the user's group is private to the service, and volumes share by group.
  const mask = ownUser === undefined ? [] : ["umask 002"];
  const commands = [...ulimits.flatMap(ulimitCommands), ...score, ...mask];
  return [
    ...buildOomScoreCommands(oomScoreAdj === undefined ? defaultOomScore() : undefined),
    ...commands.map((command) => `${command} || { ${ABORT}; }`),
  ];
}

/** For an exec or a health check. If a limit cannot be set, the worker's is lower. */
export function buildExecUlimitCommands(ulimits: RunSpec["ulimits"] = []): readonly string[] {
  return ulimits.flatMap(ulimitCommands).map((command) => `{ ${command}; } 2>/dev/null`);
}

/** Moves the shell into a task's cgroups, or ends it: a limit is never ignored. */
export function buildCgroupJoinCommands(cgroups: readonly string[] = []): readonly string[] {
  return cgroups.map((group) => `echo $$ >${shellQuote(`${group}/cgroup.procs`)} || exit 126`);
}

/** Only a privileged task can exceed the node's hard limit. For others, -1 gives that limit. */
function ulimitCommands({ name, soft, hard }: NonNullable<RunSpec["ulimits"]>[number]): string[] {
  const known = ULIMIT_FLAGS[name];
  if (known === undefined) return [];
  const { letter, unit } = known;
  const hardLimit = `$(ulimit -H -${letter})`;
  const allowed = `this node allows $((${hardLimit} * ${unit}))`;
  const remedy = `raise the worker's own limit (systemd: Limit${name.toUpperCase()}=)`;
  const orElse =
    hard === ULIMIT_UNLIMITED
      ? `echo "skein: ulimit ${name} is not unlimited, ${allowed}: ${remedy}" >&2`
      : `! echo "Cannot set ulimit ${name} to ${hard}: ${allowed}: ${remedy}" >&2`;
  const value = (amount: number, unlimited: string): string =>
    amount === ULIMIT_UNLIMITED ? unlimited : String(Math.floor(amount / unit));
  // The first command sets both limits at once, since the soft one may never exceed the hard one.
  return [
    `ulimit -${letter} ${value(hard, "unlimited")} 2>/dev/null || ${orElse}`,
    `ulimit -S -${letter} ${value(soft, hardLimit)}`,
  ];
}
