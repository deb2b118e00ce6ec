/**
 * Turns a manager's status into observations for its alert machines. The leader reports the
 * cluster's problems. A lost majority cannot be recorded in the store, so it is tracked apart.
 */
import type { ClusterProblem, ManagerStatusResponse } from "@skein/common/api/status-response";
import type { Service } from "@skein/common/model/service";
import type { RaftMemberInfo } from "../../replication/status.ts";
import { isActiveTask } from "../../store/task-writes.ts";
import type { ClusterView } from "../../store/view.ts";
import { STATUS_PROBLEMS_MAX } from "../limits.ts";
import { ALERT_TEXT_BYTES_MAX, toPlainLine } from "./format.ts";
import type { Observation, ObservedProblem } from "./protocol.ts";

/** These replace an object's other problems in the status, though those are not over. */
const HIDING_KINDS: ReadonlySet<string | undefined> = new Set([
  "node-down",
  "disk-failed",
  "disk-full",
  "crash-loop",
  "task-failed",
  "task-rejected",
  "task-pending",
  "certificate-expired",
]);

type Findings = Omit<Observation, "wall">;

/** `status` must come from a leader that has a majority. */
export function observeCluster(
  { problems, nodes }: Pick<ManagerStatusResponse, "problems" | "nodes">,
  view: ClusterView,
): Findings {
  const isManagerAloneDown = nodes.some(
    ({ state, processes }) => state === "ready" && processes.manager === "unreachable",
  );
  const hidden = problems.filter(({ kind }) => HIDING_KINDS.has(kind)).map(({ object }) => object);
  const changing = view.services
    .list()
    .filter((service) => isChanging(view, service))
    .map(({ spec }) => `service ${spec.name}`);
  return {
    // A lost server is one alert, not one for its node and another for its manager.
    problems: problems.map((problem) =>
      toObserved(problem, problem.kind === "manager-unreachable" && !isManagerAloneDown),
    ),
    undecided: problems.length >= STATUS_PROBLEMS_MAX ? "all" : [...hidden, ...changing],
  };
}

/** A new run or update clears the last one's failure before its own result is known. */
function isChanging(view: ClusterView, { id, job, updateStatus, removed }: Service): boolean {
  if (removed === true) return false;
  if (job !== undefined) return view.tasksOfService(id).some(isActiveTask);
  return updateStatus?.state === "updating" || updateStatus?.state === "rollback_started";
}

/** Of the managers that reach each other and have no leader, the one with the lowest id reports. */
export function observeMajority(
  status: Pick<ManagerStatusResponse, "problems" | "answeredBy" | "leader">,
  members: readonly Pick<RaftMemberInfo, "nodeId" | "voter" | "answers">[],
): Findings {
  const { id, name } = status.answeredBy;
  const [lowest] = members
    .filter(({ voter, answers }) => voter && answers)
    .map(({ nodeId }) => nodeId)
    .sort();
  const isMuted = (status.leader?.nodeId ?? lowest) !== id;
  const problems = status.problems
    .filter(({ kind }) => kind === "no-majority")
    // This manager may be the one that is cut off, so the message names it.
    .map((found) => ({ ...found, problem: `${name} reports: ${found.problem}` }));
  return { problems: problems.map((problem) => toObserved(problem, isMuted)), undecided: [] };
}

function toObserved(found: ClusterProblem, isMuted: boolean): ObservedProblem {
  const { object, kind = "other", subject = object, severity = "warning" } = found;
  return {
    kind,
    subject: toPlainLine(subject, ALERT_TEXT_BYTES_MAX),
    severity,
    object: toPlainLine(object, ALERT_TEXT_BYTES_MAX),
    problem: toPlainLine(found.problem, ALERT_TEXT_BYTES_MAX),
    remedy: toPlainLine(found.remedy, ALERT_TEXT_BYTES_MAX),
    isMuted,
  };
}
