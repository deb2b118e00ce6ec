/** Runs an installed node without an init system: a shell loop restarts it whenever it exits. */

import { spawnSync } from "node:child_process";
import { chmodSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { SHUTDOWN_SIGNAL, SHUTDOWN_TIMEOUT_MS } from "@skein/common/model/node-shutdown";
import { replaceFile } from "@skein/common/system/fs/replace-file";
import type { Installation, InstallSettings } from "@skein/common/system/install/installation";
import { STOP_TASKS_PATH } from "@skein/common/system/install/systemd-units";
import { pollUntil } from "@skein/common/system/poll";
import { killProcess } from "@skein/common/system/process/kill";
import { isClusterProcess, isPidAlive, waitForProcessExit } from "../local/processes.ts";
import { shellQuote } from "../output/text.ts";
import { MACHINE_POLL_MS } from "./limits.ts";
import { getSupervisorFiles } from "./paths.ts";

/** A worker gets this long to exit when it keeps its tasks. */
const WORKER_STOP_MS = 60_000;

export function getSupervisorLogPath({ dataDir }: InstallSettings): string {
  return join(dataDir, "log");
}

export function writeSupervisorScript(installation: Installation, settings: InstallSettings): void {
  const { script, shutdownScript } = getSupervisorFiles(installation);
  replaceFile(script, renderSupervisorScript(installation, settings));
  replaceFile(shutdownScript, renderShutdownScript(installation, settings));
  for (const path of [script, shutdownScript]) chmodSync(path, 0o755);
}

/** A pid file may be left from an earlier boot, so each process is checked by its command line. */
function renderShutdownScript(installation: Installation, { dataDir }: InstallSettings): string {
  const stop = [
    process.execPath,
    "--",
    join(installation.directory, "current", STOP_TASKS_PATH),
    dataDir,
  ];
  return `#!/bin/sh
# Written by skein install. Without systemd, run it at shutdown, while the network is still up.
runs() { grep -qsF "$2" "/proc/$1/cmdline"; }
loop=$(cat ${shellQuote(getSupervisorFiles(installation).pidFile)} 2>/dev/null)
[ -n "$loop" ] && runs "$loop" ${shellQuote(installation.runFile)} && kill -KILL "$loop"
worker=$(cat ${shellQuote(installation.pidFile)} 2>/dev/null)
ready=${shellQuote(installation.readyFile)}
is_running() { [ -n "$worker" ] && runs "$worker" "$ready"; }
if is_running; then kill -${SHUTDOWN_SIGNAL.slice("SIG".length)} "$worker" || exit; fi
for _ in $(seq ${SHUTDOWN_TIMEOUT_MS / 1000}); do
  # This stops the tasks that no worker has stopped.
  is_running || exec ${stop.map(shellQuote).join(" ")}
  sleep 1
done
echo "The node (pid $worker) is still stopping its tasks" >&2
exit 1
`;
}

function renderSupervisorScript(installation: Installation, settings: InstallSettings): string {
  const { runFile } = installation;
  return `#!/bin/sh
# Written by skein install. Starts the node in the background, and again whenever it ends.
run=${shellQuote(runFile)}
pid=${shellQuote(getSupervisorFiles(installation).pidFile)}
log=${shellQuote(getSupervisorLogPath(settings))}
[ -s "$pid" ] && grep -qsF "$run" "/proc/$(cat "$pid")/cmdline" && exit 0
cd /
setsid sh -c 'while [ -e "$0" ]; do sh "$0"; sleep 1; done' "$run" </dev/null >>"$log" 2>&1 &
echo $! >"$pid"
`;
}

export function findSupervisor(installation: Installation): number | undefined {
  try {
    const pid = Number(readFileSync(getSupervisorFiles(installation).pidFile, "utf8"));
    return isClusterProcess(pid, installation.runFile) ? pid : undefined;
  } catch {
    return undefined;
  }
}

/** Does nothing if it runs already. */
export function startSupervisor(installation: Installation, settings: InstallSettings): void {
  // An old installation lacks the script.
  writeSupervisorScript(installation, settings);
  const { script } = getSupervisorFiles(installation);
  const { status, error, stderr } = spawnSync("/bin/sh", [script], { encoding: "utf8" });
  if (status !== 0) throw new Error(`${script}: ${error?.message ?? stderr.trim()}`);
}

/** Also ends the worker, whose tasks keep running. Returns false if there was no supervisor. */
export async function stopSupervisor(installation: Installation): Promise<boolean> {
  const pid = findSupervisor(installation);
  if (pid === undefined) return false;
  killProcess(pid, "SIGKILL");
  await waitForProcessExit([pid]);
  await endInstalledWorker(installation);
  return true;
}

/** A supervisor or an init system starts it again. */
export async function endInstalledWorker(installation: Installation): Promise<void> {
  const pid = installation.worker();
  if (pid === undefined) return;
  killProcess(pid, "SIGTERM");
  const hasExited = await pollUntil(() => !isPidAlive(pid), {
    timeoutMs: WORKER_STOP_MS,
    intervalMs: MACHINE_POLL_MS,
  });
  if (!hasExited) throw new Error(`the node (pid ${pid}) does not exit`);
}
