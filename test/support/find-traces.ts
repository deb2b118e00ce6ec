/** Searches the machine for a value that must stay in memory. */
import { spawnSync } from "node:child_process";
import { readdirSync, readFileSync } from "node:fs";

/** Returns the files below `directories`, and the command lines of processes, that have `value`. */
export function findTraces(value: string, directories: readonly string[]): readonly string[] {
  const args = ["-rlsF", "--devices=skip", "-f", "-", ...directories];
  const grep = spawnSync("grep", args, { input: value, encoding: "utf8" });
  if (grep.error !== undefined) throw grep.error;

  const commandLines = readdirSync("/proc")
    .filter((name) => /^\d+$/.test(name))
    .map(readCommandLine);
  return [
    ...(grep.stdout.match(/.+/g) ?? []),
    ...commandLines.filter((line) => line.includes(value)),
  ];
}

function readCommandLine(pid: string): string {
  try {
    return readFileSync(`/proc/${pid}/cmdline`, "utf8");
  } catch {
    return ""; // The process has ended.
  }
}
