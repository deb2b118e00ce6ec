/** Formats what became of one fault, for the table and for JSON. Pure. */
import { formatCount, formatDuration, formatList } from "@skein/dashboard/model/format";
import { colours } from "../shared/target.ts";
import { classifyWrites, type WriteCheck } from "./comparison.ts";
import { decideOutcome, type Overlap, type Tolerance, type Trial } from "./outcome.ts";
import { type Fault, formatFault } from "./plan.ts";
import { isTrial, type Step } from "./report.ts";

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
  const { result, passed, crashes, outageMs } = decideOutcome(trial, tolerance);
  const { writes, discarded } = trial;
  if (writes?.lost.length) return `lost ${formatCount(writes.lost.length, "write")}`;
  if (result !== "recovered") return result.replaceAll("-", " ");
  if (writes && classifyWrites(writes) !== "kept") return "data not checked";
  if (!passed) return "crashed";

  const events = [...(crashes > 0 ? ["a crash"] : []), ...(outageMs > 0 ? ["an outage"] : [])];
  const flaws = [
    ...(writes?.duplicated.length
      ? [`duplicated ${formatCount(writes.duplicated.length, "write")}`]
      : []),
    ...(discarded.length > 0 ? ["discarded files"] : []),
  ];
  const recovered = events.length === 0 ? "recovered" : `recovered after ${events.join(" and ")}`;
  return flaws.length === 0 ? recovered : `${recovered}, but ${flaws.join(" and ")}`;
}

export function formatStep(step: Step, format: RowFormat, repeat: string): readonly string[] {
  const { tolerance, faults } = format;
  const cells = formatCells(step, tolerance);
  if (!isTrial(step)) return [alignCells(faults, cells)];

  const { passed, cause, lastError } = decideOutcome(step, tolerance);
  const result = cells.at(-1) ?? "";
  const paintPass = result === "recovered" ? colours.green : colours.yellow;
  const paint = passed ? paintPass : colours.red;
  const details = [
    ...(step.writes ? listWriteDetails(step.writes) : []),
    ...step.discarded.map(({ task, files }) => `Discarded by ${task}: ${formatList(files)}`),
    ...(cause ? [`Cause: ${cause}`] : []),
    ...(lastError ? [`Last error: ${lastError}`] : []),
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

function listWriteDetails({ lost, lostEarlier, duplicated, error }: WriteCheck): readonly string[] {
  const earlier = lostEarlier > 0 ? ` (${lostEarlier} written before this fault)` : "";
  return [
    ...(lost.length > 0 ? [`Lost: ${formatList(lost)}${earlier}`] : []),
    ...(duplicated.length > 0 ? [`Duplicated: ${formatList(duplicated)}`] : []),
    ...(error === undefined ? [] : [`Data not checked: ${error}`]),
  ];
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
