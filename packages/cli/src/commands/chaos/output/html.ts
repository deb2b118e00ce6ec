/** Formats a run as one page that needs no script and no other file. Pure. */
import { formatAge } from "@skein/dashboard/model/format";
import { COLUMN_NAMES } from "../rows.ts";
import { drawChart, formatClock } from "./chart.ts";
import { findEnd, type Timeline } from "./lanes.ts";
import { type Markup, markup } from "./markup.ts";
import type { Period, RecordedRow, RunRecord } from "./record.ts";

/** The failed faults that get a picture of their own. Each adds up to 4 kB for each lane. */
const CLOSE_UPS_MAX = 5;

const VERDICTS = { passed: "passed", failed: "failed", error: "ended with an error" };

const HEAD = markup`<meta charset="utf-8">
<meta http-equiv="Content-Security-Policy" content="default-src 'none'; style-src 'unsafe-inline'">
<meta name="viewport" content="width=device-width, initial-scale=1">
<style>
body { font: 14px/1.45 system-ui, sans-serif; color: #1a1a1a; background: #fff;
  max-width: 1200px; margin: 0 auto; padding: 16px 24px 40px }
h1 { font-size: 22px; margin: 0 }
h2 { font-size: 16px; margin: 28px 0 8px }
p { margin: 4px 0 }
figure { margin: 12px 0; overflow-x: auto }
svg { display: block; min-width: 860px }
table { border-collapse: collapse; width: 100% }
th, td { text-align: left; vertical-align: top; padding: 4px 16px 4px 0 }
th { font-size: 12px }
tbody { border-top: 1px solid #ddd }
pre { font-size: 12px; margin: 0; white-space: pre-wrap; overflow-wrap: anywhere }
th, .note, .skipped { color: #555 }
.failed, .error { color: #a32000; font-weight: 700 }
h1 .passed { color: #0072b2 }
</style>`;

export function formatPage(record: RunRecord, timeline: Timeline): string {
  const { name, verdict, headline, ending, rows, startedAt, durationMs } = record;
  const failed = rows.filter((row) => row.verdict === "failed");
  const failures = failed.flatMap(({ period }) => period ?? []);
  const whole = findPeriod(timeline);
  const draw = (period: Period | undefined): Markup =>
    period ? markup`<figure>${drawChart(timeline, period, failures)}</figure>` : markup``;

  // The picture of a run with one fault is already its close-up.
  const hasSeveral = rows.filter(({ period }) => period).length > 1;
  const closeUps = failed
    .slice(0, hasSeveral ? CLOSE_UPS_MAX : 0)
    .map(
      ({ cells, period }) =>
        markup`<h2>${cells[0] ?? ""}: ${cells.at(-1) ?? ""}</h2>${draw(period)}`,
    );
  const start = new Date(startedAt).toISOString().slice(0, 19).replace("T", " ");

  return markup`<!doctype html>
<html lang="en">
${HEAD}
<title>skein chaos ${name}: ${VERDICTS[verdict]}</title>
<section id="picture">
<h1>skein chaos ${name}: <span class="${verdict}">${VERDICTS[verdict]}</span></h1>
<p>${headline}</p>
${draw(whole)}
</section>
<p class="note">The run began at ${start} UTC, and took ${formatAge(durationMs)}.
A bar is as high as the slowest request of its moment. No requests are sent between two faults,
while the IDs are listed.</p>
<h2>Faults</h2>
<table>
<thead><tr>${["TIME", ...COLUMN_NAMES].map((column) => markup`<th>${column}</th>`)}</tr></thead>
${rows.map((row) => formatRow(row, timeline.origin))}</table>
<h2>Summary</h2>
<pre>${ending.join("\n")}</pre>
${closeUps}
</html>
`.text;
}

function findPeriod({ samples }: Timeline): Period | undefined {
  const from = samples[0]?.startedAt;
  if (from === undefined) return undefined;
  return { from, to: samples.reduce((to, sample) => Math.max(to, findEnd(sample)), from + 1) };
}

function formatRow({ verdict, cells, details, period }: RecordedRow, origin: number): Markup {
  const time = period ? formatClock(period.from - origin) : "-";
  const plain = [time, ...cells.slice(0, -1)].map((cell) => markup`<td>${cell}</td>`);
  const text = markup`<pre>${details.join("\n")}</pre>`;
  const more = markup`<tr><td></td><td colspan="${cells.length}">${text}</td></tr>`;
  return markup`<tbody><tr>${plain}<td class="${verdict}">${cells.at(-1) ?? ""}</td></tr>
${details.length > 0 ? more : []}</tbody>
`;
}
