/** Starts and removes the unit of an installed node. Everything here throws with a reason. */
import { spawnSync } from "node:child_process";
import { chmodSync, mkdirSync, rmSync } from "node:fs";
import { userInfo } from "node:os";
import { dirname } from "node:path";
import { replaceFile } from "@skein/common/system/fs/replace-file";
import { isSystemdLingerEnabled } from "@skein/common/system/process/systemd";
import { isSystemWideInstall, SYSTEMD_UNIT_NAME } from "./paths.ts";

/** Without lingering, a user's node would stop at logout and would not start at boot. */
export function ensureLingering(): void {
  if (isSystemWideInstall() || isSystemdLingerEnabled()) return;
  if (spawnSync("loginctl", ["--no-ask-password", "enable-linger"]).status === 0) return;
  const remedy = `sudo loginctl enable-linger ${userInfo().username}`;
  throw new Error(`the node would stop when you log out\nRun: ${remedy}`);
}

export function startSystemdUnit(path: string, text: string): void {
  mkdirSync(dirname(path), { recursive: true });
  replaceFile(path, text);
  chmodSync(path, 0o644);
  systemctl("enable", SYSTEMD_UNIT_NAME);
  systemctl("restart", SYSTEMD_UNIT_NAME);
}

export function resumeSystemdUnit(): void {
  systemctl("start", SYSTEMD_UNIT_NAME);
}

export function removeSystemdUnit(path: string): void {
  systemctl("disable", "--now", SYSTEMD_UNIT_NAME);
  rmSync(path, { force: true });
  systemctl("daemon-reload");
}

export function getJournalCommand(): string {
  return `journalctl ${isSystemWideInstall() ? "" : "--user "}-u skein`;
}

function systemctl(...args: readonly string[]): void {
  const all = isSystemWideInstall() ? args : ["--user", ...args];
  // XDG_RUNTIME_DIR is missing after su or sudo.
  const env = { XDG_RUNTIME_DIR: `/run/user/${process.getuid?.()}`, ...process.env };
  const { status, error, stderr } = spawnSync("systemctl", all, { env, encoding: "utf8" });
  if (status === 0) return;
  throw new Error(`systemctl ${all.join(" ")}: ${error?.message ?? stderr.trim()}`);
}
