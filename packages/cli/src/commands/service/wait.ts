/** Waits for a service's rollout. Shows its progress, and turns its result into a text or error. */

import { setTimeout as sleep } from "node:timers/promises";
import type { ApiService } from "@skein/common/api/objects";
import type { Rollout, SpecDigests, SpecRollout } from "@skein/common/api/rollout";
import type { ExplainResponse } from "@skein/common/api/skein-responses";
import type { ClusterProblem } from "@skein/common/api/status-response";
import { describeSchedule } from "@skein/common/cron-zone";
import { hasMessageCode } from "@skein/common/model/message-codes";
import type { ApiCallError, ApiClient } from "../../api/client.ts";
import { tryCallRoute } from "../../api/typed-call.ts";
import { findFallbackHost } from "../../local/published-host.ts";
import { createProgressLine, type ProgressLine } from "../../output/progress.ts";
import { buildFilterQuery, callRoute, listTasks, toCommandError } from "../shared/requests.ts";
import { CommandError, printNotice } from "../shared/target.ts";
import { type FailedService, type FailureCause, suggestRemedy } from "./advice.ts";
import { waitForCertificates } from "./certificates.ts";
import type { CrashWatch } from "./crash-watch.ts";
import { waitForLastOutput } from "./last-output.ts";
import { PortHint } from "./port-hint.ts";
import { formatTrialProgress, RolloutNotices } from "./rollout-notices.ts";
import { RolloutWatch, type WatchOptions, type WatchResult } from "./rollout-watch.ts";
import { fetchPublishedHost, formatServiceUrls } from "./urls.ts";
import { WaitReasons } from "./wait-reasons.ts";

export interface ConvergeOptions extends WatchOptions {
  readonly api: ApiClient;
  readonly id: string;
  readonly name: string;
  readonly quiet: boolean;
  /** The tasks' output is already on the screen. */
  readonly isFollowed?: boolean;
  /** When the command began to wait, if it waits for several services. */
  readonly startedAt?: number;
  /** Printed if a task is slow to open its port. */
  readonly portHint?: string;
  /** For a local cluster: `skein` with the flags that select it. */
  readonly localCommand?: string;
  /** Called at every poll if the caller may change the published port. */
  readonly reviewPort?: (now: number, isPaused: boolean) => Promise<PortReview>;
  /** Lasts for all waits of one command. */
  readonly crashes?: CrashWatch;
  /** A line that is shared with the watchers of other services. */
  readonly progress?: ProgressLine;
  /** Resolves when this watcher may poll again. */
  readonly throttle?: () => Promise<void>;
}

/** A `tentative` port need not be open. A `wrong` one ends the wait. */
export type PortReview = "tentative" | "final" | "wrong";

export interface ConvergeResult {
  /** "running: 3 of 3 running, http://127.0.0.1:8080/" */
  readonly text: string;
}

/** A rollout has failed. Keeps the cause apart from the advice, which differs in a stack. */
export class ConvergeError extends CommandError {
  readonly reason: string;
  readonly failed: FailedService;

  constructor(reason: string, advice: string, failed: FailedService) {
    super(`${reason}\n${advice}`);
    this.reason = reason;
    this.failed = failed;
  }
}

/** The service was removed, or has another spec than the one that the command requested. */
export class SupersededError extends CommandError {
  readonly service: string;

  constructor(name: string, message?: string) {
    super(
      message ??
        `Cannot deploy service ${name}: the change was superseded by a later update or rollback\n` +
          `The cluster rolls out the later change instead. Run: skein service history ${name}`,
    );
    this.service = name;
  }
}

/** The pause between two polls. */
const POLL_MS = 100;
/** The pause between two listings of the service's tasks. */
const CRASH_LOOK_MS = 1000;
/** How long a wait outlasts a cluster that does not respond: time for a manager to restart. */
export const UNREACHABLE_MS_MAX = 60_000;
const GOES_ON = "The rollout goes on without this command.";

/** Resolves when the requested state is reached. Otherwise fails with the reason. */
export async function waitForService(options: ConvergeOptions): Promise<ConvergeResult> {
  const { name } = options;
  const progress = options.progress ?? createProgressLine(process.stderr, !options.quiet);
  const watch = new RolloutWatch(options, options.startedAt ?? performance.now());
  const reasons = new WaitReasons(name);
  const portHint = new PortHint(name, options.portHint);
  const notices = new RolloutNotices(name);
  const reviewCrashes = createCrashReview(options);
  try {
    for (;;) {
      const explained = await fetchExplanation(options);
      if (explained === undefined) return { text: "removed" };
      const reported = await reviewCrashes(explained);
      const now = performance.now();
      const port = await options.reviewPort?.(now, reported.cause === "update-paused");
      const result = watch.check(reported, explained.specDigests, now, port === "tentative");
      const { kind, rollout } = result;
      if (kind === "superseded") throw new SupersededError(name);
      if (port === "wrong") return { text: "starting" };
      if (kind === "failed") return await failWithOutput(options, result, explained);
      if (!options.quiet) printNotices(progress, notices.check(rollout));
      if (kind === "complete") return await describeResult(options, rollout, explained, progress);
      const line = formatProgress(result, explained);
      if (kind === "timed-out") {
        const reason = `timed out after ${watch.limitMs / 1000} s with ${line}`;
        throw new CommandError(
          `Cannot wait for service ${name}: ${reason}\n${GOES_ON} Run: skein explain ${name}`,
        );
      }
      const problems = explained.problems?.filter(({ problem }) => problem !== explained.slowStart);
      printNotices(progress, reasons.check(now, rollout, problems));
      printNotices(progress, reasons.checkSlowStart(now, explained.slowStart));
      printNotices(progress, portHint.check(now, rollout.cause === "not-serving"));
      progress.update(`${name}: ${line}`);
      await sleep(POLL_MS);
      await options.throttle?.();
    }
  } finally {
    progress.done();
  }
}

