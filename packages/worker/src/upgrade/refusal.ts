/**
 * Lets this version refuse a node. The installed version runs the upgrade, and asks in two ways:
 *
 * - Before it restarts anything, it runs `skein-worker --help` with the worker's environment. If
 *   that fails, the user sees the first line of the error output that starts with "Cannot".
 * - It starts this version on trial, and goes back if the worker does not stay up. The reason is
 *   then only in the node's log.
 */
import { join } from "node:path";
import type { Log } from "@skein/common/io/log";
import {
  explainRemovedSwitch,
  listReinstallOptions,
  listRemovedSwitches,
  stopsNodeStart,
} from "@skein/common/model/removed-switches";
import { isBelowFloor, OLD_CLUSTER_STEPS } from "@skein/common/model/version-floor";
import type { Installation } from "@skein/common/system/install/installation";
import { CLI_SCRIPT_PATH } from "@skein/common/system/install/program-package";
import { findOwnInstallation, readLastUpgrade } from "./begin-upgrade.ts";
import { checkNodeForUpgrade } from "./node-check.ts";

/** Exits if a running worker loads this version for an upgrade that must not begin. */
export async function maybeRefuseUpgrade(): Promise<void> {
  const installation = findOwnInstallation();
  if (installation === undefined || installation.worker() !== process.ppid) return;
  const reason = explainSkippedRelease(installation) ?? (await checkNodeForUpgrade(installation));
  if (reason === undefined) return;
  process.stderr.write(`Cannot run on this node: ${reason}\n`);
  process.exit(1);
}

/** `current` changes only after a trial, or when a stopped node is installed again. */
function explainSkippedRelease(installation: Installation): string | undefined {
  const installed = installation.linked("current") ?? "";
  if (!isBelowFloor(installed)) return undefined;
  return `${installed} cannot upgrade to this version node by node. ${OLD_CLUSTER_STEPS}`;
}

/** Returns why this worker must not start. Logs the removed switches that it ignores. */
export function findStartRefusal(log: Log): string | undefined {
  const installation = findOwnInstallation();
  const isOnTrial = installation !== undefined && readLastUpgrade(installation)?.state === "trying";
  const skipped = isOnTrial ? explainSkippedRelease(installation) : undefined;
  if (skipped !== undefined) return skipped;
  const isRoot = process.getuid?.() === 0;
  for (const used of listRemovedSwitches({ options: process.argv, env: process.env })) {
    const reason = explainRemovedSwitch(used, explainOptionRemoval(installation));
    if (stopsNodeStart(used, isRoot)) return reason;
    log.write("warn", "an option is ignored", { reason });
  }
  return undefined;
}

/** Names the installed command, because another version refuses to install over a running node. */
function explainOptionRemoval(installation: Installation | undefined): string {
  const settings = installation?.settings();
  if (installation === undefined || settings === undefined)
    return "remove the option from the worker's command line.";
  const skein = join(installation.directory, "current", CLI_SCRIPT_PATH);
  const flags = settings.unit === undefined ? ["--no-service"] : [];
  const command = [skein, "install", ...flags, "--", ...listReinstallOptions(settings.options)];
  return `run this on the node: ${command.map(quoteIfNeeded).join(" ")}`;
}

function quoteIfNeeded(word: string): string {
  return /^[\w./:@=+-]+$/.test(word) ? word : `'${word.replaceAll("'", `'\\''`)}'`;
}
