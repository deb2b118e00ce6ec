/**
 * `npm test` (quick) and `npm run test:full`: runs the suites, prints the time of each, what was
 * skipped and why, every failure once more, and ends with `N passed, N failed`.
 *
 * Suites of real processes share a noisy machine with their own load: their files with failures are
 * run again once, and what passes only then is named at the end. Everything else runs once.
 */
import { spawn, spawnSync } from "node:child_process";
import { mkdirSync, mkdtempSync, readFileSync, rmSync } from "node:fs";
import { availableParallelism, constants, setPriority } from "node:os";
import { join, relative, resolve } from "node:path";
import { bundle } from "../test/support/bundle.ts";
import { notShown } from "./parity/shown.ts";
import type { Capability, Suite } from "./suites.ts";
import { SUITES } from "./suites.ts";
import type { FailedTest, MochaOutcome, PassedTest } from "./test-reporter.ts";

interface Outcome {
  readonly suite: Suite;
  readonly seconds: number;
  readonly passed: number;
  readonly failed: number;
  readonly pending: number;
  readonly failures: readonly FailedTest[];
  /** Tests that failed at first, but passed when their file was run again. */
  readonly again: readonly FailedTest[];
  readonly skipped?: string;
}

type Counts = Omit<Outcome, "suite" | "seconds" | "skipped">;

// Declared before the top-level code that uses it, because constants are not hoisted.
const NOTHING: Counts = { passed: 0, failed: 0, pending: 0, failures: [], again: [] };

const tier = process.argv[2] === "full" ? "full" : "quick";
const only = process.argv[3];
const capabilities = probe();
const outcomes: Outcome[] = [];
const ranFiles: string[] = [];
const passes: PassedTest[] = [];

console.log(`capabilities: ${describeCapabilities()}; ${availableParallelism()} cores`);
const chosen = SUITES.filter(
  (suite) => suite.tier === tier && (only === undefined || suite.name === only),
);
await Promise.all([
  inTurn(chosen.filter((suite) => suite.beside !== true && !isApart(suite))),
  inTurn(chosen.filter(isApart)),
  inTurn(chosen.filter(({ beside }) => beside === true)),
]);
report();

function isApart(suite: Suite): boolean {
  return suite.apart === true && capabilities.get("namespaces") === undefined;
}

async function inTurn(suites: readonly Suite[]): Promise<void> {
  for (const suite of suites) outcomes.push(await run(suite));
}

function probe(): ReadonlyMap<Capability, string | undefined> {
  const works = (command: string, args: readonly string[]): boolean =>
    spawnSync(command, args, { stdio: "ignore" }).status === 0;
  const root = process.getuid?.() === 0;
  return new Map<Capability, string | undefined>([
    ["root", root ? undefined : "not run as root"],
    ["docker", works("docker", ["--version"]) ? undefined : "no docker CLI on PATH"],
    ["python", works("python3", ["--version"]) ? undefined : "no python3 on PATH"],
    ["nftables", works("nft", ["--version"]) ? undefined : "nftables is not installed"],
    ["chromium", works("chromium", ["--version"]) ? undefined : "chromium is not installed"],
    [
      "namespaces",
      root && works("unshare", ["-n", "ip", "link"])
        ? undefined
        : "network namespaces need root and ip",
    ],
  ]);
}

function describeCapabilities(): string {
  return [...capabilities]
    .map(([name, lack]) => (lack === undefined ? name : `no ${name}`))
    .join(", ");
}

async function run(suite: Suite): Promise<Outcome> {
  const lack = (suite.needs ?? []).map((need) => capabilities.get(need)).find((one) => one);
  if (lack !== undefined) {
    console.log(`\n== ${suite.name}: skipped, ${lack}`);
    return { suite, seconds: 0, ...NOTHING, skipped: lack };
  }
  if (suite.beside !== true && !isApart(suite)) console.log(`\n== ${suite.name}`);
  const startedAt = Date.now();
  const counts = suite.mocha === undefined ? await runCommand(suite) : await runMocha(suite);
  const seconds = (Date.now() - startedAt) / 1000;
  return { suite, seconds, ...counts };
}

async function runCommand(suite: Suite): Promise<Counts> {
  const command = suite.command ?? [];
  if ((await execute(command, suite)) === 0) return { ...NOTHING, passed: 1 };
  return crashed({ title: command.join(" "), file: "", message: "see its output above" });
}

function crashed(failure: FailedTest): Counts {
  return { ...NOTHING, failed: 1, failures: [failure] };
}

async function runMocha(suite: Suite): Promise<Counts> {
  const patterns = suite.mocha ?? [];
  const files = patterns.flatMap((pattern) => findFiles(pattern)).sort();
  if (files.length === 0) {
    return crashed({ title: patterns.join(" "), file: "", message: "no file matches" });
  }
  const first = await mocha(files, suite);
  const { passed, pending, failures } = first;
  const broken = [...new Set(failures.map(({ file }) => file))]
    .filter((file) => file !== "")
    .sort();
  if (suite.realProcesses !== true || broken.length === 0) {
    return { passed, failed: failures.length, pending, failures, again: [] };
  }
  console.log(`\n== ${suite.name}: again, ${broken.join(", ")}`);
  const second = await mocha(broken, suite);
  const titles = new Set(second.failures.map(({ title }) => title));
  const again = failures.filter(({ title }) => !titles.has(title));
  const failed = second.failures.length;
  // A test that passed in both runs counts once.
  return { passed: passed + again.length, failed, pending, failures: second.failures, again };
}

