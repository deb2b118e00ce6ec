/** Formats what became of one fault, for the table and for JSON. Pure. */
import { formatCount, formatDuration, formatList } from "@skein/dashboard/model/format";
import { colours } from "../shared/target.ts";
import { countMissingIds } from "./catch-up.ts";
import {
  countStaleReads,
  describeLacking,
  mergeWriteChecks,
  type WriteCheck,
} from "./comparison.ts";
import {
  decideOutcome,
  type Failure,
  type Overlap,
  type Tolerance,
  type Trial,
} from "./outcome.ts";
import { type Fault, formatFault } from "./plan.ts";
import { isTrial, type Step } from "./report.ts";

const ALLOWING_FLAGS: Readonly<Partial<Record<Failure, string>>> = {
  duplicated: "--allow-duplicates",
  "discarded-database": "--allow-discarded-databases",
};

export interface RowFormat {
  readonly tolerance: Tolerance;
  /** All that the table may show. */
  readonly faults: readonly Fault[];
}

export const COLUMN_NAMES = ["FAULT", "TARGET", "FAILED", "OUTAGE", "RESULT"];

export function formatHeader({ faults }: RowFormat): string {
  return alignCells(faults, COLUMN_NAMES);
}

/** Returns the cells of a step's row, without colours. */
export function formatCells(step: Step, tolerance: Tolerance): readonly string[] {
  const name = formatFault(step.fault);
  if (!isTrial(step)) return [name, "-", "-", "-", `skipped: ${step.skip.cause}`];

  const outcome = decideOutcome(step, tolerance);
  const outage = outcome.outageMs ? formatDuration(outcome.outageMs) : "none";
  const failed = `${outcome.failed}/${outcome.requests}`;
  return [name, step.fault.target, failed, outage, formatResult(step, tolerance)];
}

/** Names the worst that happened. */
function formatResult(trial: Trial, tolerance: Tolerance): string {
  const { failures, crashes, failed, slow } = decideOutcome(trial, tolerance);
  const { writes = mergeWriteChecks([]), discarded } = trial;
  if (failures[0]) return describeFailure(failures[0], writes);

  const events = [
    ...(crashes > 0 ? ["a crash"] : []),
    ...(failed + slow > 0 ? [failed > 0 ? "an outage" : "slow requests"] : []),
  ];
  const flaws = [
    ...(writes.duplicated.length > 0 ? [describeFailure("duplicated", writes)] : []),
    ...(writes.stale.length > 0 ? [describeFailure("stale", writes)] : []),
    ...(discarded.length > 0 ? ["discarded files"] : []),
  ];
  const recovered = events.length === 0 ? "recovered" : `recovered after ${events.join(" and ")}`;
  return flaws.length === 0 ? recovered : `${recovered}, but ${flaws.join(" and ")}`;
}

function describeFailure(failure: Failure, writes: WriteCheck): string {
  switch (failure) {
    case "lost":
      return `lost ${formatCount(writes.lost.length, "write")}`;
    case "lacking":
      return `${describeLacking(writes)} ${formatCount(countMissingIds(writes), "write")}`;
    case "not-checked":
      return "data not checked";
    case "duplicated":
      return `duplicated ${formatCount(writes.duplicated.length, "write")}`;
    case "discarded-database":
      return "discarded a database";
    case "stale":
      return `served ${formatCount(countStaleReads(writes), "stale read")}`;
    default:
      return failure.replaceAll("-", " ");
  }
}

