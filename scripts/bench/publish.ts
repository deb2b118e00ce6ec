/** `publish` and `render`: the files, and the description of this machine. */
import { spawnSync } from "node:child_process";
import { existsSync, mkdirSync, readFileSync, renameSync, writeFileSync } from "node:fs";
import { availableParallelism, cpus, release, tmpdir, totalmem } from "node:os";
import { dirname } from "node:path";
import { pause } from "../../test/support/wait.ts";
import { readCpuSnapshot } from "./busy.ts";
import { canUseNamespaces } from "./isolation.ts";
import { renderBenchmarksPage } from "./page.ts";
import { type BenchSetup, measureForPage, type PublishedRun } from "./published-run.ts";
import { BENCHMARKS } from "./registry.ts";
import { listMissingRequirements, readProgramVersion } from "./requirements.ts";
import { runBenchmark } from "./runner.ts";

const PAGE_PATH = "docs/reference/benchmarks.md";
const RESULTS_PATH = "dist/bench/results.json";
/** A benchmark that hangs must not hold up the others. */
const BENCHMARK_MS_MAX = 420_000;
const PUBLISHED = Object.entries(BENCHMARKS).filter(([, { page }]) => page !== undefined);
const REQUIREMENTS = [
  ...new Set(PUBLISHED.flatMap(([, { needs = [], peers = [] }]) => [...needs, ...peers])),
];

/** Without names it starts a new run. With names it amends the saved one. Returns any problems. */
export async function publishBenchmarks(
  names: readonly string[],
  interrupt: AbortSignal,
): Promise<readonly string[]> {
  const all = PUBLISHED.map(([name]) => name);
  const obstacles = [
    ...names
      .filter((name) => !all.includes(name))
      .map((name) => `${name} is not one of ${all.join(", ")}`),
    ...listMissingRequirements(REQUIREMENTS.filter((name) => name !== "root")),
    // Outside a pid namespace, a cluster's daemons would count as other processes.
    ...(canUseNamespaces() ? [] : ["namespaces need root, unshare and ip: use sudo"]),
  ];
  if (obstacles.length > 0) return obstacles.map((text) => `Cannot publish: ${text}`);
  const chosen = PUBLISHED.filter(([name]) => names.length === 0 || names.includes(name));
  const run = names.length === 0 ? {} : { ...readSavedRun() };
  console.error("Waiting for a quiet machine");
  const refusal = await measureForPage(Object.fromEntries(chosen), {
    ownPid: process.pid,
    setup: describeSetup(),
    readCpu: readCpuSnapshot,
    pause,
    interrupt,
    run: (name, options) => runBenchmark(name, options, interrupt, BENCHMARK_MS_MAX),
    save: (name, record) => {
      run[name] = record;
      saveRun(run);
      console.error(
        `${name}, ${record.seconds} s: ${record.failure ?? `saved in ${RESULTS_PATH}`}`,
      );
    },
  });
  const open = all.filter((name) => run[name] === undefined || run[name].failure !== undefined);
  if (open.length === 0) return refusal === undefined ? renderSavedRun() : [refusal];
  const rest = open.length === all.length ? [] : open;
  const command = ["npm run bench -- publish", ...rest].join(" ");
  return [refusal ?? [], `The page is unchanged. On a quiet machine, run: ${command}`].flat();
}

/** Writes the page, with a note in place of each missing benchmark. Returns any problems. */
export function renderSavedRun(): readonly string[] {
  const run = readSavedRun();
  if (!Object.values(run).some(({ failure }) => failure === undefined)) {
    return [`Cannot render: ${RESULTS_PATH} has no valid results. Run: npm run bench -- publish`];
  }
  writeFileSync(PAGE_PATH, renderBenchmarksPage(BENCHMARKS, run));
  console.error(`Wrote ${PAGE_PATH}`);
  return [];
}

function readSavedRun(): PublishedRun {
  return existsSync(RESULTS_PATH) ? JSON.parse(readFileSync(RESULTS_PATH, "utf8")) : {};
}

function saveRun(run: PublishedRun): void {
  mkdirSync(dirname(RESULTS_PATH), { recursive: true });
  writeFileSync(`${RESULTS_PATH}.new`, `${JSON.stringify(run, null, 1)}\n`);
  renameSync(`${RESULTS_PATH}.new`, RESULTS_PATH);
}

function describeSetup(): BenchSetup {
  const output = (program: string, ...args: readonly string[]): string =>
    spawnSync(program, args).stdout?.toString().trim() ?? "";
  const { version } = JSON.parse(readFileSync("package.json", "utf8"));
  const commit = output("git", "rev-parse", "--short", "HEAD") || "unknown";
  const isChanged = output("git", "status", "--porcelain", "packages", "scripts") !== "";
  const disk = output("findmnt", "--noheadings", "--output=FSTYPE", "--target", tmpdir());
  const memory = `${Math.round(totalmem() / 2 ** 30)} GiB of memory`;
  const programs = REQUIREMENTS.flatMap((name) =>
    name === "root" ? [] : `${name} ${readProgramVersion(name)}`,
  );
  return {
    date: new Date().toISOString().slice(0, 10),
    skein: `${version}, commit ${commit}${isChanged ? " with uncommitted changes" : ""}`,
    machine: `${availableParallelism()} cores (${cpus()[0]?.model}), ${memory}, ${disk}`,
    software: [
      `Linux ${release().split("-")[0]}`,
      `Node.js ${process.versions.node}`,
      ...programs,
    ].join(", "),
  };
}
