/** `skein doctor` for a cluster of machines, through its API. */

import { resolve } from "node:path";
import { SELF_NODE_ID } from "@skein/common/api/machine-info";
import {
  type ClusterProblem,
  isNonManagerStatus,
  type ManagerStatusResponse,
} from "@skein/common/api/status-response";
import { explainEvenManagerCount, quorumSize } from "@skein/common/model/manager-count";
import { WRITES_CHECK } from "@skein/common/model/write-fault";
import type { ApiClient } from "../../api/client.ts";
import { escapeLine } from "../../output/terminal.ts";
import { plural } from "../../output/text.ts";
import { defaultDataDirectory, findInstallation } from "../../server/paths.ts";
import { printProblems } from "../service/last-output.ts";
import { callRoute } from "../shared/requests.ts";
import {
  findLocalCluster,
  type GlobalFlags,
  orFail,
  print,
  printJson,
  printText,
  tryConnectApi,
} from "../shared/target.ts";
import {
  fetchLeaderlessTasks,
  type LeaderlessNode,
  printLeaderlessTasks,
} from "./leaderless-tasks.ts";
import type { LocalCluster } from "./local-remedies.ts";
import {
  checkFutureNode,
  checkNodes,
  checkOwnNodeOr,
  checkThisMachine,
  formatAllClear,
  formatMachineFindings,
  type MachineFindings,
} from "./machine-checks.ts";
import { formatNonManagerStatus, listOwnProblems } from "./non-manager-status.ts";

export interface DoctorFlags extends GlobalFlags {
  readonly strict?: boolean;
  readonly machine?: boolean;
}

/** Without `--strict`, only a severe problem fails it, and only in text output. */
function setDoctorExitCode(
  { strict, json }: DoctorFlags,
  isSevere: boolean,
  hasProblems: boolean,
): void {
  const hasFailed = strict ? isSevere || hasProblems : isSevere && !json;
  if (hasFailed) process.exitCode = 1;
}

export interface Diagnosis {
  readonly quorum: { readonly hasQuorum: boolean; readonly text: string };
  readonly problems: readonly ClusterProblem[];
  readonly machines: MachineFindings;
  readonly withoutLeader?: LeaderlessNode | undefined;
}

export async function printDiagnosis(
  api: ApiClient,
  flags: DoctorFlags,
  { quorum, problems, machines: checked, withoutLeader }: Diagnosis,
): Promise<void> {
  // The cluster's status has some of the nodes' faults too.
  const isNew = ({ object, problem }: ClusterProblem): boolean =>
    !problems.some((known) => known.object === object && known.problem === problem);
  const machines = { ...checked, findings: checked.findings.filter(isNew) };
  const isIncomplete = machines.notes.some(({ check }) => check === "unchecked");
  const findings = [...problems, ...machines.findings];
  const isSevere =
    !quorum.hasQuorum ||
    checked.findings.some(({ check }) => check === WRITES_CHECK) ||
    problems.some(({ kind = "" }) => ["node-copied", "split-brain", "disk-failed"].includes(kind));
  setDoctorExitCode(flags, isSevere, findings.length > 0 || isIncomplete);
  if (flags.json === true)
    return printJson({ quorum, findings, notes: machines.notes, withoutLeader });
  printText(quorum.text);
  await printProblems(api, problems);
  for (const line of formatMachineFindings(machines)) print(line);
  if (findings.length === 0 && quorum.hasQuorum) print(formatAllClear(machines));
  printLeaderlessTasks(withoutLeader);
}

