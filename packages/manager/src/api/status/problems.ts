/** Finds the cluster's problems. Each names the object, what is wrong and the remedy. */

import type { ClusterProblem } from "@skein/common/api/status-response";
import { parseHost } from "@skein/common/host-port";
import { nodeId } from "@skein/common/ids";
import {
  DISK_CHECK,
  EVICTION_CHECK,
  IDENTITY_CHECK,
  PART_CHECK,
  PATH_CHECKS,
  RECORDS_CHECK,
  STALL_CHECK,
} from "@skein/common/model/machine-fault";
import { isLocalNode, isWorkerExiting, type Node } from "@skein/common/model/node";
import { classifyProblem, type ProblemKind } from "@skein/common/model/problem-kinds";
import { SHORTAGE_CHECKS } from "@skein/common/model/shortage-checks";
import { withVolumeClaims } from "@skein/common/model/volume-claims";
import { findWriteFault } from "@skein/common/model/write-fault";
import type { StoreTime } from "@skein/common/time";
import { findDomainProblems } from "../../acme/problems.ts";
import type { ManagerLog, RaftMemberInfo, ReplicationStatus } from "../../replication/status.ts";
import { nodeName } from "../../store/node-name.ts";
import { findOutages, type Outage } from "../../store/outage.ts";
import { listNodesBlockingRotation } from "../../store/root-rotation.ts";
import type { ClusterView } from "../../store/view.ts";
import { findWebhookProblems } from "../alerts/webhooks.ts";
import { findDrainProblems } from "../drain/tasks.ts";
import { formatShortDuration } from "../explain/traffic.ts";
import { findVolumeRisks } from "../volumes/problems.ts";
import { findSetProblems } from "../volumes/set-status/problems.ts";
import { findBackupProblems } from "./backup-problems.ts";
import { findDeploymentProblems } from "./deployment-problems.ts";
import { findLabelProblems } from "./label-problems.ts";
import { findLimitProblems } from "./limit-problems.ts";
import { findMachineMajorityProblems } from "./machine-majority.ts";
import { type Advice, suggestForce, suggestHint, suggestStart } from "./node-remedies.ts";
import { findPastFailures } from "./past-failures.ts";
import { findRehearsalProblems, listHeldServices } from "./rehearsal-problems.ts";
import { findRequestProblems } from "./request-problems.ts";
import { findServiceProblems } from "./service-problems.ts";
import { describeUnreachableTasks } from "./unreachable-tasks.ts";

/** This manager's view of Raft and of the other managers. */
export interface RaftSummary {
  readonly role: string;
  readonly term: number;
  readonly leader?: { readonly nodeId: string; readonly address: string };
  readonly reachable: ReadonlyMap<string, boolean>;
  readonly members?: readonly RaftMemberInfo[];
  readonly logs?: readonly ManagerLog[];
  readonly rivals?: readonly string[];
  readonly writeFaults?: ReplicationStatus["writeFaults"];
  readonly quorum: { readonly voters: number; readonly contact: number };
  readonly commit: number;
  readonly applied: number;
}

export interface ClusterProblemInput {
  readonly view: ClusterView;
  readonly raft: RaftSummary;
  /** Defaults to the view's time. */
  readonly now?: StoreTime;
  /** For the ages of snapshots. */
  readonly wall?: number;
  /** Problems that the store's rows alone do not show. */
  readonly otherProblems?: readonly ClusterProblem[];
}

/**
 * Most serious first. Among equals: the cluster, its nodes, its services. Without a majority the
 * rows may be stale, and advice based on them could do harm. Only what restores one is listed then.
 */
export function findClusterProblems(input: ClusterProblemInput): readonly ClusterProblem[] {
  const { view, now = view.time, wall } = input;
  const nodes = view.nodes.list();
  if (lacksMajority(input.raft)) {
    const full = nodes.filter(
      (node) => findMember(node, input.raft)?.diskFull || findDiskFault(node, input.raft),
    );
    return [
      ...quorumProblems(nodes, input),
      ...full.flatMap((node) => diskProblems(node, input.raft)),
    ];
  }
  const services = view.services.list().filter((service) => service.removed !== true);
  const held = new Set(listHeldServices(view));
  return [
    ...splitBrainProblems(nodes, input.raft),
    ...quorumProblems(nodes, input),
    ...findMachineMajorityProblems(view, input.raft.members),
    ...findRehearsalProblems(view),
    ...findOutageProblems(view, now),
    ...findRotationProblems(view),
    ...nodes.flatMap((node) => nodeProblems(node, input)),
    ...nodes.flatMap((node) => findDrainProblems(view, node, now)),
    ...findBackupProblems(view),
    ...services
      .flatMap((service) => findServiceProblems(view, service, now, wall))
      .filter(({ kind, subject = "" }) => kind !== "task-pending" || !held.has(subject)),
    ...services.flatMap((service) => findPastFailures(view, service, now)),
    ...findRequestProblems(view, services),
    ...services.flatMap((service) => findDomainProblems(view, service)),
    ...view.stacks.list().flatMap(findDeploymentProblems),
    ...findVolumeRisks(view, services),
    ...findSetProblems(view, services, wall ?? 0),
    ...findLimitProblems(view, services),
    ...(input.otherProblems ?? []),
    ...findWebhookProblems(view),
    ...findLabelProblems(view, services),
  ].sort(compareProblems);
}

