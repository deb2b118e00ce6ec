/** Waits until the cluster has repaired a fault and the app works. */
import type { ManagerStatusResponse } from "@skein/common/api/status-response";
import { fetchLocalStatus } from "../local/joined-nodes.ts";
import { loadCluster } from "../local/target-cluster.ts";
import { createBaselineError } from "./find-pages.ts";
import { type ChaosServices, findPendingCheck } from "./health-checks.ts";
import { pollCluster } from "./inject.ts";
import {
  isTrafficSteady,
  mayEndInTime,
  type Sample,
  STEADY_MS,
  STEADY_SAMPLES,
  type Tolerance,
  type Traffic,
} from "./outcome.ts";
import type { PlannedRound } from "./overlap.ts";
import { type ChaosTask, getHitNode, isMember, type PlannedFault } from "./plan.ts";

/** How long a fault lasts if the app does not get over it. Three times a silent node's timeout. */
const FAULT_MS = 10_000;
/** A request is slow if it takes this much longer than twice the median without a fault. */
export const SLOW_MARGIN_MS = 1000;

export interface WatchedApp extends ChaosServices {
  readonly tolerance: Tolerance;
}

/** Says what the cluster has yet to do, if anything. */
type FindPending = (
  status: ManagerStatusResponse,
) => string | undefined | Promise<string | undefined>;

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
    if (isComplete) continue;
    // The failure may be the fault's own kill, which explains nothing.
    if (own.cause === "restarting") return `${own.reason}, and its replacement is not ready`;
    return own.reason ?? own.warning ?? `${name} is not ready`;
  }
  return findMore?.(status);
}

export async function waitUntilReady(app: ChaosServices): Promise<void> {
  let pending: string | undefined;
  const isReady = async (): Promise<boolean> => {
    pending = await fetchPending(app, () => findPendingCheck(app));
    return pending === undefined;
  };
  await pollCluster(app, isReady, app.timeoutMs);
  if (pending) throw createBaselineError(app.what, pending);
}

/** Waits for the app and the cluster, by the requests of one trial. */
export class RecoveryWatcher {
  /** What the cluster still lacked when the last wait ended. */
  pending: string | undefined;
  readonly #app: WatchedApp;
  readonly #samples: readonly Sample[];
  readonly #slowMs: number;
  /** The time that it takes to see that the app works is not the app's. */
  readonly #proofMs: number;

  constructor(app: WatchedApp, samples: readonly Sample[], slowMs: number) {
    this.#app = app;
    this.#samples = samples;
    this.#slowMs = slowMs;
    this.#proofMs = STEADY_MS + STEADY_SAMPLES * (slowMs - SLOW_MARGIN_MS);
  }

  readTraffic(): Traffic {
    return { samples: this.#samples, now: performance.now(), slowMs: this.#slowMs };
  }

  settle(timeoutMs: number, findMore: FindPending): Promise<boolean> {
    let since = performance.now();
    const isSettled = async (): Promise<boolean> => {
      this.pending = await fetchPending(this.#app, findMore);
      if (this.pending) since = performance.now();
      return isTrafficSteady(this.readTraffic(), since);
    };
    return pollCluster(this.#app, isSettled, timeoutMs + this.#proofMs);
  }

  /** An app may work while a member is still broken. The next fault would then be a second one. */
  async awaitReplicas(
    faults: readonly PlannedFault[],
    findSilent: () => string | undefined,
  ): Promise<boolean> {
    const taskIds = faults.flatMap(({ tasks }) => tasks.map(({ id }) => id));
    const stale = { taskIds, until: Date.now() };
    const findPending = async () => findSilent() ?? findPendingCheck(this.#app, stale);
    return (await findPending()) === undefined || this.settle(this.#app.timeoutMs, findPending);
  }

  /** Returns when the fault may end, and says whether the app works in spite of it. */
  async outlast({ fault, endMs }: PlannedRound, tasks: readonly ChaosTask[]): Promise<boolean> {
    const { timeoutMs, tolerance } = this.#app;
    const since = performance.now();
    if (endMs !== undefined) return false;
    if (endsByItself(fault))
      return this.settle(timeoutMs * fault.tasks.length, expectRestart(fault));

    if (fault.kind === "cut-link") await pollCluster(this.#app, () => false, FAULT_MS);
    else {
      // A fault that ended sooner than the allowed outage could never exceed it.
      await this.settle(
        Math.max(FAULT_MS, tolerance.outageMsMax ?? 0),
        expectNodes([fault], "down"),
      );
      // An outage may begin late. Undoing the fault must not pass for the app's own failover.
      const hitsMember = tasks.some((task) => fault.tasks.includes(task) && isMember(task, tasks));
      const outageMs = tolerance.outageMsMax ?? (hitsMember ? timeoutMs : 0);
      const isDecided = (): boolean => !mayEndInTime(this.readTraffic(), outageMs);
      await pollCluster(this.#app, isDecided, outageMs + this.#proofMs);
    }
    return isTrafficSteady(this.readTraffic(), since);
  }
}

export function endsByItself({ kind }: PlannedFault): boolean {
  return kind === "kill-task" || kind === "restart";
}

export function expectNodes(
  faults: readonly PlannedFault[],
  expected: "down" | "ready",
): FindPending {
  return ({ nodes }) => {
    const isDone = (fault: PlannedFault): boolean => {
      const node = nodes.find(({ name }) => name === fault.target);
      if (fault.kind === "kill-leader" && expected === "down") return !node?.leader;
      return getHitNode(fault) === undefined || node?.state === expected;
    };
    const late = faults.find((fault) => !isDone(fault));
    return late && `${late.target} is not marked ${expected}`;
  };
}

/** After a restart that was rolled back, all tasks run too. */
function expectRestart({ kind, service }: PlannedFault): FindPending {
  return ({ services }) => {
    const rollout = services.find(({ name }) => name === service)?.rollout;
    return kind === "restart" && rollout?.state === "failed" ? rollout.reason : undefined;
  };
}