/** Looks at the tasks now and then, and always before the wait could succeed. Jobs may retry. */
function createCrashReview({ api, id, crashes }: ConvergeOptions) {
  let lookedAt = Number.NEGATIVE_INFINITY;
  return async ({ rollout, job }: ServiceExplanation): Promise<Rollout> => {
    if (crashes === undefined || job !== undefined) return rollout;
    const isComplete = (): boolean => crashes.review(rollout, Date.now()).state === "complete";
    if (performance.now() - lookedAt >= CRASH_LOOK_MS || isComplete()) {
      const query = buildFilterQuery([`service=${id}`], "list tasks");
      const listed = await tryCallRoute(api, "GET /tasks", { query });
      if (listed.ok) crashes.observe(listed.value);
      lookedAt = performance.now();
    }
    return crashes.review(rollout, Date.now());
  };
}

/** Fails if another change has replaced the requested one. For a wait that ended a while ago. */
export async function checkStillRequested(options: ConvergeOptions): Promise<void> {
  const explained = await fetchExplanation(options);
  if (explained === undefined) return;
  const { kind } = new RolloutWatch(options, 0).check(explained.rollout, explained.specDigests, 0);
  if (kind === "superseded") throw new SupersededError(options.name);
}

/** Runs a wait. A signal ends the process as usual, after a notice that nothing was cancelled. */
export async function withInterruptNotice<T>(wait: () => Promise<T>): Promise<T> {
  const signals = ["SIGINT", "SIGTERM"] as const;
  const stop = (signal: NodeJS.Signals): void => {
    printNotice(`${process.stderr.isTTY ? "\n" : ""}Stopped waiting. ${GOES_ON}`);
    process.kill(process.pid, signal);
  };
  for (const signal of signals) process.once(signal, stop);
  try {
    return await wait();
  } finally {
    for (const signal of signals) process.off(signal, stop);
  }
}

interface ServiceExplanation extends ExplainResponse {
  readonly rollout: Rollout;
  readonly specDigests: SpecDigests;
}

/** Returns undefined if the service is gone, as was requested. */
async function fetchExplanation(options: ConvergeOptions): Promise<ServiceExplanation | undefined> {
  const { name, requested } = options;
  const response = await pollExplanation(options);
  if (response.ok) {
    const { rollout, specDigests } = response.value;
    if (rollout && specDigests) return { ...response.value, rollout, specDigests };
  }
  const what = `watch service ${name}`;
  // Without the service, its name may match a node or a task.
  if (response.ok || response.error.status === 404) {
    if (requested && "digest" in requested && requested.digest === null) return undefined;
    throw new SupersededError(name, `Cannot ${what}: it was removed`);
  }
  const { message } = toCommandError(response.error, what);
  throw new CommandError(`${message}\nThe change was accepted. ${GOES_ON}`);
}

/** A lost connection or an election says nothing about the rollout, so the poll is repeated. */
async function pollExplanation({ api, id, timeoutMs, throttle }: ConvergeOptions) {
  const deadline =
    performance.now() + Math.min(timeoutMs || UNREACHABLE_MS_MAX, UNREACHABLE_MS_MAX);
  for (;;) {
    const response = await tryCallRoute(api, "GET /skein/v1/explain/{name}", { id });
    if (response.ok) return response;
    if (!isUnavailable(response.error) || performance.now() >= deadline) return response;
    await sleep(POLL_MS);
    await throttle?.();
  }
}

export function isUnavailable({ status, code }: ApiCallError): boolean {
  return status === 0 || status === 503 || code === "no-leader";
}

/** `codes` asks for `UpdateStatus.FailedTask`. */
export function fetchService({ api, id, name }: ConvergeOptions): Promise<ApiService> {
  const query = { codes: "1" };
  return callRoute(api, "GET /services/{id}", `watch service ${name}`, { id, query });
}

function printNotices(progress: ProgressLine, lines: readonly string[]): void {
  if (lines.length > 0) progress.done();
  lines.forEach(printNotice);
}

