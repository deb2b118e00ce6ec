/**
 * Collects the requests to one stack's site during a deployment, and says when to probe it. One
 * instance lasts for as long as one leader supervises one step of that deployment.
 *
 * Visitors are the better evidence. Probes are sent only while there are too few of them, and end
 * with the first success.
 */
import type { EntryCounts, ProbeOutcome } from "@skein/common/api/site";
import type { Service } from "@skein/common/model/service";
import type { SiteEntry, SiteReport } from "@skein/common/model/site";
import type { Task } from "@skein/common/model/task";
import { isTerminal } from "@skein/common/model/task-state";
import type { RequestTally } from "@skein/common/model/trial";
import { describeTrial } from "../orchestrator/trial.ts";
import {
  addTallies,
  FAILURES_MIN,
  failsMostly,
  NO_REQUESTS,
} from "../orchestrator/trial-evidence.ts";
import { isBooting } from "./backends.ts";
import { wasSiteDown } from "./judge-site.ts";
import type { DeploymentState } from "./observe.ts";
import {
  buildProbeOrder,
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

/** An entry is judged by its last seconds, or by more of them while it has too few requests. */
const WINDOW = { ms: 5000, msMax: 10_000, requests: 8 };
/** A version on trial is probed only near the end, so that it may warm up. */
const TRIAL_PROBES = { lastMs: 8000, afterMs: 3000 };
/** Until then, one probe in this time shows whether the new version has ever worked. */
const EARLY_PROBE_MS = 3000;
/** Probes of one entry that wait for their response. */
const OPEN_PROBES_MAX = 16;

export interface SiteProbeOrder extends ProbeOrder {
  readonly done: (outcome: ProbeOutcome) => void;
}

interface Sample extends RequestTally {
  readonly at: number;
}

interface EntryWindow {
  samples: readonly Sample[];
  /** The probes that have ended since the last poll. */
  probed: RequestTally;
  openProbes: number;
  probedAt: number;
  /** The last outcome of each version, by `taskIndex`. */
  readonly outcomes: Map<number, ProbeOutcome>;
}

type Urgency = "none" | "early" | "due";

export class SiteWatcher {
  /** The last counters, by node, service and entry. */
  readonly #last = new Map<string, EntryCounts>();
  readonly #seenNodes = new Set<string>();
  readonly #windows = new Map<string, EntryWindow>();
  #stamp: number | undefined;
  #since = 0;
  #booting: Pick<SiteReport, "bootingAt"> = {};
  #urgency: Urgency = "none";
  #tried: RequestTally | undefined;

  /** `nodes` has the rows of each node that responded, by its id. */
  poll(
    state: DeploymentState,
    nodes: ReadonlyMap<string, readonly EntryCounts[]>,
  ): { readonly report: SiteReport; readonly probes: readonly SiteProbeOrder[] } {
    const { view, now, stack, deployment } = state;
    const grown = this.#readGrowth(nodes);
    const stamp = getVersionStamp(state);
    const isNewStamp = stamp !== this.#stamp;
    if (isNewStamp) this.#windows.clear();
    if (isNewStamp) this.#since = now;
    this.#stamp = stamp;
    if (state.services.some((row) => isBooting(state, row))) this.#booting = { bootingAt: now };

    const urgency = getUrgency(observeSuperseded(state) ?? state);
    const isNowDue = urgency === "due" && this.#urgency !== "due";
    this.#urgency = urgency;

    let alone = this.#tried ?? deployment.observed?.site?.tried ?? NO_REQUESTS;
    const probes: SiteProbeOrder[] = [];
    const wasDown = wasSiteDown(state);
    const entries = (deployment.baseline?.entries ?? []).map((entry) => {
      const owners = listEntryOwners(view, stack, entry);
      const window = this.#getWindow(entry);
      if (isNowDue) window.outcomes.clear();

      // Some of the requests since the last poll met the earlier versions.
      const rows = isNewStamp ? [] : selectEntryCounts(owners, entry, grown);
      const sample = rows.map(toTally).reduce(addTallies, window.probed);
      addSample(window, { ...sample, at: now });
      if ((entry.wasUp || wasDown) && isOnNewVersion(state)) alone = addTallies(alone, sample);

      const stalled = entry.hasLongPolls ? 0 : rows.reduce((sum, row) => sum + row.stalled, 0);
      const recent = window.samples.reduce(addTallies, { requests: stalled, failures: stalled });
      const isEnough = owners.length === 0 || hasEnough(window, recent, owners);
      if (entry.isProbed && !isEnough) probes.push(...this.#probe(state, entry, owners));
      return { recent, isEnough };
    });

    this.#tried = alone;
    const tried = addTallies(alone, countBesideOldTasks(state));
    return { report: { stamp, since: this.#since, ...this.#booting, entries, tried }, probes };
  }

  /** The nodes' rows, with their counters reduced to the growth since the last poll. */
  #readGrowth(nodes: ReadonlyMap<string, readonly EntryCounts[]>): readonly EntryCounts[] {
    const grown: EntryCounts[] = [];
    for (const [node, rows] of nodes) {
      for (const row of rows) {
        const key = `${node} ${row.service} ${formatEntry(row)}`;
        const last = this.#last.get(key) ?? (this.#seenNodes.has(node) ? undefined : row);
        this.#last.set(key, row);

        // Counters start again when a worker restarts.
        const answered = Math.max(0, row.answered - (last?.answered ?? 0));
        grown.push({ ...row, answered, failed: Math.max(0, row.failed - (last?.failed ?? 0)) });
      }
      this.#seenNodes.add(node);
    }
    return grown;
  }

  #getWindow(entry: SiteEntry): EntryWindow {
    const window = this.#windows.get(formatEntry(entry)) ?? {
      samples: [],
      probed: NO_REQUESTS,
      openProbes: 0,
      probedAt: Number.NEGATIVE_INFINITY,
      outcomes: new Map(),
    };
    this.#windows.set(formatEntry(entry), window);
    return window;
  }

  /** Probes one task of each version. An entry without a task has failed as if it were probed. */
  #probe(state: DeploymentState, entry: SiteEntry, owners: readonly Service[]): SiteProbeOrder[] {
    const { view, now, deployment } = state;
    const window = this.#getWindow(entry);
    const isTime = this.#urgency === "early" && now - window.probedAt >= EARLY_PROBE_MS;
    if ((this.#urgency !== "due" && !isTime) || window.openProbes >= OPEN_PROBES_MAX) return [];

    // A rollback waits for the first round.
    const isAwaited = deployment.observed?.pending && window.probedAt < this.#since;
    const count = isAwaited ? FAILURES_MIN : 1;
    window.probedAt = now;

    const serving = owners.flatMap((service) => listServingTasks(view, service));
    const byVersion = new Map(serving.map((task) => [`${task.serviceId} ${task.taskIndex}`, task]));
    if (serving.length === 0) window.probed = { requests: count, failures: count };
    return [...byVersion.values()].flatMap((task) =>
      Array.from({ length: count }).flatMap(() => startProbe(window, task, entry) ?? []),
    );
  }
}

/** The outcome goes to the window of the versions that the probe was sent to. */
function startProbe(window: EntryWindow, task: Task, entry: SiteEntry): SiteProbeOrder | undefined {
  const order = buildProbeOrder(task, entry);
  if (order === undefined) return undefined;

  window.openProbes += 1;
  const done = (outcome: ProbeOutcome): void => {
    window.openProbes -= 1;
    window.outcomes.set(task.taskIndex, outcome);
    const tally = {
      requests: Number(outcome !== "unknown"),
      failures: Number(outcome === "failed"),
    };
    window.probed = addTallies(window.probed, tally);
  };
  return { ...order, done };
}

/** A rollback discards a trial's evidence, and may need it to go forward again. */
function countBesideOldTasks({ deployment, services }: DeploymentState): RequestTally {
  if (deployment.rollback !== undefined) return NO_REQUESTS;
  return services
    .flatMap(({ service, change }) => (service.taskIndex >= change.index && service.trial) || [])
    .map(({ evidence }) => evidence?.new ?? NO_REQUESTS)
    .reduce(addTallies, NO_REQUESTS);
}

function toTally({ answered, failed }: EntryCounts): RequestTally {
  return { requests: answered + failed, failures: failed };
}

function addSample(window: EntryWindow, sample: Sample): void {
  const kept: Sample[] = [];
  let requests = 0;
  for (const row of [sample, ...window.samples]) {
    const ageMs = sample.at - row.at;
    if (ageMs > WINDOW.msMax || (ageMs > WINDOW.ms && requests >= WINDOW.requests)) break;
    requests += row.requests;
    kept.push(row);
  }
  window.samples = kept;
  window.probed = NO_REQUESTS;
}

function hasEnough(window: EntryWindow, recent: RequestTally, owners: readonly Service[]): boolean {
  const outcomes = [...window.outcomes.values()];
  const isAnswered = outcomes.length > 0 && window.openProbes === 0 && !outcomes.includes("failed");
  const isUnknown = outcomes.every((outcome) => outcome === "unknown");
  if (isAnswered && (isUnknown || (recent.requests > 0 && !failsMostly(recent)))) return true;

  // Beside old tasks, the version on trial gets only a part of the visitors.
  const isCompared = ({ trial }: Service): boolean =>
    !trial?.evidence?.old.requests ||
    trial.ended === true ||
    trial.evidence.new.requests >= WINDOW.requests;
  const [newest] = window.samples;
  const latest = window.samples.filter(({ at }) => (newest?.at ?? 0) - at <= WINDOW.ms);
  return (
    latest.reduce(addTallies, NO_REQUESTS).requests >= WINDOW.requests && owners.every(isCompared)
  );
}

function getUrgency(state: DeploymentState): Urgency {
  const { view, now, deployment, services } = state;
  const isTrialEnding = services.some(({ service, rollout }) => {
    const trial = rollout.state === "progressing" ? describeTrial(view, service, now) : undefined;
    if (trial === undefined || trial.ended) return false;
    return (
      trial.elapsedMs >= Math.max(trial.durationMs - TRIAL_PROBES.lastMs, TRIAL_PROBES.afterMs)
    );
  });
  if (isTrialEnding || deployment.observed?.pending || isStackSettled(state)) return "due";
  return isOnNewVersion(state) ? "early" : "none";
}

/** True before any rollback, once the new versions have started and the old ones have ended. */
function isOnNewVersion({ view, deployment, services }: DeploymentState): boolean {
  const hasStarted = ({ servingSince, status }: Task): boolean =>
    servingSince !== undefined || isTerminal(status.state);
  return (
    deployment.rollback === undefined &&
    services.every(
      (row) =>
        row.service.job !== undefined ||
        (runsOnlyNewVersion(view, row) &&
          (listNewTasks(row).length === 0 || listNewTasks(row).some(hasStarted))),
    )
  );
}
