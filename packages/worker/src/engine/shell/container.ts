/** Runs a command in a running container with `crun exec`, for `docker exec` and health checks. */
import { randomUUID } from "node:crypto";
import { existsSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { terminalGuard } from "../terminal-guard.ts";
import { CONTAINER } from "./files.ts";
import type { Entrance, Launch, SpawnCommand } from "./launch.ts";
import { otherNamespaces } from "./launch.ts";
import { oomScoreCommands } from "./priority.ts";
import { findTool } from "./tool.ts";

/** All containers use this id, since each has its own `crun` state directory. */
export const CONTAINER_ID = "task";
/** The `crun` state directory, and the file with the pid that holds the container's mounts. */
export const RUN_DIRECTORY = "run";
export const PID_FILE = "pid";

export const CRUN = ["--cgroup-manager=disabled", "--root"];

/** `directory` is the task's directory. */
export function isContainer(directory: string): boolean {
  return existsSync(join(directory, CONTAINER, "config.json"));
}

/** Waits for the container. A task counts as running shortly before `crun` has created it. */
export async function containerMade(directory: string, limitMs: number): Promise<void> {
  const status = statusFile(directory);
  const end = performance.now() + limitMs;
  while (!existsSync(status) && isContainer(directory) && performance.now() < end) await sleep(20);
}

/** The pid of the container's first process. Undefined until `crun` has created it. */
export function containerPid(directory: string): number | undefined {
  try {
    const { pid } = JSON.parse(readFileSync(statusFile(directory), "utf8"));
    return Number.isInteger(pid) && pid > 1 ? pid : undefined;
  } catch {
    return undefined;
  }
}

function statusFile(directory: string): string {
  return join(directory, CONTAINER, RUN_DIRECTORY, CONTAINER_ID, "status");
}

/** `directory` is the task's directory. Returns undefined if the container has not started. */
export function entranceOf(directory: string): Entrance | undefined {
  const container = join(directory, CONTAINER);
  try {
    const pid = Number(readFileSync(join(container, PID_FILE), "utf8"));
    const preserve = process.getuid?.() === 0 ? [] : ["--preserve-credentials"];
    const command = [findTool("nsenter"), ...preserve, ...otherNamespaces(pid)];
    return { command, become: [], container };
  } catch {
    return undefined;
  }
}

/** The command is passed in a file, deleted before it runs, so that `ps` shows no variables. */
const SCRIPT = 'exec 9<"$1" && rm "$1" && shift && exec "$@"';
const TERMINAL_SCRIPT = `${terminalGuard('"$1.pid"')}\n${SCRIPT}`;

export function commandInside(
  { program, args, env, directory, user, terminal, oomScoreAdj }: Launch,
  { command, container }: Entrance & { readonly container: string },
): SpawnCommand {
  const config: unknown = JSON.parse(readFileSync(join(container, "config.json"), "utf8"));
  const its = Object(Reflect.get(Object(config), "process"));
  const own: readonly string[] = Reflect.get(its, "env");
  const merged = new Map(own.map((line) => [line.replace(/=.*/s, ""), line]));
  for (const [name, value] of Object.entries(env)) merged.set(name, `${name}=${value}`);
  const wanted = {
    ...its,
    terminal: terminal === true,
    args: [program, ...args],
    env: [...merged.values()],
    ...(directory === "" ? {} : { cwd: directory }),
    ...(user === undefined ? {} : becoming(user, its)),
  };
  const path = join(container, `exec-${randomUUID()}.json`);
  writeFileSync(path, JSON.stringify(wanted), { mode: 0o600 });
  const run = [...CRUN, join(container, RUN_DIRECTORY), "exec", "--process", "/proc/self/fd/9"];
  const [file = "", ...options] = command;
  const script = [...oomScoreCommands(oomScoreAdj), terminal ? TERMINAL_SCRIPT : SCRIPT];
  const shell = ["--", "/bin/sh", "-c", script.join("\n"), "sh", path];
  const guarded = terminal ? ["--pid-file", `${path}.pid`] : [];
  return {
    file,
    args: [...options, ...shell, findTool("crun"), ...run, ...guarded, CONTAINER_ID],
    options: { cwd: "/", env: { PATH: "/usr/sbin:/usr/bin:/sbin:/bin" } },
  };
}

/** Root gets the container's bounding set of capabilities. Other users get none. */
function becoming({ uid, gid }: { readonly uid: number; readonly gid: number }, its: object) {
  const { bounding } = Object(Reflect.get(its, "capabilities"));
  const has = uid === 0 ? bounding : [];
  return { user: { uid, gid }, capabilities: { bounding, effective: has, permitted: has } };
}
