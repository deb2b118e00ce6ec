/**
 * Judges the site: each port and domain of a stack against the minutes before the deployment.
 * site-watcher.ts collects the requests. This only says how the site does, and not what is rolled
 * back.
 */
import type { EntryReport, SiteEntry, SiteReport, SiteResult } from "@skein/common/model/site";
import { isTrialOpen, type Refusal } from "@skein/common/model/trial";
import { isDeniedOnTrial } from "../orchestrator/trial.ts";
import {
  FAILURES_MIN,
  failRefusals,
  failsClearlyMore,
  failsMostly,
  findRefusal,
  NO_REQUESTS,
  REFUSAL_TEXTS,
  sumTallies,
} from "../orchestrator/trial-evidence.ts";
import { getBackendPorts, listBootingTasks } from "./backends.ts";
import { listDependencies } from "./changes.ts";
import type { DeploymentState, ServiceProgress } from "./observe.ts";
import { findOutage } from "./outages.ts";
import { formatEntry, listEntryOwners } from "./site-entries.ts";
import { getLastStart, getLastStop, getVersionStamp, isStackSettled } from "./versions.ts";

/** How long an entry without probes may take to get its first visitors. */
const QUIET_MS_MAX = 3000;
/** How long the evidence may take after the warm-up. Probes that hang need 9 s. */
const EVIDENCE_MS_MAX = 15_000;

/** No entry was known to speak HTTP, as when the services were scaled to 0. */
const UNMEASURED: SiteResult = {
  state: "unseen",
  seen: "no responses from the site before the deployment",
};

export type SiteVerdict =
  | { readonly kind: "open"; readonly until: readonly number[] }
  | { readonly kind: "failed"; readonly entry: EntryEvidence; readonly site: SiteResult }
  /** The site fails nothing, although it may be down. No result if it is not watched. */
  | { readonly kind: "passed"; readonly site?: SiteResult };

export interface EntryEvidence extends SiteEntry, EntryReport {
  /** How the entry refuses what it served before. Both tallies then have refusals as failures. */
  readonly refusal?: Refusal;
}

/** With `isPatient`, errors count only once the newest task has had its time to warm up. */
export function judgeSite(state: DeploymentState, isPatient = true): SiteVerdict {
  const { now, deployment } = state;
  const { baseline } = deployment;
  if (baseline === undefined) return { kind: "passed" };
  if (baseline.entries.length === 0) return { kind: "passed", site: UNMEASURED };
  if (!isStackSettled(state)) return { kind: "open", until: [] };

  const entries = readEntries(state);
  const site = describeSite(entries);
  const { warmAt, quietAt, endAt } = planWaits(state, isPatient ? baseline.trialMs : 0);
  const open = { kind: "open", until: [warmAt, quietAt, endAt] } as const;

  const broken = entries.find(isClearlyBroken);
  if (broken === undefined) {
    const isAwaited =
      entries.length === 0 || entries.some((row) => isUndecided(row, now < quietAt));
    return isAwaited && now < endAt ? open : { kind: "passed", site };
  }
  if (now < warmAt) return open;

  const outage = findOutage(state, getLastStart(state) - baseline.trialMs);
  if (outage) return { kind: "passed", site: { ...site, seen: `${site.seen}, and ${outage}` } };
  return baseline.trialMs > 0 ? { kind: "failed", entry: broken, site } : { kind: "passed", site };
}

/** When errors begin to count, and when the waits for first visitors and for any evidence end. */
function planWaits(
  state: DeploymentState,
  warmUpMs: number,
): Record<"warmAt" | "quietAt" | "endAt", number> {
  const report = findCurrentReport(state);
  const { since = 0, bootingAt = 0 } = report ?? {};
  const aloneAt = hasPassedBesideOldTasks(state) ? since : 0;
  const warmAt = Math.max(getLastStart(state), aloneAt, bootingAt) + warmUpMs;
  const endAt = Math.max(warmAt, getLastStop(state), since) + EVIDENCE_MS_MAX;
  return { warmAt, quietAt: (report?.since ?? endAt) + QUIET_MS_MAX, endAt };
}

function isBroken({ wasUp, recent }: EntryEvidence): boolean {
  return wasUp && failsMostly(recent);
}

function isClearlyBroken(entry: EntryEvidence): boolean {
  return isBroken(entry) && failsClearlyMore(entry.recent, entry.before);
}

function isUndecided(entry: EntryEvidence, mayGetVisitors: boolean): boolean {
  if (isBroken(entry)) return true;
  return !entry.isEnough && (entry.isProbed || mayGetVisitors);
}

