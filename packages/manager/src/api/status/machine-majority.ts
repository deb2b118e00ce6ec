/**
 * Raft counts managers, but machines fail. This finds the machines whose loss would end the
 * majority, and the changes of role that spread the votes. Only the user makes those changes.
 */
import type { ClusterProblem } from "@skein/common/api/status-response";
import { quorumSize } from "@skein/common/model/manager-count";
import { isLocalNode, type Node } from "@skein/common/model/node";
import { classifyProblem } from "@skein/common/model/problem-kinds";
import { matchesPlacement } from "../../leader/scheduler/filter.ts";
import type { RaftMemberInfo } from "../../replication/status.ts";
import { nodeName } from "../../store/node-name.ts";
import type { ClusterView } from "../../store/view.ts";
import { listTaskVolumes } from "../../store/volumes/mounts.ts";

/** The fewest machines of which any one may fail. */
const MACHINES_NEEDED = 3;
/** A manager that has just joined is still opening its links for this long. */
const LINKING_MS = 3000;

interface Machine {
  readonly name: string;
  /** Sorted by name. */
  readonly nodes: readonly Node[];
  readonly voters: readonly Node[];
}

/** With all managers on one machine, nobody expects the cluster to outlive it. */
export function findMachineMajorityProblems(
  view: ClusterView,
  members: readonly RaftMemberInfo[] = [],
): readonly ClusterProblem[] {
  const voters = members.filter(({ voter }) => voter);
  const machines = listMachines(view, new Set(voters.map(({ nodeId }) => nodeId)));
  const voting = machines.filter((machine) => machine.voters.length > 0);
  const needed = quorumSize(voters.length);
  const vital = voting.filter((machine) => voters.length - machine.voters.length < needed);
  if (voting.length < 2 || vital.length === 0) return [];

  const others = machines.filter((machine) => !vital.includes(machine));
  const shares = vital.map(({ name, voters }) => `${name} has ${voters.length}`).join(" and ");
  const which = vital.length === 1 ? "that machine" : "either machine";
  const problem =
    `of ${voters.length} managers, ${shares}, so the loss of ${which} ends the majority` +
    (others.length === 0 ? "" : `. The cluster survives the loss of ${listNames(others)}`);

  const isWhole = voters.every(({ silentMs = 0 }) => silentMs < LINKING_MS);
  const wait = isWhole ? "" : "Wait until all managers are back. ";
  const remedy = `${wait}${suggestSpread(view, machines)}`;
  return [
    {
      ...classifyProblem("majority-on-one-machine", "cluster"),
      object: "cluster",
      problem,
      remedy,
    },
  ];
}

/** Promotions come first, so that no step in between has fewer machines with a vote. */
function suggestSpread(view: ClusterView, machines: readonly Machine[]): string {
  const voting = machines.filter(({ voters }) => voters.length > 0);
  const promoted = machines
    .filter(({ voters }) => voters.length === 0)
    .flatMap(({ nodes }) => nodes.find(({ status }) => status.state === "ready") ?? [])
    .slice(0, Math.max(0, MACHINES_NEEDED - voting.length));
  if (voting.length + promoted.length < MACHINES_NEEDED) {
    return "Join a third machine as a manager. For its line, run: skein swarm join-token manager";
  }

  const countData = (node: Node): number => listManagerVolumes(view, node).length;
  const demoted = voting.flatMap(({ voters }) =>
    voters.toSorted((a, b) => countData(b) - countData(a)).slice(1),
  );
  const stranded = demoted.flatMap((node) =>
    listManagerVolumes(view, node).map((volume) => `${volume} off ${nodeName(node)}`),
  );
  const commands = [formatRoleChange("promote", promoted), formatRoleChange("demote", demoted)];

  const first = stranded.length === 0 ? "" : `First move volume ${stranded.join(" and ")}. `;
  return `${first}To give each machine one vote, run: ${commands.flat().join(" && ")}`;
}

function formatRoleChange(verb: string, nodes: readonly Node[]): readonly string[] {
  return nodes.length === 0 ? [] : [`skein node ${verb} ${nodes.map(nodeName).join(" ")}`];
}

/** The volumes of tasks that must run on a manager. A demotion would part them from their data. */
function listManagerVolumes(view: ClusterView, node: Node): readonly string[] {
  const asWorker: Node = { ...node, spec: { ...node.spec, role: "worker" } };
  const bound = view
    .tasksOfNode(node.id)
    .filter(({ desired, spec }) => desired === "running" && !matchesPlacement(spec, asWorker));
  return [...new Set(bound.flatMap(listTaskVolumes))];
}

/** A local cluster is one machine, even if some of its nodes have not reported since a reboot. */
function listMachines(view: ClusterView, voters: ReadonlySet<string>): readonly Machine[] {
  const groups = new Map<string, Node[]>();
  const byName = (a: Node, b: Node): number => (nodeName(a) < nodeName(b) ? -1 : 1);
  for (const node of view.nodes.list().toSorted(byName)) {
    const key = isLocalNode(node) ? "local" : node.description.hostKey || node.id;
    groups.set(key, groups.get(key) ?? []);
    groups.get(key)?.push(node);
  }

  return [...groups.values()].map((nodes) => ({
    name: nameMachine(nodes),
    nodes,
    voters: nodes.filter(({ id }) => voters.has(id)),
  }));
}

function nameMachine(nodes: readonly Node[]): string {
  if (nodes.some(isLocalNode)) return "the machine of skein up";
  const names = nodes.map(nodeName);
  return names.length === 1 ? names.join("") : `the machine of ${names[0]}`;
}

/** A large cluster's workers would fill the screen. */
function listNames(machines: readonly Machine[]): string {
  if (machines.length > MACHINES_NEEDED) return "any other one";
  return machines.map(({ name }) => name).join(" or ");
}
