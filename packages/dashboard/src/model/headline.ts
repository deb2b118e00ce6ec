/**
 * The first line: a sentence that says what is the case, with the number that matters. The first
 * case that applies is said; they are ordered by how much a reader needs to know them.
 */
import type { PageLoss, PagePast, PageService, State } from "../protocol.ts";
import type { Deed } from "./deeds.ts";
import { killing, spreading, waysBack } from "./deeds.ts";
import { nameById, rowsIn } from "./tables.ts";
import { ageText, countText, durationText, figure, listText, roughAge } from "./words.ts";

export type LinkState =
  | { readonly is: "opening" | "live" | "refused" }
  | { readonly is: "lost"; readonly since: number };

export interface View {
  /** Absent until the server has sent it. */
  readonly state?: State;
  readonly link: LinkState;
  readonly now: number;
  readonly past?: PagePast;
}

export interface Headline {
  readonly title: string;
  readonly tone: "calm" | "loss" | "past";
  readonly detail: string;
  /** A command for the reader to type. It follows the detail. */
  readonly command?: string;
  /** Says whether requests failed. It is shown after `detail`. */
  readonly verdict?: { readonly text: string; readonly good: boolean };
  /** One list of actions for each button. A click runs the whole list. */
  readonly deeds: readonly (readonly Deed[])[];
  /** The title contains a running clock. */
  readonly runs?: true;
}

/** How long a loss stays in the first line. */
const NEWS_MS = 60_000;
/** Managers report at least this often. After a longer silence, the title shows its length. */
const SILENCE_MS = 5000;

export function headlineOf(view: View): Headline {
  const { state, link, now, past } = view;
  if (link.is === "refused") return REFUSED;
  if (state === undefined) return LOOKING;
  if (past !== undefined) return ofPast(past, now);
  if (link.is === "lost") return ofLostServer(now - link.since);
  const { cluster, loss } = state;
  if (cluster.answering === 0) return ofSilence(state, now);
  if (cluster.leader === undefined) return ofNoLeader(state, now);
  const missing = Object.values(state.services).filter(({ running, desired }) => running < desired);
  if (loss !== null && isNews(state, loss, now)) return ofLoss(state, loss, missing);
  const updated = Object.values(state.services).find(({ update }) => update?.state === "updating");
  if (updated !== undefined) return ofUpdate(state, updated);
  return missing.length > 0 ? ofMissing(state, missing) : ofLeader(state, now);
}

/** After a service was changed, missing tasks are no longer a result of the loss. */
function isNews({ events }: State, loss: PageLoss, now: number): boolean {
  return (
    now - loss.at < NEWS_MS && !events.some(({ kind, at }) => kind === "service" && at > loss.at)
  );
}

const REFUSED: Headline = {
  title: "This link is not valid",
  tone: "loss",
  detail: "Its token is missing, or from an earlier run of the dashboard. For a new link, run",
  command: "skein dashboard",
  deeds: [],
};

const LOOKING: Headline = {
  title: "Looking for the cluster",
  tone: "calm",
  detail: "Waiting for the first answer.",
  deeds: [],
};

function ofPast(past: PagePast, now: number): Headline {
  return {
    title: `${roughAge(now - past.at)} ago`,
    tone: "past",
    detail: "This is the cluster as it was. Gossip, traffic and the output of tasks stay live.",
    deeds: [],
  };
}

function ofLostServer(ms: number): Headline {
  return {
    title: `Last seen ${roughAge(ms)} ago`,
    tone: "loss",
    detail: "The dashboard does not answer. The cluster does not depend on it. To start it, run",
    command: "skein dashboard",
    deeds: [],
    runs: true,
  };
}

function ofSilence(state: State, now: number): Headline {
  const { seenAt, voters } = state.cluster;
  const since =
    seenAt === undefined || now - seenAt < SILENCE_MS ? "" : ` for ${ageText(now - seenAt)}`;
  return {
    title: `No manager answers${since}`,
    tone: "loss",
    detail:
      voters === 0
        ? "None has answered since this page was opened. To find out why, run"
        : `${countText(voters, "manager")} should be running. This is the last known state.`,
    ...(voters === 0 && { command: "skein status" }),
    deeds: waysBack(state),
    runs: true,
  };
}

function ofNoLeader(state: State, now: number): Headline {
  const { voters, leaderSince } = state.cluster;
  const needed = Math.floor(voters / 2) + 1;
  const connected = connectedManagers(state);
  if (connected < needed) {
    return {
      title: "No majority",
      tone: "loss",
      detail:
        `${connected} of ${voters} managers in contact, ${needed} needed. ` +
        "Nothing can be changed, but tasks and published ports keep working.",
      deeds: waysBack(state),
    };
  }
  return {
    title: `No leader for ${ageText(now - leaderSince)}`,
    tone: "loss",
    detail: "The managers are electing one. Changes wait; published ports keep working.",
    deeds: waysBack(state),
    runs: true,
  };
}

/** A manager that is cut off still answers this page, but cannot vote. */
function connectedManagers({ cluster, managers, nodes }: State): number {
  const isolated = Object.values(managers).filter(({ id, answers, role }) => {
    const local = nodes[id]?.local ?? "running";
    return answers && role !== "learner" && local !== "running";
  });
  return cluster.answering - isolated.length;
}

const HOW = { killed: "died", frozen: "froze", cut: "was cut off", lost: "went silent" } as const;

/** "manager-2 died" */
export function whatWasLost({ nodes }: State, loss: PageLoss): string {
  const names = loss.nodes.map((id) => nameById(nodes, id));
  const how = names.length > 1 && loss.how === "cut" ? "were cut off" : HOW[loss.how];
  return `${listText(names)} ${how}`;
}

