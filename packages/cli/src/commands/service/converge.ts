/** Waits until a service converges. Shows progress, and fails early when waiting cannot help. */

import { isIP } from "node:net";
import { setTimeout as sleep } from "node:timers/promises";
import type { ApiService, ApiTask } from "@skein/common/api/objects";
import type { ExplainResponse } from "@skein/common/api/skein-responses";
import type { ClusterProblem } from "@skein/common/api/status-response";
import {
  DOMAIN_LABEL,
  HTTPS_PORT,
  isDomainPort,
  parseDomainLabel,
} from "@skein/common/model/domain";
import { readMessageValues } from "@skein/common/model/message-codes";
import { formatPortHost } from "@skein/common/model/port-address";
import { PUBLISH_ALL, selectListenAddresses } from "@skein/common/model/publish-addresses";
import type { ApiClient } from "../../api/client.ts";
import { tryCallRoute } from "../../api/typed-call.ts";
import { findFallbackHost } from "../../local/published-host.ts";
import { compareNames } from "../../output/order.ts";
import { createProgressLine, type ProgressLine } from "../../output/progress.ts";
import { callRoute, getServiceName, getTaskSlot, listTasks } from "../shared/requests.ts";
import { CommandError, printNotice } from "../shared/target.ts";
import {
  type FailedService,
  type FailureCause,
  hasTaskErrorCode,
  suggestRemedy,
} from "./advice.ts";
import { waitForCertificates } from "./certificates.ts";
import { fetchLastOutput } from "./last-output.ts";
import { PortHint } from "./port-hint.ts";
import { WaitReasons } from "./wait-reasons.ts";

/** A command waits this long for a service to run, then fails with the reason. */
const CONVERGE_TIMEOUT_MS = 300_000;
/** How long a task may listen only on the wrong port. Some programs open a debug port first. */
const WRONG_PORT_GRACE_MS = 8000;
/** A command stops waiting after this many failed attempts of one slot. More would not help. */
const FAILED_ATTEMPTS_MAX = 3;

export interface ConvergeOptions {
  readonly api: ApiClient;
  readonly id: string;
  readonly name: string;
  readonly quiet: boolean;
  /** The tasks' output is already on the screen. */
  readonly isFollowed?: boolean;
  /** The caller has just replaced the spec, which clears the status of earlier updates. */
  readonly isSpecNew?: boolean;
  /** The caller deployed the service's stack, so a held change is waited for too. */
  readonly awaitsRelease?: boolean;
  readonly timeoutMs?: number;
  /** Printed if a task is slow to open its port, where the node cannot see what it listens on. */
  readonly portHint?: string;
  /** For a local cluster: `skein` with the flags that select it. */
  readonly localCommand?: string;
  /** True for a failure that the caller will repair. Its output is not printed. */
  readonly isRepairable?: (failed: FailedService) => boolean;
  /** A line that is shared with the watchers of other services. */
  readonly progress?: ProgressLine;
  /** Resolves when this watcher may poll again. */
  readonly throttle?: () => Promise<void>;
}

export interface ConvergeResult {
  /** "running: 3 of 3 running, http://127.0.0.1:8080/" */
  readonly text: string;
}

/** Keeps the cause apart from the advice, which differs for a service of a stack. */
export class ConvergeError extends CommandError {
  readonly reason: string;
  readonly service: string;
  /** Undefined after a timeout. */
  readonly failed: FailedService | undefined;

  constructor(reason: string, advice: string, service: string, failed?: FailedService) {
    super(`${reason}\n${advice}`);
    this.reason = reason;
    this.service = service;
    this.failed = failed;
  }
}

/** Asks for `UpdateStatus.FailedTask`. */
const WITH_CODES = { codes: "1" };
/** The pause between two polls. */
const POLL_MS = 100;
/** A program that starts and dies at once must not be taken for one that runs. */
const STEADY_MS = 2000;
/**
 * Replaces STEADY_MS for a task that accepts connections, which is better evidence that it runs.
 */
const STEADY_WITH_PORT_MS = 1000;