export async function diagnoseRemoteCluster(flags: DoctorFlags): Promise<void> {
  const what = "diagnose the cluster";
  const connected = await tryConnectApi(flags);
  // There is no cluster yet. The command still fails, as it does for a cluster that is down.
  if (!connected.ok && flags.host === undefined && flags.json !== true) {
    printMachineFindings(await checkWithoutNode(flags));
  }
  const api = orFail(connected, what);
  const status = await callRoute(api, "GET /skein/v1/status", what);
  const withoutLeader = await fetchLeaderlessTasks(api, status);
  if (isNonManagerStatus(status)) {
    const hasQuorum = status.node !== null && status.connected;
    const quorum = { hasQuorum, text: formatNonManagerStatus(status) };
    const machines =
      status.node === null
        ? await checkWithoutNode(flags)
        : await checkNodes(api, [{ id: SELF_NODE_ID, name: status.node.name }]);
    const problems = listOwnProblems(status);
    return printDiagnosis(api, flags, { quorum, problems, machines, withoutLeader });
  }
  const { voters, contact } = status.quorum;
  const quorum = summarizeQuorum(status, status.leader !== null && contact >= quorumSize(voters));
  const problems = [...status.problems, ...findMissingBundles(status)];
  // Without a quorum the nodes' states are outdated, and the command must not wait for dead ones.
  const nodes = status.nodes.filter(({ id, state }) =>
    quorum.hasQuorum ? state === "ready" : id === status.answeredBy.id,
  );
  const machines = await checkNodes(api, nodes);
  return printDiagnosis(api, flags, { quorum, problems, machines, withoutLeader });
}

/** `skein doctor --machine`. */
export async function diagnoseMachine(flags: DoctorFlags): Promise<void> {
  const local = findLocalCluster(flags);
  const machine = local ? await checkLocalMachine(local) : await checkTargetMachine(flags);
  if (machine.findings.length > 0) process.exitCode = 1;
  if (flags.json === true) printJson(machine);
  else printMachineFindings(machine);
}

export function checkLocalMachine(local: LocalCluster): Promise<MachineFindings> {
  return checkThisMachine(local.stateDir, { isKernelPlane: local.file.plane === "kernel" });
}

async function checkTargetMachine(flags: DoctorFlags): Promise<MachineFindings> {
  const api = await tryConnectApi(flags);
  if (flags.host !== undefined) orFail(api, "check the machine");
  if (!api.ok) return checkWithoutNode(flags);
  return checkOwnNodeOr(api.value, () => checkWithoutNode(flags));
}

function checkWithoutNode(flags: DoctorFlags): Promise<MachineFindings> {
  const installed = findInstallation().settings();
  const stateDir = resolve(flags.stateDir ?? installed?.dataDir ?? defaultDataDirectory());
  return checkFutureNode(stateDir, installed?.options ?? []);
}

function printMachineFindings(machine: MachineFindings): void {
  for (const line of formatMachineFindings(machine)) print(line);
  if (machine.findings.length === 0) print(formatAllClear(machine, " on this machine"));
}

export function summarizeQuorum(status: ManagerStatusResponse, hasQuorum: boolean) {
  const { quorum, leader, problems } = status;
  const { voters, contact } = quorum;
  const needed = quorumSize(voters);
  const spare = contact > needed ? `${contact - needed} more may fail` : "no more may fail";
  const isTied = problems.some(({ kind }) => kind === "majority-on-one-machine");
  const more = isTied && contact > needed ? "but one machine's loss can end the majority" : spare;
  const verb = needed === 1 ? "is" : "are";
  const head = `${contact} of ${plural(voters, "manager")} in contact, ${needed} ${verb} needed`;
  const state = hasQuorum ? `led by ${leader?.name}, ${more}` : "no leader, changes are rejected";
  const even = explainEvenManagerCount(voters);
  return {
    hasQuorum,
    text: `${head}: ${escapeLine(state)}${even === undefined ? "" : `\n${even}`}`,
  };
}

/** Managers fetch missing bundles from each other. A bundle is lost only if all of them lack it. */
export function findMissingBundles({
  missingBundles,
  answeredBy,
}: ManagerStatusResponse): readonly ClusterProblem[] {
  const names = missingBundles.map(({ name }) => name);
  if (names.length === 0) return [];
  const problem = `it has not yet fetched ${plural(names.length, "bundle")}: ${names.join(", ")}`;
  const remedy = "If no other manager has it, run: skein bundle push NAME DIR";
  return [{ object: `manager ${answeredBy.name}`, problem, remedy }];
}
