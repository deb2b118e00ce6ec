/** Watches the app: first without a fault, then through one fault and the recovery from it. */
import type { ManagerStatusResponse } from "@skein/common/api/status-response";
import { fetchLocalStatus } from "../local/joined-nodes.ts";
import { loadCluster } from "../local/target-cluster.ts";
import type { ExitWatcher } from "./exits.ts";
import { createBaselineError } from "./find-pages.ts";
import { pollCluster, withFault } from "./inject.ts";
import {
  describeCrashes,
  isTrafficSteady,
  mayEndInTime,
  STEADY_MS,
  STEADY_SAMPLES,
  type Tolerance,
  type Trial,
} from "./outcome.ts";
import { type ChaosView, isMember, isNodeFault, type PlannedFault } from "./plan.ts";
import { CHECK_TIMEOUT_MS, type Probe, withProbe } from "./probe.ts";
import type { ChaosCluster } from "./view.ts";

/** How long a fault lasts if the app does not get over it. Three times a silent node's timeout. */
const FAULT_MS = 10_000;
/** A request is slow if it takes this much longer than twice the median without a fault. */
const SLOW_MARGIN_MS = 1000;
/** How long the app is watched after the last fault. A later fault watches for an earlier one. */
const AFTERMATH_MS = 5000;

interface ChaosServices extends ChaosCluster {
  readonly services: readonly string[];
  readonly timeoutMs: number;
}

export interface ChaosApp extends ChaosServices {
  readonly probe: Probe;
  readonly exits: ExitWatcher;
  readonly tolerance: Tolerance;
}

/** Says what the cluster has yet to do, if anything. */
type FindPending = (status: ManagerStatusResponse) => string | undefined;

async function fetchPending(
  app: ChaosServices,
  findMore?: FindPending,
): Promise<string | undefined> {
  const status = await fetchLocalStatus(loadCluster({ stateDir: app.stateDir }, app.what).file);
  if (!status?.leader) return "the cluster has no leader";
  for (const { name, rollout } of status.services) {
    if (!app.services.includes(name)) continue;
    const own = rollout.current ?? rollout;
    // A rollout is also complete without a replica that waits for its node.
    const isComplete = own.state === "complete" && own.ready + own.completed >= own.desired;
    if (!isComplete) return own.reason ?? own.warning ?? `${name} is not ready`;
  }
  return findMore?.(status);
}

export async function waitUntilReady(app: ChaosServices): Promise<void> {
  await pollCluster(app, async () => !(await fetchPending(app)), app.timeoutMs);
  const pending = await fetchPending(app);
  if (pending) throw createBaselineError(app.what, pending);
}

/** Fails unless the app works. Returns the time above which a request counts as slow. */
export async function measureBaseline(app: ChaosApp): Promise<number> {
  const rejectIf = (reason: string | undefined): void => {
    if (reason !== undefined) throw createBaselineError(app.what, reason);
  };

  return withProbe(app.probe, async (samples) => {
    const since = performance.now();
    const isDone = (): boolean => {
      rejectIf(samples.find(({ error }) => error)?.error);
      return isTrafficSteady({ samples, now: performance.now(), slowMs: Infinity }, since);
    };
    if (!(await pollCluster(app, isDone, CHECK_TIMEOUT_MS * STEADY_SAMPLES)))
      rejectIf("its responses do not end");
    const crash = describeCrashes(await app.exits.collect());
    if (!app.tolerance.allowsCrashes) rejectIf(crash);

    const times = samples.flatMap(({ startedAt, endedAt }) => (endedAt ? endedAt - startedAt : []));
    return SLOW_MARGIN_MS + 2 * (times.sort((a, b) => a - b)[times.length >> 1] ?? 0);
  });
}

export async function runTrial(
  app: ChaosApp,
  fault: PlannedFault,
  view: ChaosView,
  slowMs: number,
): Promise<Trial> {
  const tasks = view.tasks.filter(({ service }) => app.services.includes(service));
  let pending: string | undefined;
  const duringFault = (observe: () => Promise<boolean>): Promise<boolean> =>
    withFault(app, fault, () => app.exits.watch(fault, observe));

  const observed = await withProbe(app.probe, async (samples) => {
    const readTraffic = () => ({ samples, now: performance.now(), slowMs });
    // The time that it takes to see that the app works is not the app's.
    const proofMs = STEADY_MS + STEADY_SAMPLES * (slowMs - SLOW_MARGIN_MS);
    const settle = async (timeoutMs: number, findMore?: FindPending): Promise<boolean> => {
      let since = performance.now();
      const isSettled = async (): Promise<boolean> => {
        pending = await fetchPending(app, findMore);
        if (pending) since = performance.now();
        return isTrafficSteady(readTraffic(), since);
      };
      return pollCluster(app, isSettled, timeoutMs + proofMs);
    };

    if (fault.kind === "kill-task" || fault.kind === "restart") {
      const recover = () => settle(app.timeoutMs * fault.tasks.length, expectRestart(fault));
      const isRecovered = await duringFault(recover);
      return { traffic: structuredClone(readTraffic()), isRecovered, hasFailedOver: isRecovered };
    }

    // A fault that ended sooner than the allowed outage could never exceed it.
    const faultMs = Math.max(FAULT_MS, app.tolerance.outageMsMax ?? 0);
    const hitsMember = tasks.some((task) => fault.tasks.includes(task) && isMember(task, tasks));
    const outageMs = app.tolerance.outageMsMax ?? (hitsMember ? app.timeoutMs : 0);
    const hasFailedOver = await duringFault(async () => {
      const since = performance.now();
      await settle(faultMs, expectNode(fault, "down"));
      // An outage may begin late. Undoing the fault must not pass for the app's own failover.
      await pollCluster(app, () => !mayEndInTime(readTraffic(), outageMs), outageMs + proofMs);
      return isTrafficSteady(readTraffic(), since);
    });
    const pendingInFault = pending;
    const isRecovered = await settle(app.timeoutMs, expectNode(fault, "ready"));
    if (isRecovered) pending = pendingInFault;
    return { traffic: structuredClone(readTraffic()), isRecovered, hasFailedOver };
  });

  return { fault, tasks, pending, exits: await app.exits.collect(), ...observed };
}

/** Keeps using the app, and adds to the trial what goes wrong a moment after the recovery. */
export async function watchAftermath(app: ChaosApp, trial: Trial): Promise<Trial> {
  const earlier = trial.traffic.samples.filter(({ endedAt }) => endedAt !== undefined);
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

  return { ...trial, ...observed, exits: [...trial.exits, ...(await app.exits.collect())] };
}

function expectNode(fault: PlannedFault, expected: "down" | "ready"): FindPending {
  return ({ nodes }) => {
    const node = nodes.find(({ name }) => name === fault.target);
    const isDone =
      isNodeFault(fault) || expected === "ready" ? node?.state === expected : !node?.leader;
    return isDone ? undefined : `${fault.target} is not marked ${expected}`;
  };
}

/** After a restart that was rolled back, all tasks run too. */
function expectRestart({ kind, service }: PlannedFault): FindPending {
  return ({ services }) => {
    const rollout = services.find(({ name }) => name === service)?.rollout;
    return kind === "restart" && rollout?.state === "failed" ? rollout.reason : undefined;
  };
}
