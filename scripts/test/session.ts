/**
 * Starts each job in a session of its own. Linux shares the CPU between sessions first
 * (autogroups), and every node of a local cluster is a session. A nice value counts only inside
 * one, so a background suite must lower the priority of its whole session.
 */
import { type ChildProcess, type StdioOptions, spawn } from "node:child_process";
import { writeFileSync } from "node:fs";
import { constants } from "node:os";
import { killProcessGroup } from "@skein/common/system/process/kill";

export interface SessionOptions {
  readonly stdio: StdioOptions;
  readonly env: NodeJS.ProcessEnv;
  readonly isBackground: boolean;
}

/** About a tenth of the usual share. With less, a job could starve until it times out. */
const BACKGROUND_NICE = "10";
const running = new Set<ChildProcess>();

// Signals from the terminal do not reach other sessions.
for (const signal of ["SIGINT", "SIGTERM", "SIGHUP"] as const) {
  process.once(signal, () => {
    for (const { pid } of running) killProcessGroup(pid, signal);
    process.exit(128 + constants.signals[signal]);
  });
}

export function startSession(command: readonly string[], options: SessionOptions): ChildProcess {
  const nice = options.isBackground ? ["nice", "-n", BACKGROUND_NICE] : [];
  const [program = "", ...args] = [...nice, ...command];
  // With this variable, every start of Node.js parses all root certificates, which more than
  // doubles its CPU time. In no suite does Node.js connect to a server outside this machine.
  const { NODE_EXTRA_CA_CERTS: _certificates, ...inherited } = options.env;
  // A developer's proxy cannot reach the registries and authorities that tests start.
  const env = { ...inherited, no_proxy: "*" };
  const child = spawn(program, args, { stdio: options.stdio, env, detached: true });
  running.add(child);
  child.once("close", () => running.delete(child));
  if (options.isBackground && child.pid !== undefined) lowerPriority(child.pid);
  return child;
}

function lowerPriority(pid: number): void {
  try {
    writeFileSync(`/proc/${pid}/autogroup`, BACKGROUND_NICE);
  } catch {
    // The kernel has no autogroups, or the process has already exited.
  }
}
