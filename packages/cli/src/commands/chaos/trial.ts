/** Watches the app: first without a fault, then through one fault and the recovery from it. */
import { listLostFiles, readTaskChanges, type TaskChanges } from "../../local/changed-files.ts";
import { loadCluster } from "../local/target-cluster.ts";
import { waitForAcknowledgement } from "./acknowledgement.ts";
import { findBaselineFlaw, mergeWriteChecks, type WriteCheck } from "./comparison.ts";
import { createBaselineError } from "./find-pages.ts";
import { pollCluster } from "./inject.ts";
import {
  describeCrashes,
  groupSamples,
  isTrafficSteady,
  listInjected,
  type Sample,
  STEADY_SAMPLES,
  type Trial,
} from "./outcome.ts";
import { type FaultTarget, injectRound, type PlannedRound } from "./overlap.ts";
import type { ChaosView } from "./plan.ts";
import { type Probe, withProbe } from "./probe.ts";
import {
  endsByItself,
  expectNodes,
  RecoveryWatcher,
  SLOW_MARGIN_MS,
  type WatchedApp,
} from "./recovery.ts";
import { USER_COMMAND_TIMEOUT_MS } from "./user-command.ts";
import { fetchChaosView } from "./view.ts";

/** How long the app is watched after the last fault. A later fault watches for an earlier one. */
const AFTERMATH_MS = 5000;
/** Writes begin this long before a fault, so that it meets some that are not yet stored. */
const LEAD_IN_MS = 1000;

export interface ChaosApp extends WatchedApp, FaultTarget {
  readonly probe: Probe;
}

/** Fails unless the app works. Returns the time above which a request counts as slow. */
export async function measureBaseline(app: ChaosApp): Promise<number> {
  const rejectIf = (reason: string | undefined): void => {
    if (reason !== undefined) throw createBaselineError(app.what, reason);
  };

  app.progress.enter("baseline");
  const slowMs = await withProbe(app.probe, async (samples) => {
    const since = performance.now();
    const isDone = (): boolean => {
      rejectIf(samples.find(({ error }) => error)?.error);
      return isTrafficSteady({ samples, now: performance.now(), slowMs: Infinity }, since);
    };
    if (!(await pollCluster(app, isDone, USER_COMMAND_TIMEOUT_MS * STEADY_SAMPLES)))
      rejectIf("its responses do not end");
    const crash = describeCrashes(await app.exits.collect());
    if (!app.tolerance.allowsCrashes) rejectIf(crash);
    return SLOW_MARGIN_MS + 2 * Math.max(...groupSamples(samples).map(findMedianMs));
  });

  const writes = await compareAfter(app, true);
  if (writes) rejectIf(findBaselineFlaw(writes));
  return slowMs;
}

function findMedianMs(samples: readonly Sample[]): number {
  const times = samples.flatMap(({ startedAt, endedAt }) => (endedAt ? endedAt - startedAt : []));
  return times.sort((a, b) => a - b)[times.length >> 1] ?? 0;
}

/** An app that is still down may have writes that only wait, so none of them counts as lost. */
async function compareAfter(app: ChaosApp, isRecovered: boolean): Promise<WriteCheck | undefined> {
  const { ledger } = app.probe;
  if (!isRecovered) return ledger?.skipComparison("the app has not recovered");
  if (ledger) app.progress.enter("comparison");
  return ledger?.compare(app.timeoutMs, app.signal);
}

/** A stopping task counts as gone, because its files go with it a moment later. */
function readCopies({ stateDir, what }: ChaosApp, { tasks }: ChaosView): readonly TaskChanges[] {
  const copies = readTaskChanges(stateDir, loadCluster({ stateDir }, what).file.nodes);
  return copies.filter(({ id }) => tasks.some((task) => task.id === id && !task.isStopping));
}

export async function runTrial(app: ChaosApp, round: PlannedRound, slowMs: number): Promise<Trial> {
  const { fault, view, endMs } = round;
  // Reading them would delay the requests. Every task has had some by now.
  const copies = readCopies(app, view);
  const tasks = view.tasks.filter(({ service }) => app.services.includes(service));

  app.probe.ledger?.beginFault();
  const observed = await withProbe(app.probe, async (samples) => {
    const watcher = new RecoveryWatcher(app, samples, slowMs);
    if (app.probe.ledger) await pollCluster(app, () => false, LEAD_IN_MS);
    const waitToKill = app.probe.ledger && (() => waitForAcknowledgement(samples));
    const [hasFailedOver, overlaps] = await injectRound({ ...app, waitToKill }, round, () =>
      watcher.outlast(round, tasks),
    );

    const injected = listInjected({ fault, overlaps });
    const hasLink = injected.some(({ kind }) => kind === "cut-link");
    const healedAt = hasLink ? performance.now() : undefined;
    const pendingInFault = watcher.pending;
    const isWorking =
      endMs === undefined && endsByItself(fault)
        ? hasFailedOver
        : await watcher.settle(app.timeoutMs, expectNodes(injected, "ready"));
    const isRecovered = isWorking && (await watcher.passHealthChecks(injected));
    const pending = isRecovered ? pendingInFault : watcher.pending;
    const traffic = structuredClone(watcher.readTraffic());
    return { traffic, isRecovered, hasFailedOver, overlaps, healedAt, pending };
  });

  const writes = await compareAfter(app, observed.isRecovered);
  const hasFiles = copies.some(({ files }) => files.size > 0);
  const lost = hasFiles ? listLostFiles(copies, readCopies(app, await fetchChaosView(app))) : [];
  const discarded = lost.map(({ service, name, paths }) => ({ service, task: name, files: paths }));
  return { fault, tasks, ...observed, writes, discarded, exits: await app.exits.collect() };
}

/** Keeps using the app, and adds to the trial what goes wrong a moment after the recovery. */
export async function watchAftermath(app: ChaosApp, trial: Trial): Promise<Trial> {
  const earlier = trial.traffic.samples.filter(({ endedAt }) => endedAt !== undefined);
  app.progress.enter("aftermath");
  const observed = await withProbe(app.probe, async (samples) => {
    const since = performance.now();
    const readTraffic = () => ({
      samples: [...earlier, ...samples],
      now: performance.now(),
      slowMs: trial.traffic.slowMs,
    });
    const isWorking = (): boolean =>
      samples.every(({ error }) => !error) || isTrafficSteady(readTraffic(), since);

    await pollCluster(app, () => false, AFTERMATH_MS);
    const isRecovered = await pollCluster(app, isWorking, app.timeoutMs);
    return { traffic: structuredClone(readTraffic()), isRecovered };
  });

  const later = await compareAfter(app, observed.isRecovered);
  const writes = trial.writes && later && mergeWriteChecks([trial.writes, later]);
  return { ...trial, ...observed, writes, exits: [...trial.exits, ...(await app.exits.collect())] };
}
