/**
 * `skein doctor` checks the quorum, managers, logs, disks, nodes, services and machines, and
 * suggests remedies.
 */

import { existsSync, readdirSync, statSync } from "node:fs";
import { join } from "node:path";
import {
  type ClusterProblem,
  type ManagerStatusResponse,
  parseProblemObject,
} from "@skein/common/api/status-response";
import { findShortage } from "@skein/common/disk-policy";
import { hasMessageCode } from "@skein/common/model/message-codes";
import { SHORTAGE_CHECKS } from "@skein/common/model/shortage-checks";
import { measureDiskSpace } from "@skein/common/system/fs/disk-space";
import { ApiClient } from "../../api/client.ts";
import { type LocalClusterNode, toSocketPath } from "../../local/cluster-file.ts";
import { getNodeDirectory } from "../../local/paths.ts";
import { listLiveNodePids } from "../../local/processes.ts";
import { formatSize, plural } from "../../output/text.ts";
import type { SkeinCommand } from "../shared/command.ts";
import {
  checkLocalMachine,
  type DoctorFlags,
  diagnoseMachine,
  diagnoseRemoteCluster,
  findMissingBundles,
  printDiagnosis,
  summarizeQuorum,
} from "./doctor-remote.ts";
import { forceNewCluster } from "./force-new-cluster.ts";
import { applyLocalRemedies } from "./local-remedies.ts";
import { checkNodes } from "./machine-checks.ts";
import {
  findLocalManagers,
  type LocalManagers,
  type ManagerProbe,
  pickBestStatus,
  probeManager,
} from "./manager-probes.ts";

export function addDoctorCommands(program: SkeinCommand): void {
  program
    .subcommand("doctor", "Diagnose problems and suggest fixes")
    .option("--strict", "Exit with 1 if there is any problem, or a check could not run")
    .option(
      "--machine",
      "Check only this machine, also without a cluster. Exit with 1 on a problem",
    )
    .examples(
      "skein doctor",
      "skein doctor --strict",
      "skein doctor --machine",
      "skein doctor --json",
    )
    .run(doctor);
  program
    .subcommand("force-new-cluster [node]", "Recover from a lost quorum with one manager")
    .examples("skein force-new-cluster manager-1")
    .run(forceNewCluster);
}

async function doctor(flags: DoctorFlags): Promise<void> {
  if (flags.machine === true) return diagnoseMachine(flags);
  const local = findLocalManagers(flags);
  if (local === undefined) return diagnoseRemoteCluster(flags);
  const probes = withoutRemovedManagers(
    await Promise.all(local.managers.map((node) => probeManager(local, node))),
  );
  const best = pickBestStatus(probes);
  const quorum = best?.quorum.voters
    ? summarizeQuorum(best, !best.stale)
    : { hasQuorum: false, text: "No manager is responding." };
  const found = [
    ...probes.flatMap((probe) => checkManager(probe, best)),
    ...probes.flatMap(({ status }) => (status === undefined ? [] : findMissingBundles(status))),
    ...probes.flatMap(({ node }) => storageFindings(local, node)),
    ...diskFindings(local),
    ...findRemovedNodes(local, best),
    ...(best?.problems ?? []).filter((problem) => isNotYetReported(local, problem)),
  ];
  const problems = await applyLocalRemedies(local, flags, found, best);
  const api = new ApiClient(local.managers.map((node) => toSocketPath(node.api)));

  // Without a quorum the nodes' states are outdated, and the command must not wait for dead ones.
  const joined = (best?.nodes ?? []).filter(
    ({ id, state }) =>
      quorum.hasQuorum && state === "ready" && !local.file.nodes.some((node) => node.id === id),
  );
  const [own, others] = await Promise.all([checkLocalMachine(local), checkNodes(api, joined)]);
  const machines = {
    findings: [...own.findings, ...others.findings],
    notes: [...own.notes, ...others.notes],
  };
  await printDiagnosis(api, flags, { quorum, problems, machines });
}

