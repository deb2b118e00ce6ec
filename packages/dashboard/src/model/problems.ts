/** The cluster's problems, as in `skein status`, and the nodes that were broken on this machine. */
import type { DashboardNode, DashboardProblem, DashboardState } from "../protocol.ts";
import { listRecoveryActions } from "./actions.ts";
import type { DashboardRoute } from "./route.ts";
import { listRowsByName } from "./tables.ts";

export interface ListedProblem extends DashboardProblem {
  /** "web is in a crash loop" */
  readonly title: string;
  readonly subject?: DashboardRoute;
}

/** By the problem's kind. `*` stands for the name of its object. */
export const PROBLEM_TITLES: Readonly<Record<string, string>> = {
  "no-majority": "No majority",
  "split-brain": "Two sides of the cluster lead",
  "manager-unreachable": "A manager is unreachable",
  "majority-on-one-machine": "The majority depends on one machine",
  outage: "Several nodes are unreachable",
  rehearsal: "This cluster is a rehearsal",
  "root-rotation-blocked": "The CA rotation is blocked",
  "backup-failed": "A backup failed",
  "offsite-failed": "An off-site backup failed",
  "offsite-overdue": "An off-site backup is overdue",
  "offsite-fault": "An off-site backup needs attention",
  "volume-anonymous": "An update would leave data behind",
  "volume-evicted": "* deleted the data of ended tasks",
  "volume-left-behind": "An ended task left data behind",
  "volume-uncovered": "* is not backed up off site",
  "alert-undelivered": "An alert was not delivered",
  "node-down": "* is down",
  "path-dead": "Tasks on * cannot reach another node",
  "firewall-blocking": "The firewall of * blocks its tasks",
  "out-of-memory": "* ran out of memory",
  "processes-exhausted": "* is short of processes",
  "proxy-restarted": "The proxy of * was restarted",
  "pool-exhausted": "The proxy of * is at a limit",
  "node-degraded": "A part of * does not work",
  "disk-unmounted": "A disk of * is not mounted",
  "disk-failed": "* cannot write to its disk",
  "disk-full": "The disk of * is full",
  "disk-low": "* is low on disk space",
  "manager-without-vote": "* cannot vote",
  "node-copied": "* has a copy on another machine",
  "link-unstable": "* keeps disconnecting",
  "record-unreadable": "* has an unreadable record",
  "process-stalled": "* has a stalled process",
  "label-ignored": "* has a label without effect",
  "path-unprotected": "The password of * does not cover a path",
  "certificate-unusable": "* has no usable certificate",
  "limit-reached": "* has reached a limit",
  "update-failed": "The update of * failed",
  "crash-loop": "* is in a crash loop",
  "requests-failing": "Most requests to * fail",
  "job-failed": "Job * failed",
  "task-failed": "A task of * failed",
  "task-rejected": "A task of * cannot start",
  "update-waiting": "The update of * waits",
  "drain-waiting": "The drain of * waits for a migration",
  "task-pending": "A task of * is pending",
  "task-not-serving": "A task of * is not serving",
  "volume-unavailable": "* lacks its volume",
  "volume-split": "* is split",
  "volume-overlap": "* overlaps on its volume",
  "snapshot-failed": "A snapshot of * failed",
  "snapshot-overdue": "A snapshot of * is overdue",
  "volume-outdated": "* is older than its standby",
  "snapshot-mismatch": "The standby of * differed",
  "standby-unavailable": "* has no standby elsewhere",
  "volume-operation-failed": "An operation on * failed",
  "volume-operation-stuck": "An operation on * is stuck",
  "retired-copy": "A retired copy of * takes up room",
  "volume-writes-lost": "A retired copy of * has lost writes",
  "authentication-unavailable": "* cannot check passwords",
  "certificate-not-issued": "* has no certificate",
  "certificate-not-renewed": "A certificate of * was not renewed",
  "certificate-expiring": "A certificate of * expires soon",
  "certificate-expired": "A certificate of * has expired",
};

const FAULTS = {
  killed: ["is down", "It was killed."],
  frozen: ["is frozen", "Its processes are paused."],
  cut: ["is cut off", "Its links to the other nodes are blocked."],
} as const;

/**
 * The most serious first. Managers cannot tell a dead node from one that is frozen or cut off, and
 * need a moment to notice any of them. The page knows which it is, and what undoes it.
 */
export function listDashboardProblems(state: DashboardState): readonly ListedProblem[] {
  const nodes = listRowsByName(state.nodes);
  const faults = nodes
    .toSorted((a, b) => b.since - a.since)
    .flatMap((node) => describeFault(state, node));
  const hasSilentNode = nodes.some(({ local }) => local === "frozen" || local === "cut");
  const reported = state.cluster.problems
    .filter(({ object }) => !faults.some((fault) => fault.object === object))
    .map((problem) => {
      const isMisleading = hasSilentNode && problem.suggestsStart;
      return addTitle(isMisleading ? { ...problem, remedy: formatRecovery(state) } : problem);
    });
  const wide = reported.filter(({ kind }) => kind === "no-majority" || kind === "outage");
  return [...wide, ...faults, ...reported.filter((problem) => !wide.includes(problem))];
}

/** A problem's `object` is a type, and then a space and a name if there are several of the type. */
function parseObject(object: string): readonly (string | undefined)[] {
  return object.split(/ (.*)/s);
}

export function isProblemOf({ object }: DashboardProblem, type: string, name: string): boolean {
  const [ownType, ownName] = parseObject(object);
  return ownType === type && ownName === name;
}

function addTitle(problem: DashboardProblem): ListedProblem {
  const [screen, name = "The cluster"] = parseObject(problem.object);
  const title = (PROBLEM_TITLES[problem.kind ?? ""] ?? "* needs attention").replace(
    "*",
    () => name,
  );
  const hasScreen = screen === "node" || screen === "service";
  // The node's message is from the moment when it was marked down.
  const text = problem.text
    .replace(/^down: /, "")
    .replace(/^silent for (?=\d)/, "silent for over ");
  return { ...problem, title, text, ...(hasScreen && { subject: { screen, name } }) };
}

function describeFault(state: DashboardState, node: DashboardNode): readonly ListedProblem[] {
  const { id, name, local = "running" } = node;
  if (local === "running") return [];
  const [condition, text] = FAULTS[local];
  const remedy = formatRecovery({ ...state, nodes: { [id]: node } });
  const problem = { kind: "node-down", severity: "critical", object: `node ${name}`, text, remedy };
  return [{ ...addTitle(problem), title: `${name} ${condition}` }];
}

function formatRecovery(state: DashboardState): string {
  return listRecoveryActions(state)
    .flat()
    .map(({ command }) => command)
    .join("; ");
}