export function formatStep(step: Step, format: RowFormat, repeat: string): readonly string[] {
  const { tolerance, faults } = format;
  const cells = formatCells(step, tolerance);
  if (!isTrial(step)) return [alignCells(faults, cells)];

  const { passed, failures, cause, lastError, failed, slow } = decideOutcome(step, tolerance);
  const flags = failures.flatMap((failure) => ALLOWING_FLAGS[failure] ?? []);
  const limit = formatDuration(step.traffic.slowMs);
  const result = cells.at(-1) ?? "";
  const paintPass = result === "recovered" ? colours.green : colours.yellow;
  const paint = passed ? paintPass : colours.red;
  const details = [
    ...(step.writes ? listWriteDetails(step.writes) : []),
    ...listCutSide(step),
    ...step.discarded.map(({ task, files }) => `Discarded by ${task}: ${formatList(files)}`),
    ...(slow > 0 && failed === 0 ? [`Slow: ${slow} took more than ${limit}`] : []),
    ...(cause ? [`Cause: ${cause}`] : []),
    ...(lastError ? [`Last error: ${lastError}`] : []),
    ...(flags.length > 0 ? [`To allow this, add ${flags.join(" and ")}`] : []),
    ...(passed ? [] : [`Repeat: ${repeat}`]),
  ];

  return [
    alignCells(faults, cells.with(-1, paint(result))),
    ...[...step.overlaps.map(describeOverlap), ...details].map((line) => `  ${line}`),
  ];
}

function describeOverlap(overlap: Overlap): string {
  const what = `After ${formatDuration(overlap.atMs)}: ${formatFault(overlap.fault)}`;
  if ("skip" in overlap) return `${what} skipped, because ${overlap.skip.cause}`;
  return overlap.fault.kind === "cut-link" ? what : `${what} on ${overlap.fault.target}`;
}

function listWriteDetails(writes: WriteCheck): readonly string[] {
  const { lost, lostEarlier, late, lacking, duplicated, stale, unchecked, error } = writes;
  const earlier = lostEarlier > 0 ? ` (${lostEarlier} written before this fault)` : "";
  const reads = stale.map(({ replica, reads }) => `${reads}${replica ? ` from ${replica}` : ""}`);
  const skipped = unchecked.length > 0 ? formatList(unchecked) : undefined;
  const notChecked = error ?? skipped;
  return [
    ...(lost.length > 0 ? [`Lost: ${formatList(lost)}${earlier}`] : []),
    ...lacking.map(({ replica = "a replica", ids }) => `Missing on ${replica}: ${formatList(ids)}`),
    ...(late.length > 0 ? [`Arrived late: ${formatList(late)}`] : []),
    ...(duplicated.length > 0 ? [`Duplicated: ${formatList(duplicated)}`] : []),
    ...(reads.length > 0 ? [`Stale reads: ${reads.join(", ")}`] : []),
    ...(notChecked === undefined ? [] : [`Data not checked: ${notChecked}`]),
  ];
}

/** Says what each replica did with its writes while the cut was in force. */
function listCutSide({ traffic, inForce }: Trial): readonly string[] {
  const { from = 0, to = Infinity } = inForce ?? {};
  const writes = traffic.samples.filter(
    ({ isCutOff, isAstray, startedAt }) => isCutOff && !isAstray && startedAt >= from,
  );
  return [...new Set(writes.map(({ replica }) => replica))].sort().map((name) => {
    const own = writes.filter(({ replica }) => replica === name);
    const taken = own.filter(({ endedAt = Infinity, error }) => endedAt < to && !error).length;
    return `Cut off: ${name} acknowledged ${taken} of ${formatCount(own.length, "write")}`;
  });
}

function alignCells(faults: readonly Fault[], cells: readonly string[]): string {
  const longest = (measure: (fault: Fault) => number) => Math.max(...faults.map(measure));
  const widths = [
    longest((fault) => formatFault(fault).length),
    longest(({ service, dependency = "" }) => Math.max(service.length + 2, dependency.length, 9)),
    7,
    7,
  ];
  return cells.map((cell, at) => cell.padEnd(widths[at] ?? 0)).join("   ");
}

/** `ChaosRow` in library/declarations.ts describes the fields. */
export function buildRow(step: Step, tolerance: Tolerance, repeat: string): object {
  if (!isTrial(step)) return buildFaultFields(step);

  const { writes, discarded } = step;
  const overlaps = step.overlaps.map((each) => ({ ...buildFaultFields(each), atMs: each.atMs }));
  const outcome = decideOutcome(step, tolerance);
  return { ...buildFaultFields(step), ...outcome, overlaps, writes, discarded, repeat };
}

function buildFaultFields(step: Step | Overlap): object {
  const fault = formatFault(step.fault);
  if ("skip" in step) return { fault, result: "skipped", cause: step.skip.cause };
  return { fault, target: step.fault.target };
}
