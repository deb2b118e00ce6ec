/**
 * Finds a service's problems, each with a remedy: a paused update, and tasks that keep failing,
 * were rejected, find no node, do not start or listen on the wrong address.
 */

import type { ClusterProblem } from "@skein/common/api/status-response";
import { RESTART_STABLE_MS } from "@skein/common/limits";
import {
  HTTPS_PORT,
  isDomainPort,
  mapDomainPorts,
  type ServiceDomain,
} from "@skein/common/model/domain";
import { readWarningPorts } from "@skein/common/model/message-codes";
import { isOneOffJob } from "@skein/common/model/one-off";
import { formatHostPrefix } from "@skein/common/model/port-address";
import { classifyProblem, type ProblemKind } from "@skein/common/model/problem-kinds";
import type { Service, UpdateStatus } from "@skein/common/model/service";
import { findFailedTask } from "@skein/common/model/service";
import {
  hasErrorCode,
  hasWarningCode,
  type Slot,
  slotKey,
  type Task,
  taskName,
} from "@skein/common/model/task";
import { isTerminal } from "@skein/common/model/task-state";
import type { StoreTime } from "@skein/common/time";
import { explainAddressWait } from "../../leader/orchestrator/address-budget.ts";
import { findFailingNode } from "../../leader/orchestrator/failing-node.ts";
import { getRestartCondition } from "../../leader/orchestrator/restart-policy.ts";
import { findFailureReason, getSlotsRollout } from "../../leader/orchestrator/rollout-spec.ts";
import { listensOnWrongAddress } from "../../leader/orchestrator/update-phase.ts";
import { getDisplayError } from "../../store/display-text.ts";
import type { ClusterView } from "../../store/view.ts";
import { formatFailureCount } from "../explain/task-problem.ts";
import { describeHeldChange } from "../held-changes.ts";
import { findVolumeProblem } from "../volumes/problems.ts";
import { findStackRemedy } from "./deployment-problems.ts";
import { listNotableTasks } from "./notable-tasks.ts";
import { findSlowStart } from "./slow-starts.ts";
import { explainUnavailableNodes } from "./unavailable-nodes.ts";

interface Advice extends Omit<ClusterProblem, "object" | "kind" | "subject" | "severity"> {
  /** The remedy updates, rolls back or removes the service. */
  readonly changesService?: true;
  /** The remedy only shows why a task waits, because no better one is known. */
  readonly isUnexplained?: true;
}
type Issue = Advice & { readonly kind: ProblemKind };

export function findServiceProblems(
  view: ClusterView,
  service: Service,
  now: StoreTime,
  wall?: number,
): readonly ClusterProblem[] {
  const { name } = service.spec;
  // The client of a one-off job reports its result. A restored job's tasks are of a cancelled run.
  if (isOneOffJob(service.spec) || service.job?.restored === true) return [];
  const found = listNotableTasks(view, service).flatMap((task) => {
    const slot = view.slots.get(slotKey(service.id, task.slot));
    const loop = slot?.taskId === task.id ? crashLoop(task, slot, now) : undefined;
    const volume = findVolumeProblem(view, task, wall);
    // A task that waits for its volume is not restarting, whatever happened to the earlier ones.
    if (volume && (!loop || task.nodeId === undefined)) return { ...volume, kind: VOLUME };
    return loop ?? findTaskIssue(view, task, service) ?? [];
  });
  const issues = [
    ...findHeldIssue(view, service),
    ...findUpdateIssue(view, service, now),
    ...mergeByRemedy(found).map((issue) => addFailingNode(view, service, issue)),
    ...findStartIssue(view, service, now),
  ].map((issue) => (issue.isUnexplained ? addUnavailableNodes(view, service, issue) : issue));
  return issues.map(({ kind, changesService, isUnexplained: _unexplained, ...advice }) => ({
    ...classifyProblem(service.job !== undefined && FAILURES.has(kind) ? "job-failed" : kind, name),
    object: `service ${name}`,
    ...advice,
    ...(changesService && findStackRemedy(view, service)),
  }));
}

const VOLUME = "volume-unavailable" as const;
/** A job goes from one of these to another while it is retried. They are one problem. */
const FAILURES: ReadonlySet<ProblemKind> = new Set(["crash-loop", "task-failed", "task-rejected"]);

