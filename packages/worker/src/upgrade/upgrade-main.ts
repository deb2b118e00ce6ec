/**
 * `upgrade.mjs INSTALLATION BUILD WITHIN_MS` restarts the node in another version, and rolls back
 * if that version does not become ready. This process runs the old version, so the rollback does
 * not depend on the new one.
 */

import { once } from "node:events";
import { join } from "node:path";
import { json } from "node:stream/consumers";
import { setTimeout as sleep } from "node:timers/promises";
import { machineInfoSchema, SELF_NODE_ID } from "@skein/common/api/machine-info";
import { must } from "@skein/common/assert";
import { findLockHolder, lockDirectory } from "@skein/common/system/fs/lock-file";
import { sendHttpRequest } from "@skein/common/system/http/client";
import { Installation } from "@skein/common/system/install/installation";
import { readUnitFiles, restoreSystemdUnits } from "@skein/common/system/install/systemd-units";
import { pollUntil } from "@skein/common/system/poll";
import { killProcess } from "@skein/common/system/process/kill";
import * as v from "valibot";
import { UPGRADE_POLL_MS, UPGRADE_STEP_MS } from "./begin-upgrade.ts";

/** A new version must stay ready this long, so that one that crashes early is rolled back. */
const UPGRADE_STEADY_MS = 2000;

const [directory = "", to = "", withinMs = ""] = process.argv.slice(2);
const installation = new Installation(directory);
const { dataDir, socket } = must(installation.settings(), "the installation's settings");
const from = must(installation.linked("current"), "the current version");

if (lockDirectory(directory).ok) await upgrade();

async function upgrade(): Promise<void> {
  const units = readUnitFiles(installation);
  installation.writeUpgrade({ to, state: "trying" });
  // The worker answers its client, and then closes the channel.
  process.send?.("begun");
  if (process.connected) await once(process, "disconnect");
  const reason = await attempt().catch((error: Error) => error.message);
  installation.endTrials();
  if (reason === undefined) {
    installation.prune();
    return installation.writeUpgrade({ to, state: "done" });
  }

  const fault = await restoreSystemdUnits(installation, units).then(
    () => "",
    (error: Error) => `, and its systemd units were not restored: ${error.message}`,
  );
  await restart();
  installation.writeUpgrade({ to, state: "failed", reason: reason + fault });
}

/** Returns why the new version is rejected, or undefined if it is kept. */
async function attempt(): Promise<string | undefined> {
  installation.link("trial", to);
  await restart();
  const reason = await awaitSteady();
  if (reason !== undefined) return `after ${Number(withinMs) / 1000} s ${reason}`;
  if (from !== to) installation.link("previous", from);
  installation.link("current", to); // I1
  return undefined;
}

/** The init system restarts the worker. The manager must end too, or the worker would adopt it. */
async function restart(): Promise<void> {
  const findManager = (): number | undefined => findLockHolder(join(dataDir, "manager"));
  const manager = findManager();
  await stopProcess(installation.worker(), () => installation.worker());
  await stopProcess(manager, findManager);
}

async function stopProcess(pid: number | undefined, find: () => number | undefined): Promise<void> {
  if (pid === undefined || find() !== pid) return;
  killProcess(pid, "SIGTERM");
  const hasExited = await pollUntil(() => find() !== pid, {
    timeoutMs: UPGRADE_STEP_MS,
    intervalMs: UPGRADE_POLL_MS,
  });
  if (!hasExited) killProcess(pid, "SIGKILL");
}

function awaitSteady(): Promise<string | undefined> {
  const check = async () => {
    const pid = installation.readyWorker();
    const reason = pid === undefined ? "its worker had not started" : await checkReady();
    if (reason !== undefined) return reason;
    await sleep(UPGRADE_STEADY_MS);
    return installation.readyWorker() === pid ? checkReady() : "its worker kept exiting";
  };
  return pollUntil(check, {
    timeoutMs: Number(withinMs),
    intervalMs: UPGRADE_POLL_MS,
    isDone: (reason) => reason === undefined,
  });
}

/** On a manager node the request passes through the manager process, so it tests that too. */
async function checkReady(): Promise<string | undefined> {
  try {
    const path = `/skein/v1/machines/${SELF_NODE_ID}`;
    const signal = AbortSignal.timeout(UPGRADE_STEP_MS);
    const response = await sendHttpRequest({ socketPath: socket, path, signal, agent: false });
    const { build, connected } = v.parse(machineInfoSchema, await json(response));
    if (build !== to) return `it still ran ${build}`;
    return connected ? undefined : "it had no contact with the leader";
  } catch {
    return "its API did not respond";
  }
}
