/** Injects the faults of one round, each at its time and on top of those before it. */
import { setTimeout as sleep } from "node:timers/promises";
import { fail, type Result } from "@skein/common/result";
import { CommandError } from "../shared/target.ts";
import type { ExitWatcher } from "./exits.ts";
import { findTaskProcess, type InjectionTarget, withFault } from "./inject.ts";
import type { Overlap } from "./outcome.ts";
import type { RunProgress } from "./output/progress.ts";
import { type ChaosView, type Fault, type Hazard, type PlannedFault, planFault } from "./plan.ts";
import type { ProbeSession } from "./probe.ts";
import type { Round } from "./schedule.ts";
import { type ChaosCluster, fetchChaosView } from "./view.ts";

/** A round whose first fault has its target. `faults` are the others. */
export interface PlannedRound extends Round {
  readonly fault: PlannedFault;
  readonly view: ChaosView;
}

export interface FaultTarget extends InjectionTarget {
  readonly exits: ExitWatcher;
  readonly progress: RunProgress;
}

/** The faults last until the round's end, and then as long as `observe` runs. */
export async function injectRound<T>(
  app: FaultTarget,
  round: PlannedRound,
  session: ProbeSession,
  observe: () => Promise<T>,
): Promise<readonly [T, readonly Overlap[]]> {
  const since = performance.now();
  const active: PlannedFault[] = [];
  const overlaps: Overlap[] = [];
  const waitUntil = async (atMs: number): Promise<void> => {
    const delayMs = Math.max(0, since + atMs - performance.now());
    await sleep(delayMs, undefined, { signal: app.signal }).catch(() =>
      app.signal.throwIfAborted(),
    );
  };

  const inject = (fault: PlannedFault): Promise<T> => {
    const hold = (): Promise<T> => {
      active.push(fault);
      return app.exits.watch(fault, injectNext);
    };
    app.progress.beginFault(fault);
    session.beginFault(fault);
    return withFault(app, fault, hold, active);
  };
  const injectNext = async (): Promise<T> => {
    const next = round.faults[overlaps.length];
    await waitUntil(next?.atMs ?? round.endMs ?? 0);
    if (!next) return observe();

    const planned = await planOverlap(app, next.fault, active);
    overlaps.push(
      planned.ok ? { ...next, fault: planned.value } : { ...next, skip: planned.error },
    );
    return planned.ok ? inject(planned.value) : injectNext();
  };
  const observed = await inject(round.fault);
  app.progress.endFaults();
  session.endFaults();
  return [observed, overlaps];
}

/** Reads the cluster again, because the active faults have moved tasks and the leadership. */
async function planOverlap(
  cluster: ChaosCluster,
  fault: Fault,
  active: readonly PlannedFault[],
): Promise<Result<PlannedFault, Hazard>> {
  try {
    const planned = planFault(fault, await fetchChaosView(cluster), undefined, active);
    if (!planned.ok || fault.kind !== "kill-task") return planned;
    if (findTaskProcess(cluster, planned.value)) return planned;
    return fail({ cause: `${planned.value.target} is not running`, remedy: "Try another seed." });
  } catch (error) {
    if (!(error instanceof CommandError)) throw error;
    return fail({ cause: "the managers did not respond in time", remedy: "Run it again." });
  }
}