async function mocha(files: readonly string[], suite: Suite): Promise<MochaOutcome> {
  mkdirSync("dist", { recursive: true });
  const directory = mkdtempSync(join("dist", "test-"));
  const outcomeFile = join(directory, "outcome.json");
  const sources = ["scripts/test-reporter.ts", ...files];
  const computes = suite.computes === true;
  const [reporter = "", ...tests] = computes
    ? await bundle({ root: process.cwd(), sources, directory })
    : sources.map((source) => resolve(source));
  const node = computes ? ["--enable-source-maps"] : ["--import", "tsx"];
  const command = [process.execPath, ...node, "node_modules/mocha/bin/mocha.js"];
  // At the lowest priority a computation may take many times as long.
  const timeout = suite.beside === true ? "900000" : "120000";
  const options = [
    "--no-config",
    "--reporter",
    reporter,
    "--timeout",
    timeout,
    "--forbid-only",
    "--exit",
  ];
  const hasClusters = suite.realProcesses === true || suite.name === "chaos";
  if (hasClusters) options.push("--require", "./test/support/offer-incidents.ts");
  const env = { ...suite.env, SKEIN_TEST_OUTCOME: outcomeFile };
  const code = await execute([...command, ...options, ...tests], { ...suite, env });
  try {
    const outcome = readOutcome(outcomeFile, computes ? directory : ".");
    ranFiles.push(...files);
    passes.push(...outcome.passes);
    if (code === 0 || outcome.failures.length > 0) return outcome;
    throw new Error("no test failed, and yet");
  } catch {
    // A crash before the end is a failure, whatever was counted.
    const message = `ended with ${code} before its last test`;
    const failures = [{ title: suite.name, file: "", message }];
    return { passed: 0, pending: 0, failures, passes: [], slowest: [] };
  } finally {
    rmSync(directory, { recursive: true });
  }
}

/** `root` is the directory of the tests that ran. Each has the path of its source below it. */
function readOutcome(file: string, root: string): MochaOutcome {
  const outcome = JSON.parse(readFileSync(file, "utf8")) as MochaOutcome;
  const local = <Test extends PassedTest>(test: Test): Test => ({
    ...test,
    file: relative(root, test.file || root).replace(/\.mjs$/, ".ts"),
  });
  if (process.env["SKEIN_TEST_SLOWEST"] !== undefined) {
    for (const { title, ms } of outcome.slowest) console.log(`  slow: ${ms} ms: ${title}`);
  }
  return { ...outcome, failures: outcome.failures.map(local), passes: outcome.passes.map(local) };
}

/** Node 20 has no `globSync`; git knows the files, tracked and new. */
function findFiles(pattern: string): string[] {
  const listed = spawnSync("git", [
    "ls-files",
    "-co",
    "--exclude-standard",
    "--",
    `:(glob)${pattern}`,
  ]);
  return listed.stdout
    .toString()
    .split("\n")
    .filter((line) => line !== "");
}

/** A suite that runs beside others prints its output when it has ended. */
function execute(command: readonly string[], suite: Suite): Promise<number> {
  // 192.0.2.7 stands in for an outside host, which tasks must be able to reach.
  const setUp = 'ip link set lo up && ip address add 192.0.2.7/32 dev lo && exec "$@"';
  const ownNetwork = ["unshare", "--net", "sh", "-c", setUp, "sh"];
  const [program = "", ...args] = isApart(suite) ? [...ownNetwork, ...command] : command;
  const isBeside = suite.beside === true || isApart(suite);
  const output = isBeside ? "pipe" : "inherit";
  return new Promise((resolve) => {
    const child = spawn(program, args, {
      stdio: ["ignore", output, output],
      env: { ...process.env, ...suite.env },
    });
    if (suite.beside === true && child.pid !== undefined)
      setPriority(child.pid, constants.priority.PRIORITY_LOW);
    const heard: Buffer[] = [];
    for (const stream of [child.stdout, child.stderr]) {
      stream?.on("data", (chunk: Buffer) => heard.push(chunk));
    }
    child.on("error", (error) => {
      console.log(error.message);
      resolve(127);
    });
    child.on("close", (code) => {
      if (isBeside) process.stdout.write(`\n== ${suite.name}, beside the others\n`);
      process.stdout.write(Buffer.concat(heard));
      resolve(code ?? 1);
    });
  });
}

function report(): void {
  console.log("\nsuite                     seconds  passed  failed  pending");
  for (const { suite, seconds, passed, failed, pending, skipped } of outcomes) {
    const numbers = [seconds.toFixed(1), passed, failed, pending].map((n) => String(n).padStart(8));
    const line = skipped === undefined ? numbers.join("") : `  skipped: ${skipped}`;
    console.log(`${suite.name.padEnd(25)}${line}`);
  }
  const sum = (of: (outcome: Outcome) => number): number =>
    outcomes.reduce((total, outcome) => total + of(outcome), 0);
  const failed = sum((outcome) => outcome.failed);
  console.log(
    `${"total".padEnd(25)}${sum((outcome) => outcome.seconds)
      .toFixed(1)
      .padStart(8)}`,
  );
  for (const { suite, failures } of outcomes) tell("failed", suite, failures);
  for (const { suite, again } of outcomes) tell("passed only when run again", suite, again);
  for (const feature of notShown(ranFiles, passes)) {
    console.log(`docs/reference/swarm-features.md: not shown by this run: ${feature}`);
  }
  console.log(`${sum((outcome) => outcome.passed)} passed, ${failed} failed`);
  process.exitCode = failed === 0 ? 0 : 1;
}

function tell(how: string, suite: Suite, tests: readonly FailedTest[]): void {
  for (const { title, file, message } of tests) {
    console.log(`${how}: ${suite.name}: ${title} (${file}): ${message.slice(0, 500)}`);
  }
}
