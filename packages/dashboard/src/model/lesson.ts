/**
 * Plays one experiment: the reader predicts and acts, the cluster's own state answers. It moves on
 * by itself when what a step waits for is the case. Pure: the state and the time come in.
 */

import type { Action, Condition, Experiment, Target } from "../experiment.ts";
import type { PageNode, PageService, PageTask, State } from "../protocol.ts";
import type { Deed } from "./deeds.ts";
import {
  cuttingWorkers,
  deedsOf,
  loading,
  readingDeed,
  renewing,
  spreading,
  UNLOADING,
  undoing,
  waysBack,
} from "./deeds.ts";
import { isDead } from "./loom.ts";
import { inNameOrder } from "./tables.ts";
import { countText } from "./words.ts";

export interface Lesson {
  readonly experiment: Experiment;
  /** The index of the current step. It equals the number of steps at the end. */
  readonly at: number;
  /** The leader before the last action. */
  readonly leader?: string | undefined;
  /** The id of the node that was acted on last. */
  readonly subject?: string;
  /** The service that was acted on last, as it was before. */
  readonly service?: PageService | undefined;
  readonly actedAt?: number;
  /** The tasks that ran before the last fault. */
  readonly originals?: readonly PageTask[];
  /** By step index: the reader's choice in a prediction, or the milliseconds that a check took. */
  readonly results: Readonly<Record<number, number>>;
  /** By step: what an action or a check found out. */
  readonly findings: Readonly<Record<number, string | undefined>>;
}

export function begin(experiment: Experiment, state: State | undefined): Lesson {
  return { experiment, at: 0, results: {}, findings: {}, leader: state?.cluster.leader };
}

export function choose(lesson: Lesson, choice: number): Lesson {
  return done(lesson, choice);
}

/** The deeds of the current step. Empty if it is not an action, or has no target. */
export function deedsOfStep(lesson: Lesson, state: State): readonly Deed[] {
  const step = lesson.experiment.steps[lesson.at];
  if (step === undefined || !("act" in step)) return [];
  if (step.act === "restore") return waysBack(state).flat();
  if (step.act === "unload") return [UNLOADING];
  const ofService = SERVICE_DEEDS[step.act];
  if (ofService !== undefined) {
    const service = lesson.service ?? busiest(state);
    return service === undefined ? [] : [ofService(service)];
  }
  const { on = "leader" } = step;
  if (on === "workers") return step.act === "cut" ? cuttingWorkers(state) : [];
  const node = on === "subject" ? state.nodes[lesson.subject ?? ""] : targetOf(on, state, lesson);
  if (node === undefined) return [];
  return [readingDeed(node), ...deedsOf(node)].filter(({ ask }) => ask.do === step.act);
}

const SERVICE_DEEDS: Partial<Record<Action["act"], (service: PageService) => Deed>> = {
  renew: ({ name }) => renewing(name),
  "blue-green": ({ name }) => renewing(name, true),
  rollback: ({ name }) => undoing(name),
  spread: ({ name }) => spreading(name),
  load: loading,
};

/** Completes an action that began at `at`, in the state `before`. */
export function acted(lesson: Lesson, before: State, at: number, finding?: string): Lesson {
  const { ask, harms } = deedsOfStep(lesson, before)[0] ?? {};
  return {
    ...done(lesson, 0),
    actedAt: at,
    leader: before.cluster.leader,
    findings: { ...lesson.findings, [lesson.at]: finding },
    ...(harms && { originals: runningTasks(before) }),
    ...(ask && "node" in ask && { subject: ask.node }),
    ...(ask && "service" in ask && { service: before.services[ask.service] }),
  };
}

/** Completes the current check if its condition holds. Otherwise returns the same lesson. */
export function watch(lesson: Lesson, state: State, now: number): Lesson {
  const step = lesson.experiment.steps[lesson.at];
  if (step === undefined || !("until" in step)) return lesson;
  if (!HOLDS[step.until](state, lesson)) return lesson;
  const findings = { ...lesson.findings, [lesson.at]: FINDINGS[step.until]?.(state, lesson) };
  return { ...done(lesson, now - (lesson.actedAt ?? now)), findings };
}

/** Why this experiment cannot be done here; undefined when it can. */
export function obstacle({ needs, steps }: Experiment, state: State): string | undefined {
  const nodes = Object.values(state.nodes);
  const managers = nodes.filter((node) => node.role === "manager" && !isDead(node)).length;
  const workers = nodes.filter((node) => node.role === "worker" && !isDead(node)).length;
  const { running = 0, ports = [] } = busiest(state) ?? {};
  const [broken] = waysBack(state).flat();
  if (!state.cluster.local) return "It needs a cluster on this machine: skein up";
  if (broken !== undefined) return `It needs all nodes to run: ${broken.command}`;
  if (managers < (needs.managers ?? 0)) return `It needs ${needs.managers} managers that run.`;
  if (managers > (needs.managersMax ?? managers)) {
    return `It needs no more than ${needs.managersMax} managers: skein node demote`;
  }
  if (workers < (needs.workers ?? 0)) return `It needs ${needs.workers} workers that run.`;
  if (steps.some((step) => "act" in step && step.on === "workers") && !areMostlyWorkers(nodes)) {
    return "It needs more workers than managers that are not drained: skein node ls";
  }
  if (running < (needs.tasks ?? 0)) {
    return `It needs a service with ${countText(needs.tasks ?? 0, "running task")}: skein run`;
  }
  if (ports.length === 0 && steps.some((step) => "act" in step && step.act === "load")) {
    return "It needs a service that answers HTTP at a published port: skein run -p";
  }
  return undefined;
}

