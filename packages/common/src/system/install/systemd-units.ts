/** The systemd units of an installed node. `skein install` writes them, and a new version too. */
import { execFile } from "node:child_process";
import { chmodSync, copyFileSync, existsSync, mkdirSync, readFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { promisify } from "node:util";
import { SHUTDOWN_TIMEOUT_MS } from "../../model/node-shutdown.ts";
import { replaceFile } from "../fs/replace-file.ts";
import type { Installation, InstallSettings } from "./installation.ts";

export const SYSTEMD_UNIT_NAME = "skein.service";
export const SHUTDOWN_UNIT_NAME = "skein-shutdown.service";
/** Below a package's root. */
export const STOP_TASKS_PATH = "packages/worker/dist/stop-tasks.mjs";

const isSystem = (): boolean => process.getuid?.() === 0;

/** Writes both units. `path` is that of the node's. */
export async function writeSystemdUnits(
  installation: Installation,
  settings: InstallSettings,
  path: string,
): Promise<void> {
  const units = renderUnits(installation, settings);
  mkdirSync(dirname(path), { recursive: true });
  for (const [name, text] of Object.entries(units)) {
    replaceFile(join(dirname(path), name), text);
    chmodSync(join(dirname(path), name), 0o644);
  }
  await systemctl("daemon-reload");
  await systemctl("start", "--no-block", SHUTDOWN_UNIT_NAME);
  replaceFile(locateStamp(installation), JSON.stringify(units));
}

/**
 * Writes the units if this version's differ from those that were last written. An operator may have
 * edited the unit itself instead of a drop-in, so a copy is kept.
 */
export async function updateSystemdUnits(installation: Installation): Promise<void> {
  const settings = installation.settings();
  if (settings?.unit === undefined || !existsSync(settings.unit)) return;
  const stamp = locateStamp(installation);
  const wanted = renderUnits(installation, settings);
  if (existsSync(stamp) && readFileSync(stamp, "utf8") === JSON.stringify(wanted)) return;
  if (readFileSync(settings.unit, "utf8") !== wanted[SYSTEMD_UNIT_NAME])
    copyFileSync(settings.unit, join(installation.directory, `${SYSTEMD_UNIT_NAME}.previous`));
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
  const stop = [process.execPath, join(directory, "current", STOP_TASKS_PATH), settings.dataDir];
  const isIgnored = settings.options.includes("--ignore-system-shutdown");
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
${isIgnored ? "" : `ExecStop=-${formatCommand(stop)}\n`}${timeout}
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
