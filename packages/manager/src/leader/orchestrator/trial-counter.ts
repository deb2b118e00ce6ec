/**
 * Turns the nodes' request counters into the evidence of the open trials. One instance lasts for as
 * long as one leader polls the nodes. The update supervisor judges the stored evidence.
 */
import type { Service } from "@skein/common/model/service";
import type { TaskTraffic } from "@skein/common/model/traffic";
import {
  isTrialOpen,
  type RequestTally,
  type Trial,
  type TrialEvidence,
} from "@skein/common/model/trial";
import type { StoreTime } from "@skein/common/time";
import type { Command } from "../../store/command.ts";
import { isDeepEqual } from "../../store/compare.ts";
import type { ClusterView } from "../../store/view.ts";
import { listServingTasks } from "../deployments/versions.ts";
import { CounterGrowth, type Growth } from "./counter-growth.ts";
import { isOnTrial } from "./trial.ts";
import { isClearlyWorse, NO_EVIDENCE, sumTallies } from "./trial-evidence.ts";

/** The pause between two polls of the nodes. */
export const TRIAL_POLL_MS = 500;
/** Evidence that fails nothing is stored only this often in a trial, to show its progress. */
const REPORTS_MAX = 20;

export type Counters = Partial<TaskTraffic> & Pick<TaskTraffic, "task">;
type TaskGrowth = Growth & Pick<Counters, "task">;

interface Counted {
  readonly since: number;
  finished: TrialEvidence;
  /** What the old tasks had served before a request to a new task counted. */
  headStart?: RequestTally;
  reportAt: number;
}

/** Only the ingress counts requests, so a service without a published port has no evidence. */
export function needsEvidence(service: Service): service is Service & { readonly trial: Trial } {
  const { trial, ports, updateStatus, removed } = service;
  return isTrialOpen(trial) && ports.length > 0 && updateStatus?.state !== "paused" && !removed;
}

export class TrialCounter {
  readonly #growth = new CounterGrowth<Counters>(({ task }) => task);
  readonly #services = new Map<string, Counted>();
  /** The probes that have ended since the last poll. */
  #probes: TaskGrowth[] = [];

  addProbe(task: string, tally: RequestTally): void {
    this.#probes.push({ task, tally, responses: tally });
  }

  /** `nodes` has the counters of each node that responded, by its id. */
  count(
    view: ClusterView,
    now: StoreTime,
    nodes: ReadonlyMap<string, readonly Counters[]>,
  ): readonly Command[] {
    const grown = this.#growth.read(nodes);
    const finished = [...grown, ...this.#probes];
    this.#probes = [];
    const stalled = grown.map(({ task, stalled: count = 0 }) => {
      const tally = { requests: count, failures: count };
      return { task, tally, responses: tally };
    });

    const commands: Command[] = [];
    for (const service of view.services.list().filter(needsEvidence)) {
      const { since, durationMs, evidence: stored = NO_EVIDENCE } = service.trial;
      const known = this.#services.get(service.id);
      const counted: Counted =
        known?.since === since ? known : { since, finished: NO_EVIDENCE, reportAt: 0 };
      this.#services.set(service.id, counted);

      // A stalled request may still be answered, so it counts only while it waits.
      counted.finished = addEvidence(view, service, counted.finished, finished);
      const all = addEvidence(view, service, counted.finished, stalled);
      if (all.new.requests === 0) counted.headStart = counted.finished.old;
      const evidence = { ...all, old: withoutHeadStart(all.old, counted.headStart) };

      const isDue = now >= counted.reportAt || isClearlyWorse(evidence);
      if (!isDue || isDeepEqual(evidence, stored)) continue;
      counted.reportAt = now + durationMs / REPORTS_MAX;
      commands.push({ kind: "report-trial", serviceId: service.id, trial: { since, evidence } });
    }
    return commands;
  }
}

/** If an outage begins while a new task warms up, only the old tasks have seen better times. */
function withoutHeadStart(old: RequestTally, headStart = NO_EVIDENCE.old): RequestTally {
  const failures = old.failures - headStart.failures;
  return failures > 0 ? { ...old, requests: old.requests - headStart.requests, failures } : old;
}

/** The versions are compared only over the time in which both serve. */
function addEvidence(
  view: ClusterView,
  service: Service,
  before: TrialEvidence,
  rows: readonly TaskGrowth[],
): TrialEvidence {
  const serving = listServingTasks(view, service);
  const next = new Set<string>(
    serving.filter((task) => isOnTrial(service, task)).map(({ id }) => id),
  );
  const old = new Set<string>(serving.map(({ id }) => id).filter((id) => !next.has(id)));
  const add = (tally: RequestTally, tasks: ReadonlySet<string>, kind: keyof Growth): RequestTally =>
    sumTallies([tally, ...rows.flatMap((row) => (tasks.has(row.task) ? row[kind] : []))]);

  if (next.size === 0) return before;
  if (old.size === 0) return { ...before, alone: add(before.alone, next, "responses") };
  return { ...before, new: add(before.new, next, "tally"), old: add(before.old, old, "tally") };
}