/** Resolves when every replica runs and gets requests. Otherwise fails with the reason. */
export async function waitForService(options: ConvergeOptions): Promise<ConvergeResult> {
  const { api, id, name } = options;
  const what = `watch service ${name}`;
  const timeoutMs = options.timeoutMs ?? CONVERGE_TIMEOUT_MS;
  const deadline = performance.now() + timeoutMs;
  const progress = options.progress ?? createProgressLine(process.stderr, !options.quiet);
  const firstSeen = new Map<string, number>();
  const reasons = new WaitReasons();
  const portHint = new PortHint(name, options.portHint);
  const printReason = async (): Promise<void> => {
    const response = await tryCallRoute(api, "GET /skein/v1/explain/{name}", { id });
    if (response.ok) printNotices(progress, reasons.describe(name, response.value.problems));
  };
  let suspectSince: number | undefined;
  let update: UpdateWatch = { isUpdate: options.isSpecNew === true };
  try {
    for (;;) {
      const service = await callRoute(api, "GET /services/{id}", what, { id, query: WITH_CODES });
      const tasks = await listTasks(api, [`service=${id}`], what);
      for (const task of tasks.filter(isAlive)) {
        if (!firstSeen.has(task.ID)) firstSeen.set(task.ID, performance.now());
      }
      // While a change is held, the update status is that of an earlier deployment.
      const isHeld = options.awaitsRelease === true && service.HeldChange !== undefined;
      if (!isHeld) update = watchUpdate(update, service, tasks);
      const now = await checkService(options, service, tasks);
      const steadyMs = formatServiceUrls(service, "") === "" ? STEADY_MS : STEADY_WITH_PORT_MS;
      const isStable = (taskId: string) =>
        performance.now() - (firstSeen.get(taskId) ?? 0) >= steadyMs;
      if (now.done && (now.taskIds ?? []).every(isStable)) {
        if (update.rollback) return await failWithOutput(options, service, update.rollback);
        // A global service without a node has converged, but the user expects a task.
        if (service.Spec.Mode?.Global && now.taskIds?.length === 0) await printReason();
        return await describeResult(api, service, now, progress);
      }
      suspectSince =
        now.tentativeFailure === undefined ? undefined : (suspectSince ?? performance.now());
      const hasLasted =
        performance.now() - (suspectSince ?? performance.now()) >= WRONG_PORT_GRACE_MS;
      const failure = now.failure ?? (hasLasted ? now.tentativeFailure : undefined);
      if (failure !== undefined) return await failWithOutput(options, service, { ...now, failure });
      if (reasons.isDue(performance.now(), tasks)) await printReason();
      printNotices(progress, portHint.check(performance.now(), isOutOfRotation(now)));
      progress.update(`${name}: ${now.line}${now.detail}`);
      if (performance.now() > deadline) {
        throw new ConvergeError(
          `Cannot wait for service ${name}: timed out after ${timeoutMs / 1000} s with ` +
            `${now.line}${now.detail}`,
          `The cluster keeps trying. Run: skein service ps ${name}`,
          name,
        );
      }
      await sleep(POLL_MS);
      await options.throttle?.();
    }
  } finally {
    progress.done();
  }
}

function printNotices(progress: ProgressLine, lines: readonly string[]): void {
  if (lines.length > 0) progress.done();
  lines.forEach(printNotice);
}

/** Adds what only the leader knows: which tasks get requests, and whether a job has given up. */
async function checkService(
  { api, id, name, awaitsRelease }: ConvergeOptions,
  service: ApiService,
  tasks: readonly ApiTask[],
): Promise<ConvergeState> {
  const held = awaitsRelease === true ? service.HeldChange : undefined;
  if (held !== undefined) {
    // The watcher of a dependency reports its failure, together with its output.
    const names = held.DependsOn.replaceAll(/=\w+/g, "").replaceAll(",", ", ");
    const state = { done: false, line: "the update held", detail: ` for ${names}` };
    return held.Err === undefined ? state : { ...state, failure: held.Err };
  }
  const state = checkConvergence(service, tasks);
  const isRun = service.JobStatus !== undefined && state.state !== "scheduled";
  if (state.taskIds === undefined && !isRun) return state;
  const what = `watch service ${name}`;
  const explained = await callRoute(api, "GET /skein/v1/explain/{name}", what, { id });
  if (!isRun) return checkServiceRouting(state, explained);
  if (explained.job?.state === "restored") {
    return { done: true, state: "restored", line: "not run again", detail: "" };
  }
  // The tasks were listed before the leader was asked, and may not show the failure yet.
  if (state.failure !== undefined || explained.job?.state !== "failed") return state;
  const latest = await listTasks(api, [`service=${id}`], what);
  return { ...state, failure: "the job failed", ...findRepeatedFailure(service, latest, 1) };
}

