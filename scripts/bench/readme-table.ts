/** Renders the README's table of figures from the saved results. */
import type { PublishedRun } from "./published-run.ts";
import { type BenchResult, formatMarkdownTable } from "./report.ts";

interface Scale {
  readonly format: (value: number) => string;
  /** Follows Skein's figure only. */
  readonly suffix?: string;
  readonly better: string;
  readonly worse: string;
}

export interface ReadmeRow {
  readonly label: string;
  readonly bench: string;
  /** As the benchmark reports it. */
  readonly case: string;
  /** The systems to show, without their versions. */
  readonly peers: readonly string[];
  readonly scale: keyof typeof SCALES;
}

const SPEED = { better: "Faster", worse: "Slower" };
const SIZE = { better: "Smaller", worse: "Larger" };

const SCALES = {
  tenthsOfSeconds: { ...SPEED, format: (ms) => `${(ms / 1000).toFixed(1)} s` },
  hundredthsOfSeconds: { ...SPEED, format: (ms) => `${(ms / 1000).toFixed(2)} s` },
  seconds: { ...SPEED, format: (ms) => `${Math.round(ms / 1000)} s` },
  rate: { ...SPEED, format: (rate) => (Math.round(rate / 100) * 100).toLocaleString("en-US") },
  smallRate: { ...SPEED, format: (rate) => `${Math.round(rate / 10) * 10}` },
  megabytes: { ...SIZE, format: (megabytes) => `${Math.round(megabytes)} MB` },
  cpu: { ...SIZE, format: (percent) => `${percent.toFixed(1)}%`, suffix: " of a core" },
} satisfies Record<string, Scale>;

export const README_ROWS: readonly ReadmeRow[] = [
  {
    label: "The leader is killed, until a write is accepted",
    bench: "recovery",
    case: "leader killed -> write accepted",
    peers: ["Swarm", "etcd"],
    scale: "tenthsOfSeconds",
  },
  {
    label: "A worker is killed, until a replacement responds",
    bench: "recovery",
    case: "worker killed -> replacement responds",
    peers: ["Swarm"],
    scale: "tenthsOfSeconds",
  },
  {
    label: "A worker loses power, until a replacement responds",
    bench: "recovery",
    case: "worker silent -> replacement responds",
    peers: ["Swarm"],
    scale: "tenthsOfSeconds",
  },
  {
    label: "Deploy a one-line change, with 200 MB in the build context",
    bench: "release",
    case: "200 MB context: edit -> no old task runs",
    peers: ["Swarm"],
    scale: "seconds",
  },
  {
    label: "The same, with the 200 MB in the base image",
    bench: "release",
    case: "200 MB base image: edit -> no old task runs",
    peers: ["Swarm"],
    scale: "seconds",
  },
  {
    label: "HTTP/2 GETs a second, to a task on the same node",
    bench: "browser",
    case: "HTTP/2 GET of 10 kB, local",
    peers: ["HAProxy", "Caddy"],
    scale: "rate",
  },
  {
    label: "HTTP/2 POSTs a second, to a task on another node",
    bench: "browser",
    case: "HTTP/2 POST, remote",
    peers: ["HAProxy"],
    scale: "rate",
  },
  {
    label: "Responses of 1 MB a second, from a task on the same node",
    bench: "large-responses",
    case: "HTTP/2 GET of 1 MB, local",
    peers: ["Traefik"],
    scale: "smallRate",
  },
  {
    label: "The same from another node, encrypted. Traefik has no such hop",
    bench: "large-responses",
    case: "HTTP/2 GET of 1 MB, remote",
    peers: ["Traefik"],
    scale: "smallRate",
  },
  {
    label: "GETs a second of one client, to a task on another node",
    bench: "large-responses",
    case: "HTTP/2 GET of one client, remote",
    peers: ["Traefik"],
    scale: "rate",
  },
  {
    label: "Compressed responses a second to one client, of the same 100 kB script",
    bench: "compression",
    case: "The same script, one client",
    peers: ["Caddy with zstd"],
    scale: "smallRate",
  },
  {
    label: "The same, if every response is new",
    bench: "compression",
    case: "New scripts, one client",
    peers: ["Caddy with zstd"],
    scale: "smallRate",
  },
  {
    label: "CPU time that 10,000 unchanged files add to an edit",
    bench: "edit-loop",
    case: "what the 10,000 unchanged files add",
    peers: ["tar"],
    scale: "hundredthsOfSeconds",
  },
  {
    label: "CPU time of a search in 50 MB of logs",
    bench: "log-search",
    case: "search 50 MB",
    peers: ["readline"],
    scale: "hundredthsOfSeconds",
  },
  {
    label: "Memory of a manager with ten containers",
    bench: "footprint",
    case: "memory (PSS) of a manager with ten containers",
    peers: ["Swarm"],
    scale: "megabytes",
  },
  {
    label: "CPU of that manager when idle",
    bench: "footprint",
    case: "CPU when idle",
    peers: ["Swarm"],
    scale: "cpu",
  },
];

const HEAD = ["Measurement", "Skein", "Compared with", "Skein is"];
const TABLE = /^\| Measurement \|.*(?:\n\|.*)*/m;

/** Throws if the page has no such table, or the run lacks a result. */
export function updateReadmeTable(
  readme: string,
  run: PublishedRun,
  rows: readonly ReadmeRow[],
): string {
  if (!TABLE.test(readme)) throw new Error("the README has no table of measurements");
  const cells = rows.map((row) => formatRow(run, row));
  return readme.replace(TABLE, () => formatMarkdownTable(HEAD, cells));
}

interface Comparison {
  readonly name: string;
  readonly ours: number;
  readonly theirs: number;
  readonly better: BenchResult["better"];
}

function formatRow(run: PublishedRun, row: ReadmeRow): readonly string[] {
  const scale: Scale = SCALES[row.scale];
  const comparisons = row.peers.map((name) => findComparison(run, row, name));
  const ours = scale.format(comparisons[0]?.ours ?? Number.NaN);
  return [
    row.label,
    `${ours}${scale.suffix ?? ""}`,
    comparisons.map(({ name, theirs }) => `${name} ${scale.format(theirs)}`).join(", "),
    formatVerdict(comparisons, scale),
  ];
}

function findComparison(run: PublishedRun, row: ReadmeRow, name: string): Comparison {
  for (const { case: measured, ours, peer, better } of run[row.bench]?.results ?? []) {
    if (measured !== row.case || peer === null) continue;
    if (peer.name.replace(/ [\d.]+$/, "") !== name) continue;
    return { name, ours, theirs: peer.value, better };
  }
  throw new Error(`${row.bench} has no result "${row.case}" for ${name}`);
}

/** A loss is bold, so that it is not overlooked. */
function formatVerdict(comparisons: readonly Comparison[], scale: Scale): string {
  const winners = comparisons
    .filter(({ ours, theirs, better }) => (better === "lower" ? theirs <= ours : theirs >= ours))
    .map(({ name }) => name);
  if (winners.length === 0) return scale.better;
  if (winners.length === comparisons.length) return `**${scale.worse}**`;
  return `**${scale.worse}** than ${winners.join(" and ")}`;
}
