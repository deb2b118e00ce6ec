/**
 * Turns the requests to one stack's site into the reports that judge-site.ts reads, and says when
 * to probe. One instance lasts for as long as one leader supervises one step of a deployment.
 */
import type { EntryCounts, ProbeResult } from "@skein/common/api/site";
import type { Service } from "@skein/common/model/service";
import type { EntryReport, SiteEntry, SiteReport } from "@skein/common/model/site";
import type { Task } from "@skein/common/model/task";
import { isTerminal } from "@skein/common/model/task-state";
import type { RequestTally } from "@skein/common/model/trial";
import { CounterGrowth } from "../orchestrator/counter-growth.ts";
import { describeTrial } from "../orchestrator/trial.ts";
import type { TrialCounter } from "../orchestrator/trial-counter.ts";
import {
  FAILURES_MIN,
  NO_REQUESTS,
  sumTallies,
  tallyProbe,
  weighRefusals,
} from "../orchestrator/trial-evidence.ts";
import { listBootingTasks } from "./backends.ts";
import { answers, EntryWindow, WINDOW } from "./entry-window.ts";
import { wasSiteDown } from "./judge-site.ts";
import type { DeploymentState, ServiceProgress } from "./observe.ts";
import {
  buildProbeOrders,
  formatEntry,
  listEntryOwners,
  type ProbeOrder,
  selectEntryCounts,
} from "./site-entries.ts";
import { observeSuperseded } from "./superseded.ts";
import {
  getVersionStamp,
  isStackSettled,
  listNewTasks,
  listServingTasks,
  runsOnlyNewVersion,
} from "./versions.ts";

/** A version on trial is probed only near the end, so that it may warm up. */
const TRIAL_PROBES = { lastMs: 8000, afterMs: 3000 };
/** Until then, one probe in this time shows whether the new version has ever worked. */
const EARLY_PROBE_MS = 3000;

export interface SiteProbeOrder extends ProbeOrder {
  readonly done: (result: ProbeResult) => void;
}

/** `due`: a verdict waits for the probes. `early`: the new versions serve, but may warm up. */
type Urgency = "none" | "early" | "due";

/** The time in which the same versions serve. Earlier requests say nothing about it. */
interface Period extends Pick<SiteReport, "stamp" | "since"> {
  /** In the order of the baseline's entries. */
  readonly windows: readonly { readonly entry: SiteEntry; readonly window: EntryWindow }[];
  /** Every entry that was up has answered. */
  hasAnswered: boolean;
}

export class SiteWatcher {
  readonly #growth = new CounterGrowth<EntryCounts>((row) => `${row.service} ${formatEntry(row)}`);
  #period: Period | undefined;
  #booting: Pick<SiteReport, "bootingAt"> = {};
  #urgency: Urgency = "none";
  /** The requests while only the new versions ran. */
  #alone: RequestTally | undefined;
  readonly #trials: TrialCounter;

  /** The trials count the probes too. */
  constructor(trials: TrialCounter) {
    this.#trials = trials;
  }