export function compareProblems(a: RankedProblem, b: RankedProblem): number {
  return getRank(a) - getRank(b);
}

type RankedProblem = Pick<ClusterProblem, "kind" | "severity">;

/** A job's failure stays until its next run, and must not hide what is failing now. */
function getRank({ kind, severity }: RankedProblem): number {
  if (severity !== "critical") return 2;
  return kind === "job-failed" ? 1 : 0;
}

/** A follower that has a leader cannot tell: the leader may reach managers that it does not. */
function lacksMajority({ leader, role, quorum }: RaftSummary): boolean {
  return leader === undefined || (role === "leader" && quorum.contact * 2 <= quorum.voters);
}

function aboutCluster(kind: ProblemKind) {
  return { ...classifyProblem(kind, "cluster"), object: "cluster" };
}

function aboutNode(kind: ProblemKind, node: Node) {
  return { ...classifyProblem(kind, nodeName(node)), object: `node ${nodeName(node)}` };
}

function splitBrainProblems(nodes: readonly Node[], raft: RaftSummary): readonly ClusterProblem[] {
  if (!raft.rivals?.length) return [];
  const problem =
    `two sides lead after a forced new cluster: this one, and that of ${raft.rivals.join(", ")}. ` +
    "Each accepts changes that the other never gets";
  const local = nodes.some(isLocalNode)
    ? " (for a node of skein up: skein kill NODE, and move its directory away)"
    : "";
  const remedy =
    "compare the services, secrets and volumes of both sides, and choose one. " +
    "On the side that you give up, run skein backup FILE, and then on each of its machines: " +
    `skein swarm leave --force${local}. On the side that you keep, remove those nodes if they ` +
    "are listed, with skein node rm --force NODE, and add them again";
  return [{ ...aboutCluster("split-brain"), problem, remedy }];
}

function quorumProblems(
  nodes: readonly Node[],
  input: ClusterProblemInput,
): readonly ClusterProblem[] {
  const { raft } = input;
  const unreachable = nodes.filter((node) => raft.reachable.get(node.id) === false);
  const names = unreachable.map(nodeName).join(", ");
  const { voters, contact } = raft.quorum;
  const majority = Math.floor(voters / 2) + 1;
  if (raft.leader === undefined) {
    const advice = suggestRecovery(unreachable, input);
    const start = names === "" ? "start the managers that are down" : advice.remedy;
    const missing = missingMembers(input.view, raft);
    const moved = (raft.members ?? []).filter(({ movedTo }) => movedTo !== undefined);
    const details = missing + describeMoves(input.view, moved);
    if (contact >= majority) {
      const problem = `no leader: ${contact} of ${voters} managers are electing one${details}`;
      const next = names === "" ? "skein doctor" : start;
      const remedy = `if it takes more than a few seconds: ${next}`;
      return [{ ...aboutCluster("no-majority"), problem, ...advice, remedy }];
    }
    const needed = `${majority} of ${voters} managers`;
    const problem = `no leader: changes are rejected until ${needed} are reachable`;
    const found = { ...aboutCluster("no-majority"), problem: `${problem}${details}`, ...advice };
    if (missing === "") return [{ ...found, remedy: start }];
    // The others find a manager that has stayed. One that has moved may be lost to them.
    const mover = moved.find(({ answers }) => answers);
    if (mover)
      return [{ ...found, remedy: `${start}; ${suggestHint(memberName(input.view, mover))}` }];
    const { step, ...force } = suggestForce(input.view, raft.logs);
    return [{ ...found, ...force, remedy: `${start}; if a majority is permanently lost, ${step}` }];
  }
  if (names === "" || contact >= voters) return [];
  const state = `${contact} of ${voters} managers reachable (unreachable: ${names})`;
  const spare = contact - majority;
  if (spare < 0 && !lacksMajority(raft)) {
    const problem = `${state} from this manager. It still hears the leader, which may reach more`;
    return [{ ...aboutCluster("manager-unreachable"), problem, remedy: "skein doctor" }];
  }
  const margin = spare === 0 ? "If another fails, changes stop." : `${spare} more may fail.`;
  const problem = spare < 0 ? `${state}: too few to accept changes` : `${state}. ${margin}`;
  const kind = lacksMajority(raft) ? "no-majority" : "manager-unreachable";
  return [{ ...aboutCluster(kind), problem, ...suggestRecovery(unreachable, input) }];
}

