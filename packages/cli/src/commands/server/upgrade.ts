/** `skein upgrade`: sends a version to each machine in turn, and stops at the first failure. */

import { readFileSync, statSync } from "node:fs";
import { Readable } from "node:stream";
import { setTimeout as sleep } from "node:timers/promises";
import { SELF_NODE_ID } from "@skein/common/api/machine-info";
import { PACKAGE_BYTES_MAX, UPGRADE_READY_MS } from "@skein/common/limits";
import {
  createPackageTarball,
  readPackageTarball,
} from "@skein/common/system/install/package-tarball";
import {
  findPackageRoot,
  readPackageDirectory,
  type SkeinPackage,
} from "@skein/common/system/install/program-package";
import { pollUntil } from "@skein/common/system/poll";
import * as v from "valibot";
import type { ApiClient } from "../../api/client.ts";
import { escapeLine } from "../../output/terminal.ts";
import { plural } from "../../output/text.ts";
import { MACHINE_POLL_MS } from "../../server/limits.ts";
import { fetchMachineReport, type ListedMachine, listMachines } from "../../server/machines.ts";
import { findInstallation } from "../../server/paths.ts";
import { findRestartBlocker, planUpgrade } from "../../server/upgrade-plan.ts";
import type { SkeinCommand } from "../shared/command.ts";
import { collectValues, parseDurationFlag } from "../shared/flag-parsers.ts";
import { connectApi, toCommandError } from "../shared/requests.ts";
import type { GlobalFlags } from "../shared/target.ts";
import { CommandError, orFail, print, printJson, printNotice } from "../shared/target.ts";

/** `skein upgrade` waits this much beyond its timeout, for a node to stop twice and come back. */
const UPGRADE_RETURN_MS = 180_000;

/** A node of 0.17.0 sends no warnings. */
const acceptedSchema = v.object({
  build: v.string(),
  warnings: v.optional(v.array(v.string()), []),
});

interface UpgradeFlags extends GlobalFlags {
  readonly node?: readonly string[];
  readonly rollback?: boolean;
  readonly timeout?: number;
}

interface Rollout {
  readonly api: ApiClient;
  readonly tarball: Buffer;
  readonly withinMs: number;
}

export function addUpgradeCommand(program: SkeinCommand): void {
  program
    .command("upgrade")
    .argument(
      "[package]",
      "Tarball or directory of the new version (default: this command's version)",
    )
    .description("Upgrade Skein on the cluster's servers")
    .option("--node <node>", "Upgrade only this node (repeatable)", collectValues)
    .option("--rollback", "Roll back to the previously installed version")
    .option(
      "--timeout <duration>",
      "Roll back a node that is not ready within this time (default: 45s)",
      parseDurationFlag,
    )
    .examples("skein upgrade skein-X.Y.Z.tgz", "skein upgrade --rollback")
    .run(upgrade);
}

async function upgrade(given: string | undefined, flags: UpgradeFlags): Promise<void> {
  const path = flags.rollback === true ? previousVersion(given) : (given ?? findPackageRoot());
  const program = await readProgram(path).catch((error: Error) => {
    throw new CommandError(`Cannot upgrade to ${path}: ${error.message}`);
  });
  const { build } = program;
  const what = `upgrade to ${build}`;
  const api = await connectApi(flags, what);
  const machines = orFail(await listMachines(api), what);
  const due = orFail(planUpgrade(machines, build, flags.node ?? []), what);
  if (machines[0]?.id === SELF_NODE_ID)
    printNotice("A worker upgrades only itself. Run this on a manager to upgrade all nodes.");
  const withinMs = flags.timeout ?? UPGRADE_READY_MS;
  const rollout = { api, tarball: await createPackageTarball(program), withinMs };
  for (const [at, machine] of due.entries()) {
    printNotice(`Upgrading ${escapeLine(machine.name)} (${at + 1} of ${due.length})`);
    await waitUntilSafe(rollout, machine);
    await upgradeMachine(rollout, machine);
  }
  if (flags.json === true) return printJson({ build, upgraded: due.map(({ name }) => name) });
  if (due.length === 0) return print(`Nothing to do: ${build} is already running.`);
  print(`Upgraded ${plural(due.length, "machine")} to ${build}.`);
}

function previousVersion(given: string | undefined): string {
  if (given !== undefined)
    throw new CommandError("Cannot upgrade: a package and --rollback cannot be used together");
  const installation = findInstallation();
  const build = installation.linked("previous");
  if (build !== undefined) return installation.versionPath(build);
  throw new CommandError(
    "Cannot roll back: no previous version is installed here\nRun: skein upgrade PACKAGE",
  );
}

async function readProgram(path: string): Promise<SkeinPackage> {
  const found = statSync(path, { throwIfNoEntry: false });
  if (found === undefined) throw new Error("no such file\nCreate a package with npm pack.");
  if (found.isDirectory()) return readPackageDirectory(path);
  if (!found.isFile() || found.size > PACKAGE_BYTES_MAX) {
    throw new Error(`expected a file of at most ${PACKAGE_BYTES_MAX} bytes`);
  }
  return readPackageTarball(readFileSync(path));
}

async function waitUntilSafe({ api }: Rollout, machine: ListedMachine): Promise<void> {
  const findBlocker = async () => {
    const machines = await listMachines(api);
    return machines.ok ? findRestartBlocker(machine, machines.value) : machines.error;
  };
  const reason = await pollUntil(findBlocker, {
    timeoutMs: UPGRADE_READY_MS,
    intervalMs: MACHINE_POLL_MS,
    isDone: (blocker) => blocker === undefined,
  });
  if (reason === undefined) return;
  throw new CommandError(`Cannot upgrade ${machine.name}: ${reason}\nRun: skein status`);
}

async function upgradeMachine(
  { api, tarball, withinMs }: Rollout,
  { id, name }: ListedMachine,
): Promise<void> {
  const sent = await api.upload(`/skein/v1/machines/${id}/upgrade?within=${withinMs}`, {
    type: "application/gzip",
    bytes: tarball.length,
    content: () => Readable.from([tarball]),
  });
  if (!sent.ok) throw toCommandError(sent.error, `upgrade ${name}`);
  const { build: to, warnings } = v.parse(acceptedSchema, sent.value);
  for (const warning of warnings) printNotice(escapeLine(`Warning: ${name}: ${warning}`));
  const remedy = "Check its log: journalctl -u skein";
  const deadline = performance.now() + withinMs + UPGRADE_RETURN_MS;
  while (performance.now() < deadline) {
    await sleep(MACHINE_POLL_MS);
    const info = await fetchMachineReport(api, id);
    if (!info.ok || info.value.upgrade?.to !== to) continue;
    const { state, reason } = info.value.upgrade;
    if (state === "done") return;
    if (state === "trying") continue;
    const now = `it runs ${info.value.build}, and the upgrade was stopped`;
    throw new CommandError(`Cannot upgrade ${name}: ${reason}; ${now}\n${remedy}`);
  }
  throw new CommandError(`Cannot upgrade ${name}: the node did not restart in time\n${remedy}`);
}
