/**
 * Builds the command that runs a program with a task's user, directory, environment and namespaces.
 * It is used for the task's own program, for health checks and for `docker exec`.
 *
 * Invariants:
 *   N1. Helpers that run with the worker's privileges (a shell, nsenter) read nothing that the
 *       task could have written. Variables that point the loader or the C library at files are set
 *       after them.
 */

import { execFile } from "node:child_process";
import { readFileSync, readlinkSync } from "node:fs";
import { join } from "node:path";
import { isLoaderVariable } from "@skein/common/model/system-variables";
import { fail, ok, type Result } from "@skein/common/result";
import { findHostTool } from "@skein/common/system/process/host-tool";
import { CONTAINER_PID_FILE } from "../container/container.ts";
import { buildCrunExecCommand } from "../container/container-exec.ts";
import type { RunSpec } from "../engine.ts";
import { buildOomScoreCommands } from "../limits/priority.ts";
import { buildCgroupJoinCommands, buildExecUlimitCommands } from "../limits/ulimits.ts";
import { HELPER_FAILED_TRAP } from "../node-failure.ts";
import { shellQuote } from "../shell-quote.ts";
import { CONTAINER_DIRECTORY } from "../task-files.ts";
import { buildFindExecutableScript } from "./find-program.ts";
import type { LaunchSpec, NsenterCommand, SpawnCommand } from "./launch-spec.ts";
import { preserveEnvThroughShell } from "./preserve-env.ts";
import { describeSystemError, getSearchPath, type ResolvedProgram } from "./resolve.ts";

export function buildSpawnCommand(
  launch: LaunchSpec,
  nsenter: NsenterCommand | undefined,
): SpawnCommand {
  if (nsenter?.container !== undefined) {
    return buildCrunExecCommand(launch, { ...nsenter, container: nsenter.container });
  }
  const { program, args, directory, env, user } = launch;
  const setup = [
    ...buildOomScoreCommands(launch.oomScoreAdj),
    ...buildExecUlimitCommands(launch.ulimits),
  ];
  const prefix = buildPrivilegedPrefix(launch, nsenter);
  if (prefix.length === 0) {
    const owner = user === undefined ? {} : { uid: user.uid, gid: user.gid };
    if (setup.length === 0)
      return { file: program, args, options: { cwd: directory, env, ...owner } };
    const { env: safeEnv, prefix: restore } = preserveEnvThroughShell(env);
    const shell = ["-c", [...setup, 'exec "$@"'].join("; "), "sh", ...restore, program, ...args];
    return { file: "/bin/sh", args: shell, options: { cwd: directory, env: safeEnv, ...owner } };
  }
  const { become = [] } = nsenter ?? {};
  const [file = "", ...prefixArgs] = prefix;
  const preserved = preserveEnvThroughShell(env);
  const late = Object.entries(preserved.env).filter(([name]) => isLoaderVariable(name));
  const early = Object.entries(preserved.env).filter(([name]) => !isLoaderVariable(name));
  const script = [
    ...setup,
    ...late.map(([name, value]) => `export ${name}=${shellQuote(value)}`),
    // Close the namespace descriptors, which the task must not inherit.
    "exec 5<&- 6<&- 7<&- 8<&-",
    `cd ${shellQuote(directory)} || exit 126`,
    'exec "$@"',
  ].join("; ");
  return {
    file,
    args: [
      ...prefixArgs,
      "/bin/sh",
      "-c",
      script,
      "sh",
      ...become,
      ...preserved.prefix,
      program,
      ...args,
    ],
    options: { cwd: "/", env: Object.fromEntries(early) },
  };
}

/** The helpers that enter the task's cgroups and namespaces, and then switch to its user (N1). */
function buildPrivilegedPrefix(
  { user, rights = [], cgroups }: LaunchSpec,
  nsenter: NsenterCommand | undefined,
): readonly string[] {
  const commands = buildCgroupJoinCommands(cgroups);
  const enter =
    commands.length === 0
      ? []
      : ["/bin/sh", "-c", [HELPER_FAILED_TRAP, ...commands, 'exec "$@"'].join("; "), "sh"];
  // A worker without root has only its own user, which its user namespace maps to root.
  const isOwner = user !== undefined && rights.length === 0 && process.getuid?.() === 0;
  if (nsenter !== undefined) {
    const owner = isOwner ? [`--setgid=${user.gid}`, `--setuid=${user.uid}`] : [];
    return [...enter, ...nsenter.command, ...owner, "--", ...rights];
  }
  // Without a helper, `spawn` switches the user.
  if (!isOwner || enter.length === 0) return [...enter, ...rights];
  const ids = [`--reuid=${user.uid}`, `--regid=${user.gid}`, "--clear-groups"];
  return [...enter, findHostTool("setpriv"), ...ids, "--"];
}

/** `directory` is the task's directory. Returns undefined if the container has not started. */
export function buildContainerNsenter(directory: string): NsenterCommand | undefined {
  const container = join(directory, CONTAINER_DIRECTORY);
  try {
    const pid = Number(readFileSync(join(container, CONTAINER_PID_FILE), "utf8"));
    const preserve = process.getuid?.() === 0 ? [] : ["--preserve-credentials"];
    const command = [findHostTool("nsenter"), ...preserve, ...buildNsenterOptions(pid)];
    return { command, become: [], container };
  } catch {
    return undefined;
  }
}

/** Like `resolveProgram`, but looks inside the namespaces and as the task's user. */
export function findExecutableInNamespaces(
  { argv, env, directory = "/" }: Pick<RunSpec, "argv" | "env" | "directory">,
  user: LaunchSpec["user"],
  nsenter: NsenterCommand,
): Promise<Result<ResolvedProgram, string>> {
  const script = buildFindExecutableScript({
    directory,
    name: argv[0] ?? "",
    path: getSearchPath(env),
  });
  const launch = { program: "/bin/sh", args: ["-c", script], directory: "/", env, user };
  const { file, args, options } = buildSpawnCommand(launch, nsenter);
  return new Promise((done) => {
    execFile(file, args, options, (error, out, err) => {
      if (error === null) return done(ok({ program: out.slice(0, -1), directory }));
      done(fail(err.trim() || describeSystemError(error)));
    });
  });
}

/** Options of `nsenter`, by the kernel's name of the namespace. */
const OPTIONS = { user: "--user", mnt: "--mount", net: "--net", ipc: "--ipc" } as const;
type NamespaceKind = keyof typeof OPTIONS;
const KINDS = Object.keys(OPTIONS) as readonly NamespaceKind[];

/** Namespaces of a process that are not this process's own, as options of `nsenter`. */
export function buildNsenterOptions(pid: number): readonly string[] {
  const own = (kind: NamespaceKind): string => readlinkSync(`/proc/self/ns/${kind}`);
  try {
    const others = KINDS.filter((kind) => readlinkSync(`/proc/${pid}/ns/${kind}`) !== own(kind));
    return others.map((kind) => `${OPTIONS[kind]}=/proc/${pid}/ns/${kind}`);
  } catch {
    return []; // The process has ended. A command that is started in it reports that.
  }
}
