/** Decides how the app fared during a fault, and why. Pure. */
import { type ChaosView, isNodeFault, type PlannedFault } from "./plan.ts";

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

export interface FaultOutcome {
  readonly result: "recovered" | "outage-too-long" | "not-recovered";
  readonly requests: number;
  readonly failed: number;
  readonly outageMs: number;
  readonly lastError: string | undefined;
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

export function decideOutcome(
  traffic: Traffic,
  isRecovered: boolean,
  outageMsMax = Infinity,
): FaultOutcome {
  const errors = traffic.samples.flatMap(({ error }) => error ?? []);
  const outageMs = Math.ceil(Math.max(0, ...listOutages(traffic).map(({ from, to }) => to - from)));
  const recovered = outageMs > outageMsMax ? "outage-too-long" : "recovered";
  return {
    result: isRecovered ? recovered : "not-recovered",
    requests: traffic.samples.length,
    failed: errors.length,
    outageMs,
    lastError: errors.at(-1),
  };
}

export interface CauseEvidence {
  readonly fault: PlannedFault;
  /** The app's tasks before the fault. */
  readonly tasks: ChaosView["tasks"];
  readonly isRecovered: boolean;
  /** A task that exited although the fault did not kill it, with its log line. */
  readonly crash?: string | undefined;
  /** What the cluster still lacked when a wait ended. */
  readonly pending?: string | undefined;
}

export function findOutageCause(evidence: CauseEvidence): string | undefined {
  const { fault, tasks, isRecovered, crash, pending } = evidence;
  if (crash) return crash;
  if (!isRecovered) {
    return pending ?? "all tasks run, so the app may hold a dead connection or an old address";
  }

  const hit = tasks.filter((task) => fault.tasks.includes(task));
  const listReplicas = (name: string) => tasks.filter(({ service }) => service === name);
  const tied = isNodeFault(fault) && hit.find(({ volume }) => volume);
  if (tied) return `${tied.name} waits for ${tied.node}, which has its volume ${tied.volume}`;

  const only = hit.find(({ service }) => listReplicas(service).length === 1);
  if (only) return `${only.service} has one replica`;

  const packed = hit.find(({ service }) =>
    listReplicas(service).every((task) => hit.includes(task)),
  );
  if (packed && isNodeFault(fault))
    return `all replicas of ${packed.service} ran on ${packed.node}`;
  return pending;
}
