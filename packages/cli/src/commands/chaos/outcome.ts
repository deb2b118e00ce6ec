/** Decides how the app fared during a fault, and why. Pure. */
import { formatList } from "@skein/dashboard/model/format";
import { classifyWrites, type Read, type WriteCheck } from "./comparison.ts";
import {
  type ChaosTask,
  type Fault,
  type Hazard,
  isMember,
  isNodeFault,
  type PlannedFault,
} from "./plan.ts";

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
  /** The write was meant for that replica, but is not known to have gone only there. */
  isAstray?: boolean;
  /** Its failure is no outage while the app takes other writes. See `mayReplicaFail`. */
  mayFail?: boolean;
  /** The replica was on the cut side of a partition, so its success proves nothing either. */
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
  /** Those of the files that belong to a SQLite database. */
  readonly databases: readonly string[];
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
  /** From when the first fault was in force, until the faults began to be undone. */
  readonly inForce?: { readonly from: number; readonly to: number } | undefined;
  /** Undefined if the run has no write. */
  readonly writes?: WriteCheck | undefined;
  readonly reads?: readonly Read[] | undefined;
  readonly discarded: readonly DiscardedFiles[];
}

export interface Tolerance {
  readonly outageMsMax: number | undefined;
  readonly allowsCrashes: boolean;
  readonly allowsDuplicates: boolean;
  readonly allowsDiscardedDatabases: boolean;
  readonly allowsStaleReads: boolean;
}

/** A reason for which a fault does not pass. */
export type Failure =
  | "lost"
  | "not-recovered"
  | "lacking"
  | "outage-too-long"
  | "not-checked"
  | "crashed"
  | "duplicated"
  | "discarded-database"
  | "stale";

export interface FaultOutcome {
  /** Describes the traffic. It is `recovered` also after a crash or a lost write. */
  readonly result: "recovered" | "outage-too-long" | "not-recovered";
  readonly passed: boolean;
  /** The worst comes first. */
  readonly failures: readonly Failure[];
  readonly crashes: number;
  readonly requests: number;
  /** Without the failures that were expected. */
  readonly failed: number;
  /** They succeeded or were still open, and count for the outage. */
  readonly slow: number;
  readonly outageMs: number;
  readonly lastError: string | undefined;
  readonly cause: string | undefined;
}

function isBad({ startedAt, endedAt, error }: Sample, { now, slowMs }: Traffic): boolean {
  return error !== undefined || (endedAt ?? now) - startedAt > slowMs;
}

/**
 * Returns the samples that tell whether the app is up. If writes go to the balanced URL, those to
 * single replicas do not. Otherwise the cut side does not, unless the app has no other side.
 */
function listTellingSamples({ samples }: Traffic): readonly Sample[] {
  if (samples.some(({ isWrite, replica }) => isWrite && replica === undefined)) {
    return samples.filter(({ replica }) => replica === undefined);
  }
  const cutOff = new Map(samples.flatMap(({ replica }) => (replica ? [[replica, false]] : [])));
  return samples.filter(({ replica, isCutOff = false }) => {
    if (replica !== undefined) cutOff.set(replica, isCutOff);
    return !isCutOff || [...cutOff.values()].every(Boolean);
  });
}

/**
 * Returns the failed and slow samples, each with the time until which it counts. One that may fail
 * counts only while every replica fails, except those that are cut off.
 */
export function listBadSamples(traffic: Traffic): ReadonlyMap<Sample, number> {
  const telling = new Set(listTellingSamples(traffic));
  const bad = new Map<Sample, number>();
  // A replica is up until its first write shows otherwise.
  const up = new Set([...telling].flatMap(({ replica }) => replica ?? []));
  let whileDown: Sample[] = [];

  for (const sample of traffic.samples) {
    const { replica = "", startedAt, endedAt } = sample;
    if (!telling.has(sample)) up.delete(replica);
    else if (isBad(sample, traffic)) {
      up.delete(replica);
      if (sample.mayFail && up.size > 0) continue;
      bad.set(sample, endedAt ?? traffic.now);
      if (sample.mayFail) whileDown.push(sample);
    } else if (replica !== "" && endedAt !== undefined) {
      up.add(replica);
      // A write may hang on one replica long after another has taken over.
      for (const each of whileDown) bad.set(each, Math.min(bad.get(each) ?? 0, startedAt));
      whileDown = [];
    }
  }
  return bad;
}

