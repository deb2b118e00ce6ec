/** Processes as `ps` lists them, for systems without /proc. */
import { execFileSync, spawnSync } from "node:child_process";
import { existsSync } from "node:fs";
import { type ProcessStat, parseProcessStat } from "../../proc-stat.ts";

export const HAS_PROCFS = existsSync("/proc/self/stat");

/** It has no name, CPU times or addresses, and its start time is in seconds since 1970. */
export interface PsRow extends ProcessStat {
  /** The arguments, joined by spaces. In `readAllPsRows` the environment follows. */
  readonly command: string;
}

const COLUMNS = ["pid", "state", "ppid", "pgid", "lstart", "command"];
const ROW = /^\s*(\d+) +(\S)\S* +(\d+) +(\d+) +(\w+ \w+ +\d+ [\d:]+ \d+) *(.*)$/;
const OUTPUT_BYTES_MAX = 256 * 1024 * 1024;
const FIELDS_BEFORE_START = 15;

export function readPsRow(pid: number): PsRow | undefined {
  return runPs(["-p", String(pid)])[0];
}

export function readAllPsRows(): readonly PsRow[] {
  return runPs(["-A", process.platform === "darwin" ? "-E" : "e"]);
}

/** The process's terminal below /dev, such as "ttys003". Question marks mean that it has none. */
export function readPsTerminal(pid: number): string {
  return execFileSync("/bin/ps", ["-p", String(pid), "-o", "tty="], { encoding: "utf8" }).trim();
}

function runPs(selection: readonly string[]): readonly PsRow[] {
  const args = [...selection, "-ww", ...COLUMNS.flatMap((name) => ["-o", `${name}=`])];
  const env = { LC_TIME: "C", LC_CTYPE: "en_US.UTF-8", TZ: "UTC" };
  const ran = spawnSync("/bin/ps", args, { encoding: "utf8", env, maxBuffer: OUTPUT_BYTES_MAX });
  // Throw, because an empty list would make live processes look dead.
  if (ran.error !== undefined) throw ran.error;
  return ran.stdout.split("\n").flatMap((line) => parsePsRow(line) ?? []);
}

export function parsePsRow(line: string): PsRow | undefined {
  const [, pid, state, parent, group, started, command = ""] = ROW.exec(line) ?? [];
  const startSeconds = Date.parse(`${started} UTC`) / 1000;
  // macOS reports no session. A task's first process leads both its session and its group.
  const session = group;
  const unknown = "0 ".repeat(FIELDS_BEFORE_START);
  const stat = parseProcessStat(
    `${pid} () ${state} ${parent} ${group} ${session} ${unknown}${startSeconds}`,
  );
  return stat && { command, ...stat };
}
