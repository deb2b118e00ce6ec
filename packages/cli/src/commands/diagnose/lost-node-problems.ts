/** What to do about a local node that has lost its directory (local/lost-nodes.ts). */
import type { ClusterProblem, ManagerStatusResponse } from "@skein/common/api/status-response";
import { quorumSize } from "@skein/common/model/manager-count";
import type { ClusterFile, LocalClusterNode } from "../../local/cluster-file.ts";
import { readNodeConfigs } from "../../local/create.ts";
import { explainLostNode, listIntactManagers, listLostNodes } from "../../local/lost-nodes.ts";
import { formatClusterFlag, type GlobalFlags } from "../shared/target.ts";
import { mayBeOutOfDate } from "./status-text.ts";

export interface LostNodeFacts {
  /** All nodes of `cluster.json`. */
  readonly nodes: readonly Pick<LocalClusterNode, "id" | "name" | "role">[];
  readonly lost: readonly string[];
  /** The local managers that can start. */
  readonly managers: readonly string[];
  readonly hasJoinedManagers: boolean;
  readonly status: ManagerStatusResponse | undefined;
  /** The flag that selects this cluster, if it needs one. */
  readonly which: string;
}

/** `status` is that of a local manager, if one responds. */
export function findLostNodeProblems(
  { stateDir, file }: { readonly stateDir: string; readonly file: ClusterFile },
  flags: GlobalFlags,
  status: ManagerStatusResponse | undefined,
): readonly (ClusterProblem & { readonly subject: string })[] {
  const lost = listLostNodes(stateDir, file).map(({ name }) => name);
  if (lost.length === 0) return [];

  const own = file.nodes.map(({ address }) => address);
  const known = readNodeConfigs(stateDir, file).flatMap(({ managers }) => managers);
  const remedy = suggestReplacement({
    nodes: file.nodes,
    lost,
    managers: listIntactManagers(stateDir, file),
    hasJoinedManagers: known.some((address) => !own.includes(address.split(":")[0] ?? "")),
    status,
    which: formatClusterFlag(flags),
  });

  return lost.map((name) => ({
    subject: name,
    object: `node ${name}`,
    problem: `${explainLostNode(stateDir, name)}, so it cannot start or serve its volumes`,
    remedy,
  }));
}

/** One remedy covers all lost nodes. */
export function suggestReplacement(facts: LostNodeFacts): string {
  const { nodes, managers, status, which } = facts;
  const lost = nodes.filter(({ name }) => facts.lost.includes(name));
  const hasLeader = status !== undefined && !mayBeOutOfDate(status);
  const listed = lost.filter(({ id }) => !hasLeader || status.nodes.some((node) => node.id === id));
  const remove = `skein node rm --force ${listed.map(({ name }) => name).join(" ")}`;
  const size = (["manager", "worker"] as const)
    .filter((role) => lost.some((node) => node.role === role))
    .map((role) => `--${role}s ${nodes.filter((node) => node.role === role).length}`);
  const replace = `skein up --detach ${size.join(" ")}${which}`;
  const restore = "Put its files back if you have them. Otherwise,";

  if (managers.length === 0) return `${restore} ${suggestWithoutManager(facts, remove)}`;
  if (listed.length === 0) return `It was removed. To forget it, run: skein up --detach${which}`;

  const commands = `${remove}${which} && ${replace}`;
  if (hasLeader) return `${restore} to replace it with a new node, run: ${commands}`;
  if (!isMajorityLost(lost, status)) return `${restore} once there is a leader, run: ${commands}`;

  const survivor = status?.problems.find((found) => found.survivor)?.survivor ?? managers[0] ?? "";
  if (!managers.includes(survivor))
    return `${restore} force a new cluster on ${survivor}, and then run: ${commands}`;
  const force = `skein force-new-cluster ${survivor}${which}`;
  return `${restore} the majority is lost. To go on from ${survivor}, run: ${force} && ${commands}`;
}

function suggestWithoutManager(facts: LostNodeFacts, remove: string): string {
  if (!facts.hasJoinedManagers)
    return "no manager is left. To restore a backup, run: skein restore --cluster NAME FILE";

  const heir = facts.nodes.find(
    ({ name, role }) => role === "worker" && !facts.lost.includes(name),
  );
  const promote = heir === undefined ? "" : ` && skein node promote ${heir.name}`;
  return `on a joined manager, run: ${remove}${promote}`;
}

/** Even if every other manager came back, they would be too few. */
function isMajorityLost(
  lost: LostNodeFacts["nodes"],
  status: ManagerStatusResponse | undefined,
): boolean {
  if (status === undefined) return false;
  const gone = status.members.filter(({ nodeId }) => lost.some(({ id }) => id === nodeId));
  const { voters } = status.quorum;
  return gone.length > 0 && voters - gone.length < quorumSize(voters);
}
