/**
 * Turns the nodes' request counters into the evidence of the open trials. One instance lasts for as
 * long as one leader polls the nodes. The update supervisor judges the stored evidence.
 */
import type { Service } from "@skein/common/model/service";
import type { Task } from "@skein/common/model/task";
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
import { isServingOrBusy, isTaskLive, isTaskWanted } from "./slot-state.ts";
import { isOnTrial } from "./trial.ts";
import { addTallies, isClearlyWorse, NO_EVIDENCE } from "./trial-evidence.ts";

/** The pause between two polls of the nodes. */
export const TRIAL_POLL_MS = 500;
/** Evidence that fails nothing is stored only this often in a trial, to show its progress. */
const REPORTS_MAX = 20;

export type Counters = Partial<TaskTraffic> & Pick<TaskTraffic, "task">;
/** By task id. */
type Tallies = Map<string, RequestTally>;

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
  /** The last counters, by node id and task id. */
  readonly #last = new Map<string, ReadonlyMap<string, Counters>>();
  readonly #services = new Map<string, Counted>();

  /** `nodes` has the counters of each node that responded, by its id. */
  count(
    view: ClusterView,
    now: StoreTime,
    nodes: ReadonlyMap<string, readonly Counters[]>,
  ): readonly Command[] {
    const { finished, stalled, responses } = this.#readChanges(nodes);
    const commands: Command[] = [];
    for (const service of view.services.list().filter(needsEvidence)) {
      const { since, durationMs, evidence: stored = NO_EVIDENCE } = service.trial;
      const known = this.#services.get(service.id);
      const counted: Counted =
        known?.since === since ? known : { since, finished: NO_EVIDENCE, reportAt: 0 };
      this.#services.set(service.id, counted);

      // A stalled request may still be answered, so it counts only while it waits.
      counted.finished = addEvidence(view, service, counted.finished, {
        tallies: finished,
        responses,
      });
      const all = addEvidence(view, service, counted.finished, { tallies: stalled });
      if (all.new.requests === 0) counted.headStart = counted.finished.old;
      const evidence = { ...all, old: withoutHeadStart(all.old, counted.headStart) };

      const isDue = now >= counted.reportAt || isClearlyWorse(evidence);
      if (!isDue || isDeepEqual(evidence, stored)) continue;
      counted.reportAt = now + durationMs / REPORTS_MAX;
      commands.push({ kind: "report-trial", serviceId: service.id, trial: { since, evidence } });
    }
    return commands;
  }

  #readChanges(
    nodes: ReadonlyMap<string, readonly Counters[]>,
  ): Record<"finished" | "stalled" | "responses", Tallies> {
    const finished: Tallies = new Map();
    const stalled: Tallies = new Map();
    const responses: Tallies = new Map();
    for (const [node, rows] of nodes) {
      const last = this.#last.get(node);
      this.#last.set(node, new Map(rows.map((row) => [row.task, row])));
      if (last === undefined) continue;

      for (const row of rows) {
        // Counters start again when a worker restarts.
        const grown = (key: "answered" | "failed" | "requests" | "errors"): number =>
          Math.max(0, (row[key] ?? 0) - (last.get(row.task)?.[key] ?? 0));
        addTo(finished, row.task, grown("answered"), grown("failed"));
        addTo(
          responses,
          row.task,
          Math.max(0, grown("requests") - grown("errors")),
          grown("errors"),
        );
        addTo(stalled, row.task, 0, row.stalled ?? 0);
      }
    }
    return { finished, stalled, responses };
  }
}

/** If an outage begins while a new task warms up, only the old tasks have seen better times. */
function withoutHeadStart(old: RequestTally, headStart = NO_EVIDENCE.old): RequestTally {
  const failures = old.failures - headStart.failures;
  return failures > 0 ? { requests: old.requests - headStart.requests, failures } : old;
}

function addTo(tallies: Tallies, task: string, answered: number, failures: number): void {
  const tally = { requests: answered + failures, failures };
  tallies.set(task, addTallies(tallies.get(task) ?? NO_EVIDENCE.new, tally));
}

/**
 * The versions are compared only over the time in which both serve. Otherwise the plain count of
 * `responses` is reported, which includes a client's retries.
 */
function addEvidence(
  view: ClusterView,
  service: Service,
  before: TrialEvidence,
  { tallies, responses = tallies }: { readonly tallies: Tallies; readonly responses?: Tallies },
): TrialEvidence {
  // Blue-green gives the traffic to one version only.
  const hasTraffic = ({ taskIndex }: Task): boolean =>
    taskIndex === (service.traffic?.taskIndex ?? taskIndex);
  const serving = view
    .tasksOfService(service.id)
    .filter((task) => isTaskWanted(task) && isServingOrBusy(task))
    .filter((task) => isTaskLive(view, task) && hasTraffic(task));
  const next = serving.filter((task) => isOnTrial(service, task));
  const old = serving.filter((task) => !isOnTrial(service, task));
  const add = (tally: RequestTally, tasks: readonly Task[], from = tallies): RequestTally =>
    tasks.flatMap(({ id }) => from.get(id) ?? []).reduce(addTallies, tally);

  if (next.length === 0) return before;
  if (old.length === 0) return { ...before, alone: add(before.alone, next, responses) };
  return { ...before, new: add(before.new, next), old: add(before.old, old) };
}