function addUnavailableNodes(view: ClusterView, service: Service, issue: Issue): Issue {
  const found = explainUnavailableNodes(view, service);
  if (found === undefined) return issue;
  return { ...found, kind: issue.kind, problem: `${issue.problem}; ${found.problem}` };
}

function addFailingNode(view: ClusterView, service: Service, issue: Issue): Issue {
  const isRepeated = issue.kind === "crash-loop" || issue.kind === "task-rejected";
  const node = isRepeated ? findFailingNode(view, service) : undefined;
  if (node === undefined) return issue;
  return { ...issue, remedy: `check node ${node}, since it fails only there: ${issue.remedy}` };
}

function findHeldIssue(view: ClusterView, service: Service): readonly Issue[] {
  const { text: problem = "", remedy } = describeHeldChange(view, service) ?? {};
  return remedy === undefined ? [] : [{ kind: "update-failed", problem, remedy }];
}

function findStartIssue(view: ClusterView, service: Service, now: StoreTime): readonly Issue[] {
  const slow = findSlowStart(view, service, now);
  if (slow?.isOverdue !== true) return [];
  return [{ kind: "task-not-serving", problem: slow.text, remedy: slow.remedy }];
}

function findUpdateIssue(view: ClusterView, service: Service, now: StoreTime): readonly Issue[] {
  const wait = getSlotsRollout(view, service).wait ?? explainAddressWait(view, service, now);
  if (wait !== undefined) return [{ kind: "update-waiting", ...wait }];

  const { spec, updateStatus } = service;
  if (updateStatus?.state !== "paused" && updateStatus?.state !== "rollback_paused") return [];
  const remedy = `skein service rollback ${spec.name}, or update it again`;
  const problem = describeUpdateStatus(view, updateStatus);
  return [{ kind: "update-failed", problem, remedy, changesService: true }];
}

/** Two or more failures in a row are a crash loop, until a task has run for `RESTART_STABLE_MS`. */
function crashLoop(task: Task, slot: Slot, now: StoreTime): Issue | undefined {
  const { state, error } = task.status;
  const ranLong = task.runningSince !== undefined && now - task.runningSince >= RESTART_STABLE_MS;
  if (slot.failures < 2 || state === "rejected" || (state === "running" && ranLong)) {
    return undefined;
  }
  if (state === "complete" && getRestartCondition(task) !== "any") return undefined;
  const count = formatFailureCount(slot.failures);
  const why = error ?? slot.reason ?? "";
  return {
    kind: "crash-loop",
    problem: `${taskName(task)} failed ${count}${why === "" ? "" : `: ${why}`}`,
    remedy: `skein logs ${task.serviceName}`,
    failures: slot.failures,
  };
}

/** Finds one task's problem. Tasks that are stopping are ignored. */
function findTaskIssue(view: ClusterView, task: Task, service: Service): Issue | undefined {
  const { status, desired, serviceName } = task;
  if (desired !== "running" && desired !== "ready") return undefined;
  if (status.warning !== undefined && !isTerminal(status.state)) {
    return { kind: "task-not-serving", ...describeWarning(view, service, task, status.warning) };
  }
  if (status.error === undefined) return undefined;
  const condition = status.state === "failed" ? "failed" : `is ${status.state}`;
  const problem = `${taskName(task)} ${condition}: ${getDisplayError(status)}`;
  if (status.state === "rejected") {
    // A rejected task never started, so it has no logs.
    const update = `skein service update ${suggestFlag(task)}${serviceName}`;
    return {
      kind: "task-rejected",
      problem,
      remedy: `${update}, or skein service rm ${serviceName}`,
      changesService: true,
    };
  }
  if (isTerminal(status.state)) {
    return { kind: "task-failed", problem, remedy: `skein logs ${serviceName}`, failures: 1 };
  }
  const kind = status.state === "running" ? "task-not-serving" : "task-pending";
  return { kind, problem, remedy: `skein explain ${serviceName}`, isUnexplained: true };
}

