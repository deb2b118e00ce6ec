/** Asks each manager of a local cluster for its own status. */
import type { ManagerStatusResponse } from "@skein/common/api/status-response";
import { compareByRoleAndName, type LocalClusterNode } from "../../local/cluster-file.ts";
import { listIntactManagers } from "../../local/lost-nodes.ts";
import { fetchManagerStatus } from "../../local/manager-status.ts";
import { isManager } from "../../local/node-state.ts";
import { listLiveNodePids } from "../../local/processes.ts";
import { findLocalCluster, type GlobalFlags } from "../shared/target.ts";
import type { LocalCluster } from "./local-remedies.ts";
import { followsJoinedLeader } from "./status-text.ts";

/** A manager counts as frozen or stuck if it does not respond in this time. */
const PROBE_TIMEOUT_MS = 1000;

export interface LocalManagers extends LocalCluster {
  readonly managers: readonly LocalClusterNode[];
}

/** `status` is undefined if the manager does not respond. */
export interface ManagerProbe {
  readonly node: LocalClusterNode;
  readonly status: ManagerStatusResponse | undefined;
  readonly isRunning: boolean;
}

export function findLocalManagers(flags: GlobalFlags): LocalManagers | undefined {
  const local = findLocalCluster(flags);
  if (local === undefined) return undefined;
  const intact = listIntactManagers(local.stateDir, local.file);
  const managers = local.file.nodes.filter((node) => isManager(node) || intact.includes(node.name));
  return { ...local, managers: managers.sort(compareByRoleAndName) };
}

export async function probeManager(
  local: LocalManagers,
  node: LocalClusterNode,
): Promise<ManagerProbe> {
  const pid = node.pids.manager;
  const isRunning = pid !== undefined && listLiveNodePids(local.stateDir, node).includes(pid);
  const status = await fetchManagerStatus(node, PROBE_TIMEOUT_MS);
  const isCurrent = status && followsJoinedLeader(status);
  return { node, isRunning, status: isCurrent ? { ...status, stale: false } : status };
}

/** The status of a manager that is up to date, or else of the one that reaches most others. */
export function pickBestStatus(probes: readonly ManagerProbe[]): ManagerStatusResponse | undefined {
  const statuses = probes.flatMap(({ status }) => status ?? []);
  const current = statuses.find(({ stale }) => !stale);
  return current ?? statuses.sort((a, b) => b.quorum.contact - a.quorum.contact)[0];
}
