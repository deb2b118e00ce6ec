/**
 * The headline: the most serious current problem, in the order of `skein status`. Without one, it
 * shows what is changing, or that the cluster is healthy.
 */
import type { DashboardService, DashboardState, NodeLoss, PastClusterState } from "../protocol.ts";
import {
  killNodeAction,
  listRecoveryActions,
  rebalanceAction,
  type UserAction,
} from "./actions.ts";
import { formatFigure } from "./figure.ts";
import {
  formatAge,
  formatCount,
  formatDuration,
  formatList,
  formatNumber,
  formatRoughAge,
} from "./format.ts";
import { isProblemOf, type ListedProblem, listDashboardProblems } from "./problems.ts";
import { describeRequests, readRequests } from "./requests.ts";
import type { DashboardRoute, NamedRoute } from "./route.ts";
import { getServiceStatus } from "./service-status.ts";
import { findNodeName, listRows } from "./tables.ts";
import { listCurrentTasks } from "./tasks.ts";

export type ConnectionState =
  | { readonly is: "opening" | "live" }
  | { readonly is: "refused"; readonly hasToken: boolean }
  /** The local cluster was stopped on purpose. The command starts it again. */
  | { readonly is: "stopped"; readonly command: string }
  | { readonly is: "lost"; readonly since: number };

export interface HeadlineInput {
  /** Absent until the server has sent it. */
  readonly state?: DashboardState;
  readonly link: ConnectionState;
  readonly now: number;
  readonly past?: PastClusterState;
}

export interface DashboardHeadline {
  readonly title: string;
  readonly tone: "calm" | "warning" | "loss" | "past";
  /** The screen of the node or service that the title is about. */
  readonly subject?: DashboardRoute;
  readonly detail: string;
  /** A command for the reader to type. It follows the detail. */
  readonly command?: string;
  /** Says whether requests failed. It is shown after `detail`. */
  readonly result?: { readonly text: string; readonly good: boolean };
  /** One list of actions for each button. A click runs the whole list. */
  readonly actions: readonly (readonly UserAction[])[];
  /** The button that leads to the cause of a service's problem. */
  readonly link?: { readonly label: string; readonly to: DashboardRoute };
  /** How many problems there are besides this one. */
  readonly otherProblems?: number;
  /** The title contains a running clock. */
  readonly hasClock?: true;
  /** The title without its time, which a screen reader would announce at every change. */
  readonly spoken?: string;
}

/** How long a loss stays in the first line. */
const RECENT_MS = 60_000;
/** Managers report at least this often. After a longer silence, the title shows its length. */
const SILENCE_MS = 5000;
/** Kinds of problem that the program's own output explains. */
const LOGGED_PROBLEMS = new Set(["crash-loop", "requests-failing", "task-failed", "job-failed"]);

export function buildHeadline(view: HeadlineInput): DashboardHeadline {
  const { state, link, now, past } = view;
  if (link.is === "refused") return link.hasToken ? EXPIRED_LINK : MISSING_TOKEN;
  if (link.is === "stopped") return { ...STOPPED, command: link.command };
  if (state === undefined) return CONNECTING;
  if (past !== undefined) return pastHeadline(past, now);
  if (link.is === "lost") return disconnectedHeadline(now - link.since);
  const { cluster } = state;
  if (cluster.answering === 0) return silenceHeadline(state, now);
  if (cluster.leader === undefined) return noLeaderHeadline(state, now);
  const [problem, ...others] = listDashboardProblems(state);
  if (problem !== undefined)
    return { ...problemHeadline(state, problem, now), otherProblems: others.length };
  // The rows are streamed, and can be ahead of the list of problems.
  const down = listRows(state.nodes).find((node) => node.state === "down");
  if (down !== undefined) {
    return {
      title: `${down.name} is down`,
      tone: "loss",
      detail: "It does not respond to the managers.",
      actions: buttons(state),
    };
  }
  const services = listRows(state.services);
  const failing = services.find((service) => getServiceStatus(service, cluster).tone === "bad");
  if (failing !== undefined) return serviceHeadline(state, failing);
  const updated = services.find(
    (service) => getServiceStatus(service, cluster).kind === "updating",
  );
  return updated === undefined ? leaderHeadline(state, now) : updateHeadline(state, updated);
}