function ofLoss(state: State, loss: PageLoss, missing: readonly PageService[]): Headline {
  const what = whatWasLost(state, loss);
  const common = { tone: "calm" as const, deeds: buttons(state), ...verdictOf(loss) };
  if (loss.leaderLost && loss.leader !== undefined && loss.gapMs !== undefined) {
    const title = `${nameById(state.nodes, loss.leader)} took over in ${durationText(loss.gapMs)}`;
    return { ...common, title, detail: `${what}. Term ${loss.term} began.${meanwhile(loss)}` };
  }
  if (missing.length === 0 && loss.moved > 0 && loss.movedMs !== undefined) {
    const title = `${countText(loss.moved, "task")} moved in ${durationText(loss.movedMs)}`;
    return {
      ...common,
      title,
      detail: `${what}; the others took over its work.${meanwhile(loss)}`,
    };
  }
  if (missing.length === 0) return { ...ofCalm(state), detail: `${what}. All tasks run.` };
  const left = missing.reduce((sum, { running, desired }) => sum + desired - running, 0);
  return {
    ...common,
    title: what,
    tone: "loss",
    detail: describeWaiting(state) ?? `${countText(left, "task")} will start on other nodes.`,
  };
}

/** Describes the tasks that keep their slots on nodes that are down, if there are any. */
function describeWaiting({ tasks, nodes }: State): string | undefined {
  const waiting = rowsIn(tasks).filter(({ node = "", state }) => {
    return state === "running" && nodes[node]?.state === "down";
  });
  if (waiting.length === 0) return undefined;
  return `Not replaced so far: ${countText(waiting.length, "task")} on nodes that are down.`;
}

function meanwhile({ requests, how }: PageLoss): string {
  // A node that is cut off still takes requests, and its counters cannot be read.
  const where = how === "killed" ? "" : " at the other nodes";
  return requests === undefined ? "" : ` ${countText(requests, "request")}${where} meanwhile,`;
}

function verdictOf({ requests, failed }: PageLoss): Pick<Headline, "verdict"> {
  if (requests === undefined) return {};
  const good = (failed ?? 0) === 0;
  return { verdict: { good, text: good ? "none failed" : `${figure(failed ?? 0)} failed` } };
}

function ofUpdate(state: State, { name, version }: PageService): Headline {
  const tasks = rowsIn(state.tasks).filter((task) => task.service === name);
  const renewed = tasks.filter((task) => task.version === version && task.state === "running");
  return {
    title: `${name}: ${renewed.length} of ${tasks.length} tasks are new`,
    tone: "calm",
    detail: "An update is replacing them.",
    deeds: buttons(state),
  };
}

function ofMissing(state: State, missing: readonly PageService[]): Headline {
  const left = missing.reduce((sum, { running, desired }) => sum + desired - running, 0);
  const broken = rowsIn(state.tasks).find(({ error }) => error !== undefined);
  const names = listText(missing.map(({ name }) => name));
  return {
    title: `${countText(left, "task")} of ${names} ${left === 1 ? "is" : "are"} not running`,
    tone: broken === undefined ? "calm" : "loss",
    detail:
      broken === undefined
        ? (describeWaiting(state) ?? "Skein starts a task as soon as a node can take it.")
        : `${broken.key}: ${broken.error}`,
    deeds: buttons(state),
  };
}

/** The headline for an election without a lost node, which a busy machine can cause. */
function ofLeader(state: State, now: number): Headline {
  const elected = state.events.findLast(({ kind }) => kind === "leader");
  if (elected === undefined || now - elected.at >= NEWS_MS) return ofCalm(state);
  const hasCause = state.events.some(({ kind, at }) => {
    return (kind === "loss" || kind === "return") && at > elected.at - NEWS_MS;
  });
  if (hasCause) return ofCalm(state);
  const detail = `It was elected for term ${state.cluster.term}, although no node was lost.`;
  return { ...ofCalm(state), detail };
}

function ofCalm(state: State): Headline {
  const { cluster, tasks, nodes, rates } = state;
  const running = rowsIn(tasks).filter((task) => task.state === "running");
  const hosts = new Set(running.map((task) => task.node));
  const requests = Object.values(rates.at(-1)?.services ?? {});
  const rate = requests.reduce((sum, service) => sum + service.requests, 0);
  const parts = [
    `${connectedManagers(state)} of ${countText(cluster.voters, "manager")} in contact`,
  ];
  if (running.length === 0) parts.push("no tasks yet");
  else parts.push(`${countText(running.length, "task")} on ${countText(hosts.size, "node")}`);
  if (rate > 0) parts.push(`${countText(rate, "request")} a second`);
  return {
    title: `${nameById(nodes, cluster.leader)} leads`,
    tone: "calm",
    detail: `${parts.join(", ")}.`,
    deeds: buttons(state),
  };
}

function buttons(state: State): readonly (readonly Deed[])[] {
  const leader = state.nodes[state.cluster.leader ?? ""];
  const kill = leader?.local === "running" ? [[killing(leader, "Kill the leader")]] : [];
  const ways = waysBack(state);
  return [...kill, ...(ways.length === 0 && hasEmptyReturn(state) ? [[spreading()]] : ways)];
}

/**
 * True if a node came back and has no tasks. That looks like a fault, but tasks never move back.
 */
function hasEmptyReturn({ events, nodes, tasks }: State): boolean {
  const node = nodes[events.findLast(({ kind }) => kind === "return")?.node ?? ""];
  if (node?.state !== "ready" || node.availability !== "active") return false;
  const hosts = new Set(rowsIn(tasks).map((task) => task.node));
  return !hosts.has(node.id) && rowsIn(tasks).length > hosts.size;
}
