/**
 * Decides whether a manager's certificate counts, by this manager's list of members. Pure.
 *
 * A former manager still has the CA's key, and signs a certificate for itself when its own has
 * expired. The deny list has forgotten it by then, so it is refused for not being listed.
 *
 * Invariants:
 *   P1. A self-issued certificate of a node that is not listed as a manager opens only `/raft`,
 *       and only while there is no leader or Raft refuses that member anyway.
 *   P2. Only a leader says `removed`. A follower may be behind, and the answer stops tasks.
 */
import { type NodeId, raftId } from "@skein/common/ids";
import type { Node } from "@skein/common/model/node";
import type { RaftConfiguration } from "@skein/raft/protocol";
import { isExpelled } from "@skein/raft/quorum";
import type { ClusterView } from "../store/view.ts";

export interface MemberKnowledge {
  readonly view: Pick<ClusterView, "cluster" | "nodes">;
  /** The latest one in the log, which may be ahead of `view`. */
  readonly configuration: RaftConfiguration;
  readonly isLeader: boolean;
  readonly hasLeader: boolean;
  /** The node of the latest leader, which a manager that is behind may not list yet. */
  readonly lastLeader: string | undefined;
  readonly isSplit?: boolean;
}

export interface ManagerClaim {
  readonly nodeId: NodeId;
  readonly isSelfIssued: boolean;
  /** The path and query of the link. */
  readonly url: string;
}

/** A demoted node stays a manager until it has left the Raft configuration. */
export function isCurrentManager(node: Node): boolean {
  return node.spec.role === "manager" || node.manager !== undefined;
}

export function isKnownToBeGone({ view, isLeader }: MemberKnowledge, id: NodeId): boolean {
  return isLeader && view.cluster !== undefined && view.nodes.get(id) === undefined; // P2
}

export function decideManagerClaim(
  known: MemberKnowledge,
  { nodeId, isSelfIssued, url }: ManagerClaim,
): "accepted" | "refused" | "removed" {
  const row = known.view.nodes.get(nodeId);
  const isListed =
    (row !== undefined && isCurrentManager(row)) ||
    nodeId === known.lastLeader ||
    Object.values(known.configuration.addresses).some((member) => member.nodeId === nodeId);
  if (isListed || isLeftToRaft(known, url)) return "accepted";
  const isGone = isKnownToBeGone(known, nodeId);
  if (isSelfIssued) return isGone ? "removed" : "refused";
  // Former managers that elect a leader among themselves get ordinary certificates. This is not
  // final, because a leader that was just deposed does not know the newest managers.
  return isGone ? "refused" : "accepted";
}

/**
 * P1. A manager that missed a promotion must be able to vote for that node. Raft's own list of
 * removed members never expires, and its rejection makes such a member put its log aside.
 */
function isLeftToRaft({ configuration, hasLeader }: MemberKnowledge, url: string): boolean {
  const [path, ...query] = url.split("?");
  const from = raftId(new URLSearchParams(query.join("?")).get("from") ?? "");
  return path === "/raft" && (!hasLeader || isExpelled(configuration, from));
}