async function describeResult(
  api: ApiClient,
  service: ApiService,
  { state = "running", line }: ConvergeState,
  progress: ProgressLine,
): Promise<ConvergeResult> {
  printNotices(progress, await waitForCertificates(api, service, progress));
  const fallback = await findFallbackHost(api, [service]);
  if (fallback !== undefined) printNotices(progress, [fallback.notice]);
  const host = fallback === undefined ? await fetchPublishedHost(api) : fallback.host;
  return { text: `${state}: ${line}${host === undefined ? "" : formatServiceUrls(service, host)}` };
}

interface Failure {
  /** Why waiting cannot help. */
  readonly failure: string;
  readonly cause?: FailureCause;
  /** The command that fixes the failure. */
  readonly remedy?: string;
}

export interface UpdateWatch {
  /** An update was under way, so a rollback means that it failed. */
  readonly isUpdate: boolean;
  readonly rollback?: Failure;
}

/**
 * Remembers that an update was rolled back, and why. Once completed, the rollback has lost its
 * cause, and has the same status as one that a user asked for.
 */
export function watchUpdate(
  before: UpdateWatch,
  service: ApiService,
  tasks: readonly ApiTask[],
): UpdateWatch {
  const state = service.UpdateStatus?.State;
  if (before.rollback !== undefined) return before;
  // A rollback that a user asked for names no task.
  if (state === "rollback_started" && findFailedTaskId(service) !== undefined) {
    return { isUpdate: true, rollback: describeUpdateFailure(service, tasks, "rolled-back") };
  }
  if (before.isUpdate && state === "rollback_completed") {
    const cause = { update: "rolled-back" } as const;
    return { isUpdate: true, rollback: { failure: "update rolled back", cause } };
  }
  return state === "updating" ? { isUpdate: true } : before;
}

interface ConvergeState extends Partial<Failure> {
  readonly done: boolean;
  /** "2 of 3 running" */
  readonly line: string;
  /** The word for the end state, if it is not "running". */
  readonly state?: string;
  /** What the other tasks are doing, for the progress line. */
  readonly detail: string;
  /** Ids of the tasks once all of them run. The next check is whether they get requests. */
  readonly taskIds?: readonly string[];
  /** A failure that counts only if it lasts, such as listening on another port. */
  readonly tentativeFailure?: string;
}

/** Running tasks count as ready only once the cluster routes requests to them. */
export function checkServiceRouting(
  state: ConvergeState,
  explained: Pick<ExplainResponse, "serving" | "problems">,
): ConvergeState {
  const { serving, problems = [] } = explained;
  // A manager of an earlier version does not report `serving`.
  if (serving === undefined || serving >= (state.taskIds ?? []).length) return state;
  const problem = problems.find((found) => found.isFinal === true) ?? problems[0];
  const text = problem === undefined ? "" : portText(problem);
  const detail = `, ${serving} in rotation${text === "" ? "" : ` (${text})`}`;
  const waiting = { ...state, done: false, detail };
  if (problem?.isFinal !== true) return waiting;
  const remedy = problem.remedy.startsWith("skein ") ? { remedy: problem.remedy } : {};
  return { ...waiting, tentativeFailure: text, ...remedy };
}

/** "web.1 listens on 0.0.0.0:4000, not on 3000: -p 8080:4000" */
function portText({ problem: text, publish }: ClusterProblem): string {
  if (publish === undefined) return text;
  return text.replace(/, not on \S+:(\d+): use \$HOST and \$PORT/, `, not on $1: -p ${publish}`);
}

function isOutOfRotation({ done, taskIds }: ConvergeState): boolean {
  return !done && taskIds !== undefined;
}

function isAlive(task: ApiTask): boolean {
  return ["running", "starting"].includes(task.Status.State);
}

