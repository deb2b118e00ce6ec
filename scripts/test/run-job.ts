/** Runs one job: in its own session and, as root, in its own network namespace. */
import { closeSync, mkdirSync, mkdtempSync, openSync, readFileSync, rmSync } from "node:fs";
import { dirname, join, resolve } from "node:path";
import type { MochaOutcome } from "../test-reporter.ts";
import { type Bundles, listHooks, REPORTER } from "./bundles.ts";
import type { Capabilities } from "./capabilities.ts";
import type { Times } from "./cpu-meter.ts";
import { CpuMeter } from "./cpu-meter.ts";
import { findFiles } from "./find-files.ts";
import type { Job } from "./jobs.ts";
import { linkOtherNode } from "./other-node.ts";
import type { SuiteResult, TestId } from "./retry.ts";
import { filesToRetry, mergeRuns } from "./retry.ts";
import { startSession } from "./session.ts";

export interface JobOutcome extends SuiteResult {
  readonly job: Job;
  readonly times: Times;
  readonly fileTimes: MochaOutcome["fileTimes"];
  /** Why this machine cannot run the job. */
  readonly skipped?: string;
}

export interface JobOptions {
  readonly capabilities: Capabilities;
  readonly bundles: Bundles;
  /** The only job of a run prints as it goes. Others print when they have ended. */
  readonly isAlone: boolean;
}

interface JobContext extends JobOptions {
  readonly job: Job;
  readonly directory: string;
  readonly meter: CpuMeter;
}

type JobResult = Omit<JobOutcome, "job" | "times">;

const NOTHING: JobResult = {
  passes: [],
  pending: [],
  failures: [],
  passedOnRetry: [],
  fileTimes: [],
};
/** 192.0.2.7 stands in for an outside host, which tasks must be able to reach. */
const SET_UP_NETWORK = 'ip link set lo up && ip address add 192.0.2.7/32 dev lo && exec "$@"';

export async function runJob(job: Job, options: JobOptions): Promise<JobOutcome> {
  const { needs = [], node } = job.suite;
  const skipped = needs
    .concat(node ?? [])
    .map((need) => options.capabilities.get(need))
    .find(Boolean);
  if (skipped !== undefined) return { job, times: { wall: 0, cpu: 0 }, skipped, ...NOTHING };
  mkdirSync("dist", { recursive: true });
  const directory = mkdtempSync(join("dist", "test-"));
  if (node !== undefined) linkOtherNode(node, directory);
  const meter = new CpuMeter(directory, options.isAlone);
  const context = { job, directory, meter, ...options };
  const startedAt = performance.now();
  const running = job.suite.command === undefined ? runFiles(context) : runCommand(context);
  const result = await running.catch((error: unknown) => failedRun(job.name, String(error)));
  const times = { wall: (performance.now() - startedAt) / 1000, cpu: await meter.stop() };
  rmSync(directory, { recursive: true });
  return { job, times, ...result };
}

async function runCommand(context: JobContext): Promise<JobResult> {
  const command = context.job.suite.command ?? [];
  const title = command.join(" ");
  if ((await execute(command, {}, context)) !== 0) return failedRun(title, "see its output above");
  return { ...NOTHING, passes: [{ title, fullTitle: title, file: "" }] };
}

function failedRun(fullTitle: string, message: string): JobResult {
  const failure = { fullTitle, file: "", message, timedOut: false, isHook: false };
  return { ...NOTHING, failures: [failure] };
}

async function runFiles(context: JobContext): Promise<JobResult> {
  const { suite, files, name } = context.job;
  const unmatched = suite.mocha?.find((pattern) => findFiles(pattern).length === 0);
  if (unmatched !== undefined) return failedRun(unmatched, "no file matches");
  const first = await runMocha(files, context);
  const retried = suite.realProcesses === true ? filesToRetry(first) : [];
  if (retried.length === 0) return first;
  console.log(`\n== ${name}: timed out, running again`);
  return { ...first, ...mergeRuns(first, await runMocha(retried, context)) };
}

async function runMocha(files: readonly string[], context: JobContext): Promise<JobResult> {
  const { directory, job, bundles } = context;
  const { suite } = job;
  const outcomeFile = resolve(directory, "outcome.json");
  rmSync(outcomeFile, { force: true });
  const reporter = bundles.findBundle(REPORTER);
  const tests = files.map(bundles.findBundle);
  const node = suite.node === undefined ? process.execPath : resolve(directory, "node");
  const command = [node, "--enable-source-maps", "node_modules/mocha/bin/mocha.js"];
  // At a low priority a computation may take many times as long.
  const timeout = suite.background === true ? "900000" : "120000";
  const options = ["--no-config", "--reporter", reporter, "--timeout", timeout];
  options.push("--exit", "--forbid-only", "--fail-zero");
  for (const hook of listHooks(job)) options.push("--require", bundles.findBundle(hook));
  const env = {
    SKEIN_TEST_OUTCOME: outcomeFile,
    ...(suite.node && { PATH: `${dirname(node)}:${process.env["PATH"]}` }),
  };
  const code = await execute([...command, ...options, ...tests], env, context);
  try {
    const outcome = readOutcome(outcomeFile, bundles);
    if (code === 0 || outcome.failures.length > 0) return outcome;
    const count = outcome.passes.length + outcome.pending.length;
    return failedRun(job.name, count === 0 ? "it has no test" : `exit code ${code}`);
  } catch {
    // A crash before the end is a failure, whatever was counted.
    return failedRun(job.name, `ended with ${code} before its last test`);
  }
}

function readOutcome(file: string, bundles: Bundles): JobResult {
  const outcome = JSON.parse(readFileSync(file, "utf8")) as MochaOutcome;
  const local = <Item extends Pick<TestId, "file">>(item: Item): Item => ({
    ...item,
    file: bundles.findSource(item.file),
  });
  if (process.env["SKEIN_TEST_SLOWEST"] !== undefined) {
    for (const { title, ms } of outcome.slowest) console.log(`  slow: ${ms} ms: ${title}`);
  }
  return {
    passes: outcome.passes.map(local),
    pending: outcome.pending.map(local),
    failures: outcome.failures.map(local),
    passedOnRetry: [],
    fileTimes: outcome.fileTimes.map(local),
  };
}

async function execute(
  command: readonly string[],
  env: Readonly<Record<string, string>>,
  { job, directory, meter, capabilities, isAlone }: JobContext,
): Promise<number> {
  const { background = false, tier, env: defaults } = job.suite;
  const hasOwnNetwork = !background && capabilities.get("namespaces") === undefined;
  const prefix = hasOwnNetwork ? ["unshare", "--net", "sh", "-c", SET_UP_NETWORK, "sh"] : [];
  const network = hasOwnNetwork ? { SKEIN_TEST_RUNNER_NETWORK: `/proc/${process.pid}/ns/net` } : {};
  // A file, because a pipe would stay open for as long as any process that the test left.
  const log = join(directory, "output");
  const output = openSync(log, "w");
  const child = startSession(meter.wrap([...prefix, ...command]), {
    stdio: isAlone ? ["ignore", "inherit", "inherit"] : ["ignore", output, output],
    env: { ...defaults, ...process.env, ...network, ...env },
    // The quick tier has no cluster to make way for.
    isBackground: background && tier !== "quick",
  });
  closeSync(output);
  const code = await new Promise<number | null>((resolve, reject) => {
    child.once("error", reject).once("exit", resolve);
  });
  if (!isAlone) process.stdout.write(`\n== ${job.name}\n${readFileSync(log, "utf8")}`);
  return code ?? 1;
}
