/** Runs a command in a running container with `crun exec`, for `docker exec` and health checks. */

import { randomUUID } from "node:crypto";
import { existsSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { parseAssignments } from "@skein/common/image/config";
import { maybeCreateSecretRoot } from "@skein/common/system/fs/secret-directories";
import { findHostTool } from "@skein/common/system/process/host-tool";
import * as v from "valibot";
import { buildOomScoreCommands } from "../limits/priority.ts";
import { buildCgroupJoinCommands, buildExecUlimitCommands } from "../limits/ulimits.ts";
import { HELPER_FAILED_TRAP } from "../node-failure.ts";
import type { LaunchSpec, NsenterCommand, SpawnCommand } from "../process/launch-spec.ts";
import { CRUN_CONTAINER_ID, CRUN_GLOBAL_ARGS, CRUN_STATE_DIRECTORY } from "./container.ts";
import { buildTerminalGuardScript } from "./terminal-guard.ts";

const configSchema = v.object({
  process: v.looseObject({
    args: v.array(v.string()),
    env: v.array(v.string()),
    cwd: v.string(),
    // Root that gains its capabilities only at execve is not dumpable, or gains none at all.
    capabilities: v.looseObject({ bounding: v.array(v.string()) }),
  }),
});

/** The settings of the container's first process. `container` is the directory of its files. */
export function readContainerProcess(container: string) {
  const text = readFileSync(join(container, "config.json"), "utf8");
  const { process } = v.parse(configSchema, JSON.parse(text));
  return { ...process, env: parseAssignments(process.env) };
}

/**
 * A shell enters the container's limits, and then the mounts in which `crun` runs. The command is
 * passed in a file, deleted before it runs, so that `ps` shows no variables.
 */
export function buildCrunExecCommand(
  launch: LaunchSpec,
  { command, container, secretRoot, secretEnv }: NsenterCommand & { readonly container: string },
): SpawnCommand {
  const { program, args, directory, user, terminal } = launch;
  const base = readContainerProcess(container);
  const wanted = {
    ...base,
    terminal: terminal === true,
    args: [program, ...args],
    env: Object.entries({ ...base.env, ...secretEnv, ...launch.env }).map(
      ([name, value]) => `${name}=${value}`,
    ),
    cwd: directory || base.cwd,
    ...(user && switchUser(user, base.capabilities.bounding)),
  };
  const disk = secretEnv === undefined ? container : undefined;
  const path = writeProcessFile(JSON.stringify(wanted), secretRoot, disk);
  const script = [
    HELPER_FAILED_TRAP,
    ...buildOomScoreCommands(launch.oomScoreAdj),
    ...(terminal ? [buildTerminalGuardScript('"$1.pid"', 'rm -f "$1.pid"')] : []),
    'exec 9<"$1" && rm "$1" && shift || exit 126',
    ...buildCgroupJoinCommands(launch.cgroups),
    ...buildExecUlimitCommands(launch.ulimits),
    'exec "$@"',
  ];
  // `crun` calls mkdir on it. With the dot that fails at once, even on a frozen file system.
  const state = `${join(container, CRUN_STATE_DIRECTORY)}/.`;
  const crun = [
    ...[findHostTool("crun"), ...CRUN_GLOBAL_ARGS, state],
    ...["exec", "--process", "/proc/self/fd/9"],
    ...(terminal ? ["--pid-file", `${path}.pid`] : []),
    CRUN_CONTAINER_ID,
  ];
  // The id makes a terminal's `script` a part of the task. It stops when the task is paused, and
  // must be resumed with it.
  const env = {
    PATH: "/usr/sbin:/usr/bin:/sbin:/bin",
    SKEIN_TASK_ID: base.env["SKEIN_TASK_ID"] ?? "",
  };
  return {
    file: "/bin/sh",
    args: ["-c", script.join("\n"), "sh", path, ...command, "--", ...crun],
    options: { cwd: "/", env },
  };
}

/**
 * Returns the file's path. It is in memory if possible: checks must run whatever the disk does.
 * `disk` is undefined for a text with secrets.
 */
function writeProcessFile(
  text: string,
  memory: string | undefined,
  disk: string | undefined,
): string {
  try {
    if (memory !== undefined && maybeCreateSecretRoot(memory)) return writeNewFile(text, memory);
  } catch (error) {
    if (disk === undefined) throw error;
  }
  if (disk !== undefined) return writeNewFile(text, disk);
  throw new Error(`cannot pass on secret variables: ${memory} belongs to another user; remove it`);
}

function writeNewFile(text: string, directory: string): string {
  const path = join(directory, `exec-${randomUUID()}.json`);
  try {
    writeFileSync(path, text, { mode: 0o600 });
    return path;
  } catch (error) {
    if (existsSync(path)) rmSync(path);
    throw error;
  }
}

/** Root gets the container's bounding set of capabilities. Other users get none. */
function switchUser(
  { uid, gid, groups }: NonNullable<LaunchSpec["user"]>,
  bounding: readonly string[],
) {
  const has = uid === 0 ? bounding : [];
  return {
    user: { uid, gid, ...(groups && { additionalGids: groups }) },
    capabilities: { bounding, effective: has, permitted: has },
  };
}
