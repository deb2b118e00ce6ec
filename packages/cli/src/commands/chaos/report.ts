/** Decides the verdict of a run and what the run left untested, and formats both. Pure. */
import { posix } from "node:path";
import type { ApiService } from "@skein/common/api/objects";
import {
  formatCount,
  formatDuration,
  formatList,
  formatNumber,
} from "@skein/dashboard/model/format";
import { escapeLine } from "../../output/terminal.ts";
import { formatVolumeFlags } from "../service/project-mounts.ts";
import { getServiceName } from "../shared/requests.ts";
import { countMissingIds } from "./catch-up.ts";
import {
  confirmLosses,
  countStaleReads,
  describeLacking,
  mergeWriteChecks,
  type WriteCheck,
} from "./comparison.ts";
import type { AppPorts } from "./find-pages.ts";
import {
  decideOutcome,
  listInjected,
  type SkippedFault,
  type Tolerance,
  type Trial,
} from "./outcome.ts";
import type { Page } from "./page.ts";
import { type Fault, identifyFault, type PlannedFault } from "./plan.ts";
import { listUnreached, type Reach, type Untested } from "./reach.ts";
import { isJobSpec } from "./view.ts";

/** What became of one fault. */
export type Step = Trial | SkippedFault;

export interface ObservedRun {
  /** With the jobs. */
  readonly services: readonly ApiService[];
  /** Undefined with `--check` or `--write`, whose reach only their author knows. */
  readonly ports: AppPorts | undefined;
  readonly steps: readonly Step[];
  readonly tolerance: Tolerance;
  /** Of a random run. */
  readonly seed?: number | undefined;
  /** The dependencies that no fault could cut. */
  readonly uncut?: readonly Untested[];
  /** Undefined without a write. */
  readonly reach?: Reach | undefined;
}

export interface Summary {
  readonly passed: boolean;
  /** False if the run had faults for services, or only the leader's, and skipped them all. */
  readonly isAppTested: boolean;
  readonly counts: { readonly passed: number; readonly failed: number; readonly skipped: number };
  readonly requests: number;
  readonly failed: number;
  readonly slow: number;
  readonly outageMs: number;
  readonly untested: readonly Untested[];
  /** Undefined if no fault had writes. */
  readonly writes: WriteCheck | undefined;
  /** The paths of all files that faults have discarded. */
  readonly discarded: readonly string[];
}

export function isTrial(step: Step): step is Trial {
  return !("skip" in step);
}

/** Keeps as lost only the IDs that never arrived, each for the last fault after which it went. */
export function settleLosses(steps: readonly Step[], awaited: readonly string[]): readonly Step[] {
  const lost = new Set(awaited);
  const settle = (step: Step): Step => {
    if (!isTrial(step) || !step.writes) return step;
    const writes = confirmLosses(step.writes, step.reads ?? [], lost);
    for (const id of writes.lost) lost.delete(id);
    return { ...step, writes };
  };
  return steps.toReversed().map(settle).toReversed();
}

export function summarizeRun(run: ObservedRun): Summary {
  const { services, steps, tolerance } = run;
  const trials = steps.filter(isTrial);
  const outcomes = trials.map((trial) => decideOutcome(trial, tolerance));
  const passed = outcomes.filter((outcome) => outcome.passed).length;
  const { injected, skipped } = splitFaults(steps);
  const isOfService = ({ service }: Fault): boolean => service !== "";
  const wantsService = skipped.some(({ fault }) => isOfService(fault));
  const isAppTested = wantsService ? injected.some(isOfService) : injected.length > 0;
  const checks = trials.flatMap(({ writes }) => writes ?? []);

  return {
    passed: isAppTested && passed === outcomes.length,
    isAppTested,
    counts: { passed, failed: outcomes.length - passed, skipped: skipped.length },
    requests: outcomes.reduce((sum, { requests }) => sum + requests, 0),
    failed: outcomes.reduce((sum, { failed }) => sum + failed, 0),
    slow: outcomes.reduce((sum, { slow }) => sum + slow, 0),
    outageMs: Math.max(0, ...outcomes.map(({ outageMs }) => outageMs)),
    untested: services.flatMap((service) => [
      ...listMissedFaults(service, run),
      ...listMissedRequests(service, run),
      ...(run.reach ? listUnreached(getServiceName(service), run.reach, trials) : []),
      ...(run.uncut ?? []).filter((link) => link.service === getServiceName(service)),
    ]),
    writes: checks.length > 0 ? mergeWriteChecks(checks) : undefined,
    discarded: [
      ...new Set(trials.flatMap(({ discarded }) => discarded.flatMap(({ files }) => files))),
    ],
  };
}

function splitFaults(steps: readonly Step[]): { injected: Fault[]; skipped: SkippedFault[] } {
  const all = steps.flatMap((step) => [step, ...(isTrial(step) ? step.overlaps : [])]);
  return {
    injected: [...steps.filter(isTrial).flatMap(listInjected), ...listRepeats(steps)],
    skipped: all.flatMap((each) => ("skip" in each ? each : [])),
  };
}

function listRepeats(steps: readonly Step[]): readonly Fault[] {
  return steps.filter(isTrial).flatMap(({ standsFor }) => standsFor ?? []);
}