const EXPIRED_LINK: DashboardHeadline = {
  title: "This link is not valid",
  tone: "loss",
  detail: "The dashboard makes a new link each time it starts. To print it, run",
  command: "skein dashboard",
  actions: [],
};

const MISSING_TOKEN: DashboardHeadline = {
  ...EXPIRED_LINK,
  title: "Open the full link",
  tone: "warning",
  detail: "An address copied from the address bar has no token. To print the full link, run",
};

const STOPPED: DashboardHeadline = {
  title: "The cluster was stopped",
  tone: "calm",
  detail: "To start it and get a new link to the dashboard, run",
  actions: [],
};

const CONNECTING: DashboardHeadline = {
  title: "Connecting to the cluster",
  tone: "calm",
  detail: "Waiting for the first response.",
  actions: [],
};

function pastHeadline(past: PastClusterState, now: number): DashboardHeadline {
  return {
    title: `${formatRoughAge(now - past.at)} ago`,
    spoken: "The cluster in the past",
    tone: "past",
    detail: "This is the cluster as it was. Gossip, traffic and the output of tasks stay live.",
    actions: [],
  };
}

function disconnectedHeadline(ms: number): DashboardHeadline {
  return {
    title: `Last seen ${formatRoughAge(ms)} ago`,
    spoken: "The dashboard server is not responding",
    tone: "loss",
    detail:
      "The dashboard server is not responding. The cluster does not depend on it. To start it, run",
    command: "skein dashboard",
    actions: [],
    hasClock: true,
  };
}

function silenceHeadline(state: DashboardState, now: number): DashboardHeadline {
  const { seenAt, voters } = state.cluster;
  const since =
    seenAt === undefined || now - seenAt < SILENCE_MS ? "" : ` for ${formatAge(now - seenAt)}`;
  return {
    title: `No manager responds${since}`,
    spoken: "No manager responds",
    tone: "loss",
    detail:
      voters === 0
        ? "None has responded since this page was opened. To find out why, run"
        : `${formatCount(voters, "manager")} should be running. This is the last known state.`,
    ...(voters === 0 && { command: "skein status" }),
    actions: listRecoveryActions(state),
    hasClock: true,
  };
}

function noLeaderHeadline(state: DashboardState, now: number): DashboardHeadline {
  const { voters, leaderSince } = state.cluster;
  const needed = Math.floor(voters / 2) + 1;
  const connected = connectedManagers(state);
  if (connected < needed) {
    return {
      title: "No majority",
      tone: "loss",
      detail:
        `${connected} of ${voters} managers in contact, ${needed} needed. ` +
        "Changes are rejected; tasks keep running. This is the last known state.",
      actions: listRecoveryActions(state),
    };
  }
  return {
    title: `No leader for ${formatAge(now - leaderSince)}`,
    spoken: "No leader",
    tone: "loss",
    detail:
      "The managers are electing one. No change is made until then; published ports keep working.",
    actions: listRecoveryActions(state),
    hasClock: true,
  };
}

/** A manager that is cut off still answers this page, but cannot vote. */
function connectedManagers({ cluster, managers, nodes }: DashboardState): number {
  const isolated = Object.values(managers).filter(({ id, answers, role }) => {
    const local = nodes[id]?.local ?? "running";
    const isCut = local !== "running" || cluster.unreachable?.includes(id) === true;
    return answers && role !== "learner" && isCut;
  });
  return cluster.answering - isolated.length;
}

