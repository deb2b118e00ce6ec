/** `skein status`: a summary of the cluster and its problems. Works without a quorum. */

import {
  isNonManagerStatus,
  type ManagerStatusResponse,
  type NonManagerStatusResponse,
  type StatusNode,
  type StatusService,
} from "@skein/common/api/status-response";
import { formatHostPrefix } from "@skein/common/model/port-address";
import { describeOwnNodeFailure } from "@skein/common/system/config/start-record";
import { pollUntil } from "@skein/common/system/poll";
import type { ApiClient } from "../../api/client.ts";
import { READY_POLL_MS } from "../../limits.ts";
import { compareByRoleAndName } from "../../local/cluster-file.ts";
import { sendLauncherRequest } from "../../local/control.ts";
import { findRunningDashboard } from "../../local/dashboard-process.ts";
import { listIntactManagers } from "../../local/lost-nodes.ts";
import { fetchManagerStatus } from "../../local/manager-status.ts";
import { isManager } from "../../local/node-state.ts";
import { getLauncherSocketPath } from "../../local/paths.ts";
import { listLiveClusterPids, listLiveNodePids } from "../../local/processes.ts";
import { resolveSocketDirectory } from "../../local/state-directory.ts";
import { compareNames } from "../../output/order.ts";
import { plural } from "../../output/text.ts";
import { printProblems } from "../service/last-output.ts";
import type { SkeinCommand } from "../shared/command.ts";
import { CLEAR_SCREEN, refreshOnChange } from "../shared/follow.ts";
import { callRoute, connectApi } from "../shared/requests.ts";
import {
  CommandError,
  colours,
  findLocalCluster,
  type GlobalFlags,
  print,
  printJson,
  printNotice,
  printTable,
  printText,
} from "../shared/target.ts";
import { fetchLeaderlessTasks, printLeaderlessTasks } from "./leaderless-tasks.ts";
import { applyLocalRemedies, type LocalCluster } from "./local-remedies.ts";
import { formatNonManagerStatus, listOwnProblems } from "./non-manager-status.ts";
import {
  describeServiceState,
  followsJoinedLeader,
  mayBeOutOfDate,
  reportsNoMajority,
} from "./status-text.ts";

const PROBLEMS_TIMEOUT_MS = 40 * READY_POLL_MS;
/** How long the summary waits for the result of an election, which usually takes under a second. */
const ELECTION_WAIT_MS = 3000;

type StatusResponse = ManagerStatusResponse | NonManagerStatusResponse;

export function addStatusCommand(program: SkeinCommand): void {
  program
    .subcommand("status", "Show nodes, services and problems")
    .option("-w, --watch", "Refresh whenever the cluster changes")
    .examples("skein status", "skein status --watch", "skein status --json")
    .run(async (flags: StatusFlags) => {
      if (flags.watch !== true) return status(flags);
      return refreshOnChange(await connectApi(flags, "watch the status"), () => status(flags));
    });
}

interface StatusFlags extends GlobalFlags {
  readonly watch?: boolean;
}

/** With `--watch`, a terminal shows only the newest status. A file gets all of them in turn. */
function beginScreen({ watch, json }: StatusFlags): void {
  if (watch && !json) process.stdout.write(process.stdout.isTTY ? CLEAR_SCREEN : "\n");
}

async function status(flags: StatusFlags): Promise<void> {
  const local = findLocalCluster(flags);
  try {
    await showFromApi(flags, local);
  } catch (error) {
    // No manager responds, so show what this machine knows about its local cluster.
    if (!(error instanceof CommandError) || local === undefined) throw error;
    if (listLiveClusterPids(local.stateDir, local.file).length === 0) throw error;
    beginScreen(flags);
    showWithoutManagers(local, flags);
    process.exitCode = 1;
  }
}