/** "2 of 3 running, updating" */
function formatProgress({ rollout, rollback }: WatchResult, { job }: ExplainResponse): string {
  const { cause, reason, ready, completed, desired, trial } = rollout;
  if (trial && !trial.ended) return formatTrialProgress(trial);
  const detail = reason === undefined ? "" : ` (${reason})`;
  if (cause === "held") return `the update held${detail}`;
  if (cause === "majority") return `${ready} of ${desired} updated${detail}`;
  const count = `${ready + completed} of ${desired} ${job === undefined ? "running" : "complete"}`;
  if (rollback !== undefined) return `${count}, rolling back${detail}`;
  return `${count}${cause === "updating" ? ", updating" : ""}${detail}`;
}

async function describeResult(
  options: ConvergeOptions,
  rollout: SpecRollout,
  explained: ExplainResponse,
  progress: ProgressLine,
): Promise<ConvergeResult> {
  const { api, name } = options;
  const service = await fetchService(options);
  // A global service without a node is complete, but the user expects a task.
  if (service.Spec.Mode?.Global && rollout.desired === 0) {
    printNotices(progress, new WaitReasons(name).describe(explained.problems));
  }
  if (rollout.warning !== undefined) {
    const later = "It gets the current version when the node returns.";
    printNotices(progress, [`Warning: ${name}: ${rollout.warning}.`, later]);
  }
  printNotices(progress, await waitForCertificates(api, service, progress));
  const fallback = await findFallbackHost(api, [service]);
  if (fallback !== undefined) printNotices(progress, [fallback.notice]);
  const host = fallback === undefined ? await fetchPublishedHost(api) : fallback.host;
  const urls = host === undefined ? "" : formatServiceUrls(service, host);
  return { text: `${formatEndState(service, rollout, explained)}${urls}` };
}

function formatEndState(
  { Spec, JobStatus }: ApiService,
  { ready, completed, desired }: SpecRollout,
  { job }: ExplainResponse,
): string {
  const schedule = Spec.Labels?.["skein.schedule"];
  const count = `${ready + completed} of ${desired}`;
  if (JobStatus === undefined) {
    return completed > 0 ? `running or complete: ${count}` : `running: ${count} running`;
  }
  if (schedule !== undefined && job?.total === 0) return "paused: scaled to 0";
  if (schedule !== undefined) return `scheduled: ${describeSchedule(schedule)}`;
  return job?.state === "restored" ? "restored: not run again" : `complete: ${count} complete`;
}

const FAILED_UPDATES: Readonly<Record<string, FailureCause["update"]>> = {
  "update-paused": "paused",
  "rollback-paused": "rollback_paused",
  "rolled-back": "rolled-back",
};

const ENDED_TASKS: ReadonlySet<string> = new Set(["crash-loop", "task-ended"]);

/** Whether a task's output explains the failure. `state` is the task's, if it still exists. */
export function hasFailureOutput(cause: string, taskId?: string, state?: string): boolean {
  // An update that names no task was stopped by something else, such as a failed migration.
  if (FAILED_UPDATES[cause] !== undefined) return taskId !== undefined;
  return ENDED_TASKS.has(cause) && state !== "rejected";
}

async function failWithOutput(
  options: ConvergeOptions,
  { rollout, rollback }: WatchResult,
  { problems = [] }: ExplainResponse,
): Promise<never> {
  const { api, id, name, isFollowed = false, localCommand } = options;
  const isRestored = rollback !== undefined && rollout.state === "complete";
  const { cause: code = "", reason: text = "", taskId } = isRestored ? rollback : rollout;
  const { Spec: spec } = await fetchService(options);
  const tasks = await listTasks(api, [`service=${id}`], `watch service ${name}`);
  const task = tasks.find(({ ID }) => ID === taskId);
  const update = FAILED_UPDATES[code];
  const hasOutput = hasFailureOutput(code, taskId, task?.Status.State);
  const output = hasOutput ? await waitForLastOutput(api, id, taskId) : [];
  const problem = code === "wrong-address" ? problems.find(({ isFinal }) => isFinal) : undefined;
  const own = problem === undefined ? text : formatPortProblem(problem);
  const failure = rollback && !isRestored ? `${rollback.reason}, and then ${own}` : own;
  const remedy = problem && readCommand(problem);
  const isRetried = code === "crash-loop" || rollout.state === "blocked";
  const hasEnded = hasOutput || ENDED_TASKS.has(code);
  const cause = { task, isRetried, hasEnded, ...(update && { update }) };
  const failed = { name, spec, failure, cause, output, remedy, localCommand };
  const lines = isFollowed ? [] : output;
  for (const line of lines) printNotice(`  ${line}`);
  const more = lines.length === 0 ? "" : "; its last output is above";
  const reason = `Cannot run service ${name}: ${failure}${more}`;
  throw new ConvergeError(reason, suggestRemedy(failed), failed);
}

function readCommand({ remedy, isCommand }: ClusterProblem): string | undefined {
  return (isCommand ?? hasMessageCode({ message: remedy }, "one-command")) ? remedy : undefined;
}

/** "web.1 listens on 0.0.0.0:4000, not on 3000: -p 8080:4000" */
export function formatPortProblem({ problem: text, publish }: ClusterProblem): string {
  if (publish === undefined) return text;
  return text.replace(/, not on \S+:(\d+): use \$HOST and \$PORT/, `, not on $1: -p ${publish}`);
}