const HOW = {
  killed: { one: "died", several: "died" },
  frozen: { one: "froze", several: "froze" },
  cut: { one: "was cut off", several: "were cut off" },
  lost: { one: "was found down", several: "were found down" },
} as const;

/** "manager-2 died" */
export function describeNodeFailure({ nodes }: DashboardState, loss: NodeLoss): string {
  const names = loss.nodes.map((id) => findNodeName(nodes, id));
  const how = HOW[loss.how][names.length > 1 ? "several" : "one"];
  return `${formatList(names)} ${how}`;
}

function problemHeadline(
  state: DashboardState,
  problem: ListedProblem,
  now: number,
): DashboardHeadline {
  const { title, text, severity, kind, subject } = problem;
  const { loss, nodes } = state;
  const isRecentLoss =
    kind === "node-down" &&
    loss !== null &&
    now - loss.at < RECENT_MS &&
    loss.nodes.some((id) => isProblemOf(problem, "node", findNodeName(nodes, id)));
  return {
    title,
    tone: severity === "warning" ? "warning" : "loss",
    detail: text,
    actions: buttons(state),
    ...(subject && { subject }),
    ...(subject?.screen === "service" &&
      serviceButtons(state, subject, LOGGED_PROBLEMS.has(kind ?? ""))),
    ...(isRecentLoss && describeRecovery(state, loss)),
  };
}

/** What the cluster has done about a loss so far. Undefined if there was nothing to do. */
function describeRecovery(
  { nodes, tasks }: DashboardState,
  loss: NodeLoss,
): Pick<DashboardHeadline, "detail" | "result"> | undefined {
  const { leader, gapMs, moved, movedMs, requests = 0, failed = 0 } = loss;
  const parts: string[] = [];
  const when = (ms: number): string =>
    loss.countsFromDetection
      ? `${formatDuration(ms)} after the failure was detected`
      : `in ${formatDuration(ms)}`;
  if (leader !== undefined && gapMs !== undefined) {
    parts.push(`${findNodeName(nodes, leader)} took over ${when(gapMs)}.`);
  }
  if (movedMs !== undefined) parts.push(`${formatCount(moved, "task")} moved ${when(movedMs)}.`);
  const left = listCurrentTasks({ tasks }).filter(
    ({ node = "", state }) => state === "running" && loss.nodes.includes(node),
  );
  if (left.length > 0) parts.push(`Not replaced so far: ${formatCount(left.length, "task")}.`);
  if (parts.length === 0) return undefined;
  if (requests === 0 && failed === 0) return { detail: parts.join(" ") };
  // A node that is cut off still takes requests, and its counters cannot be read.
  const where = loss.how === "killed" ? "" : " at the other nodes";
  parts.push(`${formatCount(requests, "request")}${where} during the election,`);
  return {
    detail: parts.join(" "),
    result: { good: failed === 0, text: `${failed === 0 ? "none" : formatNumber(failed)} failed` },
  };
}

function updateHeadline(
  state: DashboardState,
  { name, version }: DashboardService,
): DashboardHeadline {
  const tasks = listCurrentTasks(state).filter((task) => task.service === name);
  const renewed = tasks.filter((task) => task.version === version && task.state === "running");
  return {
    title: `${name}: ${renewed.length} of ${tasks.length} tasks are new`,
    tone: "calm",
    detail: "An update is replacing them.",
    actions: buttons(state),
  };
}

/** For a service that is short of tasks, or a failed job, which the managers have not reported. */
function serviceHeadline(state: DashboardState, service: DashboardService): DashboardHeadline {
  const { name, mode, running, desired } = service;
  const task = listCurrentTasks(state).find(
    (row) => row.service === name && row.state !== "running",
  );
  const count = `${running} of ${formatCount(desired, "replica")} running`;
  const isShort = mode !== "job" && running < desired;
  const { label } = getServiceStatus(service, state.cluster);
  const cause = task?.error === undefined ? "." : `: ${task.error}`;
  const condition = task?.state === "failed" ? "failed" : `is ${task?.state}`;
  const detail = task && `${task.key} ${condition}${cause}`;
  const subject = { screen: "service", name } as const;
  return {
    title: `${name}: ${isShort ? count : label}`,
    tone: "warning",
    subject,
    detail: detail ?? "Open the service to see why.",
    ...serviceButtons(state, subject, task?.state === "failed"),
  };
}