/** Evaluates one snapshot of the service and all its tasks. */
export function checkConvergence(service: ApiService, tasks: readonly ApiTask[]): ConvergeState {
  const mode = service.Spec.Mode ?? {};
  const total = mode.ReplicatedJob?.TotalCompletions;
  if (total !== undefined || mode.GlobalJob !== undefined) return checkJob(service, tasks);
  const current = newest(tasks.filter((task) => task.DesiredState === "running"));
  // A global service has one task per eligible node, so trust the cluster's task count.
  const isGlobal = mode.Global !== undefined;
  const wanted = isGlobal ? current.length : (mode.Replicated?.Replicas ?? 0);
  const running = current.filter((task) => task.Status.State === "running").length;
  const line = `${running} of ${wanted} running`;
  const update = service.UpdateStatus?.State;
  if (update === "paused" || update === "rollback_paused") {
    return { done: false, line, detail: "", ...describeUpdateFailure(service, tasks, update) };
  }
  const updating = update === "updating" || update === "rollback_started";
  const completed = countCompleted(service, tasks);
  const hasAllTasks =
    current.length === wanted || (completed > 0 && current.length + completed >= wanted);
  const done = running === current.length && hasAllTasks && !updating;
  const taskIds = current.map((task) => task.ID);
  if (done && completed > 0) {
    return {
      done,
      taskIds,
      state: "running or complete",
      line: `${running + completed} of ${wanted}`,
      detail: "",
    };
  }
  if (done) return { done, line, detail: "", taskIds };
  const failure = updating ? undefined : findRepeatedFailure(service, tasks);
  const detail = updating ? ", updating" : formatFirstError(current);
  // Waiting may bring free resources or nodes, but never the cgroups that limits need.
  const task = updating ? undefined : current.find(({ Status }) => Status.Err);
  if (running === 0 && hasTaskErrorCode(task, "limits-unsupported")) {
    return { done, line, detail, tentativeFailure: `${line}${detail}`, cause: { task } };
  }
  return { done, line, detail, ...failure };
}

/** Counts the slots whose task has completed, in a service whose tasks are meant to end. */
function countCompleted(service: ApiService, tasks: readonly ApiTask[]): number {
  if (getRestartCondition(service) === "any") return 0;
  return newest(tasks).filter((task) => task.Status.State === "complete").length;
}

function getRestartCondition(service: ApiService): string {
  return service.Spec.TaskTemplate?.RestartPolicy?.Condition || "any";
}

/** The newest task of each slot. After a blue-green update, older tasks stand by for a while. */
function newest(tasks: readonly ApiTask[]): readonly ApiTask[] {
  const slots = new Map<string, ApiTask>();
  for (const task of tasks) {
    const known = slots.get(getTaskSlot(task));
    const isNewer = known === undefined || task.CreatedAt > known.CreatedAt;
    if (isNewer) slots.set(getTaskSlot(task), task);
  }
  return [...slots.values()];
}

/** A job is done when every task of its run completed. One with a schedule is not waited for. */
function checkJob(service: ApiService, tasks: readonly ApiTask[]): ConvergeState {
  const schedule = service.Spec.Labels?.["skein.schedule"];
  if (schedule !== undefined) {
    return { done: true, state: "scheduled", line: `${schedule} (UTC)`, detail: "" };
  }
  const run = service.JobStatus?.JobIteration.Index ?? 0;
  const ours = tasks.filter((task) => (task.JobIteration?.Index ?? 0) === run);
  const complete = ours.filter((task) => task.Status.State === "complete").length;
  const total = service.Spec.Mode?.ReplicatedJob?.TotalCompletions;
  const wanted = total ?? new Set(ours.map((task) => task.NodeID)).size;
  const line = `${complete} of ${wanted} complete`;
  const done = complete === wanted && wanted > 0;
  const failure = done ? undefined : findRepeatedFailure(service, tasks);
  const detail = formatFirstError(ours.filter((task) => task.DesiredState === "complete"));
  return { done, state: "complete", line, detail, ...failure };
}

const JOB_HINT = "use --mode replicated-job for a program that exits";

/** Describes a slot whose attempts have all failed since the service last changed. */
function findRepeatedFailure(
  service: ApiService,
  tasks: readonly ApiTask[],
  attemptsMin?: number,
): Failure | undefined {
  const since = service.JobStatus?.LastExecution ?? service.UpdatedAt;
  // A clean exit is a failure for a long-running service, but not for a job.
  const isJob = service.JobStatus !== undefined;
  const isLongRunning = !isJob && getRestartCondition(service) === "any";
  const ends = ["failed", "rejected", ...(isLongRunning ? ["complete"] : [])];
  const slots = new Map<string, ApiTask[]>();
  for (const task of tasks) {
    if (Date.parse(task.CreatedAt) < Date.parse(since)) continue;
    const slot = getTaskSlot(task);
    slots.set(slot, [...(slots.get(slot) ?? []), task]);
  }
  for (const [slot, attempts] of [...slots].sort(([a], [b]) => compareNames(a, b))) {
    const ended = attempts.filter((task) => ends.includes(task.Status.State));
    const alive = attempts.some(isAlive);
    const [last] = ended;
    if (last === undefined || alive) continue;
    // A rejection comes from the node and is retried at once, so two are enough.
    const attemptsMax = last.Status.State === "rejected" ? 2 : FAILED_ATTEMPTS_MAX;
    const enough = getRestartCondition(service) === "none" ? 1 : attemptsMax;
    if (ended.length < (attemptsMin ?? enough)) continue;
    const failure = `${getServiceName(service)}.${slot} ${describeExit(last, ended.length)}`;
    return {
      failure,
      cause: { task: last, ...(last.Status.State !== "rejected" && { ended: {} }) },
    };
  }
  return undefined;
}