async function showFromApi(flags: StatusFlags, local: LocalCluster | undefined): Promise<void> {
  const what = "show the status";
  const api = await connectApi(flags, what);
  // A manager process may outlive a worker that keeps exiting, and respond as if all were well.
  const [socket] = api.endpoints;
  const failure = typeof socket === "string" ? describeOwnNodeFailure(socket) : undefined;
  if (failure !== undefined) printNotice(`! ${failure}`);
  const response = await pollUntil(() => fetchBestStatus(api, local, what), {
    timeoutMs: flags.json || flags.watch ? 0 : ELECTION_WAIT_MS,
    intervalMs: READY_POLL_MS,
    isDone: (best) => !isElecting(best, local),
  });
  const notices = local === undefined ? [] : await fetchLauncherNotices(local);
  const dashboard = local && findRunningDashboard(local.stateDir)?.url;
  const withoutLeader = local ? undefined : await fetchLeaderlessTasks(api, response);

  if (flags.json === true) {
    const optional = { ...(dashboard && { dashboard }), ...(withoutLeader && { withoutLeader }) };
    return printJson({ ...response, launcher: notices, ...optional });
  }

  if (isNonManagerStatus(response)) {
    printText(formatNonManagerStatus(response));
    const own = listOwnProblems(response);
    await printProblems(api, local ? await applyLocalRemedies(local, flags, own, undefined) : own);
    return printLeaderlessTasks(withoutLeader);
  }

  const problems = local
    ? await applyLocalRemedies(local, flags, response.problems, response)
    : response.problems;
  beginScreen(flags);
  showStatus(response, local !== undefined);
  printLeaderlessTasks(withoutLeader);
  if (problems.length + notices.length > 0) print("");
  for (const line of notices) printText(`${colours.yellow("!")} ${line}`);
  await printProblems(api, problems);
  for (const { note, remedy } of response.notes ?? [])
    ["", `Note: ${note}`, `  ${remedy}`].forEach(print);
  if (dashboard !== undefined) printText(`\nDashboard: ${dashboard}`);
}

/** In a local cluster every manager was queried, so a stale response means that none leads yet. */
function isElecting(response: StatusResponse, local: LocalCluster | undefined): boolean {
  if (isNonManagerStatus(response) || !response.stale || followsJoinedLeader(response))
    return false;
  const { leader, quorum } = response;
  return quorum.contact * 2 > quorum.voters && (leader === null || local !== undefined);
}

/** If the first manager reports stale state, the other local managers are queried. */
async function fetchBestStatus(
  api: ApiClient,
  local: LocalCluster | undefined,
  what: string,
): Promise<StatusResponse> {
  const first = await callRoute(api, "GET /skein/v1/status", what);
  if (!first.stale || local === undefined) return first;
  for (const node of local.file.nodes.filter(isManager)) {
    const other = await fetchManagerStatus(node, PROBLEMS_TIMEOUT_MS);
    if (other?.stale === false) return other;
  }
  return first;
}

function showStatus(response: ManagerStatusResponse, isLocal: boolean): void {
  const leader = response.leader?.name ?? "";
  const { contact, voters } = response.quorum;
  const head = leader === "" ? colours.red("no leader") : `leader ${colours.bold(leader)}`;
  const source = response.stale ? ` (reported by ${response.answeredBy.name})` : "";
  const stale = mayBeOutOfDate(response) ? colours.yellow(" (may be out of date)") : source;
  const { plane } = response.cluster;
  const where = plane === "loopback" ? "" : ` on the ${plane} plane`;
  print(
    `Cluster ${colours.bold(response.cluster.name)}${where}: ${head}, ` +
      `term ${response.term}, ` +
      `${contact} of ${plural(voters, "manager")} in contact${stale}`,
  );
  print("");
  const isStale = reportsNoMajority(response);
  if (isStale)
    printText("Without a majority, nodes and services show their last recorded state.\n");
  const nodes = response.nodes.toSorted(compareByRoleAndName).map(isStale ? staleNodeRow : nodeRow);
  printTable(["NODE", "ROLE", "STATE", "AVAILABILITY", "ADDRESS"], nodes);
  print("");
  const services = response.services
    .toSorted((a, b) => compareNames(a.name, b.name))
    .map((service) => serviceRow(service, isStale));
  const first = isLocal ? "skein demo" : "skein stack deploy";
  if (services.length === 0) print(colours.dim(`No services. Try: ${first}`));
  else printTable(["SERVICE", "RUNNING", "PORTS", "UPDATE"], services);
}