function suggestRecovery(managers: readonly Node[], { view, raft }: ClusterProblemInput): Advice {
  const full = managers.filter((node) => findMember(node, raft)?.diskFull);
  const failed = managers.filter((node) => findDiskFault(node, raft));
  const silent = managers.filter((node) => !full.includes(node) && !failed.includes(node));
  const addresses = silent.flatMap((node) => findMember(node, raft)?.address ?? []).join(", ");
  const start = suggestStart(view, silent, addresses);
  const remedy = [
    ...(silent.length === 0 ? [] : [start.remedy]),
    ...(failed.length === 0 ? [] : [`repair the disk of ${failed.map(nodeName).join(", ")}`]),
    ...(full.length === 0 ? [] : [`free some space on ${full.map(nodeName).join(", ")}`]),
  ].join("; ");
  return { ...start, remedy };
}

function findMember(node: Node, raft: RaftSummary): RaftMemberInfo | undefined {
  return raft.members?.find(({ nodeId }) => nodeId === node.id);
}

/** Lists the voters that do not respond: "; missing: manager-2 (127.0.1.2:2377) for 12 s, …" */
function missingMembers(view: ClusterView, raft: RaftSummary): string {
  const missing = (raft.members ?? []).filter((member) => member.voter && !member.answers);
  if (missing.length === 0) return "";
  const shown = missing.map((member) => {
    const { address, silentMs } = member;
    const since = silentMs === undefined ? "" : ` for ${Math.round(silentMs / 1000)} s`;
    return `${memberName(view, member)} (${address})${since}`;
  });
  return `; missing: ${shown.join(", ")}`;
}

/** "; 10.0.0.2 is now s3", for each member. */
function describeMoves(view: ClusterView, moved: readonly RaftMemberInfo[]): string {
  return moved
    .map((member) => `; ${parseHost(member.movedTo ?? "")} is now ${memberName(view, member)}`)
    .join("");
}

function memberName(view: ClusterView, member: RaftMemberInfo): string {
  const node = view.nodes.get(nodeId(member.nodeId));
  return node === undefined ? member.nodeId : nodeName(node);
}

function nodeProblems(node: Node, { view, raft }: ClusterProblemInput): readonly ClusterProblem[] {
  if (node.status.state === "ready")
    return [
      ...faultProblems(node, IDENTITY_CHECK, "node-copied"),
      ...diskProblems(node, raft),
      ...faultProblems(node, DISK_CHECK, "disk-unmounted"),
      ...faultProblems(node, EVICTION_CHECK, "volume-evicted"),
      ...faultProblems(node, PART_CHECK, "node-degraded"),
      ...PATH_CHECKS.flatMap((check) => faultProblems(node, check, "path-dead")),
      ...faultProblems(node, "firewall", "firewall-blocking"),
      ...SHORTAGE_CHECKS.flatMap((check) => faultProblems(node, check, check)),
      ...voteProblems(node, raft),
      ...linkProblems(node),
      ...faultProblems(node, RECORDS_CHECK, "record-unreadable"),
      ...faultProblems(node, STALL_CHECK, "process-stalled"),
    ];
  const name = nodeName(node);
  // A machine that left and joined again appears twice under one name.
  const twins = view.nodes
    .list()
    .filter((other) => other.id !== node.id && nodeName(other) === name);
  const remove = `skein node rm --force ${twins.length > 0 ? node.id : name}`;
  const successor = twins.find(({ status }) => status.state === "ready");
  if (successor !== undefined) {
    const problem = `${node.status.state}: another node has joined under its name`;
    const commands = [...copyLabelsCommand(node, successor), remove].join(" && ");
    const remedy = `if it is the replacement: ${commands}`;
    return [{ ...aboutNode("node-down", node), problem, remedy }];
  }
  const why = node.status.message === "" ? "" : `: ${node.status.message}`;
  const first = isWorkerExiting(node.status)
    ? { remedy: `run skein status on ${name}` }
    : suggestStart(view, [node]);
  return [
    {
      ...aboutNode("node-down", node),
      problem: `${node.status.state}${why}${describeUnreachableTasks(view, node)}`,
      ...first,
      remedy: `${first.remedy}, or remove it permanently: ${remove}`,
    },
  ];
}

/**
 * Returns the command that copies a node's labels to its replacement. Labels decide where secrets
 * go, so a node does not inherit them just by having the same name. The labels of volumes are left
 * out, because the replacement lacks their data.
 */
