/** Shows what a node runs while it has no leader. The store's rows do not say, so the node does. */
import { type LeaderlessTask, SELF_NODE_ID } from "@skein/common/api/machine-info";
import {
  isNonManagerStatus,
  type ManagerStatusResponse,
  type NonManagerStatusResponse,
} from "@skein/common/api/status-response";
import type { ApiClient } from "../../api/client.ts";
import { compareNames } from "../../output/order.ts";
import { fetchMachineReport } from "../../server/machines.ts";
import { colours, print, printTable, printText } from "../shared/target.ts";

/** Most tasks that are listed. Those that do not run come first. */
const LEADERLESS_ROWS_MAX = 50;

export interface LeaderlessNode {
  readonly node: string;
  readonly tasks: readonly LeaderlessTask[];
}

/** Undefined if the node has a leader or no tasks, or cannot tell. */
export async function fetchLeaderlessTasks(
  api: ApiClient,
  status: ManagerStatusResponse | NonManagerStatusResponse,
): Promise<LeaderlessNode | undefined> {
  const isAlone = isNonManagerStatus(status)
    ? status.node !== null && !status.connected
    : status.leader === null;
  const report = isAlone ? await fetchMachineReport(api, SELF_NODE_ID) : undefined;
  if (report?.ok !== true) return undefined;
  const { name: node, withoutLeader: tasks = [] } = report.value;
  return tasks.length === 0 ? undefined : { node, tasks };
}

export function printLeaderlessTasks(leaderless: LeaderlessNode | undefined): void {
  if (leaderless === undefined) return;
  const { node, tasks } = leaderless;
  const rank = ({ state }: LeaderlessTask): number => (state === "running" ? 1 : 0);
  const rows = tasks
    .toSorted((a, b) => rank(a) - rank(b) || compareNames(a.name, b.name))
    .slice(0, LEADERLESS_ROWS_MAX)
    .map(({ name, state, reason = "" }) => {
      return [name, state === "running" ? colours.green(state) : colours.yellow(state), reason];
    });
  printText(`\n${node} runs its last assignments without a leader:`);
  printTable(["TASK", "STATE", "REASON"], rows);
  if (tasks.length > rows.length) print(`… and ${tasks.length - rows.length} more`);
  if (tasks.some(({ state }) => state === "waiting"))
    print("Tasks that wait are started or replaced when a leader returns.");
}
