/** Runs one health check in its own process group, which is killed on timeout. */

import { type ChildProcess, spawn } from "node:child_process";
import { constants } from "node:os";
import type { Clock } from "@skein/common/io/clock";
import { toOneLine } from "@skein/common/mask-values";
import { type CodedResult, ok } from "@skein/common/result";
import { killProcessGroup } from "@skein/common/system/process/kill";
import { resolveContainerCommand } from "./container/container-command.ts";
import type { HealthCheckResult, HealthCheckSpec } from "./engine.ts";
import { HELPER_FAILED_LINE, isNodeError } from "./node-failure.ts";
import { buildSpawnCommand } from "./process/launch.ts";
import type { LaunchSpec, NsenterCommand } from "./process/launch-spec.ts";
import { buildSetprivCommand } from "./process/privileges.ts";
import { describeSystemError } from "./process/resolve.ts";
import { readProcessTree, signalProcess } from "./process/stat.ts";
import { buildUserEnv, resolveHostUser } from "./process/user.ts";

/** Bytes kept of a check's output: enough for a line of `service ps`. */
const HEALTH_OUTPUT_BYTES_MAX = 512;
/** Bytes of a check's output that `docker inspect` shows, as in Docker. */
const HEALTH_LOG_BYTES_MAX = 4096;
/** Docker's exit code of a check that timed out or could not start. */
const NO_EXIT_CODE = -1;

interface CheckEnd {
  readonly exitCode: number;
  readonly reason: string;
  readonly output?: string;
  readonly skipped?: boolean;
}

/** The result of a check that the node could not run. */
export function skipHealthCheck(reason: string, clock: Pick<Clock, "wall">): HealthCheckResult {
  const output = `the node could not run the check: ${reason}`;
  const at = clock.wall();
  const log = { startedAt: at, endedAt: at, exitCode: NO_EXIT_CODE, output };
  return { healthy: false, skipped: true, output, log };
}

/** Keeps both ends: Node.js prints its error before the stack trace, and Python after it. */
function summarizeOutput(output: string): string {
  const line = toOneLine(output);
  if (line.length <= HEALTH_OUTPUT_BYTES_MAX) return line;

  const half = HEALTH_OUTPUT_BYTES_MAX / 2;
  return `${line.slice(0, half)}…${line.slice(1 - half)}`;
}

export async function runHealthCheck(
  spec: HealthCheckSpec,
  clock: Clock,
  entrance: NsenterCommand | undefined,
): Promise<HealthCheckResult> {
  const startedAt = clock.wall();
  const { exitCode, reason, output = "", skipped } = await run(spec, clock, entrance);
  const line = summarizeOutput(output);
  if (skipped === true) return skipHealthCheck(line || reason, clock);
  const logged = exitCode === NO_EXIT_CODE ? `${reason}${output && `: ${output}`}` : output;
  const log = { startedAt, endedAt: clock.wall(), exitCode, output: logged };
  return { healthy: exitCode === 0, output: line === "" ? reason : line, log };
}

async function run(
  spec: HealthCheckSpec,
  clock: Clock,
  entrance: NsenterCommand | undefined,
): Promise<CheckEnd> {
  try {
    const launch =
      entrance?.container === undefined
        ? await resolveOnHost(spec)
        : resolveContainerCommand(
            { argv: spec.argv },
            { ...entrance, container: entrance.container },
          );
    if (!launch.ok) {
      const skipped = launch.code === "not-running";
      return { exitCode: NO_EXIT_CODE, reason: launch.error, skipped };
    }
    const { oomScoreAdj, ulimits, cgroups } = spec;
    const command = buildSpawnCommand({ ...launch.value, oomScoreAdj, ulimits, cgroups }, entrance);
    const child = spawn(command.file, command.args, {
      ...command.options,
      detached: true,
      stdio: ["ignore", "pipe", "pipe"],
    });
    return await waitForExit(child, spec.timeoutMs, clock);
  } catch (error) {
    return toStartError(error);
  }
}

function toStartError(error: unknown): CheckEnd {
  return {
    exitCode: NO_EXIT_CODE,
    reason: describeSystemError(error),
    skipped: isNodeError(error),
  };
}

async function resolveOnHost(spec: HealthCheckSpec): Promise<CodedResult<LaunchSpec, never>> {
  const user = spec.user === undefined ? undefined : await resolveHostUser(spec.user);
  if (user?.ok === false) return user;
  const rights = await buildSetprivCommand(spec, user?.value);
  if (!rights.ok) return rights;
  const [program = "", ...args] = spec.argv;
  const { directory = "/" } = spec;
  const env = { ...buildUserEnv(user?.value), ...spec.env };
  return ok({ program, args, env, directory, user: user?.value, rights: rights.value });
}

function waitForExit(child: ChildProcess, timeoutMs: number, clock: Clock): Promise<CheckEnd> {
  return new Promise((done) => {
    let output = Buffer.alloc(0);
    const capture = (chunk: Buffer): void => {
      const size = Math.min(output.length + chunk.length, HEALTH_LOG_BYTES_MAX);
      if (size > output.length) output = Buffer.concat([output, chunk], size);
    };
    child.stdout?.on("data", capture);
    child.stderr?.on("data", capture);
    const finish = (exitCode: number, reason: string): void => {
      timer.cancel();
      const text = output.toString("utf8");
      const skipped = exitCode !== 0 && text.endsWith(`${HELPER_FAILED_LINE}\n`);
      done({ exitCode, reason, output: text, skipped });
    };
    const expire = (): void => {
      if (child.exitCode !== null || child.signalCode !== null) return;
      // In a container the check has a session of its own.
      const tree = child.pid === undefined ? [] : readProcessTree(child.pid);
      for (const member of tree) signalProcess(member, "SIGKILL");
      if (child.pid !== undefined) killProcessGroup(child.pid, "SIGKILL");
      // Do not wait for a process that still holds the pipes open.
      finish(NO_EXIT_CODE, `timed out after ${timeoutMs} ms`);
    };
    // If this process was stalled, its timers fire before it learns of an exit that was in time.
    const timer = clock.after(timeoutMs, () => void setImmediate(expire));
    child.once("error", (error) => {
      timer.cancel();
      done(toStartError(error));
    });
    child.once("exit", (code, signal) => {
      const exitCode = code ?? 128 + constants.signals[signal ?? "SIGKILL"];
      // The pipes may become readable in the same turn of the event loop as the exit.
      setImmediate(() => finish(exitCode, `exit status ${code ?? signal}`));
    });
  });
}
