/**
 * Asks systemd for the control group that holds all tasks of this user: a scope with delegation.
 * The agent's own unit cannot be that group. A group that hands controllers down takes no process,
 * so systemd could not start the unit again while a task lives. The scope ends with its last
 * process.
 */
import { spawn, spawnSync } from "node:child_process";
import type { Socket } from "node:net";
import { basename } from "node:path";
import { SHUTDOWN_UNIT_NAME } from "@skein/common/system/install/systemd-units";
import { AGENT_CGROUP, findCgroupDirectory } from "@skein/common/system/process/cgroups";

/** Pause between checks that systemd has started the scope of the tasks. */
const SCOPE_POLL_MS = 20;
/** Attempts to start or join the tasks' scope, with backoff: another node may be starting it. */
const SCOPE_TRIES_MAX = 7;
/** Longest wait for systemd to respond, or to start the scope of the tasks. */
export const SYSTEMD_TIMEOUT_MS = 10_000;

const SCOPE = "skein-tasks.scope";
const SYSTEMD = [
  "org.freedesktop.systemd1",
  "/org/freedesktop/systemd1",
  "org.freedesktop.systemd1.Manager",
];

/** Returns the scope's folder. `own` is this process's group. Throws with systemd's error. */
export function openSystemdTaskScope(own: string): string {
  // A user can move processes only within their own systemd instance. A login is outside it.
  const canMoveTasks = process.getuid?.() === 0 || own.includes("/user@");
  const pid = canMoveTasks ? startHolder() : process.pid;
  let failure: string | undefined;
  // Other nodes of this machine may start or leave the scope at the same moment.
  for (let tries = 0; tries < SCOPE_TRIES_MAX; tries += 1) {
    failure = startScope(pid, basename(own));
    if (failure === undefined || attach(pid) === undefined) return awaitScope(pid);
    block(SCOPE_POLL_MS * 2 ** tries);
  }
  throw new Error(`systemd did not start ${SCOPE}: ${failure}`);
}

/** Keeps the scope alive while there is no task. It ends when this process closes the pipe. */
function startHolder(): number {
  const holder = spawn("/bin/sh", ["-c", "read -r end", "skein-scope"], {
    cwd: "/",
    detached: true,
    stdio: ["pipe", "ignore", "ignore"],
  });
  holder.on("error", () => undefined).unref();
  if (holder.pid === undefined) throw new Error("cannot start /bin/sh");
  // The pipe to a child is a socket.
  (holder.stdin as Socket).unref();
  return holder.pid;
}

function startScope(pid: number, ownUnit: string): string | undefined {
  const properties = [
    ["Description", "s", "Tasks of Skein"],
    ["PIDs", "au", "1", String(pid)],
    ["Delegate", "b", "true"],
    ["TasksMax", "t", String(2n ** 64n - 1n)],
    ["CollectMode", "s", "inactive-or-failed"],
    // At shutdown the agent stops first, or it would replace the tasks that systemd stops.
    ...(ownUnit.endsWith(".service") ? [["Before", "as", "2", ownUnit, SHUTDOWN_UNIT_NAME]] : []),
  ];
  const values = [SCOPE, "fail", String(properties.length), ...properties.flat(), "0"];
  return callSystemd(["StartTransientUnit", "ssa(sv)a(sa(sv))", ...values]);
}

function attach(pid: number): string | undefined {
  return callSystemd([
    "AttachProcessesToUnit",
    "ssau",
    SCOPE,
    `/${AGENT_CGROUP}`,
    "1",
    String(pid),
  ]);
}

/** Returns why the call failed, if it did. */
function callSystemd(args: readonly string[]): string | undefined {
  const bus = process.getuid?.() === 0 ? "--system" : "--user";
  const { status, error, stderr } = spawnSync("busctl", [bus, "call", ...SYSTEMD, ...args], {
    encoding: "utf8",
    timeout: SYSTEMD_TIMEOUT_MS,
  });
  if (error !== undefined) throw new Error(`cannot call systemd: ${error.message}`);
  return status === 0 ? undefined : stderr.trim();
}

/** systemd responds first and moves the process later. */
function awaitScope(pid: number): string {
  for (let waited = 0; waited < SYSTEMD_TIMEOUT_MS; waited += SCOPE_POLL_MS) {
    const folder = findCgroupDirectory("", `/proc/${pid}`);
    if (folder !== undefined && basename(folder) === SCOPE) return folder;
    block(SCOPE_POLL_MS);
  }
  throw new Error(`systemd did not start ${SCOPE} in time`);
}

/** Blocks the thread. Used only at startup, when the agent must learn its limits first anyway. */
function block(milliseconds: number): void {
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, milliseconds);
}