function listMissedFaults(found: ApiService, { steps, seed }: ObservedRun): readonly Untested[] {
  const service = getServiceName(found);
  const { injected, skipped } = splitFaults(steps);
  const done = new Set(injected.filter((fault) => fault.service === service).map(identifyFault));
  const skips = skipped
    .filter(({ fault }) => fault.service === service && !done.has(identifyFault(fault)))
    .map(({ fault, skip }) => ({ ...fault, ...skip }));
  if (isJobSpec(found.Spec)) {
    return [{ service, cause: "jobs get no faults", remedy: "Run it as a service to test it." }];
  }
  if (done.size + skips.length === 0) {
    return seed === undefined
      ? [
          {
            service,
            cause: "no fault for it is selected",
            remedy: "Run without --only and --skip.",
          },
        ]
      : [{ service, cause: "no fault for it was drawn", remedy: "Give --random more time." }];
  }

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
  const hitsItAlone = (fault: PlannedFault): boolean => {
    if (fault.dependency === service) return true;
    return fault.service === service && fault.tasks.every((task) => task.service === service);
  };
  if (!isTrial(step) || !listInjected(step).every(hitsItAlone)) return false;
  return decideOutcome(step, tolerance).failed > 0;
}

export function listWarnings(name: string, run: ObservedRun): readonly string[] {
  if (!summarizeRun(run).isAppTested)
    return [`every fault for ${name} was skipped\nThis run does not pass.`];

  const discarded = run.steps.filter(isTrial).flatMap((trial) => trial.discarded);
  return run.services.flatMap((service) => {
    const own = discarded.filter((each) => each.service === getServiceName(service));
    const paths = [...new Set(own.flatMap(({ files }) => files))];
    return paths.length > 0 ? describeDiscarded(service, paths) : [];
  });
}

function describeDiscarded(service: ApiService, paths: readonly string[]): string {
  const name = getServiceName(service);
  const directory = paths.map((path) => posix.dirname(path)).find((path) => path !== ".");
  const flags = escapeLine(
    formatVolumeFlags(service.Spec, `${name}-data:./${directory ?? "data"}`),
  );
  const move = directory === undefined ? "let the app write them to ./data, and " : "";
  return (
    `the faults discarded files that ${name} had written: ${escapeLine(formatList(paths))}\n` +
    `If they are data, ${move}add this to skein run: ${flags}`
  );
}

export function formatSummary(run: ObservedRun): readonly string[] {
  const { counts, requests, failed, slow, outageMs, untested, writes } = summarizeRun(run);
  const gaps = untested.map(({ service, port, cause, remedy }) => {
    return `  ${service}${port === undefined ? "" : `, port ${port}`}: ${cause}. ${remedy}`;
  });
  const slowOnes = slow > 0 ? `, and ${slow} ${slow === 1 ? "was" : "were"} slow` : "";
  const outage = outageMs
    ? `The longest outage lasted ${formatDuration(outageMs)}.`
    : "There was no outage.";
  const repeats = listRepeats(run.steps).length;

  return [
    "",
    ...(gaps.length > 0 ? ["Not tested:", ...gaps] : []),
    ...listAdvice(run),
    ...(repeats > 0 ? [`Node faults left out as repeats of earlier ones: ${repeats}.`] : []),
    ...(requests > 0
      ? [`${failed} of ${requests} ${nameSamples(run)} failed${slowOnes}. ${outage}`]
      : []),
    ...(requests > 0 ? [describeWrites(writes)] : []),
    `${describePasses(run)}, ${counts.failed} failed, ${counts.skipped} skipped`,
  ];
}

function nameSamples({ ports, steps }: ObservedRun): string {
  if (ports) return "requests";
  const samples = steps.filter(isTrial).flatMap(({ traffic }) => traffic.samples);
  const names = samples.map(({ isWrite }) => (isWrite ? "writes" : "checks"));
  return [...new Set(names)].sort().join(" and ");
}

function describeWrites(writes: WriteCheck | undefined): string {
  if (!writes) return "Data was not checked. To find lost writes, add --write and --list.";

  const counts = [
    ["Arrived late", writes.late.length],
    ["Duplicated", writes.duplicated.length],
    ["Stale reads", countStaleReads(writes)],
  ] as const;
  const more = counts.map(([name, count]) =>
    count > 0 ? ` ${name}: ${formatNumber(count)}.` : "",
  );
  const { acknowledged, lost, lacking, error } = writes;
  const total = `${formatCount(acknowledged, "acknowledged write")}.${more.join("")}`;
  if (lost.length > 0) return `Lost ${formatNumber(lost.length)} of ${total}`;
  if (lacking.length > 0) {
    return `${describeLacking(writes)} ${formatNumber(countMissingIds(writes))} of ${total}`;
  }
  if (error !== undefined) return `Data was not fully checked, because ${error}`;
  if (acknowledged === 0) return "Data was not checked, because no write was acknowledged.";
  return `Lost none of ${total}`;
}

function describePasses({ steps, tolerance }: ObservedRun): string {
  const passes = steps.filter(isTrial).filter((trial) => decideOutcome(trial, tolerance).passed);
  const lossy = passes.filter(({ discarded }) => discarded.length > 0).length;
  if (lossy === 0) return `${passes.length} passed`;
  return `${passes.length - lossy} passed, ${lossy} recovered but discarded files`;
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
  const hasStale = steps.some((step) => isTrial(step) && step.writes?.stale.length);
  if (hasStale && tolerance.allowsStaleReads) {
    advice.push("Stale reads pass. If the app promises none, add --no-stale-reads.");
  }
  return advice;
}
