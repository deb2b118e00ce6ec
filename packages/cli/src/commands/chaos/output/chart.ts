/**
 * Draws the requests of a period as SVG, with a lane for each replica. Pure.
 *
 * No outcome shows by its colour alone. A success stands above the lane's line, and is as high as
 * it was slow. A failure hangs below it. The colours are from Okabe and Ito's palette.
 */
import { formatCount, formatNumber } from "@skein/dashboard/model/format";
import { drawFaultNames, groupRounds } from "./fault-names.ts";
import { buildLanes, type Lane, type Timeline } from "./lanes.ts";
import { type Markup, markup } from "./markup.ts";
import type { FaultSpan } from "./progress.ts";
import type { Period } from "./record.ts";

const LEFT = 230;
const COLUMN_WIDTH = 2;
const COLUMNS = 450;
const RIGHT = LEFT + COLUMNS * COLUMN_WIDTH;
const WIDTH = RIGHT + 50;
/** The lanes share this height, within the limits of one lane's. */
const LANES_HEIGHT = 400;
const [LANE_HEIGHT_MIN, LANE_HEIGHT_MAX] = [40, 84];
const LANE_GAP = 6;
const FAILURES_HEIGHT = 7;
/** A bar's scale is logarithmic, from 1 ms to 10 s. */
const DECADES = 4;
const NAME_LENGTH_MAX = 27;
const TICK_SECONDS = [1, 2, 5, 10, 15, 30, 60, 120, 300, 600, 900, 1800, 3600];
const TICKS_MAX = 12;

const FILLS = { ok: "#56b4e9", slow: "#e69f00", failed: "#a32000", expected: "url(#hatch)" };
const SHADE = markup`fill="#000" fill-opacity=".07"`;
const LOST = markup`stroke="#000" stroke-width="1.7" fill="none"`;
const STALE = markup`stroke="#0072b2" stroke-width="1.4" fill="#fff"`;
const MARK_SHAPES = { lost: "m-3-3l6 6m0-6l-6 6", stale: "m0-4l4 4l-4 4l-4-4z" };
/** Closer marks would hide each other's shape. */
const MARK_DISTANCE_MIN = 8;

/** `failures` are the periods of the faults that did not pass. */
export function drawChart(timeline: Timeline, period: Period, failures: readonly Period[]): Markup {
  const { from, to } = period;
  const toX = (at: number): number =>
    Math.round(LEFT + ((Math.min(at, to) - from) / (to - from)) * (RIGHT - LEFT));
  const lanes = buildLanes(timeline, period, COLUMNS);
  const shared = Math.floor(LANES_HEIGHT / lanes.length);
  const laneHeight = Math.max(LANE_HEIGHT_MIN, Math.min(LANE_HEIGHT_MAX, shared));
  const bottom = lanes.length * laneHeight;

  const spans = timeline.spans.filter(({ startedAt }) => startedAt >= from && startedAt <= to);
  const names = drawFaultNames(groupRounds(spans, failures), toX, WIDTH);
  const shades = spans.map((span) => {
    const [x, end] = [toX(span.startedAt), toX(span.endedAt ?? to)];
    return drawShade(span, lanes, { x, width: Math.max(1, end - x), laneHeight });
  });

  const box = `0 ${-names.height} ${names.width} ${names.height + bottom + 56}`;
  return markup`<svg viewBox="${box}" role="img" aria-label="Requests over time" font-size="11">
<pattern id="hatch" width="4" height="4" patternUnits="userSpaceOnUse">
<path d="M-1 1l2-2M0 4l4-4M3 5l2-2" stroke="#555"/></pattern>
${names.markup}${shades}${drawClock(period, timeline.origin, toX, bottom)}
${lanes.map((lane, at) => drawLane(lane, at * laneHeight, laneHeight))}${drawLegend(bottom + 44)}
</svg>`;
}

/** The lanes of the replicas that the fault hit are shaded twice. */
function drawShade(
  { fault }: FaultSpan,
  lanes: readonly Lane[],
  { x, width, laneHeight }: Record<"x" | "width" | "laneHeight", number>,
): Markup {
  const outline = (first: number, count: number): string =>
    `M${x} ${first * laneHeight}h${width}v${count * laneHeight}h${-width}z`;
  const hit = lanes.flatMap(({ name }, at) =>
    fault.tasks.some((task) => task.name === name) ? outline(at, 1) : [],
  );
  return markup`<path d="${outline(0, lanes.length)}" ${SHADE}/>
<path d="${hit.join("")}" fill="#000" fill-opacity=".13"/>`;
}

