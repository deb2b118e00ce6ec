/**
 * `npm run check` runs what a commit has to pass, in about a minute: format, lint, types, style,
 * the tests of the manual, and the quick tests that import a changed file. `npm run check -- main`
 * covers all changes since `main`, for a whole branch. It changes no source.
 */
import { spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import { mkdirSync, writeFileSync } from "node:fs";
import { dirname } from "node:path";
import { text } from "node:stream/consumers";
import { type AffectedTest, listAffectedTests, MANUAL_TESTS } from "./check/choose-tests.ts";
import { runTestPlan } from "./check/test-process.ts";
import { SUITES } from "./suites.ts";
import { findFiles } from "./test/find-files.ts";
import { listSuiteFiles } from "./test/select.ts";
import { checkProject } from "./tidy/check-project.ts";
import { printFinding } from "./tidy/finding.ts";

/** A widely imported file selects minutes of tests. After this CPU time, no further file starts. */
const TEST_CPU_SECONDS_MAX = 30;
/** One slow file must not take the time of all the others. */
const FILE_CPU_SECONDS_MAX = 3;
const LEFT_OUT_FILE = "dist/check-left-out.txt";

const since = process.argv[2] ?? "HEAD";
const changed = listChangedFiles();
const failed: string[] = [];

// The compiler takes one core, and tidy and the tests take another.
const types = runCommand("types", ["npm", "run", "-s", "typecheck"]);
await runCommand("format", listFormatCommand(), "npm run format");
await runCommand("lint", ["npx", "oxlint", "--quiet", "."]);
const { findings, graph } = checkProject();
report("tidy", findings.length === 0, findings.map(printFinding).join("\n"));
const notes = await runTests(listAffectedTests(graph, changed));
await types;

for (const note of notes) console.log(`\n${note}`);
if (failed.length > 0) console.log(`\nfailed: ${failed.join(", ")}`);
process.exitCode = failed.length === 0 ? 0 : 1;

function listFormatCommand(): readonly string[] {
  const existing = new Set(findFiles("**"));
  const files = changed.filter((file) => existing.has(file));
  const paths = files.length === 0 || files.includes("biome.json") ? ["."] : files;
  return ["npx", "biome", "check", "--no-errors-on-unmatched", ...paths];
}

/** Returns notes about the tests that did not run. */
async function runTests(affected: readonly AffectedTest[]): Promise<readonly string[]> {
  const quick = new Set(SUITES.filter(({ tier }) => tier === "quick").flatMap(listSuiteFiles));
  const chosen = affected.filter(({ file }) => quick.has(file) && !MANUAL_TESTS.includes(file));
  const required = [...MANUAL_TESTS, ...listFiles(chosen.filter(({ distance }) => distance === 0))];
  const optional = listFiles(chosen.filter(({ distance }) => distance > 0));
  const outcome = await runTestPlan({
    required,
    optional,
    cpuSecondsMax: TEST_CPU_SECONDS_MAX,
    fileCpuSecondsMax: FILE_CPU_SECONDS_MAX,
  });

  const { leftOut, output } = outcome;
  const count = required.length + optional.length - leftOut.length;
  const remedy = `try: npx mocha ${outcome.failed.join(" ")}`;
  report(`tests (${count} files)`, outcome.failed.length === 0, `${output}${remedy}`);

  const notes = leftOut.length === 0 ? [] : [saveLeftOut(leftOut)];
  const slow = listFiles(affected.filter((test) => test.distance === 0 && !quick.has(test.file)));
  if (slow.length > 0) notes.push(`Changed, but not quick. Run: npm test -- ${slow.join(" ")}`);
  return notes;
}

function listFiles(tests: readonly AffectedTest[]): readonly string[] {
  return tests.map(({ file }) => file);
}

function saveLeftOut(files: readonly string[]): string {
  mkdirSync(dirname(LEFT_OUT_FILE), { recursive: true });
  writeFileSync(LEFT_OUT_FILE, `${files.join("\n")}\n`);
  return (
    `Left out for time: ${files.length} test files that are slow, or far from the change.\n` +
    `Run: npm test -- $(cat ${LEFT_OUT_FILE})`
  );
}

async function runCommand(
  name: string,
  [program = "", ...args]: readonly string[],
  remedy?: string,
): Promise<void> {
  const child = spawn(program, args, { stdio: ["ignore", "pipe", "pipe"] });
  const [[status], stdout, stderr] = await Promise.all([
    once(child, "close"),
    text(child.stdout),
    text(child.stderr),
  ]);
  report(name, status === 0, `${stdout}${stderr}${remedy === undefined ? "" : `try: ${remedy}`}`);
}

function report(name: string, hasPassed: boolean, output: string): void {
  console.log(`${hasPassed ? "ok    " : "FAILED"} ${name}`);
  if (hasPassed) return;
  failed.push(name);
  console.log(output);
}

function listChangedFiles(): readonly string[] {
  return [
    ...git("diff", "-z", "--name-only", "--no-renames", since),
    ...git("ls-files", "-oz", "--exclude-standard"),
  ];
}

function git(...args: readonly string[]): readonly string[] {
  const { status, stdout, stderr } = spawnSync("git", args, { encoding: "utf8" });
  if (status !== 0) throw new Error(`Cannot find the changes since ${since}: ${stderr.trim()}`);
  return stdout.split("\0").filter((path) => path !== "");
}
