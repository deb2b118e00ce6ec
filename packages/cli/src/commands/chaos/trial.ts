/** Watches the app through one fault and the recovery from it. */
import { listLostFiles, readTaskChanges, type TaskChanges } from "../../local/changed-files.ts";
import { loadCluster } from "../local/target-cluster.ts";
import { waitForAcknowledgement } from "./acknowledgement.ts";
import { describeShortfall } from "./catch-up.ts";
import { mergeWriteChecks, type WriteCheck } from "./comparison.ts";
import { pollCluster } from "./inject.ts";
import { isTrafficSteady, listBadSamples, listInjected, type Trial } from "./outcome.ts";
import { type FaultTarget, injectRound, type PlannedRound } from "./overlap.ts";
import type { ChaosView } from "./plan.ts";
import { type Probe, withProbe } from "./probe.ts";
import { endsByItself, expectNodes, RecoveryWatcher, type WatchedApp } from "./recovery.ts";
import { findSilentReplica } from "./routes.ts";
import { fetchChaosView } from "./view.ts";

/** How long the app is watched after the last fault. A later fault watches for an earlier one. */
const AFTERMATH_MS = 5000;
/** Writes begin this long before a fault, so that it meets some that are not yet stored. */
const LEAD_IN_MS = 1000;

export interface ChaosApp extends WatchedApp, FaultTarget {
  readonly probe: Probe;
}

/** An app that is still down may have writes that only wait, so none of them counts as lost. */
async function compareAfter(
  app: ChaosApp,
  isRecovered: boolean,
  isLast = false,
): Promise<WriteCheck | undefined> {
  const { ledger } = app.probe;
  if (!isRecovered) return ledger?.skipComparison("the app has not recovered");
  if (ledger) app.progress.enter("comparison");
  return ledger?.compare({ timeoutMs: app.timeoutMs, isLast }, app.signal, ({ check }) =>
    app.progress.note(describeShortfall(check, ledger.checks)),
  );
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

  const { ledger } = app.probe;
  ledger?.beginFault();
  const observed = await withProbe(app.probe, async (session) => {
    const { samples } = session;
    const watcher = new RecoveryWatcher(app, samples, slowMs);
    if (ledger) await pollCluster(app, () => false, LEAD_IN_MS);
    const waitToKill = ledger && (() => waitForAcknowledgement(samples));
    let inForce: Trial["inForce"];
    const outlast = async (): Promise<boolean> => {
      const from = performance.now();
      const isWorking = await watcher.outlast(round, tasks);
      inForce = { from, to: performance.now() };
      return isWorking;
    };
    const [hasFailedOver, overlaps] = await injectRound(
      { ...app, waitToKill },
      round,
      session,
      outlast,
    );

    const injected = listInjected({ fault, overlaps });
    const hasLink = injected.some(({ kind }) => kind === "cut-link");
    const healedAt = hasLink ? performance.now() : undefined;
    const pendingInFault = watcher.pending;
    const isWorking =
      endMs === undefined && endsByItself(fault)
        ? hasFailedOver
        : await watcher.settle(app.timeoutMs, expectNodes(injected, "ready"));
    if (isWorking && view.nodes.some(({ isLocal }) => !isLocal)) await dropRemoteReplicas(app);
    const findSilent = () => ledger && findSilentReplica(samples, ledger.writePlan);
    const isRecovered = isWorking && (await watcher.awaitReplicas(injected, findSilent));
    const pending = isRecovered ? pendingInFault : watcher.pending;
    const traffic = structuredClone(watcher.readTraffic());
    return { traffic, isRecovered, hasFailedOver, overlaps, healedAt, inForce, pending };
  });

  const reads = ledger?.reads;
  const writes = await compareAfter(app, observed.isRecovered);
  const hasFiles = copies.some(({ files }) => files.size > 0);
  const lost = hasFiles ? listLostFiles(copies, readCopies(app, await fetchChaosView(app))) : [];
  const discarded = lost.map(({ service, name: task, paths: files, databases }) => ({
    service,
    task,
    files,
    databases,
  }));
  return { fault, tasks, ...observed, writes, reads, discarded, exits: await app.exits.collect() };
}

/** A replacement may start on a joined machine, where a replica has no address. */
async function dropRemoteReplicas(app: ChaosApp): Promise<void> {
  const { nodes, tasks } = await fetchChaosView(app);
  const remote = nodes.flatMap(({ name, isLocal }) => (isLocal ? [] : name));
  const moved = tasks.filter(({ node, isStopping }) => remote.includes(node) && !isStopping);
  app.probe.ledger?.dropReplicas(moved.map(({ name }) => name));
}

/** Keeps using the app, and adds to the trial what goes wrong a moment after the recovery. */
export async function watchAftermath(app: ChaosApp, trial: Trial): Promise<Trial> {
  const earlier = trial.traffic.samples.filter(({ endedAt }) => endedAt !== undefined);
  app.progress.enter("aftermath");
  const observed = await withProbe(app.probe, async ({ samples }) => {
    const since = performance.now();
    const readTraffic = () => ({
      samples: [...earlier, ...samples],
      now: performance.now(),
      slowMs: trial.traffic.slowMs,
    });
    const isWorking = (): boolean => {
      const traffic = readTraffic();
      const bad = listBadSamples(traffic);
      const hasFailure = samples.some((sample) => sample.error && bad.has(sample));
      return !hasFailure || isTrafficSteady(traffic, since);
    };

    await pollCluster(app, () => false, AFTERMATH_MS);
    const isRecovered = await pollCluster(app, isWorking, app.timeoutMs);
    return { traffic: structuredClone(readTraffic()), isRecovered };
  });

  const later = await compareAfter(app, observed.isRecovered, true);
  const writes = trial.writes && later && mergeWriteChecks([trial.writes, later]);
  return { ...trial, ...observed, writes, exits: [...trial.exits, ...(await app.exits.collect())] };
}