function drawLane(lane: Lane, top: number, height: number): Markup {
  const { name, columns, marks } = lane;
  const barsHeight = height - LANE_GAP - FAILURES_HEIGHT;
  const rise = (ms: number): number =>
    -Math.max(2, Math.round((Math.min(DECADES, Math.log10(ms)) / DECADES) * barsHeight));
  const hang = (): number => FAILURES_HEIGHT;
  const shown = name.length > NAME_LENGTH_MAX ? `…${name.slice(1 - NAME_LENGTH_MAX)}` : name;
  const scale = Object.entries({ "10 ms": 10, "1 s": 1000 }).map(
    ([label, ms]) => markup`<path d="M${LEFT} ${rise(ms)}H${RIGHT}" stroke="#000" opacity=".08"/>
<text x="${RIGHT + 5}" y="${rise(ms) + 3}" font-size="9" fill="#555">${label}</text>`,
  );

  return markup`<g transform="translate(0 ${top + height - FAILURES_HEIGHT})">${scale}
<text y="-12" font-size="13" font-weight="600">${shown}<title>${name}</title></text>
<text y="2" fill="#555">${describeLane(lane)}</text>
<path d="${traceColumns(columns.slow, rise)}" fill="${FILLS.slow}"/>
<path d="${traceColumns(columns.ok, rise)}" fill="${FILLS.ok}"/>
<path d="${traceColumns(columns.expected, hang)}" fill="${FILLS.expected}"/>
<path d="${traceColumns(columns.failed, hang)}" fill="${FILLS.failed}"/>
<path d="M${LEFT} 0H${RIGHT}" stroke="#555"/>
<path d="${traceMarks(marks.stale, -18, MARK_SHAPES.stale)}" ${STALE}/>
<path d="${traceMarks(marks.lost, -7, MARK_SHAPES.lost)}" ${LOST}/>
</g>`;
}

function describeLane({ counts, marks }: Lane): string {
  const total = Object.values(counts).reduce((sum, count) => sum + count);
  const requests =
    counts.failed > 0
      ? `${formatNumber(counts.failed)} of ${formatNumber(total)} failed`
      : formatCount(total, "request");
  const flaws = Object.entries(marks)
    .filter(([, { length }]) => length > 0)
    .map(([flaw, { length }]) => `${formatNumber(length)} ${flaw}`);
  return [requests, ...flaws].join(", ");
}

/** Returns the outline of all bars, with a corner only where the height changes. */
function traceColumns(times: readonly number[], toY: (ms: number) => number): string {
  let [path, y] = ["", 0];
  for (const [at, ms] of [...times, 0].entries()) {
    const next = ms === 0 ? 0 : toY(ms);
    if (next !== y) path += `H${LEFT + at * COLUMN_WIDTH}V${next}`;
    y = next;
  }
  return path && `M${LEFT} 0${path}`;
}

function traceMarks(columns: readonly number[], y: number, shape: string): string {
  let [path, last] = ["", 0];
  for (const column of columns.toSorted((a, b) => a - b)) {
    const x = LEFT + column * COLUMN_WIDTH + 1;
    if (x - last < MARK_DISTANCE_MIN) continue;
    path += `M${x} ${y}${shape}`;
    last = x;
  }
  return path;
}

function drawClock(
  { from, to }: Period,
  origin: number,
  toX: (at: number) => number,
  y: number,
): readonly Markup[] {
  const fits = (seconds: number): boolean => to - from <= seconds * 1000 * TICKS_MAX;
  const stepMs = (TICK_SECONDS.find(fits) ?? 7200) * 1000;
  const ticks: Markup[] = [];
  for (let ms = Math.ceil((from - origin) / stepMs) * stepMs; origin + ms <= to; ms += stepMs) {
    const x = toX(origin + ms);
    ticks.push(markup`<path d="M${x} ${y}v4" stroke="#555"/>
<text x="${x}" y="${y + 16}" text-anchor="middle" fill="#555">${formatClock(ms)}</text>`);
  }
  return ticks;
}

/** "0:07", "12:30" */
export function formatClock(ms: number): string {
  const seconds = Math.floor(ms / 1000);
  return `${Math.floor(seconds / 60)}:${String(seconds % 60).padStart(2, "0")}`;
}

function drawLegend(y: number): readonly Markup[] {
  const entries = {
    succeeded: markup`<path d="M0 0h14v-5h-14z" fill="${FILLS.ok}"/>`,
    slow: markup`<path d="M0 0h14v-12h-14z" fill="${FILLS.slow}"/>`,
    failed: markup`<path d="M0 0h14v-7h-14z" fill="${FILLS.failed}"/>`,
    "failed as expected": markup`<path d="M0 0h14v-7h-14z" fill="${FILLS.expected}"/>`,
    "acknowledged, then lost": markup`<path d="M9-4${MARK_SHAPES.lost}" ${LOST}/>`,
    "stale read": markup`<path d="M9-4${MARK_SHAPES.stale}" ${STALE}/>`,
    "fault, darker where it hit": markup`<path d="M0 2h14v-14h-14z" ${SHADE}/>
<path d="M0 2h14v-7h-14z" fill-opacity=".13"/>`,
  };
  let x = LEFT;
  return Object.entries(entries).map(([label, symbol]) => {
    const place = `translate(${x} ${y})`;
    x += 42 + label.length * 6;
    return markup`<g transform="${place}">${symbol}<text x="19">${label}</text></g>`;
  });
}
