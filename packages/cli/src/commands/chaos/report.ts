/** Decides the verdict of a run and what the run left untested, and formats both. Pure. */
import type { ApiService } from "@skein/common/api/objects";
import { formatDuration } from "@skein/dashboard/model/format";
import { getServiceName } from "../shared/requests.ts";
import type { AppPorts } from "./find-pages.ts";
import { decideOutcome, type FaultOutcome, type Tolerance, type Trial } from "./outcome.ts";
import type { Page } from "./page.ts";
import { type Fault, formatFault, type Hazard } from "./plan.ts";
import { isJobSpec } from "./view.ts";

/** What became of one fault. */
export type Step = Trial | { readonly fault: Fault; readonly skip: Hazard };

/** A service, or one of its ports, about which the run proves little. */
export interface Untested {
  readonly service: string;
  readonly port?: number;
  readonly cause: string;
  readonly remedy: string;
}

export interface ObservedRun {
  /** With the jobs. */
  readonly services: readonly ApiService[];
  /** Undefined with `--check`, whose reach only its author knows. */
  readonly ports: AppPorts | undefined;
  readonly steps: readonly Step[];
  readonly tolerance: Tolerance;
}

export interface Summary {
  readonly passed: boolean;
  /** False if the run had faults for services, or only the leader's, and skipped them all. */
  readonly isAppTested: boolean;
  readonly counts: { readonly passed: number; readonly failed: number; readonly skipped: number };
  readonly requests: number;
  readonly failed: number;
  readonly outageMs: number;
  readonly untested: readonly Untested[];
}

export function isTrial(step: Step): step is Trial {
  return !("skip" in step);
}

export function summarizeRun(run: ObservedRun): Summary {
  const { services, steps, tolerance } = run;
  const outcomes = steps.filter(isTrial).map((trial) => decideOutcome(trial, tolerance));
  const passed = outcomes.filter((outcome) => outcome.passed).length;
  const ofServices = steps.filter(({ fault }) => fault.service !== "");
  const isAppTested = (ofServices.length > 0 ? ofServices : steps).some(isTrial);

  return {
    passed: isAppTested && passed === outcomes.length,
    isAppTested,
    counts: { passed, failed: outcomes.length - passed, skipped: steps.length - outcomes.length },
    requests: outcomes.reduce((sum, { requests }) => sum + requests, 0),
    failed: outcomes.reduce((sum, { failed }) => sum + failed, 0),
    outageMs: Math.max(0, ...outcomes.map(({ outageMs }) => outageMs)),
    untested: services.flatMap((service) => [
      ...listMissedFaults(service, steps),
      ...listMissedRequests(service, run),
    ]),
  };
}

function listMissedFaults(found: ApiService, steps: readonly Step[]): readonly Untested[] {
  const service = getServiceName(found);
  const own = steps.filter(({ fault }) => fault.service === service);
  if (isJobSpec(found.Spec)) {
    return [{ service, cause: "jobs get no faults", remedy: "Run it as a service to test it." }];
  }
  if (own.length === 0) {
    return [{ service, cause: "--only selects no fault for it", remedy: "Run without --only." }];
  }

  const skips = own.flatMap((step) => (isTrial(step) ? [] : { ...step.fault, ...step.skip }));
  return [...new Map(skips.map(({ cause, remedy }) => [cause, remedy]))].map(([cause, remedy]) => {
    const kinds = new Set(skips.filter((skip) => skip.cause === cause).map(({ kind }) => kind));
    return { service, cause: `skipped ${[...kinds].join(", ")}, because ${cause}`, remedy };
  });
}

