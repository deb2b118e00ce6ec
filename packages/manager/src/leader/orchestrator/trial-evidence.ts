/** Judges the requests of a trial, and puts them into words. */
import type { ProbeOutcome } from "@skein/common/api/site";
import type { Refusal, RequestTally, TrialEvidence } from "@skein/common/model/trial";

export const FAILURES_MIN = 3;
/** On a busy site, even a difference that nobody would notice is significant. */
const RATE_MARGIN = 0.05;
/** The evidence is judged many times in one trial, so each test must be strict. */
const CHANCE_MAX = 0.001;
/** Refusals count only if they are this part of all requests. Fewer are a site's daily business. */
const NEARLY_ALL = 0.9;

export const REFUSAL_TEXTS = { denied: "got 401 or 403", missing: "got 404" } as const;

export const NO_REQUESTS: RequestTally = { requests: 0, failures: 0 };
export const NO_EVIDENCE: TrialEvidence = {
  new: NO_REQUESTS,
  old: NO_REQUESTS,
  alone: NO_REQUESTS,
};

/** True if the new tasks fail clearly more of their requests than the old tasks do. */
export function isClearlyWorse({ new: next, old }: TrialEvidence = NO_EVIDENCE): boolean {
  return failsClearlyMore(next, old);
}

/** True if the new version repairs an old one that fails most of its requests. */
export function isRepair({ new: next, old }: TrialEvidence = NO_EVIDENCE): boolean {
  return failsMostly(old) && next.failures === 0 && failsClearlyMore(old, next);
}

/** How a version refuses nearly all requests, if the one before it refused clearly fewer. */
export function findRefusal(tally: RequestTally, before: RequestTally): Refusal | undefined {
  if (!refusesNearlyAll(tally)) return undefined;
  if (!failsClearlyMore(failRefusals(tally), failRefusals(before))) return undefined;
  // A login may hide some of its pages behind 404.
  return (tally.missing ?? 0) >= NEARLY_ALL * countRefusals(tally) ? "missing" : "denied";
}

export function findTrialRefusal({
  new: next,
  old,
}: TrialEvidence = NO_EVIDENCE): Refusal | undefined {
  return findRefusal(next, old);
}

/** The tally with its refusals as failures. */
export function failRefusals(tally: RequestTally): RequestTally {
  const refused = countRefusals(tally);
  return { requests: tally.requests + refused, failures: tally.failures + refused };
}

/** Refusals become failures if nearly all requests were refused. */
export function weighRefusals(tally: RequestTally): RequestTally {
  return refusesNearlyAll(tally) ? failRefusals(tally) : tally;
}

function refusesNearlyAll(tally: RequestTally): boolean {
  return countRefusals(tally) >= NEARLY_ALL * failRefusals(tally).requests;
}

function countRefusals({ denied = 0, missing = 0 }: RequestTally): number {
  return denied + missing;
}

export function failsClearlyMore(tally: RequestTally, other: RequestTally): boolean {
  if (tally.failures < FAILURES_MIN || other.requests === 0) return false;
  if (getFailureRate(tally) < getFailureRate(other) + RATE_MARGIN) return false;
  return getChance(tally, other) < CHANCE_MAX;
}

export function failsMostly(tally: RequestTally): boolean {
  return getFailureRate(tally) > 0.5;
}

export function getFailureRate({ requests, failures }: RequestTally): number {
  return failures / Math.max(requests, 1);
}

/**
 * Fisher's exact test, one-sided: the chance that at least this many of all failures fall to the
 * new tasks, if both versions are equally good.
 */
export function getChance(next: RequestTally, old: RequestTally): number {
  const failures = next.failures + old.failures;
  let term = Math.exp(
    logChoose(next.requests, next.failures) +
      logChoose(old.requests, old.failures) -
      logChoose(next.requests + old.requests, failures),
  );

  let sum = 0;
  for (let own = next.failures; term > 0; own += 1) {
    sum += term;
    const others = failures - own;
    term *= ((next.requests - own) * others) / ((own + 1) * (old.requests - others + 1));
  }
  return sum;
}

function logChoose(total: number, chosen: number): number {
  let sum = 0;
  for (let at = 1; at <= chosen; at += 1) sum += Math.log((total - chosen + at) / at);
  return sum;
}

/** "4 of 4 requests failed, against 0 of 12 on the old version" */
export function describeEvidence(evidence: TrialEvidence = NO_EVIDENCE): string {
  const { new: next, old } = evidence;
  const refusal = findTrialRefusal(evidence);
  if (refusal) {
    const [own, other] = [failRefusals(next), failRefusals(old)];
    const seen = `${own.failures} of ${own.requests} requests ${REFUSAL_TEXTS[refusal]}`;
    return `${seen}, against ${other.failures} of ${other.requests} on the old version`;
  }

  const { requests, failures } = addTallies(next, evidence.alone);
  if (requests === 0) return "no HTTP requests to judge";

  const own = `${failures} of ${requests} requests failed`;
  if (next.requests === 0) return `${own}, with no old task to compare`;

  const worstCase = { new: { ...next, failures: next.requests }, old: { ...old, failures: 0 } };
  if (!isClearlyWorse({ ...evidence, ...worstCase })) return `${own}, too few requests to judge`;
  return `${own}, against ${old.failures} of ${old.requests} on the old version`;
}

export function addTallies(a: RequestTally, b: RequestTally): RequestTally {
  const sum = (key: keyof RequestTally): number => (a[key] ?? 0) + (b[key] ?? 0);
  const [denied, missing] = [sum("denied"), sum("missing")];
  const refusals = denied + missing > 0 && { denied, missing };
  return { requests: sum("requests"), failures: sum("failures"), ...refusals };
}

export function sumTallies(tallies: readonly RequestTally[]): RequestTally {
  return tallies.reduce(addTallies, NO_REQUESTS);
}

export function tallyProbe(outcome: ProbeOutcome): RequestTally {
  if (outcome === "denied" || outcome === "missing") return { ...NO_REQUESTS, [outcome]: 1 };
  return { requests: Number(outcome !== "unknown"), failures: Number(outcome === "failed") };
}
