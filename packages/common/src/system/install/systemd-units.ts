/** The systemd units of an installed node. `skein install` writes them, and a new version too. */
import { execFile } from "node:child_process";
import { chmodSync, copyFileSync, existsSync, mkdirSync, readFileSync, rmSync } from "node:fs";
import { dirname, join } from "node:path";
import { isDeepStrictEqual, promisify } from "node:util";
import { SHUTDOWN_TIMEOUT_MS } from "../../model/node-shutdown.ts";
import { replaceFile } from "../fs/replace-file.ts";
import type { Installation, InstallSettings } from "./installation.ts";

export const SYSTEMD_UNIT_NAME = "skein.service";
export const SHUTDOWN_UNIT_NAME = "skein-shutdown.service";
/** Below a package's root. */
export const STOP_TASKS_PATH = "packages/worker/dist/stop-tasks.mjs";

const UNIT_NAMES = [SHUTDOWN_UNIT_NAME, SYSTEMD_UNIT_NAME];

const isSystem = (): boolean => process.getuid?.() === 0;

export interface UnitFiles {
  /** The texts by name. An operator may have deleted one. */
  readonly units: Readonly<Record<string, string>>;
  /** The text of `units.json`, which an interrupted write leaves missing. */
  readonly stamp: string | undefined;
}

/** Writes both units. `path` is that of the node's. */
export function writeSystemdUnits(
  installation: Installation,
  settings: InstallSettings,
  path: string,
): Promise<void> {
  const units = renderUnits(installation, settings);
  return writeUnitFiles(installation, path, { units, stamp: JSON.stringify(units) });
}

async function writeUnitFiles(
  installation: Installation,
  path: string,
  { units, stamp }: UnitFiles,
): Promise<void> {
  // Without the stamp, the next start repeats a write that was interrupted.
  rmSync(locateStamp(installation), { force: true });
  mkdirSync(dirname(path), { recursive: true });
  for (const name of UNIT_NAMES) {
    const [file, text] = [join(dirname(path), name), units[name]];
    if (text === undefined) rmSync(file, { force: true });
    else {
      replaceFile(file, text);
      chmodSync(file, 0o644);
    }
  }

  await systemctl("daemon-reload");
  if (SHUTDOWN_UNIT_NAME in units) await systemctl("start", "--no-block", SHUTDOWN_UNIT_NAME);
  if (stamp !== undefined) replaceFile(locateStamp(installation), stamp);
}

/** Returns undefined if the node has no unit. */
export function readUnitFiles(installation: Installation): UnitFiles | undefined {
  const path = installation.settings()?.unit;
  if (path === undefined || !existsSync(path)) return undefined;

  const units: Record<string, string> = {};
  for (const name of UNIT_NAMES) {
    const text = readText(join(dirname(path), name));
    if (text !== undefined) units[name] = text;
  }
  return { units, stamp: readText(locateStamp(installation)) };
}

export async function restoreSystemdUnits(
  installation: Installation,
  files: UnitFiles | undefined,
): Promise<void> {
  const path = installation.settings()?.unit;
  if (path === undefined || files === undefined) return;
  if (!isDeepStrictEqual(files, readUnitFiles(installation)))
    await writeUnitFiles(installation, path, files);
}

/**
 * Writes the units if this version's differ from those that were last written. An operator may have
 * edited the unit itself instead of a drop-in, so a copy is kept.
 */
export async function updateSystemdUnits(installation: Installation): Promise<void> {
  const settings = installation.settings();
  const present = readUnitFiles(installation);
  if (settings?.unit === undefined || present === undefined) return;
  const wanted = renderUnits(installation, settings);
  if (present.stamp === JSON.stringify(wanted)) return;

  if (present.units[SYSTEMD_UNIT_NAME] !== wanted[SYSTEMD_UNIT_NAME]) {
    copyFileSync(settings.unit, join(installation.directory, `${SYSTEMD_UNIT_NAME}.previous`));
  }
  await writeSystemdUnits(installation, settings, settings.unit);
}

/** Throws with systemd's reason. */
export async function systemctl(...args: readonly string[]): Promise<void> {
  const all = isSystem() ? args : ["--user", ...args];
  // XDG_RUNTIME_DIR is missing after su or sudo.
  const env = { XDG_RUNTIME_DIR: `/run/user/${process.getuid?.()}`, ...process.env };
  await promisify(execFile)("systemctl", all, { env }).catch(({ stderr, message }) => {
    throw new Error(`systemctl ${all.join(" ")}: ${stderr?.trim() || message}`);
  });
}

function readText(path: string): string | undefined {
  return existsSync(path) ? readFileSync(path, "utf8") : undefined;
}

function locateStamp({ directory }: Installation): string {
  return join(directory, "units.json");
}

/**
 * No unit may name the scope of the tasks. systemd would load it before it has `Delegate=yes`, give
 * it `OOMPolicy=stop`, and so end all tasks when one runs out of memory.
 */
export function renderUnits({ directory, runFile }: Installation, settings: InstallSettings) {
  // A user's systemd has no such targets. The node waits for its address, and tasks for disks.
  const needs = isSystem()
    ? `After=network-online.target remote-fs.target dbus.service
Wants=network-online.target
RequiresMountsFor=${quoteForUnit(settings.dataDir)} ${quoteForUnit(runFile)}
`
    : "";
  const timeout = `TimeoutStopSec=${SHUTDOWN_TIMEOUT_MS / 1000}`;
  const script = join(directory, "current", STOP_TASKS_PATH);
  const stop = [process.execPath, "--", script, settings.dataDir];
  return {
    [SHUTDOWN_UNIT_NAME]: `# Written by skein install. Change it with: systemctl edit skein-shutdown
[Unit]
Description=Skein tasks at shutdown
# It stops after the node. The scope of the tasks orders itself to stop later still.
Before=${SYSTEMD_UNIT_NAME}
${needs}
[Service]
Type=oneshot
RemainAfterExit=yes
ExecStart=/bin/true
ExecStop=-${formatCommand(stop)}
${timeout}
`,
    [SYSTEMD_UNIT_NAME]: `# Written by skein install. Change it with: systemctl edit skein
[Unit]
Description=Skein node
StartLimitIntervalSec=0
Wants=${SHUTDOWN_UNIT_NAME}
${needs}
[Service]
ExecStart=/bin/sh ${formatCommand([runFile])}
SyslogIdentifier=skein
Restart=always
RestartSec=500ms
# Tasks and published ports outlive the agent.
KillMode=process
# For cgroup version 1. With version 2 the tasks live in skein-tasks.scope.
Delegate=yes
TasksMax=infinity
# At a shutdown of the machine, the worker stops the tasks within their grace periods.
${timeout}
LimitNOFILE=65536
# Skein's own processes come before tasks. Tasks do not inherit the score.
CPUWeight=400
${isSystem() ? "OOMScoreAdjust=-900\n" : ""}
[Install]
WantedBy=${isSystem() ? "multi-user.target" : "default.target"}
`,
  };
}

function formatCommand(words: readonly string[]): string {
  return words
    .map(quoteForUnit)
    .join(" ")
    .replaceAll("$", () => "$$");
}

function quoteForUnit(path: string): string {
  return JSON.stringify(path).replaceAll("%", "%%");
}