function copyLabelsCommand(from: Node, to: Node): readonly string[] {
  const flags = Object.entries(withVolumeClaims(from.spec.labels, []))
    .filter(([key]) => !Object.hasOwn(to.spec.labels, key))
    .map((label) => `--label-add '${label.join("=").replaceAll("'", "'\\''")}'`);
  return flags.length === 0 ? [] : [`skein node update ${flags.join(" ")} ${to.id}`];
}

function findDiskFault({ id, status, description }: Node, { writeFaults }: RaftSummary) {
  if (status.state !== "ready") return undefined;
  return writeFaults?.get(id) ?? findWriteFault(description);
}

function diskProblems(node: Node, raft: RaftSummary): readonly ClusterProblem[] {
  const fault = findDiskFault(node, raft);
  if (fault !== undefined)
    return [{ ...aboutNode("disk-failed", node), problem: fault.problem, remedy: fault.remedy }];
  const effects = [
    ...(node.description.diskFull ? ["its tasks keep running, but it accepts no new ones"] : []),
    ...(findMember(node, raft)?.diskFull ? ["its manager cannot write the log"] : []),
  ];
  if (effects.length === 0) return node.description.diskLow ? [describeLowDisk(node)] : [];
  const problem = `its disk is full: ${effects.join("; ")}`;
  const remedy =
    "free some space in its state directory (see skein system df); it resumes automatically";
  return [{ ...aboutNode("disk-full", node), problem, remedy }];
}

function describeLowDisk(node: Node): ClusterProblem {
  const remedy = "free some space in its state directory; skein system df shows its use";
  const effect = node.description.diskReserve ? ": it unpacks no new images or bundles" : "";
  return { ...aboutNode("disk-low", node), problem: `its disk is nearly full${effect}`, remedy };
}

function voteProblems(node: Node, raft: RaftSummary): readonly ClusterProblem[] {
  const member = findMember(node, raft);
  if (node.spec.role !== "manager" || raft.members === undefined || member?.voter) return [];
  const why = member === undefined ? "its manager process has not joined" : "it is catching up";
  const problem = `it is a manager without a vote: ${why}`;
  const remedy =
    "if this persists, check its log: managers must reach each other's manager port. " +
    `To make it a worker again, run: skein node demote ${nodeName(node)}`;
  return [{ ...aboutNode("manager-without-vote", node), problem, remedy }];
}

/** A ready node has a message only while its link keeps closing (leader/link-faults.ts). */
function linkProblems(node: Node): readonly ClusterProblem[] {
  const { message: problem } = node.status;
  const remedy = "check its log and the leader's, and that both run the same release";
  return problem === "" ? [] : [{ ...aboutNode("link-unstable", node), problem, remedy }];
}

function faultProblems(node: Node, check: string, kind: ProblemKind): readonly ClusterProblem[] {
  return (node.description.faults ?? [])
    .filter((fault) => fault.check === check)
    .map(({ problem, remedy }) => ({ ...aboutNode(kind, node), problem, remedy }));
}

/** Reports a root rotation that waits for nodes that are down. Ready nodes renew on their own. */
export function findRotationProblems(view: ClusterView): readonly ClusterProblem[] {
  const down = (listNodesBlockingRotation(view) ?? []).filter(
    ({ status }) => status.state !== "ready",
  );
  if (down.length === 0) return [];
  const names = down.map(nodeName).join(", ");
  const start = suggestStart(view, down);
  return [
    {
      ...aboutCluster("root-rotation-blocked"),
      problem: `the old root certificate is trusted until certificates are renewed on ${names}`,
      ...start,
      remedy: `${start.remedy}, or remove lost nodes: skein node rm --force NODE`,
    },
  ];
}

/** Reports an outage that holds back replacements (store/outage.ts), and how to end the wait. */
export function findOutageProblems(view: ClusterView, now: StoreTime): readonly ClusterProblem[] {
  return [...new Set(findOutages(view).values())]
    .filter(({ holdUntil }) => holdUntil > now)
    .map((outage) => describeOutage(outage, now));
}

function describeOutage({ nodes, ready, holdUntil }: Outage, now: StoreTime): ClusterProblem {
  const count = `${nodes.length} of ${nodes.length + ready} nodes`;
  const cause =
    nodes.length > ready
      ? `${count} stopped responding at once, so the network or a manager may be at fault`
      : `nodes are returning from an outage, and ${count} have not returned yet`;
  const left = formatShortDuration(holdUntil - now);
  const example = nodes.map(nodeName).sort()[0];
  return {
    ...aboutCluster("outage"),
    problem:
      `${cause}. Their tasks are not replaced for another ${left}, ` +
      "except one for each service that has no other",
    remedy:
      "check the network and the managers' load. To replace a node's tasks now: " +
      `skein node update --availability drain ${example}`,
  };
}