function listMissedRequests(found: ApiService, run: ObservedRun): readonly Untested[] {
  if (!run.ports || isJobSpec(found.Spec)) return [];
  const service = getServiceName(found);
  const remedy = "Add --check with a command that uses it.";
  const pages = run.ports.pages.filter((page) => page.service === service);
  const missed = run.ports.leftOut
    .filter((port) => port.service === service)
    .map(({ port, cause }): Untested => ({ service, port, cause, remedy }));

  for (const page of pages) {
    const cause = findPageLimit(page);
    if (cause) missed.push({ service, port: Number(page.url.port || 80), cause, remedy });
  }

  const policy = found.Spec.Labels?.["skein.lb.policy"] ?? "round-robin";
  if (pages.length > 0 && policy !== "round-robin") {
    const cause = `with ${policy}, the requests may not reach every replica`;
    missed.push({ service, cause, remedy: "Remove the label skein.lb.policy for the test." });
  }
  if (pages.length === 0 && !run.steps.some((step) => provesReach(step, service, run))) {
    missed.push({ service, cause: "the requests may not reach it", remedy });
  }
  return missed;
}

function findPageLimit({ baseline: { url, status, location } }: Page): string | undefined {
  if (location) return `its redirect to ${location.protocol}//${location.host} was not followed`;
  if (status >= 400) return `the requests saw only status ${status} from ${url.pathname}`;
  return undefined;
}

/** Requests depend on a service if they failed during a fault that hit no other. */
function provesReach(step: Step, service: string, { tolerance }: ObservedRun): boolean {
  if (!isTrial(step) || step.fault.service !== service) return false;
  const isAlone = step.fault.tasks.every((task) => task.service === service);
  return isAlone && decideOutcome(step, tolerance).failed > 0;
}

/** Returns the cells of a step's row, without colours. */
export function formatCells(step: Step, tolerance: Tolerance): readonly string[] {
  const name = formatFault(step.fault);
  if (!isTrial(step)) return [name, "-", "-", "-", `skipped: ${step.skip.cause}`];

  const outcome = decideOutcome(step, tolerance);
  const outage = outcome.outageMs ? formatDuration(outcome.outageMs) : "none";
  const failed = `${outcome.failed}/${outcome.requests}`;
  return [name, step.fault.target, failed, outage, formatResult(outcome)];
}

function formatResult({ result, passed, crashes, outageMs }: FaultOutcome): string {
  if (result !== "recovered") return result.replaceAll("-", " ");
  if (crashes > 0 && !passed) return "crashed";

  const events = [...(crashes > 0 ? ["a crash"] : []), ...(outageMs > 0 ? ["an outage"] : [])];
  return events.length === 0 ? "recovered" : `recovered after ${events.join(" and ")}`;
}

export function formatSummary(run: ObservedRun): readonly string[] {
  const { counts, requests, failed, outageMs, untested } = summarizeRun(run);
  const gaps = untested.map(({ service, port, cause, remedy }) => {
    return `  ${service}${port === undefined ? "" : `, port ${port}`}: ${cause}. ${remedy}`;
  });
  const outage = outageMs
    ? `The longest outage lasted ${formatDuration(outageMs)}.`
    : "There was no outage.";

  return [
    "",
    ...(gaps.length > 0 ? ["Not tested:", ...gaps] : []),
    ...listAdvice(run),
    ...(requests > 0
      ? [`${failed} of ${requests} ${run.ports ? "requests" : "checks"} failed. ${outage}`]
      : []),
    `${counts.passed} passed, ${counts.failed} failed, ${counts.skipped} skipped`,
  ];
}

function listAdvice({ services, ports, steps, tolerance }: ObservedRun): readonly string[] {
  const advice: string[] = [];
  const isBalanced = (service: ApiService): boolean =>
    ports?.pages.some((page) => page.service === getServiceName(service)) === true &&
    service.Spec.Mode?.Replicated?.Replicas !== 1 &&
    !service.Spec.Labels?.["skein.http.sticky"];
  if (services.some(isBalanced)) {
    advice.push(
      "WebSockets and sessions need --check. With replicas, they may need the label skein.http.sticky.",
    );
  }

  const hasCrash = steps.some((step) => isTrial(step) && step.exits.some((exit) => exit.isCrash));
  if (hasCrash && !tolerance.allowsCrashes) {
    advice.push("A crash fails the run. If the app is built to crash, add --allow-crashes.");
  }
  return advice;
}
