/** Starts and removes the unit of an installed node. Everything here throws with a reason. */
import { spawnSync } from "node:child_process";
import { existsSync, rmSync } from "node:fs";
import { userInfo } from "node:os";
import { dirname, join } from "node:path";
import type { Installation, InstallSettings } from "@skein/common/system/install/installation";
import {
  SHUTDOWN_UNIT_NAME,
  SYSTEMD_UNIT_NAME,
  systemctl,
  writeSystemdUnits,
} from "@skein/common/system/install/systemd-units";
import { isSystemdLingerEnabled } from "@skein/common/system/process/systemd";
import { isSystemWideInstall } from "./paths.ts";

/** Without lingering, a user's node would stop at logout and would not start at boot. */
export function ensureLingering(): void {
  if (isSystemWideInstall() || isSystemdLingerEnabled()) return;
  if (spawnSync("loginctl", ["--no-ask-password", "enable-linger"]).status === 0) return;
  const remedy = `sudo loginctl enable-linger ${userInfo().username}`;
  throw new Error(`the node would stop when you log out\nRun: ${remedy}`);
}

/** Enables the unit at `path`, and starts the node again. */
export async function startSystemdUnit(
  installation: Installation,
  settings: InstallSettings,
  path: string,
): Promise<void> {
  await writeSystemdUnits(installation, settings, path);
  await systemctl("enable", SYSTEMD_UNIT_NAME);
  // systemd does not sync the link that it has made.
  spawnSync("sync", ["-f", path]);
  await systemctl("restart", SYSTEMD_UNIT_NAME);
}

export async function removeSystemdUnit(path: string): Promise<void> {
  await systemctl("disable", "--now", SYSTEMD_UNIT_NAME);
  const second = join(dirname(path), SHUTDOWN_UNIT_NAME);
  if (existsSync(second)) await systemctl("stop", SHUTDOWN_UNIT_NAME);
  for (const unit of [path, second]) rmSync(unit, { force: true });
  await systemctl("daemon-reload");
}

export function getJournalCommand(): string {
  return `journalctl ${isSystemWideInstall() ? "" : "--user "}-u skein`;
}
