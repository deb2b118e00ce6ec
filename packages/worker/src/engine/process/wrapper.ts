/**
 * The wrapper is the shell that leads a task's process group. It outlives the agent, so a restarted
 * agent still learns how the task ended. In order, it:
 *
 * 1. Traps the stop signals. It uses a handler, since the command would inherit "ignore".
 * 2. Waits for "go" on descriptor 3. The agent sends it once the process is recorded, so an agent
 *    that dies before that leaves nothing behind.
 * 3. Keeps the shell's own messages ("Terminated") out of the task's output.
 * 4. Runs the command in the foreground.
 * 5. Writes the exit code to descriptor 4 in one write. That needs no rename, no PATH and no access
 *    to the directory, which matters when the task runs as another user.
 */

import { type ChildProcess, spawn } from "node:child_process";
import { TASK_MARKER_FD, TASK_WRAPPER_NAME } from "@skein/common/system/process/task-marks";
import type { TaskFileDescriptors } from "../task-files.ts";
import { buildSpawnCommand } from "./launch.ts";
import type { LaunchSpec, NsenterCommand } from "./launch-spec.ts";
import { preserveEnvThroughShell } from "./preserve-env.ts";

/** The wrapper survives these signals, so they can be sent to its whole process group. */
export const WRAPPER_SIGNALS = ["HUP", "INT", "QUIT", "ABRT", "ALRM", "TERM", "USR1", "USR2"];

function script({ prelude, hasGroup }: WrapperShellOptions): string {
  const mark = hasGroup ? "" : ` ${TASK_MARKER_FD}>&1`;
  return [
    `trap : ${WRAPPER_SIGNALS.join(" ")}`,
    "read -r go <&3 || exit 125",
    ...prelude,
    "exec 3<&- 5>&2 2>/dev/null",
    // Use a subshell, or the redirections would also apply to this shell while it waits.
    `(exec 2>&5 4>&- 5>&-${mark}; exec "$@")`,
    "code=$?",
    'echo "$code" >&4',
    'exit "$code"',
  ].join("; ");
}

export interface WrapperShellOptions extends LaunchSpec {
  readonly descriptors: TaskFileDescriptors;
  /** Shell commands to run before the program starts (ulimits.ts). */
  readonly prelude: readonly string[];
  /** The task will have its own control group. */
  readonly hasGroup: boolean;
  /** How to enter the task's namespaces, which `inherited` holds open as descriptors 5 and up. */
  readonly entrance: NsenterCommand | undefined;
  readonly inherited: readonly number[];
}

/** The child leads its own session and process group. A failure is thrown or emitted as `error`. */
export function spawnWrapperShell(options: WrapperShellOptions): ChildProcess {
  const { descriptors, inherited } = options;
  const { command = [], become = [] } = options.entrance ?? {};
  // Only the program drops root (`become`). `docker exec` enters through the shell's namespaces.
  const { env, prefix: restore } = preserveEnvThroughShell(options.env);
  const task = [...become, ...restore, options.program, ...options.args];
  const shell = { program: "/bin/sh", args: ["-c", script(options), TASK_WRAPPER_NAME, ...task] };
  const nsenter = options.entrance === undefined ? undefined : { command, become: [] };
  const {
    file,
    args,
    options: spawnOptions,
  } = buildSpawnCommand({ ...options, ...shell, env }, nsenter);
  const { stdout, stderr, status, input = "ignore" } = descriptors;
  return spawn(file, args, {
    ...spawnOptions,
    detached: true,
    stdio: [input, stdout, stderr, "pipe", status, ...inherited],
  });
}

/** Lets the command begin, or ends the wrapper without it. */
export function releaseWrapperShell(child: ChildProcess, go: boolean): void {
  const pipe = child.stdio[3];
  if (pipe === null || pipe === undefined || !("end" in pipe)) return;
  pipe.on("error", () => undefined); // EPIPE: the wrapper was killed, which its exit reports.
  if (go) pipe.end("go\n");
  else pipe.end();
}
