/** Lets a job download packages, although its network namespace has no route to the outside. */
import { type ExecFileSyncOptions, execFileSync } from "node:child_process";

/** Runs the command in the test runner's network. */
export function runDownload(command: readonly string[], options: ExecFileSyncOptions = {}): void {
  const network = process.env["SKEIN_TEST_RUNNER_NETWORK"];
  const prefix = network === undefined ? [] : ["nsenter", `--net=${network}`];
  const [program = "", ...args] = [...prefix, ...command];
  execFileSync(program, args, options);
}
