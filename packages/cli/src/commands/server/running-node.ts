/** Starts the installed node, and tells the user how it runs. */
import { existsSync } from "node:fs";
import { delimiter, join } from "node:path";
import { UPGRADE_READY_MS } from "@skein/common/limits";
import { readStartRecord } from "@skein/common/system/config/start-record";
import type { Installation, InstallSettings } from "@skein/common/system/install/installation";
import { SYSTEMD_UNIT_NAME, systemctl } from "@skein/common/system/install/systemd-units";
import { pollUntil } from "@skein/common/system/poll";
import { hasSystemd } from "@skein/common/system/process/systemd";
import { getLogoutWarning } from "../../local/logout.ts";
import { shellQuote } from "../../output/text.ts";
import { MACHINE_POLL_MS } from "../../server/limits.ts";
import { findInstallation, getCommandLinkPath, getSupervisorFiles } from "../../server/paths.ts";
import {
  findSupervisor,
  getSupervisorLogPath,
  startSupervisor,
  stopSupervisor,
} from "../../server/supervisor.ts";
import { getJournalCommand } from "../../server/systemd.ts";
import { printNotice } from "../shared/target.ts";

/** Waits until it is ready. With `isSupervised`, something else starts it. */
export async function startInstalledNode(
  installation: Installation,
  settings: InstallSettings,
  isSupervised: boolean = installation.worker() !== undefined,
): Promise<void> {
  if (settings.unit !== undefined) await systemctl("start", SYSTEMD_UNIT_NAME);
  else if (!isSupervised) startSupervisor(installation, settings);
  const isReady = () => installation.readyWorker() !== undefined;
  if (await pollUntil(isReady, { timeoutMs: UPGRADE_READY_MS, intervalMs: MACHINE_POLL_MS }))
    return;
  const reason = readStartRecord(settings.socket)?.reason;
  if (!isSupervised) await stopSupervisor(installation);
  throw new Error(
    `the node did not start${reason ? `: ${reason}` : ""}\nRun: ${formatLogCommand(settings)}`,
  );
}

export function explainRunningNode(installation: Installation, settings: InstallSettings): void {
  const log = `To see its log, run: ${formatLogCommand(settings)}`;
  if (settings.unit !== undefined)
    return printNotice(`The node is running and starts at boot. ${log}`);
  if (findSupervisor(installation) === undefined) return;
  const skein = formatOwnCommand(installation);
  const cron = `@reboot ${shellQuote(getSupervisorFiles(installation).script)}`;
  const boot = hasSystemd() ? `run: ${skein} install` : `add this line with crontab -e: ${cron}`;
  printNotice(`The node runs in the background. ${log}`);
  printNotice(`To stop it and leave the cluster, run: ${skein} leave`);
  printNotice(`To start it at boot, ${boot}`);
  const logout = getLogoutWarning();
  if (logout !== undefined) printNotice(logout);
}

/** "skein" if the shell finds one that uses this installation, or else the installed command. */
export function formatOwnCommand(installation: Installation): string {
  const directories = (process.env["PATH"] ?? "").split(delimiter);
  const isOnPath = directories.some((directory) => existsSync(join(directory, "skein")));
  const isDefault = findInstallation().directory === installation.directory;
  return isOnPath && isDefault ? "skein" : shellQuote(getCommandLinkPath(installation));
}

function formatLogCommand(settings: InstallSettings): string {
  if (settings.unit !== undefined) return getJournalCommand();
  return `tail ${shellQuote(getSupervisorLogPath(settings))}`;
}
