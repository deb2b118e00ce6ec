/** Runs a command that is given as one list. */
import { execFile, spawn } from "node:child_process";
import { promisify } from "node:util";

export function startProgram(
  [program = "", ...args]: readonly string[],
  signal: AbortSignal,
): void {
  const child = spawn(program, args, { stdio: "inherit" });
  signal.addEventListener("abort", () => child.kill());
}

export async function runProgram([program = "", ...args]: readonly string[]): Promise<string> {
  return (await promisify(execFile)(program, args)).stdout;
}
