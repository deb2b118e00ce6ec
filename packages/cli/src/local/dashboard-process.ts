/** Runs a local cluster's dashboard server as a separate process, which outlives the nodes. */

import { spawn } from "node:child_process";
import { closeSync, openSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { fail, ok, type Result } from "@skein/common/result";
import { count, type Decoded, decodeWith, text } from "@skein/common/schema";
import { lockDirectory } from "@skein/common/system/fs/lock-file";
import { pollUntil } from "@skein/common/system/poll";
import { killProcess } from "@skein/common/system/process/kill";
import * as v from "valibot";
import { READY_POLL_MS } from "../limits.ts";
import { formatSystemError, makePrivateDirectory } from "./paths.ts";
import { isClusterProcess, waitForProcessExit } from "./processes.ts";
import { buildSelfArguments } from "./self-command.ts";

/** How long to wait for the dashboard's server to listen. It normally takes under a second. */
const DASHBOARD_START_MS = 10_000;

const linksSchema = v.object({
  url: text,
  /** The read-only link. */
  lookUrl: text,
});
export type DashboardLinks = Decoded<typeof linksSchema>;

const recordSchema = v.object({ ...linksSchema.entries, pid: count });
const messageSchema = v.union([linksSchema, v.object({ failed: text })]);

/** This environment variable tells a process that it is the background dashboard server. */
const DASHBOARD_VARIABLE = "SKEIN_DASHBOARD";

export function isDashboardProcess(): boolean {
  return process.env[DASHBOARD_VARIABLE] === "1";
}

/** Returns undefined if no dashboard is running. */
export function findRunningDashboard(stateDir: string): Decoded<typeof recordSchema> | undefined {
  try {
    const record = decodeWith(recordSchema, JSON.parse(readFileSync(recordPath(stateDir), "utf8")));
    return record.ok && isClusterProcess(record.value.pid, stateDir) ? record.value : undefined;
  } catch {
    return undefined;
  }
}

/** Runs `start` in one command at a time. Otherwise two commands would start a server each. */
async function withDashboardLock<T>(
  stateDir: string,
  start: () => Promise<Result<T, string>>,
): Promise<Result<T, string>> {
  const directory = join(stateDir, "dashboard-lock");
  try {
    makePrivateDirectory(directory);
  } catch (error) {
    return fail(formatSystemError(error));
  }
  const lock = await pollUntil(() => lockDirectory(directory), {
    timeoutMs: 3 * DASHBOARD_START_MS,
    intervalMs: READY_POLL_MS,
    isDone: (tried) => tried.ok || tried.error.code !== "locked",
  });
  return lock.ok ? start().finally(() => lock.value.release()) : fail(lock.error.message);
}

/** Returns the links of the running dashboard, and starts one first if there is none. */
export function startDashboard(
  stateDir: string,
  port?: number,
): Promise<Result<DashboardLinks, string>> {
  return withDashboardLock(stateDir, () => findOrSpawnDashboard(stateDir, port));
}

async function findOrSpawnDashboard(
  stateDir: string,
  port?: number,
): Promise<Result<DashboardLinks, string>> {
  const running = findRunningDashboard(stateDir);
  if (running !== undefined) return ok(running);
  const logPath = join(stateDir, "dashboard.log");
  const args = ["dashboard", "--state-dir", stateDir, ...(port ? ["--port", `${port}`] : [])];
  try {
    const log = openSync(logPath, "a", 0o600);
    const child = spawn(process.execPath, buildSelfArguments(args), {
      detached: true,
      stdio: ["ignore", log, log, "ipc"],
      cwd: "/",
      env: { ...process.env, [DASHBOARD_VARIABLE]: "1" },
    });
    closeSync(log);
    const result = await new Promise<Result<DashboardLinks, string>>((resolve) => {
      const see = `see ${logPath}`;
      setTimeout(() => resolve(fail(`it does not respond; ${see}`)), DASHBOARD_START_MS).unref();
      child.on("error", (error) => resolve(fail(error.message)));
      child.on("exit", () => resolve(fail(`it exited during startup; ${see}`)));
      child.on("message", (raw) => {
        const message = decodeWith(messageSchema, raw);
        if (!message.ok) return;
        resolve("failed" in message.value ? fail(message.value.failed) : ok(message.value));
      });
    });
    if (child.connected) child.disconnect();
    child.unref();
    return result;
  } catch (error) {
    return fail(formatSystemError(error));
  }
}

/**
 * Called in the server. Reports the result to the parent, and saves the links for later commands.
 */
export function reportDashboardStart(
  stateDir: string,
  result: Result<DashboardLinks, string>,
): void {
  if (result.ok) {
    const { url, lookUrl } = result.value;
    const record = JSON.stringify({ url, lookUrl, pid: process.pid });
    writeFileSync(recordPath(stateDir), `${record}\n`, { mode: 0o600 });
  }
  const message = result.ok ? result.value : { failed: result.error };
  process.send?.(message, undefined, undefined, () => process.disconnect());
}

export async function stopDashboard(stateDir: string): Promise<void> {
  const running = findRunningDashboard(stateDir);
  if (running !== undefined) {
    killProcess(running.pid, "SIGTERM");
    await waitForProcessExit([running.pid]);
  }
  rmSync(recordPath(stateDir), { force: true });
}

function recordPath(stateDir: string): string {
  return join(stateDir, "dashboard.json");
}
