/** Reads the state of systemd. */
import { execFile } from "node:child_process";
import { existsSync } from "node:fs";
import { userInfo } from "node:os";
import { join } from "node:path";

/** If systemd has not listed its jobs by then, the machine is taken to keep running. */
const SYSTEMD_JOBS_TIMEOUT_MS = 5000;

/** Whether systemd started this machine: the test of sd_booted(3). */
export function hasSystemd(): boolean {
  return existsSync("/run/systemd/system");
}

/** Whether this user's services start at boot and stay after logout. */
export function isSystemdLingerEnabled(): boolean {
  try {
    return existsSync(join("/var/lib/systemd/linger", userInfo().username));
  } catch {
    return false; // A user without a name.
  }
}

/** Whether systemd removes this user's files in memory when the last session ends. */
export function isTmpfsClearedAtLogout(): boolean {
  return process.getuid?.() !== 0 && hasSystemd() && !isSystemdLingerEnabled();
}

/**
 * Whether systemd is shutting down the machine, or this user's services. It sends the same signal
 * then as for a restart of one unit, but has a job queued that starts shutdown.target.
 * `is-system-running` would not do: it can report `starting` for a shutdown during the boot.
 */
export async function isSystemdShuttingDown(): Promise<boolean> {
  const instances = process.getuid?.() === 0 ? ["--system"] : ["--system", "--user"];
  return (await Promise.all(instances.map(hasShutdownJob))).includes(true);
}

function hasShutdownJob(instance: string): Promise<boolean> {
  const args = [instance, "list-jobs", "--no-legend", "--full", "shutdown.target"];
  const env = { ...process.env, SYSTEMD_COLORS: "0" };
  return new Promise((resolve) => {
    execFile("systemctl", args, { env, timeout: SYSTEMD_JOBS_TIMEOUT_MS }, (_error, stdout) =>
      resolve(/\bshutdown\.target\s+start\b/.test(stdout)),
    );
  });
}