function nodeRow(node: StatusNode): readonly string[] {
  const { state, message } = node;
  const role = node.leader ? "leader" : node.role;
  const manager = node.processes.manager;
  const good = state === "ready" && manager !== "unreachable";
  const ready = message === "" ? state : `${state}, ${message}`;
  const shown = manager === "unreachable" ? `${state}, manager unreachable` : good ? ready : state;
  return [
    node.name,
    role === "leader" ? colours.green(role) : role,
    good ? colours.green(shown) : colours.red(shown),
    node.reserved === true ? "reserved" : node.availability,
    node.address,
  ];
}

/** Only the managers' links to each other are current. Nobody records the other states. */
function staleNodeRow(node: StatusNode): readonly string[] {
  const { manager } = node.processes;
  if (manager === "reachable") return nodeRow(node).with(2, colours.green("manager reachable"));
  if (manager === "unreachable") return nodeRow(node).with(2, colours.red("manager unreachable"));
  return nodeRow(node).with(2, colours.yellow(`unknown (was ${node.state})`));
}

function serviceRow(service: StatusService, isStale: boolean): readonly string[] {
  const { text, isGood } = describeServiceState(service, isStale);
  const ports = service.ports.map(
    ({ HostIP, PublishedPort = 0, TargetPort = 0 }) =>
      `${formatHostPrefix(HostIP)}${PublishedPort}->${TargetPort}`,
  );
  return [
    service.name,
    isGood ? colours.green(text) : colours.yellow(text),
    ports.join(", "),
    service.held === undefined ? (service.update?.state ?? "").replaceAll("_", " ") : "held",
  ];
}

/** Returns the problems that the launcher reports, or a warning that it is not running. */
async function fetchLauncherNotices({ stateDir }: LocalCluster): Promise<readonly string[]> {
  const path = getLauncherSocketPath(resolveSocketDirectory(stateDir));
  const response = await sendLauncherRequest(path, { do: "problems" }, PROBLEMS_TIMEOUT_MS);
  if (response?.ok === false) return [response.message.replace("\n", "\n  ")];
  if (response !== undefined) return response.message.split("\n").filter((line) => line !== "");
  return [
    "the launcher is not running: nodes keep serving, but a restarted node listens only on its " +
      "own address\n  Run: skein up --detach",
  ];
}

function showWithoutManagers({ stateDir, file }: LocalCluster, flags: GlobalFlags): void {
  const nodes = file.nodes.toSorted(compareByRoleAndName).map((node) => {
    const living = listLiveNodePids(stateDir, node);
    const pids = Object.entries(node.pids).filter(([, pid]) => living.includes(pid));
    return { ...node, pids: Object.fromEntries(pids) };
  });
  if (flags.json === true)
    return printJson({ cluster: { name: file.name }, stale: true, leader: null, nodes });
  print(`Cluster ${colours.bold(file.name)}: ${colours.red("no manager is responding")}`);
  print("");
  const rows = nodes.map(({ name, role, pids, address }) => {
    const shown = (kind: string): string => (pids[kind] ? `pid ${pids[kind]}` : "-");
    return [name, role, role === "manager" ? shown("manager") : "", shown("worker"), address];
  });
  printTable(["NODE", "ROLE", "MANAGER", "WORKER", "ADDRESS"], rows);
  print("");
  print(`To start the managers, run: skein start ${listIntactManagers(stateDir, file).join(" ")}`);
}