/** A removed manager cannot be started again. Only a current status shows that it was removed. */
export function withoutRemovedManagers(probes: readonly ManagerProbe[]): readonly ManagerProbe[] {
  const best = pickBestStatus(probes);
  if (best?.stale !== false) return probes;
  return probes.filter(({ node }) => best.nodes.some(({ id }) => id === node.id));
}

function checkManager(
  { node, isRunning, status }: ManagerProbe,
  best: ManagerStatusResponse | undefined,
): readonly ClusterProblem[] {
  if (status !== undefined && isRunning) return [];
  const [state, remedy] = isRunning
    ? ["running but not responding", `It may be paused or stuck. Run: skein resume ${node.name}`]
    : ["not running", `skein start ${node.name}`];
  const problem = `its process is ${state}${formatSilence(best, node)}`;
  return [{ object: `manager ${node.name}`, problem, remedy }];
}

/** A removed node that still runs gets no work, and cannot report that itself. */
function findRemovedNodes(
  { stateDir, file }: LocalManagers,
  best: ManagerStatusResponse | undefined,
): readonly ClusterProblem[] {
  if (best?.stale !== false) return [];
  const known = best.nodes.map((node) => node.id);
  return file.nodes
    .filter((node) => !known.includes(node.id) && listLiveNodePids(stateDir, node).length > 0)
    .map(({ name }) => ({
      object: `node ${name}`,
      problem: "it was removed from the cluster, but its process is still running",
      remedy: `skein kill ${name}`,
    }));
}

/** The local managers were examined directly. A majority may depend on joined ones too. */
function isNotYetReported({ managers }: LocalManagers, problem: ClusterProblem): boolean {
  const kinds = [
    "disk-failed",
    "process-stalled",
    "no-majority",
    "split-brain",
    "majority-on-one-machine",
    ...SHORTAGE_CHECKS,
  ];
  if (kinds.includes(problem.kind ?? "")) return true;
  if (hasMessageCode({ code: problem.kind, message: problem.problem }, "disk-full")) return true;
  const { type, name } = parseProblemObject(problem.object);
  return (
    type !== "cluster" && !(type === "node" && managers.some((manager) => manager.name === name))
  );
}

function formatSilence(best: ManagerStatusResponse | undefined, node: LocalClusterNode): string {
  const member = best?.members.find((peer) => peer.nodeId === node.id);
  if (member?.silentMs === undefined) return "";
  return `, no contact for ${Math.round(member.silentMs / 1000)} s`;
}

function storageFindings(
  { stateDir }: LocalManagers,
  node: LocalClusterNode,
): readonly ClusterProblem[] {
  const directory = join(getNodeDirectory(stateDir, node.name), "manager");
  const object = `manager ${node.name}`;
  if (!existsSync(join(directory, "raft"))) {
    const remedy = `To rejoin as a new member, run: skein start ${node.name}`;
    return [{ object, problem: "its Raft log is missing", remedy }];
  }
  const aside = readdirSync(directory).filter((name) => name.startsWith("raft.lost-"));
  if (aside.length === 0) return [];
  const bytes = aside.reduce((sum, name) => sum + measureDirectory(join(directory, name)), 0);
  const problem = `${plural(aside.length, "discarded Raft log")} on disk (${formatSize(bytes)})`;
  const remedy = `The cluster does not use them. Move ${directory}/raft.lost-* elsewhere.`;
  return [{ object, problem, remedy }];
}

function diskFindings({ stateDir }: LocalManagers): readonly ClusterProblem[] {
  const space = measureDiskSpace(stateDir);
  const shortage = findShortage(space, {});
  if (shortage === undefined) return [];
  const free = shortage.bytes > 0 ? formatSize(space.freeBytes) : plural(space.freeFiles, "inode");
  const problem = `only ${free} free; managers cannot write their logs to a full disk`;
  return [{ object: stateDir, problem, remedy: "Free some disk space." }];
}

function measureDirectory(directory: string): number {
  return readdirSync(directory).reduce(
    (sum, name) => sum + statSync(join(directory, name)).size,
    0,
  );
}
