/**
 * Gathers the evidence about running deployments that is not in the store: requests, probes and
 * checks of volumes. One instance lasts for as long as one leader polls the nodes.
 */
import type { EntryCounts } from "@skein/common/api/site";
import type { Service } from "@skein/common/model/service";
import type { EntryReport, SiteReport } from "@skein/common/model/site";
import { getStepIndex, isSupervised, type Stack } from "@skein/common/model/stack";
import type { Command } from "../../store/command.ts";
import { isDeepEqual } from "../../store/compare.ts";
import type { ClusterView } from "../../store/view.ts";
import { type Counters, needsEvidence, TrialCounter } from "../orchestrator/trial-counter.ts";
import { failsMostly, weighRefusals } from "../orchestrator/trial-evidence.ts";
import { type DeploymentState, type ObserverContext, observeDeployment } from "./observe.ts";
import { listUncheckedServices } from "./obstacles.ts";
import { RequestTotal } from "./request-total.ts";
import { type SiteProbeOrder, SiteWatcher } from "./site-watcher.ts";
import { buildReport } from "./stored.ts";

/** A report that can change no verdict is stored only this often. */
const REPORT_MS = 2000;

/** What the nodes that responded have counted, by their ids. */
export interface NodeCounts {
  readonly tasks: ReadonlyMap<string, readonly Counters[]>;
  readonly entries: ReadonlyMap<string, readonly EntryCounts[]>;
}

/** Have the services changed no file in their volumes since their versions of `index` started? */
export interface VolumeCheck {
  readonly services: readonly { readonly service: Service; readonly index: number }[];
  /** Takes the results in the same order. */
  readonly toCommand: (areUntouched: readonly boolean[]) => Command;
}

export interface WatchEffects {
  readonly commands: Command[];
  readonly probes: SiteProbeOrder[];
  readonly volumeChecks: VolumeCheck[];
}

interface Watch {
  readonly index: number;
  /** Its rollback has another `index`, but continues the total. */
  readonly deployment: number;
  readonly total: RequestTotal;
  readonly site: SiteWatcher;
  reportAt: number;
  checksVolumes: boolean;
}

export function needsWatcher(view: ClusterView): boolean {
  return view.services.list().some(needsEvidence) || view.stacks.list().some(isWatched);
}

function isWatched(stack: Stack): boolean {
  const { baseline, observed } = stack.release ?? {};
  return isSupervised(stack) && Boolean(baseline?.entries.length || observed?.pending);
}

export class DeploymentWatcher {
  readonly #trials = new TrialCounter();
  /** By stack id. */
  #watches = new Map<string, Watch>();

  poll(context: ObserverContext, counts: NodeCounts): WatchEffects {
    const { view, now } = context;
    const commands = [...this.#trials.count(view, now, counts.tasks)];
    const effects: WatchEffects = { commands, probes: [], volumeChecks: [] };

    const earlier = this.#watches;
    this.#watches = new Map();
    for (const stack of view.stacks.list().filter(isWatched)) {
      const state = observeDeployment(context, stack);
      if (state === undefined) continue;

      const index = getStepIndex(state.deployment);
      const known = earlier.get(stack.id);
      const fresh = {
        index,
        deployment: state.deployment.index,
        total: known?.deployment === state.deployment.index ? known.total : new RequestTotal(),
        site: new SiteWatcher(this.#trials),
        reportAt: 0,
        checksVolumes: false,
      };
      const watch = known?.index === index ? known : fresh;
      this.#watches.set(stack.id, watch);
      watchSite(state, watch, counts, effects);
      checkVolumes(state, watch, effects);
    }
    return effects;
  }
}

function watchSite(
  state: DeploymentState,
  watch: Watch,
  counts: NodeCounts,
  effects: WatchEffects,
): void {
  const { report: evidence, probes } = watch.site.poll(state, counts.entries);
  const report = { ...evidence, ...watch.total.poll(state, counts.entries) };
  effects.probes.push(...probes);
  if (!needsReport(state, watch, report)) return;
  watch.reportAt = state.now + REPORT_MS;
  effects.commands.push(buildReport(state, { site: report }));
}

function needsReport(
  { now, deployment }: DeploymentState,
  watch: Watch,
  report: SiteReport,
): boolean {
  const stored = deployment.observed?.site;
  if (report.entries.length === 0 || isDeepEqual(report, stored)) return false;
  if (report.stamp !== stored?.stamp || report.since !== stored.since) return true;
  if (now >= watch.reportAt || report.total?.failures !== stored.total?.failures) return true;
  return report.entries.some((entry, at) => mayChangeVerdict(entry, stored.entries[at]));
}

function mayChangeVerdict(
  { recent, isEnough }: EntryReport,
  old: EntryReport | undefined,
): boolean {
  if (isEnough !== old?.isEnough) return true;
  const [now, before] = [weighRefusals(recent), weighRefusals(old.recent)];
  if (before.requests === 0) return now.requests > 0;
  return failsMostly(now) || failsMostly(before);
}

function checkVolumes(state: DeploymentState, watch: Watch, effects: WatchEffects): void {
  if (watch.checksVolumes || state.deployment.observed?.pending === undefined) return;
  const rows = listUncheckedServices(state);
  if (rows.length === 0) return;

  watch.checksVolumes = true;
  effects.volumeChecks.push({
    services: rows.map(({ service, change }) => ({ service, index: change.index })),
    toCommand: (areUntouched) => {
      const volumes = rows.map(({ change }, at) => ({
        service: change.name,
        isUntouched: areUntouched[at] === true,
      }));
      return buildReport(state, { volumes });
    },
  });
}