function listOutages(traffic: Traffic): readonly { from: number; to: number }[] {
  const outages: { from: number; to: number }[] = [];
  for (const [{ startedAt }, endedAt] of listBadSamples(traffic)) {
    const last = outages.at(-1);
    if (last && startedAt - last.to < STEADY_MS) last.to = Math.max(last.to, endedAt);
    else outages.push({ from: startedAt, to: endedAt });
  }
  return outages;
}

/** Whether the app works now. Only requests after `since` count as proof. */
export function isTrafficSteady(traffic: Traffic, since: number): boolean {
  const from = Math.max(since, listOutages(traffic).at(-1)?.to ?? since);
  const good = listTellingSamples(traffic).filter(
    (sample) => sample.startedAt >= from && sample.endedAt && !isBad(sample, traffic),
  );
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
  const { traffic, isRecovered, exits, healedAt = 0 } = trial;
  const { outageMsMax = Infinity } = tolerance;
  const bad = [...listBadSamples(traffic).keys()];
  const errors = bad.flatMap(({ error }) => error ?? []);
  const outages = listOutages(traffic);
  const measureOutage = (since: number): number =>
    Math.ceil(Math.max(0, ...outages.map(({ from, to }) => to - Math.max(from, since))));
  const outageMs = measureOutage(0);

  const recovered = measureOutage(healedAt) > outageMsMax ? "outage-too-long" : "recovered";
  const result = isRecovered ? recovered : "not-recovered";
  const failures = listFailures(trial, result, tolerance);
  const isUndisturbed = isRecovered && outageMs === 0;
  return {
    result,
    passed: failures.length === 0,
    failures,
    crashes: exits.filter(({ isCrash }) => isCrash).length,
    requests: traffic.samples.length,
    failed: errors.length,
    slow: bad.length - errors.length,
    outageMs,
    lastError: errors.at(-1),
    cause: describeCrashes(exits) ?? (isUndisturbed ? undefined : findOutageCause(trial)),
  };
}

function listFailures(
  { writes, exits, discarded }: Trial,
  result: FaultOutcome["result"],
  tolerance: Tolerance,
): readonly Failure[] {
  const data = writes && classifyWrites(writes);
  const hasDatabase = discarded.some(({ databases }) => databases.length > 0);
  const cases: readonly (readonly [Failure, boolean])[] = [
    ["lost", data === "lost"],
    ["not-recovered", result === "not-recovered"],
    ["lacking", data === "lacking"],
    ["outage-too-long", result === "outage-too-long"],
    ["not-checked", data === "not-checked"],
    ["crashed", !tolerance.allowsCrashes && exits.some(({ isCrash }) => isCrash)],
    ["duplicated", !tolerance.allowsDuplicates && Boolean(writes?.duplicated.length)],
    ["discarded-database", !tolerance.allowsDiscardedDatabases && hasDatabase && data !== "kept"],
    ["stale", !tolerance.allowsStaleReads && Boolean(writes?.stale.length)],
  ];
  return cases.flatMap(([failure, applies]) => (applies ? failure : []));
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

  const minority = findLostMajority(trial);
  if (minority) return minority;

  const causes = listInjected(trial).flatMap((fault) => findWeakness(fault, trial) ?? []);
  if (causes.length > 0) return [...new Set(causes)].join("; ");
  return hasFailedOver ? undefined : pending;
}

/** Each fault of a round may be harmless alone. */
function findLostMajority(trial: Trial): string | undefined {
  const members = trial.tasks.filter((task) => isMember(task, trial.tasks));
  const hit = listInjected(trial)
    .filter((fault) => isNodeFault(fault) || fault.kind === "kill-task")
    .flatMap(({ tasks }) => tasks.map(({ name }) => name));

  for (const service of new Set(members.map((task) => task.service))) {
    const all = new Set(members.flatMap((task) => (task.service === service ? task.name : [])));
    const gone = [...all].filter((name) => hit.includes(name)).sort();
    if (gone.length < 2 || gone.length * 2 < all.size) continue;
    return `the majority of ${service} was gone: ${formatList(gone)} of ${all.size} replicas`;
  }
  return undefined;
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