function describeWarning(view: ClusterView, service: Service, task: Task, problem: string): Advice {
  const { domain } = service.spec;
  const { status, serviceName } = task;
  if (hasWarningCode(status, "partly-listening")) return unusedPorts(task, problem, domain);
  if (status.inRotation === false) return { problem, remedy: `skein logs ${serviceName}` };
  const wait = listensOnWrongAddress(view, service, task) ? { isFinal: true } : {};
  return { problem, ...wait, ...suggestPort(task, domain) };
}

function suggestFlag({ status }: Task): string {
  if (hasErrorCode(status, "missing-directory")) return "--workdir DIR ";
  const isMissing = hasErrorCode(status, "missing-file") || hasErrorCode(status, "missing-program");
  return isMissing ? "--args 'PROGRAM …' " : "";
}

function listWarningPorts({ status }: Task): readonly number[] {
  const { warning = "", warningCode, warningPorts = [] } = status;
  return warningCode === undefined ? readWarningPorts(warning) : warningPorts;
}

/** The task serves some of its published ports. The others may be unused on purpose. */
function unusedPorts(task: Task, problem: string, domain?: ServiceDomain): Advice {
  const ports = listWarningPorts(task);
  const kept = (port: number): number | undefined => (ports.includes(port) ? undefined : port);
  const own = task.ports.filter((port) => domain !== undefined && isDomainPort(port));
  const others = ports.filter((port) => !own.some(({ targetPort }) => targetPort === port));
  const flags = [
    ...(domain === undefined || others.length === ports.length
      ? []
      : [formatDomainFlag(domain, kept)]),
    ...others.map((port) => `--publish-rm ${port}`),
  ].join(" ");
  const update = `skein service update ${flags} ${task.serviceName}`;
  const remedy = `listen on port ${ports.join(" and ")}, or ${update}`;
  return { problem, remedy, changesService: true };
}

/** If the program listens on another port at a reachable address, suggests publishing that port. */
function suggestPort(task: Task, domain?: ServiceDomain): Omit<Advice, "problem"> {
  const { ports, serviceName, status } = task;
  const [wanted, own] = hasWarningCode(status, "wrong-address") ? listWarningPorts(task) : [];
  const { publishedPort: published = 0, hostAddress } =
    ports.find(({ targetPort }) => targetPort === wanted) ?? {};
  if (own === wanted || published === 0) {
    const where = domain?.otherTargets === undefined ? "$PORT" : "the port of each domain";
    return { remedy: `listen on $HOST and ${where}` };
  }
  const update = (flags: string): Omit<Advice, "problem"> => ({
    remedy: `skein service update ${flags} ${serviceName}`,
    changesService: true,
    isCommand: true,
  });
  if (domain !== undefined && published === HTTPS_PORT) {
    const flag = formatDomainFlag(domain, (port) => (port === wanted ? own : port));
    return update(flag);
  }
  const publish = `${formatHostPrefix(hostAddress)}${published}:${own}`;
  return { ...update(`--publish-rm ${wanted} --publish-add ${publish}`), publish };
}

/** A domain's port is set by `--domain`, not by `--publish`. `toPort` may remove a host. */
function formatDomainFlag(
  domain: ServiceDomain,
  toPort: (port: number) => number | undefined,
): string {
  const entries = [...mapDomainPorts(domain)].flatMap(([host, port]) =>
    toPort(port) === undefined ? [] : `${host}:${toPort(port)}`,
  );
  return `--domain '${entries.join(",")}'`;
}

/** Merges the problems that have the same remedy into one line. */
function mergeByRemedy(issues: readonly Issue[]): readonly Issue[] {
  const firsts = new Map(issues.toReversed().map((issue) => [issue.remedy, issue]));
  return issues
    .filter((issue) => firsts.get(issue.remedy) === issue)
    .map((issue) => {
      const more = issues.filter(({ remedy }) => remedy === issue.remedy).length - 1;
      if (more === 0) return issue;
      return { ...issue, problem: `${issue.problem} (and ${more} more)` };
    });
}

/** "update paused due to failure or early termination of task x: no such program" */
export function describeUpdateStatus(view: ClusterView, status: UpdateStatus): string {
  const { message } = status;
  const id = findFailedTask(status);
  const error = id && findFailureReason(view, status, id);
  return error ? `${message}: ${error}` : message;
}
