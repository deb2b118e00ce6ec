/** Decides how the app fared during a fault, and why. Pure. */
import { classifyWrites, type WriteCheck } from "./comparison.ts";
import { type ChaosTask, type Fault, type Hazard, isNodeFault, type PlannedFault } from "./plan.ts";

/** An outage ends after this long without a bad request. One broken replica of two is an outage. */
export const STEADY_MS = 2000;
/** A slow check must also pass this often in a row, so that it meets several replicas. */
export const STEADY_SAMPLES = 5;

/** One request, one run of the check, or one write. */
export interface Sample {
  readonly startedAt: number;
  readonly isWrite?: boolean;
  /** The page that a visit requests. */
  readonly url?: string | undefined;
  /** The ID that a write stores. */
  readonly id?: string | undefined;
  /** The replica that it went to, such as `web.1`. Undefined for the balanced URL. */
  replica?: string | undefined;
  /** A fault had hit that replica, so a failure is expected and is no outage. */
  isCutOff?: boolean;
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

export interface SkippedFault {
  readonly fault: Fault;
  readonly skip: Hazard;
}

/** A fault that was due `atMs` after the first of its round. */
export type Overlap = ({ readonly fault: PlannedFault } | SkippedFault) & { readonly atMs: number };

/** What a task had changed in its copy of the project when it was replaced. */
export interface DiscardedFiles {
  readonly service: string;
  readonly task: string;
  readonly files: readonly string[];
}

/** All that was observed of one fault, and of those that overlapped it. */
export interface Trial {
  readonly fault: PlannedFault;
  readonly overlaps: readonly Overlap[];
  /** Faults for other services that were left out, because they would have repeated this one. */
  readonly standsFor?: readonly Fault[];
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
  /** When a link was healed. No app can be asked to work without its only database. */
  readonly healedAt?: number | undefined;
  /** Undefined if the run has no write. */
  readonly writes?: WriteCheck | undefined;
  readonly discarded: readonly DiscardedFiles[];
}

export interface Tolerance {
  readonly outageMsMax: number | undefined;
  readonly allowsCrashes: boolean;
}

export interface FaultOutcome {
  /** Describes the traffic. It is `recovered` also after a crash or a lost write. */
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
  const counts = groupSamples(traffic.samples).map(
    ([first]) => good.filter(({ isWrite }) => isWrite === first?.isWrite).length,
  );
  const isProven = counts.length > 0 && Math.min(...counts) >= STEADY_SAMPLES;
  return traffic.now - from >= STEADY_MS && isProven;
}

/** Separates the writes from the checks, because one kind proves nothing about the other. */
export function groupSamples(samples: readonly Sample[]): readonly (readonly Sample[])[] {
  const groups = [true, false].map((kind) => samples.filter(({ isWrite }) => !isWrite !== kind));
  return groups.filter(({ length }) => length > 0);
}

export function listInjected({ fault, overlaps }: Pick<Trial, "fault" | "overlaps">) {
  return [fault, ...overlaps.flatMap((overlap) => ("skip" in overlap ? [] : overlap.fault))];
}

/** Whether the app is in an outage that may still end within `limitMs`. */
export function mayEndInTime(traffic: Traffic, limitMs: number): boolean {
  const last = listOutages(traffic).at(-1);
  return last !== undefined && last.to - last.from <= limitMs && !isTrafficSteady(traffic, last.to);
}

export function decideOutcome(trial: Trial, tolerance: Tolerance): FaultOutcome {
  const { traffic, isRecovered, exits, writes, healedAt = 0 } = trial;
  const { outageMsMax = Infinity, allowsCrashes } = tolerance;
  const errors = traffic.samples.flatMap(({ error }) => error ?? []);
  const measureOutage = (since: number): number =>
    Math.ceil(
      Math.max(0, ...listOutages(traffic).map(({ from, to }) => to - Math.max(from, since))),
    );
  const outageMs = measureOutage(0);
  const keepsWrites = writes === undefined || classifyWrites(writes) === "kept";
  const crashes = exits.filter(({ isCrash }) => isCrash);

  const recovered = measureOutage(healedAt) > outageMsMax ? "outage-too-long" : "recovered";
  const result = isRecovered ? recovered : "not-recovered";
  const isUndisturbed = isRecovered && outageMs === 0;
  return {
    result,
    passed: result === "recovered" && keepsWrites && (allowsCrashes || crashes.length === 0),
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
  const { isRecovered, hasFailedOver, pending, exits } = trial;
  if (exits[0]) return `${exits[0].service} exited with 0`;
  if (!isRecovered) {
    return pending ?? "all tasks run, so the app may hold a dead connection or an old address";
  }

  const causes = listInjected(trial).flatMap((fault) => findWeakness(fault, trial) ?? []);
  if (causes.length > 0) return [...new Set(causes)].join("; ");
  return hasFailedOver ? undefined : pending;
}

function findWeakness(fault: PlannedFault, { tasks, hasFailedOver }: Trial): string | undefined {
  if (fault.kind === "cut-link") return `${fault.service} could not reach ${fault.target}`;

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
  if (!packed || !isNodeFault(fault)) return undefined;
  return `all replicas of ${packed.service} ran on ${packed.node}`;
}
