/** Watches the app: first without a fault, then through one fault and the recovery from it. */
import type { ApiTask } from "@skein/common/api/objects";
import type { ManagerStatusResponse } from "@skein/common/api/status-response";
import { fetchLocalStatus } from "../local/joined-nodes.ts";
import { loadCluster } from "../local/target-cluster.ts";
import { pickErrorLine, waitForLastOutput } from "../service/last-output.ts";
import { listTasks } from "../shared/requests.ts";
import { CommandError } from "../shared/target.ts";
import { pollCluster, withFault } from "./inject.ts";
import {
  decideOutcome,
  type FaultOutcome,
  findOutageCause,
  isTrafficSteady,
  STEADY_MS,
  STEADY_SAMPLES,
} from "./outcome.ts";
import { type ChaosView, isNodeFault, type PlannedFault } from "./plan.ts";
import { CHECK_TIMEOUT_MS, type Probe, withProbe } from "./probe.ts";
import type { ChaosCluster } from "./view.ts";

/** How long a fault lasts if the app does not get over it. Three times a silent node's timeout. */
const FAULT_MS = 10_000;
/** A request is slow if it takes this much longer than twice the median without a fault. */
const SLOW_MARGIN_MS = 1000;

export interface ChaosApp extends ChaosCluster {
  readonly services: readonly string[];
  readonly probe: Probe;
  readonly timeoutMs: number;
  readonly outageMsMax: number | undefined;
}

/** Says what the cluster has yet to do, if anything. */
type FindPending = (status: ManagerStatusResponse) => string | undefined;

async function fetchPending(app: ChaosApp, findMore?: FindPending): Promise<string | undefined> {
  const status = await fetchLocalStatus(loadCluster({ stateDir: app.stateDir }, app.what).file);
  if (!status?.leader) return "the cluster has no leader";
  for (const { name, rollout, running, desired } of status.services) {
    const { state, reason } = rollout?.current ?? rollout ?? {};
    const isComplete = state ? state === "complete" : running >= desired;
    if (app.services.includes(name) && !isComplete) return reason ?? `${name} is not ready`;
  }
  return findMore?.(status);
}

/** Fails unless the app works. Returns the time above which a request counts as slow. */
export async function measureBaseline(app: ChaosApp): Promise<number> {
  const rejectIf = (reason: string | undefined): void => {
    if (reason === undefined) return;
    throw new CommandError(
      `Cannot ${app.what}: it fails without a fault (${reason})\nRun: skein status`,
    );
  };
  await pollCluster(app, async () => !(await fetchPending(app)), app.timeoutMs);
  rejectIf(await fetchPending(app));

  return withProbe(app.probe, async (samples) => {
    const since = performance.now();
    const isDone = (): boolean => {
      rejectIf(samples.find(({ error }) => error)?.error);
      return isTrafficSteady({ samples, now: performance.now(), slowMs: Infinity }, since);
    };
    if (!(await pollCluster(app, isDone, CHECK_TIMEOUT_MS * STEADY_SAMPLES)))
      rejectIf("its responses do not end");
    const times = samples.flatMap(({ startedAt, endedAt }) => (endedAt ? endedAt - startedAt : []));
    return SLOW_MARGIN_MS + 2 * (times.sort((a, b) => a - b)[times.length >> 1] ?? 0);
  });
}

export async function runTrial(
  app: ChaosApp,
  fault: PlannedFault,
  view: ChaosView,
  slowMs: number,
): Promise<FaultOutcome & { readonly cause?: string | undefined }> {
  const earlier = await listExitedTasks(app);
  let pending: string | undefined;

  const outcome = await withProbe(app.probe, async (samples) => {
    const readTraffic = () => ({ samples, now: performance.now(), slowMs });
    const settle = async (timeoutMs: number, findMore?: FindPending): Promise<boolean> => {
      let since = performance.now();
      const isSettled = async (): Promise<boolean> => {
        pending = await fetchPending(app, findMore);
        if (pending) since = performance.now();
        return isTrafficSteady(readTraffic(), since);
      };
      // The time that it takes to see that the app works is not the app's.
      const proofMs = STEADY_MS + STEADY_SAMPLES * (slowMs - SLOW_MARGIN_MS);
      return pollCluster(app, isSettled, timeoutMs + proofMs);
    };

    if (fault.kind === "kill-task" || fault.kind === "restart") {
      const recover = () => settle(app.timeoutMs * fault.tasks.length, expectRestart(fault));
      const isRecovered = await withFault(app, fault, recover);
      return decideOutcome(readTraffic(), isRecovered, app.outageMsMax);
    }

    // A fault that ended sooner than the allowed outage could never exceed it.
    const faultMs = Math.max(FAULT_MS, app.outageMsMax ?? 0);
    await withFault(app, fault, () => settle(faultMs, expectNode(fault, "down")));
    const pendingInFault = pending;
    const isRecovered = await settle(app.timeoutMs, expectNode(fault, "ready"));
    if (isRecovered) pending = pendingInFault;
    return decideOutcome(readTraffic(), isRecovered, app.outageMsMax);
  });

  const isRecovered = outcome.result !== "not-recovered";
  if (isRecovered && outcome.outageMs === 0) return outcome;
  const tasks = view.tasks.filter(({ service }) => app.services.includes(service));
  const expected = [...earlier.map(({ ID }) => ID), ...fault.tasks.map(({ id }) => id)];
  const crash = await describeCrash(app, expected);
  return { ...outcome, cause: findOutageCause({ fault, tasks, isRecovered, crash, pending }) };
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

async function listExitedTasks({ api, services, what }: ChaosApp): Promise<readonly ApiTask[]> {
  const tasks = await listTasks(
    api,
    services.map((name) => `service=${name}`),
    what,
  );
  return tasks.filter(({ Status }) => ["failed", "complete"].includes(Status.State));
}

async function describeCrash(
  app: ChaosApp,
  expected: readonly string[],
): Promise<string | undefined> {
  for (const service of app.services) {
    const exited = await listExitedTasks({ ...app, services: [service] });
    const task = exited.find(({ ID }) => !expected.includes(ID));
    if (!task) continue;
    const line = pickErrorLine(await waitForLastOutput(app.api, service, task.ID));
    return `${service} crashed (${task.Status.Err ?? "exit 0"})${line && `: ${line}`}`;
  }
  return undefined;
}