function areMostlyWorkers(nodes: readonly PageNode[]): boolean {
  const hosts = nodes.filter(({ availability }) => availability !== "drain");
  return hosts.filter(({ role }) => role === "worker").length * 2 > hosts.length;
}

function done(lesson: Lesson, result: number): Lesson {
  const results = { ...lesson.results, [lesson.at]: result };
  return { ...lesson, at: lesson.at + 1, results };
}

function targetOf(target: Target, state: State, { service }: Lesson): PageNode | undefined {
  const { cluster, nodes, tasks } = state;
  const running = Object.values(nodes)
    .filter((node) => !isDead(node) && node.local === "running")
    .sort(inNameOrder);
  if (target === "leader") return nodes[cluster.leader ?? ""];
  if (target !== "worker") {
    return running.find((node) => node.role === "manager" && node.id !== cluster.leader);
  }
  const load = new Map<string | undefined, number>();
  const counted = Object.values(tasks).filter((task) => !service || task.service === service.name);
  for (const { node } of counted) load.set(node, (load.get(node) ?? 0) + 1);
  const workers = running.filter((node) => node.role === "worker");
  return workers.sort((a, b) => (load.get(b.id) ?? 0) - (load.get(a.id) ?? 0))[0];
}

function busiest({ services }: State): PageService | undefined {
  const weight = (service: PageService): number => {
    return service.running + (service.ports.length > 0 ? 10_000 : 0);
  };
  return Object.values(services).sort((a, b) => weight(b) - weight(a) || inNameOrder(a, b))[0];
}

const HOLDS: Readonly<Record<Condition, (state: State, lesson: Lesson) => boolean>> = {
  "another leads": ({ cluster }, { leader }) => {
    return cluster.leader !== undefined && cluster.leader !== leader;
  },
  "the leader stayed": ({ cluster, nodes }, { leader, subject }) => {
    const lost = nodes[subject ?? ""];
    return cluster.leader === leader && lost !== undefined && isDead(lost);
  },
  "nobody leads": ({ cluster }) => cluster.leader === undefined,
  "somebody leads": ({ cluster }) => cluster.leader !== undefined,
  "it is believed dead": ({ nodes }, { subject = "" }) => nodes[subject]?.state === "down",
  "its tasks run elsewhere": ({ services, tasks }, { subject }) => {
    // The tasks of a global service cannot run elsewhere.
    const movable = Object.values(services).filter(({ mode }) => mode !== "global");
    const names = new Set(movable.map(({ name }) => name));
    const isLeft = Object.values(tasks).some((task) => {
      return task.node === subject && names.has(task.service);
    });
    return !isLeft && movable.every(({ running, desired }) => running >= desired);
  },
  "it stepped down": ({ managers }, { subject = "" }) => {
    const role = managers[subject]?.role;
    return role !== undefined && role !== "leader";
  },
  "it caught up": ({ managers, cluster }, { subject = "" }) => {
    const { term = 0, commit = 0, answers = false } = managers[subject] ?? {};
    return answers && term === cluster.term && commit >= cluster.commit;
  },
  "all tasks are new": ({ services, tasks }, { service: before }) => {
    const now = services[before?.name ?? ""];
    if (now === undefined || now.version === before?.version) return false;
    const own = Object.values(tasks).filter(({ service }) => service === now.name);
    const hasEnded = now.update?.state.endsWith("completed") === true;
    return hasEnded && own.every((task) => task.state === "running");
  },
  "its tasks are spread": ({ tasks }, { service }) => {
    const own = Object.values(tasks).filter((task) => task.service === service?.name);
    const hosts = new Set(own.map(({ node }) => node));
    return hosts.size > 1 && own.every(({ state }) => state === "running");
  },
  "requests are answered": ({ cluster }) => (cluster.load?.ok ?? 0) > 0,
  "all workers are down": ({ nodes }) => {
    return Object.values(nodes).every(({ role, state }) => role !== "worker" || state === "down");
  },
  "status warns": (state) => clusterWarnings(state) !== "",
  "all tasks run": ({ services, tasks }) => {
    // A service counts a task that has returned a moment before that task gets its slot back.
    if (Object.values(tasks).some(({ state }) => BEFORE_RUNNING.test(state))) return false;
    return Object.values(services).every(({ running, desired }) => running >= desired);
  },
  "all nodes run": ({ nodes }) => {
    return Object.values(nodes).every(
      ({ local, state }) => local === "running" && state === "ready",
    );
  },
};

const BEFORE_RUNNING = /^(new|pending|assigned|accepted|preparing|ready|starting)$/;

/** What a check reports from the cluster's state when its condition holds. */
const FINDINGS: Partial<Record<Condition, (state: State, lesson: Lesson) => string | undefined>> = {
  "status warns": clusterWarnings,
  "all tasks run": (state, { originals }) => originals && compareTasks(originals, state),
};

function clusterWarnings({ cluster }: State): string {
  const warnings = cluster.problems.map(({ text }) => /^cluster: (.*)/.exec(text)?.[1]);
  return warnings.filter((text) => text !== undefined).join("; ");
}

function runningTasks({ tasks }: State): readonly PageTask[] {
  return Object.values(tasks).filter(({ state }) => state === "running");
}

/** A task is never restarted in place, so the same id means the same process. */
function compareTasks(originals: readonly PageTask[], state: State): string {
  const running = new Set(runningTasks(state).map(({ id }) => id));
  const kept = originals.filter(({ id }) => running.has(id)).length;
  const replaced = originals.length - kept;
  const all = countText(originals.length, "task");
  return `Still the same process: ${kept} of ${all}. Replaced: ${replaced}.`;
}
