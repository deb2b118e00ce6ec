/** `skein force-new-cluster` is the last resort: one manager goes on without the others. */
import { existsSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { isNonManagerStatus } from "@skein/common/api/status-response";
import { pollUntil } from "@skein/common/system/poll";
import { killProcess } from "@skein/common/system/process/kill";
import { ApiClient } from "../../api/client.ts";
import { READY_POLL_MS } from "../../limits.ts";
import { findManagerPid, toSocketPath } from "../../local/cluster-file.ts";
import { explainLostNode } from "../../local/lost-nodes.ts";
import { fetchManagerStatus } from "../../local/manager-status.ts";
import { startNode, type TargetNode } from "../../local/nodes.ts";
import { getNodeDirectory } from "../../local/paths.ts";
import { waitForProcessExit } from "../../local/processes.ts";
import { compareNames } from "../../output/order.ts";
import { callApi, callRoute, connectApi, toCommandError } from "../shared/requests.ts";
import {
  CommandError,
  formatClusterFlag,
  type GlobalFlags,
  orFail,
  print,
  printJson,
} from "../shared/target.ts";
import {
  findLocalManagers,
  type LocalManagers,
  pickBestStatus,
  probeManager,
} from "./manager-probes.ts";

const WHAT = "force a new cluster";
/** A manager that has just started finds a leader within this time, if there is one. */
const FIND_LEADER_MS = 3000;
/** The wait for the survivor to start with its new configuration. */
const APPLY_TIMEOUT_MS = 10_000;
const FORCE = { method: "POST", path: "/swarm/init", body: { ForceNewCluster: true } } as const;

export async function forceNewCluster(name: string | undefined, flags: GlobalFlags): Promise<void> {
  const found = findLocalManagers(flags);
  if (found === undefined) return forceNewRemoteCluster(name, flags);
  const target = chooseSurvivor(found, name);
  const { stateDir, node } = target;
  await startStoppedSurvivor(target);

  const local = findLocalManagers(flags) ?? found;
  const probes = await Promise.all(local.managers.map((manager) => probeManager(local, manager)));
  const best = pickBestStatus(probes);
  if (best?.stale === false) {
    const leader = best.leader?.name;
    const other = "Remove lost managers with skein node demote NODE or skein node rm --force NODE.";
    throw new CommandError(
      `Cannot ${WHAT}: the cluster still has a quorum, led by ${leader}\n${other}`,
    );
  }
  const own = probes.find((probe) => probe.node.id === node.id)?.status;
  if (own === undefined) {
    const remedy = `Run skein kill ${node.name}, and try again.`;
    throw new CommandError(`Cannot ${WHAT}: ${node.name} does not respond\n${remedy}`);
  }
  // A local manager makes its checks, and then responds that it cannot restart itself.
  const checked = await new ApiClient([toSocketPath(node.api)]).call(FORCE);
  if (!checked.ok && checked.error.status !== 501) throw toCommandError(checked.error, WHAT);

  await restartAlone({ stateDir, node });

  const managers = own.nodes.filter(({ role }) => role === "manager");
  const others = managers.filter(({ id }) => id !== node.id).map((manager) => manager.name);
  printForcedCluster(node.name, others, flags);
}

function chooseSurvivor(
  { stateDir, managers }: LocalManagers,
  name: string | undefined,
): TargetNode {
  if (name === undefined) {
    throw new CommandError(
      `Cannot ${WHAT}: no manager was specified\nRun: skein force-new-cluster NODE`,
    );
  }
  const node = managers.find((manager) => manager.name === name || manager.id === name);
  if (node === undefined) throw new CommandError(`Cannot ${WHAT}: manager ${name} not found`);

  const lost = explainLostNode(stateDir, node.name);
  if (lost !== undefined)
    throw new CommandError(`Cannot ${WHAT}: ${lost}\nChoose another manager.`);
  return { stateDir, node };
}

/** Other machines may still have a leader, with newer changes. Only a running manager finds it. */
async function startStoppedSurvivor(target: TargetNode): Promise<void> {
  if (findManagerPid(target.stateDir, target.node.name) !== undefined) return;
  orFail(await startNode(target), WHAT);

  const hasLeader = async (): Promise<boolean> =>
    Boolean((await fetchManagerStatus(target.node, FIND_LEADER_MS))?.leader);
  await pollUntil(hasLeader, { timeoutMs: FIND_LEADER_MS, intervalMs: READY_POLL_MS });
}

async function restartAlone(target: TargetNode): Promise<void> {
  const { stateDir, node } = target;
  const pids = [findManagerPid(stateDir, node.name) ?? []].flat();
  for (const pid of pids) killProcess(pid, "SIGKILL");
  await waitForProcessExit(pids);

  // The manager process deletes this marker once it has written its new configuration.
  const marker = join(getNodeDirectory(stateDir, node.name), "force-new-cluster");
  writeFileSync(marker, "", { mode: 0o600 });

  // The launcher starts nothing until it has seen the killed process end.
  const start = async (): Promise<boolean> => {
    orFail(await startNode(target), WHAT);
    return !existsSync(marker);
  };
  const wait = { timeoutMs: APPLY_TIMEOUT_MS, intervalMs: READY_POLL_MS, skipLateAttempt: true };
  if (await pollUntil(start, wait)) return;
  throw new CommandError(`Cannot ${WHAT}: ${node.name} did not apply the change\nCheck its log.`);
}

/** Makes the connected manager the only one. `name` guards against picking the wrong manager. */
export async function forceNewRemoteCluster(
  name: string | undefined,
  flags: GlobalFlags,
): Promise<void> {
  // A slow request would also go to the next endpoint, and force a second cluster there.
  const api = new ApiClient((await connectApi(flags, WHAT)).endpoints.slice(0, 1));
  const status = await callRoute(api, "GET /skein/v1/status", WHAT);
  if (isNonManagerStatus(status)) {
    throw new CommandError(
      `Cannot ${WHAT}: this node is not a manager\nRun the command on a manager.`,
    );
  }
  const { id } = status.answeredBy;
  const manager = (status.nodes.find((node) => node.id === id) ?? status.answeredBy).name;
  if (name !== undefined && name !== manager && name !== id) {
    throw new CommandError(`Cannot ${WHAT}: this node is ${manager}\nRun the command on ${name}.`);
  }
  await callApi(api, FORCE, WHAT);
  // This read blocks until the manager has become the leader.
  await callApi(api, { method: "GET", path: `/nodes/${id}` }, "confirm the new cluster");
  const others = status.nodes.filter((node) => node.role === "manager" && node.id !== id);
  printForcedCluster(
    manager,
    others.map((node) => node.name),
    flags,
  );
}

function printForcedCluster(manager: string, others: readonly string[], flags: GlobalFlags): void {
  const left = others.toSorted(compareNames);
  if (flags.json === true) return printJson({ manager, left });
  print(`${manager} is now the only manager. The state in its log is preserved.`);
  if (left.length === 0) return;

  print(`The other managers (${left.join(", ")}) rejoin automatically when they return.`);
  print("They then discard every change that this manager does not have.");
  const remove = `skein node rm --force NODE${formatClusterFlag(flags)}`;
  print(`To remove one that is permanently lost, run: ${remove}`);
}
