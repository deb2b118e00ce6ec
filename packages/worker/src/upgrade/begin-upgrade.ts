/** The worker's part of an upgrade: it stores the new version and starts upgrade-main.ts. */

import { execFile, fork } from "node:child_process";
import { basename, join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { promisify } from "node:util";
import type { UpgradeState } from "@skein/common/api/machine-info";
import { findLockHolder } from "@skein/common/system/fs/lock-file";
import { INSTALLATION_ENV_VARIABLE, Installation } from "@skein/common/system/install/installation";
import { readPackageTarball } from "@skein/common/system/install/package-tarball";
import { findPackageRoot } from "@skein/common/system/install/program-package";
import { updateSystemdUnits } from "@skein/common/system/install/systemd-units";

/** Returns undefined if this worker was started by hand. */
export function findOwnInstallation(): Installation | undefined {
  const directory = process.env[INSTALLATION_ENV_VARIABLE];
  return directory === undefined ? undefined : new Installation(directory);
}

export function readLastUpgrade(installation: Installation): UpgradeState | undefined {
  // Check the lock first: an upgrade writes its result before it releases the lock.
  const isRunning = findLockHolder(installation.directory) !== undefined;
  const last = installation.upgrade();
  if (last?.state !== "trying" || isRunning) return last;
  return { to: last.to, state: "failed", reason: "the upgrade was interrupted" };
}

/**
 * An upgrade is run by the previous version, which does not know this one's units. They are written
 * only once this version is kept, so neither a failure nor a power cut leaves them to the old one.
 */
export async function updateUnitsAfterTrial(installation: Installation): Promise<void> {
  // The upgrade has its own deadline, and counts as failed if its process ends.
  while (readLastUpgrade(installation)?.state === "trying") await sleep(UPGRADE_POLL_MS);

  const isKept = installation.linked("current") === basename(findPackageRoot());
  if (isKept) await updateSystemdUnits(installation);
}

/** Throws with a reason for the user. The node restarts when `proceed` is called. */
export async function beginUpgrade(
  tarball: Buffer,
  withinMs: number,
): Promise<{ readonly build: string; readonly warnings: readonly string[]; proceed(): void }> {
  const installation = findOwnInstallation();
  if (installation === undefined) throw new Error("it was not set up by skein install");
  if (readLastUpgrade(installation)?.state === "trying")
    throw new Error("another upgrade is running");
  const program = await readPackageTarball(tarball);
  await installation.add(program);
  const warnings = await checkLoads(installation.versionPath(program.build));
  const child = fork(
    join(findPackageRoot(), "packages/worker/dist/upgrade.mjs"),
    [installation.directory, program.build, String(withinMs)],
    { cwd: "/", detached: true, execArgv: [] },
  );
  await new Promise((resolve, reject) => {
    child.once("message", resolve).once("error", reject);
    child.once("exit", () => reject(new Error("the upgrade did not start; see the node's log")));
  });
  return {
    build: program.build,
    warnings,
    proceed: () => void (child.connected && child.disconnect()),
  };
}

/** Begins a line of the new version's error output that the user must see. */
export const UPGRADE_WARNING_PREFIX = "Skein warning: ";

/**
 * A version that this machine's Node.js cannot load is refused before anything restarts. Returns
 * the version's warnings.
 */
async function checkLoads(root: string): Promise<readonly string[]> {
  const args = [join(root, "packages/cli/bin/skein-worker"), "--help"];
  const { stderr } = await promisify(execFile)(process.execPath, args, {
    timeout: UPGRADE_STEP_MS,
  }).catch(({ stderr = "" }: { readonly stderr?: string }) => {
    const cause = /^(?:\w*Error|Cannot).*/m.exec(stderr)?.[0] ?? "it gave no reason";
    throw new Error(`the new version does not load: ${cause}`);
  });
  const warnings = stderr.split("\n").filter((line) => line.startsWith(UPGRADE_WARNING_PREFIX));
  return warnings.map((line) => line.slice(UPGRADE_WARNING_PREFIX.length));
}

/** Longest wait for a process to load, answer or end during an upgrade. */
export const UPGRADE_STEP_MS = 30_000;
/** Pause between checks of a node that restarts for an upgrade. */
export const UPGRADE_POLL_MS = 100;
