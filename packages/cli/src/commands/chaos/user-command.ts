/** Runs one of the user's shell commands: the check, the write or the list. */
import { spawn } from "node:child_process";
import { fail, ok, type Result } from "@skein/common/result";
import { killProcessGroup } from "@skein/common/system/process/kill";
import { pickErrorLine } from "../service/last-output.ts";

/** A command that runs longer has failed, and is killed. */
export const USER_COMMAND_TIMEOUT_MS = 30_000;
export const TIMED_OUT = `did not end within ${USER_COMMAND_TIMEOUT_MS / 1000} s`;
/** The end of a command's output, in which its error is searched. */
const TAIL_LENGTH_MAX = 4096;
/** A list of two million IDs fits. */
const STDOUT_LENGTH_MAX = 64 * 1024 * 1024;

/** Returns its standard output. The error continues a sentence that begins with its name. */
export function runUserCommand(
  command: string,
  signal: AbortSignal,
  variables: Readonly<Record<string, string | undefined>> = {},
  onSpawn?: (pid: number | undefined) => void,
): Promise<Result<string, string>> {
  const child = spawn(command, {
    shell: true,
    detached: true,
    stdio: ["ignore", "pipe", "pipe"],
    env: { ...process.env, ...variables },
  });
  onSpawn?.(child.pid);
  const streams = [child.stdout, child.stderr];
  let [stdout, tail] = ["", ""];

  return new Promise((resolve) => {
    const finish = (result: Result<string, string>): void => {
      clearTimeout(timer);
      signal.removeEventListener("abort", onTimeout);
      resolve(result);
    };
    const kill = (error: string): void => {
      if (child.pid) killProcessGroup(child.pid, "SIGKILL");
      for (const stream of streams) stream.destroy();
      finish(fail(error));
    };
    const onTimeout = (): void => kill(TIMED_OUT);
    const timer = setTimeout(onTimeout, USER_COMMAND_TIMEOUT_MS);
    signal.addEventListener("abort", onTimeout);

    for (const stream of streams) {
      stream.on("data", (chunk) => {
        tail = `${tail}${chunk}`.slice(-TAIL_LENGTH_MAX);
      });
    }
    child.stdout.on("data", (chunk) => {
      stdout += chunk;
      if (stdout.length > STDOUT_LENGTH_MAX) kill("printed more than 64 MiB");
    });
    child.on("error", ({ message }) => finish(fail(`did not start: ${message}`)));
    child.on("close", (code, name) => {
      const line = pickErrorLine(tail.split("\n"));
      finish(code === 0 ? ok(stdout) : fail(`exited with ${code ?? name}${line && `: ${line}`}`));
    });
  });
}