/**
 * The headline for an election without a known cause. That does not prove that no node was lost:
 * the election can be reported first, and a manager can restart before it is marked as down.
 */
function leaderHeadline(state: DashboardState, now: number): DashboardHeadline {
  const elected = state.events.findLast(({ kind }) => kind === "leader");
  if (elected === undefined || now - elected.at >= RECENT_MS) return calmHeadline(state, now);
  const hasCause = state.events.some(({ kind, at }) => {
    return (kind === "loss" || kind === "return") && at > elected.at - RECENT_MS;
  });
  if (hasCause) return calmHeadline(state, now);
  const leader = findNodeName(state.nodes, state.cluster.leader);
  const { term } = state.cluster;
  const detail = `${leader} leads. It was elected for term ${term}.`;
  return { ...calmHeadline(state, now), detail };
}

function calmHeadline(state: DashboardState, now: number): DashboardHeadline {
  const { cluster, tasks, nodes, rates } = state;
  const running = listRows(tasks).filter((task) => task.state === "running");
  const hosts = new Set(running.map((task) => task.node));
  const requests = readRequests(rates.at(-1), {}, now);
  const parts = [
    `${connectedManagers(state)} of ${formatCount(cluster.voters, "manager")} in contact`,
  ];
  if (running.length === 0) parts.push("no running tasks");
  else parts.push(`${formatCount(running.length, "task")} on ${formatCount(hosts.size, "node")}`);
  if (requests.value?.requests || requests.value?.waiting)
    parts.push(formatFigure(requests, describeRequests));
  return {
    ...describeHealth(state),
    detail: `${findNodeName(nodes, cluster.leader)} leads. ${parts.join(", ")}.`,
    actions: buttons(state),
  };
}

function describeHealth(state: DashboardState): Pick<DashboardHeadline, "title" | "tone"> {
  const { voters, unchecked } = state.cluster;
  if (connectedManagers(state) < voters)
    return { title: "A manager does not respond", tone: "warning" };
  return { title: unchecked ? "Checking for problems" : "The cluster is healthy", tone: "calm" };
}

/** Beside a service's problem, "Kill the leader" would look like its remedy. */
function serviceButtons(
  state: DashboardState,
  to: NamedRoute,
  isLogged: boolean,
): Pick<DashboardHeadline, "actions" | "link"> {
  return {
    actions: listRecoveryActions(state),
    link: isLogged
      ? { label: "Open the log", to: { ...to, tab: "logs" } }
      : { label: "Open the service", to },
  };
}

function buttons(state: DashboardState): readonly (readonly UserAction[])[] {
  const leader = state.nodes[state.cluster.leader ?? ""];
  const kill = leader?.local === "running" ? [[killNodeAction(leader, "Kill the leader")]] : [];
  const recovery = listRecoveryActions(state);
  return [
    ...kill,
    ...(recovery.length === 0 && hasEmptyReturn(state) ? [[rebalanceAction()]] : recovery),
  ];
}

/**
 * True if a node came back and has no tasks. That looks like a fault, but tasks never move back.
 */
function hasEmptyReturn({ events, nodes, tasks }: DashboardState): boolean {
  const node = nodes[events.findLast(({ kind }) => kind === "return")?.node ?? ""];
  if (node?.state !== "ready" || node.availability !== "active") return false;
  const hosts = new Set(listRows(tasks).map((task) => task.node));
  return !hosts.has(node.id) && listRows(tasks).length > hosts.size;
}
