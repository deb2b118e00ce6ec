/** Generates the start script of an installed node, and the systemd unit that runs it. */
import { dirname } from "node:path";
import { SHUTDOWN_TIMEOUT_MS } from "@skein/common/model/node-shutdown";
import type { Installation, InstallSettings } from "@skein/common/system/install/installation";
import { BOOT_ID_FILE, INSTALLATION_ENV_VARIABLE } from "@skein/common/system/install/installation";
import { WORKER_BUNDLE_PATH } from "@skein/common/system/install/program-package";
import { shellQuote } from "../output/text.ts";

export function renderStartScript(installation: Installation, settings: InstallSettings): string {
  const options = [
    ["--state-dir", settings.dataDir],
    ["--api-socket", settings.socket],
    ["--ready-file", installation.readyFile],
    ["--keep-tasks", ...settings.options],
  ].flat();
  const args = options.map(shellQuote).join(" ");
  return `#!/bin/sh
# Written by skein install. Run it at boot, and again whenever it ends.
export ${INSTALLATION_ENV_VARIABLE}=${shellQuote(installation.directory)}
export PATH="$PATH":${shellQuote(dirname(process.execPath))}
echo $$ >${shellQuote(installation.pidFile)}
mkdir -p -m 711 ${shellQuote(dirname(settings.socket))}
version="$${INSTALLATION_ENV_VARIABLE}/trial-$(cat ${BOOT_ID_FILE})"
[ -e "$version" ] || version="$${INSTALLATION_ENV_VARIABLE}/current"
exec ${shellQuote(process.execPath)} "$version/${WORKER_BUNDLE_PATH}" ${args}
`;
}

export function renderSystemdUnit(runFile: string, dataDir: string, isSystem: boolean): string {
  // A user's systemd has no network target. There the node restarts until it has its address.
  const needs = `After=network-online.target dbus.service
Wants=network-online.target
RequiresMountsFor=${quoteForUnit(dataDir)} ${quoteForUnit(runFile)}
`;
  return `# Written by skein install. Change it with: systemctl edit skein
[Unit]
Description=Skein node
StartLimitIntervalSec=0
${isSystem ? needs : ""}
[Service]
ExecStart=/bin/sh ${quoteForUnit(runFile).replaceAll("$", () => "$$")}
SyslogIdentifier=skein
Restart=always
RestartSec=500ms
# Tasks and published ports outlive the agent.
KillMode=process
# For cgroup version 1. With version 2 the tasks live in skein-tasks.scope.
Delegate=yes
TasksMax=infinity
# At a shutdown of the machine, the worker stops the tasks within their grace periods.
TimeoutStopSec=${SHUTDOWN_TIMEOUT_MS / 1000}
LimitNOFILE=65536
# Skein's own processes come before tasks. Tasks do not inherit the score.
CPUWeight=400
${isSystem ? "OOMScoreAdjust=-900\n" : ""}
[Install]
WantedBy=${isSystem ? "multi-user.target" : "default.target"}
`;
}

function quoteForUnit(path: string): string {
  return JSON.stringify(path).replaceAll("%", "%%");
}
