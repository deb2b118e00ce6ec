/** Decides how the app fared during a fault, and why. Pure. */
import { type ChaosTask, isNodeFault, type PlannedFault } from "./plan.ts";

/** An outage ends after this long without a bad request. One broken replica of two is an outage. */
export const STEADY_MS = 2000;
/** A slow check must also pass this often in a row, so that it meets several replicas. */
export const STEADY_SAMPLES = 5;

/** One request, or one run of the check. */
export interface Sample {
  readonly startedAt: number;
  endedAt?: number;
  error?: string | undefined;
}

export interface Traffic {
  /** In the order of their start. */
  readonly samples: readonly Sample[];
  readonly now: number;
  /** A slower request is bad even if it succeeds: a port holds requests while no task serves. */
  readonly slowMs: number;
}

/** A task that ended although no fault hit it. */
export interface TaskExit {
  readonly service: string;
  /** False for exit code 0, with which a program says that it meant to end. */
  readonly isCrash: boolean;
  readonly error: string;
  /** The line of its log that names the error. */
  readonly line: string;
}

/** All that was observed of one fault. */
export interface Trial {
  readonly fault: PlannedFault;
  /** The app's tasks before the fault. */
  readonly tasks: readonly ChaosTask[];
  readonly traffic: Traffic;
  readonly isRecovered: boolean;
  /** The app worked again before the fault was undone. */
  readonly hasFailedOver: boolean;
  /** What the cluster still lacked when a wait ended. */
  readonly pending: string | undefined;
  /** Oldest first. */
  readonly exits: readonly TaskExit[];
}

export interface Tolerance {
  readonly outageMsMax: number | undefined;
  readonly allowsCrashes: boolean;
}

export interface FaultOutcome {
  /** Describes the traffic. After a crash, it is `recovered` although the app has not passed. */
  readonly result: "recovered" | "outage-too-long" | "not-recovered";
  readonly passed: boolean;
  readonly crashes: number;
  readonly requests: number;
  readonly failed: number;
  readonly outageMs: number;
  readonly lastError: string | undefined;
  readonly cause: string | undefined;
}

function listOutages({ samples, now, slowMs }: Traffic): readonly { from: number; to: number }[] {
  const outages: { from: number; to: number }[] = [];
  for (const { startedAt, endedAt = now, error } of samples) {
    if (error === undefined && endedAt - startedAt <= slowMs) continue;
    const last = outages.at(-1);
    if (last && startedAt - last.to < STEADY_MS) last.to = Math.max(last.to, endedAt);
    else outages.push({ from: startedAt, to: endedAt });
  }
  return outages;
}

/** Whether the app works now. Only requests after `since` count as proof. */
export function isTrafficSteady(traffic: Traffic, since: number): boolean {
  const from = Math.max(since, listOutages(traffic).at(-1)?.to ?? since);
  const good = traffic.samples.filter(({ startedAt, endedAt }) => startedAt >= from && endedAt);
  return traffic.now - from >= STEADY_MS && good.length >= STEADY_SAMPLES;
}

/** Whether the app is in an outage that may still end within `limitMs`. */
export function mayEndInTime(traffic: Traffic, limitMs: number): boolean {
  const last = listOutages(traffic).at(-1);
  return last !== undefined && last.to - last.from <= limitMs && !isTrafficSteady(traffic, last.to);
}

export function decideOutcome(trial: Trial, tolerance: Tolerance): FaultOutcome {
  const { traffic, isRecovered, exits } = trial;
  const { outageMsMax = Infinity, allowsCrashes } = tolerance;
  const errors = traffic.samples.flatMap(({ error }) => error ?? []);
  const outageMs = Math.ceil(Math.max(0, ...listOutages(traffic).map(({ from, to }) => to - from)));
  const crashes = exits.filter(({ isCrash }) => isCrash);

  const recovered = outageMs > outageMsMax ? "outage-too-long" : "recovered";
  const result = isRecovered ? recovered : "not-recovered";
  const isUndisturbed = isRecovered && outageMs === 0;
  return {
    result,
    passed: result === "recovered" && (allowsCrashes || crashes.length === 0),
    crashes: crashes.length,
    requests: traffic.samples.length,
    failed: errors.length,
    outageMs,
    lastError: errors.at(-1),
    cause: describeCrashes(exits) ?? (isUndisturbed ? undefined : findOutageCause(trial)),
  };
}

export function describeCrashes(exits: readonly TaskExit[]): string | undefined {
  const crash = exits.find(({ isCrash }) => isCrash);
  return crash && `${crash.service} crashed (${crash.error})${crash.line && `: ${crash.line}`}`;
}

function findOutageCause(trial: Trial): string | undefined {
  const { fault, tasks, isRecovered, hasFailedOver, pending, exits } = trial;
  if (exits[0]) return `${exits[0].service} exited with 0`;
  if (!isRecovered) {
    return pending ?? "all tasks run, so the app may hold a dead connection or an old address";
  }

  // A task that waits for its node explains nothing if the app worked again without it.
  const isTied = ({ volume }: ChaosTask): boolean => isNodeFault(fault) && volume !== undefined;
  const hit = tasks.filter(
    (task) => fault.tasks.includes(task) && !(hasFailedOver && isTied(task)),
  );
  const tied = hit.find(isTied);
  if (tied) return `${tied.name} waits for ${tied.node}, which has its volume ${tied.volume}`;

  const listReplicas = (name: string) => tasks.filter(({ service }) => service === name);
  const only = hit.find(({ service }) => listReplicas(service).length === 1);
  if (only) return `${only.service} has one replica`;

  const packed = hit.find(({ service }) =>
    listReplicas(service).every((task) => hit.includes(task)),
  );
  if (packed && isNodeFault(fault))
    return `all replicas of ${packed.service} ran on ${packed.node}`;
  return hasFailedOver ? undefined : pending;
}