/** The stored report, if it is about the versions that run now. */
function findCurrentReport(state: DeploymentState): SiteReport | undefined {
  const { site } = state.deployment.observed ?? {};
  if (site?.stamp !== getVersionStamp(state)) return undefined;
  return site.since >= (state.leaderSince ?? 0) ? site : undefined;
}

/** Empty until there is a report about the versions that run now. */
export function readEntries(state: DeploymentState): readonly EntryEvidence[] {
  const { entries = [] } = state.deployment.baseline ?? {};
  return (findCurrentReport(state)?.entries ?? []).flatMap((row, at) => {
    const entry = entries[at];
    if (entry === undefined) return [];

    const refusal = findRefusal(row.recent, entry.before);
    if (refusal === undefined) return { ...entry, ...row };
    const [recent, before] = [failRefusals(row.recent), failRefusals(entry.before)];
    return { ...entry, ...row, recent, before, refusal };
  });
}

/** True if a new version answers 401 or 403 to nearly all. A rollback could remove its login. */
export function mayHaveNewLogin(state: DeploymentState): boolean {
  if (state.services.some(({ service }) => isDeniedOnTrial(service))) return true;
  return readEntries(state).some(({ wasUp, refusal }) => wasUp && refusal === "denied");
}

/** True if no entry was up before the deployment, so that none can fail it. */
export function wasSiteDown({ deployment }: DeploymentState): boolean {
  return deployment.baseline?.entries.some(({ wasUp }) => wasUp) !== true;
}

/** For a service that has just failed. Undefined while the requests since then are too few. */
export function isSiteDown(state: DeploymentState): boolean | undefined {
  if (wasSiteDown(state)) return false;

  const entries = readEntries(state).filter(({ wasUp }) => wasUp);
  const broken = entries.filter(isBroken);
  if (broken.some(({ recent }) => recent.failures >= FAILURES_MIN)) return !mayWarmUp(state);
  if (entries.length === 0 || broken.length > 0) return undefined;
  return entries.every(({ isEnough, recent }) => isEnough || recent.requests > 0)
    ? false
    : undefined;
}

/** True if a sound service that is still on trial may explain the errors. Its trial will tell. */
function mayWarmUp(state: DeploymentState): boolean {
  const { tried = NO_REQUESTS } = state.deployment.observed?.site ?? {};
  if (tried.requests > 0 && !failsMostly(tried)) return false;

  const answering = listAnsweringServices(state);
  const sound = answering.filter(({ rollout }) => rollout.state !== "failed");
  if (sound.some((row) => listBootingTasks(state, row).length > 0)) return true;

  const isExplained = sound.length < answering.length;
  return (isExplained ? answering : state.services).some(
    ({ service, rollout }) => rollout.state === "progressing" && isTrialOpen(service.trial),
  );
}

/** True if every trial ran beside old tasks. The warm-up then restarts once those have ended. */
function hasPassedBesideOldTasks(state: DeploymentState): boolean {
  const trials = listAnsweringServices(state).map(({ service }) => service.trial);
  return trials.length > 0 && trials.every((trial) => trial?.evidence?.old.requests);
}

/** The changed services that a request may reach: an entry's own, and those that may be behind. */
function listAnsweringServices(state: DeploymentState): readonly ServiceProgress[] {
  const { view, stack, deployment, services } = state;
  const names = (deployment.baseline?.entries ?? [])
    .flatMap((entry) => listEntryOwners(view, stack, entry))
    .flatMap(({ spec }) => [spec.name, ...listDependencies(spec)]);
  return services
    .filter(({ service }) => service.job === undefined)
    .filter((row) => names.includes(row.change.name) || getBackendPorts(state, row).length > 0);
}

function describeSite(entries: readonly EntryEvidence[]): SiteResult {
  const failing = entries.find(({ recent }) => failsMostly(recent));
  if (failing !== undefined) return { state: "fails", seen: describeEntry(failing) };

  const { requests, failures } = sumTallies(entries.map(({ recent }) => recent));
  if (requests === 0)
    return { state: "unseen", seen: "no recent responses from the site, or only 4xx" };
  return { state: "answers", seen: `${failures} of the last ${requests} requests failed` };
}

/** "8 of the last 8 requests to port 80 failed" */
export function describeEntry(entry: EntryEvidence): string {
  const { failures, requests } = entry.recent;
  const result = entry.refusal ? REFUSAL_TEXTS[entry.refusal] : "failed";
  return `${failures} of the last ${requests} requests to ${formatEntry(entry)} ${result}`;
}
