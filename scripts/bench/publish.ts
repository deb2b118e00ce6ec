/** `publish` and `render`: the files, and the description of this machine. */
import { spawnSync } from "node:child_process";
import { readFileSync, renameSync, writeFileSync } from "node:fs";
import { availableParallelism, cpus, release, tmpdir, totalmem } from "node:os";
import { pause } from "../../test/support/wait.ts";
import { readCpuSnapshot } from "./busy.ts";
import { canUseNamespaces } from "./isolation.ts";
import { renderBenchmarksPage } from "./page.ts";
import { type BenchSetup, measureForPage, type PublishedRun } from "./published-run.ts";
import { README_ROWS, updateReadmeTable } from "./readme-table.ts";
import { BENCHMARKS } from "./registry.ts";
import { type BenchProgram, listMissingRequirements, readProgramVersion } from "./requirements.ts";
import { runBenchmark } from "./runner.ts";
import { SUMMARY_ROWS } from "./summary.ts";

const BENCHMARKS_PAGE_PATH = "docs/reference/benchmarks.md";
const README_PATH = "README.md";
const RESULTS_PATH = "docs/reference/benchmarks.json";
/** A benchmark that hangs must not hold up the others. */
const BENCHMARK_MS_MAX = 1_200_000;
const PUBLISHED = Object.entries(BENCHMARKS).filter(([, { page }]) => page !== undefined);

/** Measures all benchmarks, or the named ones. The others keep their results. Returns problems. */
export async function publishBenchmarks(
  names: readonly string[],
  interrupt: AbortSignal,
): Promise<readonly string[]> {
  const all = PUBLISHED.map(([name]) => name);
  const chosen = PUBLISHED.filter(([name]) => names.length === 0 || names.includes(name));
  const requirements = chosen.flatMap(([, { needs = [], peers = [] }]) => [...needs, ...peers]);
  const programs = [...new Set(requirements)].filter((name) => name !== "root");
  const obstacles = [
    ...names
      .filter((name) => !all.includes(name))
      .map((name) => `${name} is not one of ${all.join(", ")}`),
    ...listMissingRequirements(programs),
    // Outside a pid namespace, a cluster's daemons would count as other processes.
    ...(canUseNamespaces() ? [] : ["namespaces need root, unshare and ip: use sudo"]),
  ];
  if (obstacles.length > 0) return obstacles.map((text) => `Cannot publish: ${text}`);
  const open = new Set(chosen.map(([name]) => name));
  console.error("Waiting for a quiet machine");
  const refusal = await measureForPage(Object.fromEntries(chosen), {
    ownPid: process.pid,
    setup: describeSetup(programs),
    readCpu: readCpuSnapshot,
    pause,
    interrupt,
    run: (name, options) => runBenchmark(name, options, interrupt, BENCHMARK_MS_MAX),
    save: (name, record) => {
      console.error(`${name}, ${record.seconds} s: ${record.failure ?? "saved"}`);
      if (record.failure !== undefined) return;
      const text = JSON.stringify({ ...readSavedRun(), [name]: record }, null, 1);
      writeFileSync(`${RESULTS_PATH}.new`, `${text}\n`);
      renameSync(`${RESULTS_PATH}.new`, RESULTS_PATH);
      open.delete(name);
    },
  });
  writeBenchmarkPages();
  if (open.size === 0) return [];
  const command = ["npm run bench -- publish", ...open].join(" ");
  return [refusal ?? [], `Some results are old. On a quiet machine, run: ${command}`].flat();
}

export function writeBenchmarkPages(): void {
  for (const [path, text] of renderSavedRun()) {
    writeFileSync(path, text);
    console.error(`Wrote ${path}`);
  }
}

/** Returns the text that each page should have, by its path. */
export function renderSavedRun(): ReadonlyMap<string, string> {
  const run = readSavedRun();
  return new Map([
    [BENCHMARKS_PAGE_PATH, renderBenchmarksPage(BENCHMARKS, run, SUMMARY_ROWS)],
    [README_PATH, updateReadmeTable(readFileSync(README_PATH, "utf8"), run, README_ROWS)],
  ]);
}

function readSavedRun(): PublishedRun {
  return JSON.parse(readFileSync(RESULTS_PATH, "utf8"));
}

function describeSetup(programs: readonly BenchProgram[]): BenchSetup {
  const output = (program: string, ...args: readonly string[]): string =>
    spawnSync(program, args).stdout?.toString().trim() ?? "";
  // A later change of the manual or of a benchmark does not make it another build.
  const commit = output("git", "log", "-1", "--format=%h", "--", "packages") || "unknown";
  const isChanged = output("git", "status", "--porcelain", "packages", "scripts") !== "";
  const disk = output("findmnt", "--noheadings", "--output=FSTYPE", "--target", tmpdir());
  const memory = `${Math.round(totalmem() / 2 ** 30)} GiB of memory`;
  return {
    date: new Date().toISOString().slice(0, 10),
    skein: `commit ${commit}${isChanged ? " with uncommitted changes" : ""}`,
    machine: `${availableParallelism()} cores (${cpus()[0]?.model}), ${memory}, ${disk}`,
    software: [
      `Linux ${release().split("-")[0]}`,
      `Node.js ${process.versions.node}`,
      ...programs.map((name) => `${name} ${readProgramVersion(name)}`),
    ].join(", "),
  };
}