function describeExit(last: ApiTask, count: number): string {
  const state = last.Status.State;
  if (state === "complete") {
    return `ended ${count} times with exit code 0 but should keep running (${JOB_HINT})`;
  }
  const times = count === 1 ? "failed once" : `failed ${count} times`;
  return `${state === "rejected" ? "was rejected" : times} (${last.Status.Err ?? ""})`;
}

async function failWithOutput(
  { api, id, name, isFollowed = false, isRepairable, localCommand }: ConvergeOptions,
  { Spec: spec }: ApiService,
  { failure, cause, remedy }: Failure,
): Promise<never> {
  const ended = cause?.ended;
  const output = ended === undefined ? [] : await fetchLastOutput(api, id, ended.taskId);
  const failed = { name, spec, failure, cause, output, remedy, localCommand };
  const lines = isFollowed || isRepairable?.(failed) ? [] : output;
  for (const line of lines) printNotice(`  ${line}`);
  const more = lines.length === 0 ? "" : "; its last output is above";
  const reason = `Cannot run service ${name}: ${failure}${more}`;
  throw new ConvergeError(reason, suggestRemedy(failed), name, failed);
}

function findFailedTaskId({ UpdateStatus: status }: ApiService): string | undefined {
  return status?.FailedTask ?? readMessageValues(status?.Message ?? "", "failed-task")[0];
}

/** Adds the error of the task that stopped an update to the update's message. */
function describeUpdateFailure(
  service: ApiService,
  tasks: readonly ApiTask[],
  update: NonNullable<FailureCause["update"]>,
): Failure {
  const taskId = findFailedTaskId(service);
  const named = tasks.filter(({ ID }) => taskId !== undefined && ID === taskId);
  const failure = `${service.UpdateStatus?.Message ?? ""}${formatFirstError(named)}`;
  return { failure, cause: { update, task: named[0], ended: { taskId } } };
}

/** The first reason that a task gives for not running. */
function formatFirstError(tasks: readonly ApiTask[]): string {
  const error = tasks.find((task) => task.Status.Err)?.Status.Err;
  return error === undefined ? "" : ` (${error})`;
}

/** Returns the URL of each published port, each after a comma. */
export function formatServiceUrls(service: ApiService, publicHost: string): string {
  const labels = service.Spec.Labels ?? {};
  const name = labels["skein.http.host"];
  const path = labels["skein.http.path"] ?? "/";
  const domain = parseDomainLabel(labels[DOMAIN_LABEL] ?? "");
  return (service.Endpoint.Ports ?? [])
    .map(({ HostIP, PublishedPort = 0, PublishMode, Protocol = "tcp" }) => {
      const host = HostIP === undefined ? publicHost : formatPortHost(HostIP);
      if (domain.ok && isDomainPort({ protocol: Protocol, publishedPort: PublishedPort })) {
        const hosts = PublishedPort === HTTPS_PORT ? domain.value.hosts : [];
        return hosts.map((each) => `, https://${each}${path}`).join("");
      }
      if (labels["skein.tls"] === undefined || PublishMode === "host") {
        return `, http://${host}:${PublishedPort}/`;
      }
      // The certificate is valid for the site's name, not for the node's address.
      const site = name === undefined || name.startsWith("*") ? host : name;
      return `, https://${site}${PublishedPort === 443 ? "" : `:${PublishedPort}`}${path}`;
    })
    .join("");
}

/**
 * Returns an address on which published ports listen, or 127.0.0.1 for a local cluster. Undefined
 * if `--publish-addr` has only prefixes, and none contains the node's address.
 */
export async function fetchPublishedHost(api: ApiClient): Promise<string | undefined> {
  const info = await tryCallRoute(api, "GET /info");
  const { NodeAddr: own = "", Cluster } = info.ok ? info.value.Swarm : {};
  if (own === "" || own.startsWith("127.0.")) return "127.0.0.1";
  const setting = Cluster?.Spec.PublishAddresses;
  const interfaces = setting?.filter((entry) => isIP(entry) !== 0) ?? [];
  const known = selectListenAddresses(setting, { address: own }, { interfaces, nodes: [] });
  const [address] = setting?.includes(PUBLISH_ALL) === true ? [own] : known;
  return address?.includes(":") === true ? `[${address}]` : address;
}