  /** `nodes` has the rows of each node that responded, by its id. */
  poll(
    state: DeploymentState,
    nodes: ReadonlyMap<string, readonly EntryCounts[]>,
  ): { readonly report: SiteReport; readonly probes: readonly SiteProbeOrder[] } {
    const { view, now, stack, deployment } = state;
    const grown = this.#growth.read(nodes);
    const period = this.#findPeriod(state);
    // Some of the requests before a period's first poll met the earlier versions.
    const visits = period === this.#period ? grown : [];
    this.#period = period;
    this.#updateUrgency(state, period);

    const alone = [this.#alone ?? deployment.observed?.site?.tried ?? NO_REQUESTS];
    const probes: SiteProbeOrder[] = [];
    const entries = period.windows.map(({ entry, window }) => {
      const owners = listEntryOwners(view, stack, entry);
      const rows = selectEntryCounts(owners, entry, visits);
      const sample = window.addSample(
        now,
        rows.map(({ tally }) => tally),
      );
      if (showsNewVersion(state, entry)) alone.push(sample);

      const stalled = entry.hasLongPolls ? 0 : rows.reduce((sum, row) => sum + row.stalled, 0);
      const recent = window.read(stalled);
      const isEnough = hasEnough(now, window, recent, owners);
      if (!isEnough && entry.isProbed && this.#mayProbe(now, window))
        probes.push(...this.#startProbes(state, entry, window, owners));
      return { recent, isEnough };
    });

    this.#updateBooting(state, period, entries);
    this.#alone = sumTallies(alone);
    const tried = weighRefusals(sumTallies([this.#alone, ...listTalliesBesideOldTasks(state)]));
    const { stamp, since } = period;
    return { report: { stamp, since, ...this.#booting, entries, tried }, probes };
  }

  #findPeriod(state: DeploymentState): Period {
    const stamp = getVersionStamp(state);
    if (stamp === this.#period?.stamp) return this.#period;

    const { entries = [] } = state.deployment.baseline ?? {};
    const windows = entries.map((entry) => ({ entry, window: new EntryWindow() }));
    return { stamp, since: state.now, windows, hasAnswered: false };
  }

  /** A verdict needs probes of its own, whatever the early ones have shown. */
  #updateUrgency(state: DeploymentState, { windows }: Period): void {
    const urgency = getUrgency(observeSuperseded(state) ?? state);
    if (urgency === "due" && this.#urgency !== "due")
      for (const { window } of windows) window.forgetOutcomes();
    this.#urgency = urgency;
  }

  /** A version may have dropped a port. Once the site answers, any listener will do. */
  #updateBooting(state: DeploymentState, period: Period, entries: readonly EntryReport[]): void {
    period.hasAnswered ||= entries
      .filter((_, at) => period.windows[at]?.entry.wasUp)
      .every(({ recent, isEnough }) => isEnough && answers(recent));
    const isBooting = state.services
      .flatMap((row) => listBootingTasks(state, row))
      .some(({ status }) => !period.hasAnswered || !status.listens?.length);
    if (isBooting) this.#booting = { bootingAt: state.now };
  }

  #mayProbe(now: number, window: EntryWindow): boolean {
    if (this.#urgency === "none" || !window.hasRoomForProbes()) return false;
    if (this.#urgency === "due" || window.probedAt === undefined) return true;
    return now - window.probedAt >= EARLY_PROBE_MS;
  }

  /** Probes one task of each version. The first round is larger if a rollback waits for it. */
  #startProbes(
    { view, now, deployment }: DeploymentState,
    entry: SiteEntry,
    window: EntryWindow,
    owners: readonly Service[],
  ): readonly SiteProbeOrder[] {
    const count = deployment.observed?.pending && window.probedAt === undefined ? FAILURES_MIN : 1;
    window.probedAt = now;

    const serving = owners.flatMap((service) => listServingTasks(view, service));
    if (serving.length === 0) window.failProbes(count);

    const byVersion = new Map(serving.map((task) => [`${task.serviceId} ${task.taskIndex}`, task]));
    return [...byVersion.values()].flatMap((task) =>
      buildProbeOrders(task, entry, count).map((order) => {
        const finish = window.startProbe(task.taskIndex);
        const done = ({ outcome: first, page = first }: ProbeResult): void => {
          const outcome = entry.isPageProbed ? page : first;
          finish(outcome);
          this.#trials.addProbe(task.id, tallyProbe(outcome));
        };
        return { ...order, done };
      }),
    );
  }
}

/** True if further requests would not change the picture. */
function hasEnough(
  now: number,
  window: EntryWindow,
  recent: RequestTally,
  owners: readonly Service[],
): boolean {
  if (owners.length === 0 || window.isSettledByProbes(recent)) return true;
  return window.isBusy(now) && !owners.some(lacksVisitorsOnTrial);
}

/** Beside old tasks, the version on trial gets only a part of the visitors. */
function lacksVisitorsOnTrial({ trial }: Service): boolean {
  if (trial?.evidence === undefined || trial.ended) return false;
  return trial.evidence.old.requests > 0 && trial.evidence.new.requests < WINDOW.requests;
}

/** A rollback discards a trial's evidence, and may need it to go forward again. */
function listTalliesBesideOldTasks({ deployment, services }: DeploymentState): RequestTally[] {
  if (deployment.rollback !== undefined) return [];
  return services
    .filter(({ service, change }) => service.taskIndex >= change.index)
    .flatMap(({ service }) => service.trial?.evidence?.new ?? []);
}

function getUrgency(state: DeploymentState): Urgency {
  if (state.deployment.observed?.pending || isStackSettled(state)) return "due";
  if (state.services.some((row) => isTrialEnding(state, row))) return "due";
  return isOnNewVersion(state) ? "early" : "none";
}

function isTrialEnding({ view, now }: DeploymentState, row: ServiceProgress): boolean {
  if (row.rollout.state !== "progressing") return false;
  const trial = describeTrial(view, row.service, now);
  if (trial === undefined || trial.ended) return false;
  return trial.elapsedMs >= Math.max(trial.durationMs - TRIAL_PROBES.lastMs, TRIAL_PROBES.afterMs);
}

/** An entry that was down says nothing about the new version, unless all of them were. */
function showsNewVersion(state: DeploymentState, { wasUp }: SiteEntry): boolean {
  return (wasUp || wasSiteDown(state)) && isOnNewVersion(state);
}

/** True before any rollback, once the new versions have started and the old ones have ended. */
function isOnNewVersion({ view, deployment, services }: DeploymentState): boolean {
  if (deployment.rollback !== undefined) return false;
  return services
    .filter(({ service }) => service.job === undefined)
    .every((row) => runsOnlyNewVersion(view, row) && haveStarted(listNewTasks(row)));
}

function haveStarted(tasks: readonly Task[]): boolean {
  if (tasks.length === 0) return true;
  return tasks.some(
    ({ servingSince, status }) => servingSince !== undefined || isTerminal(status.state),
  );
}
