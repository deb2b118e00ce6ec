/** An incident's summary: what it covers, what happened, and whether an invariant broke. */

import { SKEIN_VERSION } from "@skein/common/api/api-version";
import type { IncidentReplay } from "@skein/replay/replay";
import { hasMarkerKind, type ReplayMarker } from "@skein/replay/replayer";
import { formatTable } from "../output/table.ts";
import { formatStepTime } from "./screens.ts";

/** The summary shows the last of the elections and verdicts. `events` shows all. */
const SUMMARY_EVENTS_MAX = 20;

interface ReplayEvent extends ReplayMarker {
  readonly step: number;
  readonly node: string;
}

export interface ReplaySummary {
  readonly versions: readonly string[];
  readonly steps: number;
  /** Wall times in milliseconds. */
  readonly from: number;
  readonly until: number;
  readonly story: readonly ReplayEvent[];
  readonly faults: readonly ReplayEvent[];
  readonly differences: readonly string[];
  readonly missing: readonly string[];
}

export function summarizeReplay(replay: IncidentReplay): ReplaySummary {
  return {
    versions: replay.versions,
    steps: replay.length,
    from: replay.step(1).wall,
    until: replay.step(replay.length).wall,
    story: listReplayEvents(replay, ["election", "verdict"]),
    faults: listReplayEvents(replay, ["fault"]),
    differences: replay.differences,
    missing: replay.missing,
  };
}

export function listReplayEvents(
  replay: IncidentReplay,
  kinds: readonly string[],
): readonly ReplayEvent[] {
  const found: ReplayEvent[] = [];
  for (let step = 1; step <= replay.length; step += 1) {
    const { node, markers } = replay.step(step);
    for (const marker of markers) {
      const { kind, text } = marker;
      if (kinds.some((wanted) => hasMarkerKind(marker, wanted)))
        found.push({ step, node, kind, text: replay.named(text) });
    }
  }
  return found;
}

export function formatReplayEvents(
  replay: IncidentReplay,
  events: readonly ReplayEvent[],
): readonly string[] {
  const rows = events.map(({ step, node, text }) => [
    `${step}`,
    formatStepTime(replay, step),
    node,
    text,
  ]);
  return rows.length === 0 ? [] : formatTable(["STEP", "TIME", "NODE", "WHAT HAPPENED"], rows);
}

export function formatReplaySummary(
  replay: IncidentReplay,
  summary: ReplaySummary,
): readonly string[] {
  const { steps, from, until, story, faults, differences, missing } = summary;
  const earlier = story.length - SUMMARY_EVENTS_MAX;
  const seconds = ((until - from) / 1000).toFixed(1);
  const by = `recorded by Skein ${summary.versions.join(" and ")}`;
  return [
    `${steps} steps in ${seconds} s from ${new Date(from).toISOString()}, ${by}`,
    "",
    ...formatCoverage(replay),
    ...missing.map((part) => `Missing: ${part}`),
    "",
    ...formatReplayEvents(replay, story.slice(-SUMMARY_EVENTS_MAX)),
    ...(earlier > 0 ? [`"events" also lists the ${earlier} earlier ones.`] : []),
    "",
    ...differences.map((text) => `Differs: ${text}`),
    differences.length === 0
      ? "Every step matches the recording."
      : `This is Skein ${SKEIN_VERSION}, and its code differs: the rest of those parts is ` +
        "skipped. Replay the file with the build that recorded it.",
    ...(faults.length === 0
      ? ["No invariant is broken."]
      : faults.map(({ step, node, text }) => `Fault at step ${step}: ${node} ${text}`)),
  ];
}

/** One row for each node. A machine that restarted, or whose recording has a gap, has two spans. */
function formatCoverage(replay: IncidentReplay): readonly string[] {
  const machines = [...new Set(replay.spans.map(({ machine }) => machine))].toSorted();
  const second = (step = 1): number =>
    Math.round((replay.step(step).wall - replay.step(1).wall) / 1000);
  const rows = replay.incident.nodes.map(({ name }) => [
    name,
    ...machines.map((machine) => {
      const spans = replay.spans.filter((span) => span.node === name && span.machine === machine);
      const texts = spans.map(({ numbers }) => `${second(numbers[0])}-${second(numbers.at(-1))}`);
      return texts.length === 0 ? "" : `${texts.join(", ")} s`;
    }),
  ]);
  const store = replay.storeRange;
  return [
    ...formatTable(["NODE", ...machines.map((machine) => machine.toUpperCase())], rows),
    ...(store === undefined ? [] : [`The store: log entries ${store.from} to ${store.until}`]),
  ];
}
