/** Finds failures that a service has recovered from, but that still need attention. */
import type { ClusterProblem } from "@skein/common/api/status-response";
import { RESTART_STABLE_MS } from "@skein/common/limits";
import { classifyProblem } from "@skein/common/model/problem-kinds";
import type { Service } from "@skein/common/model/service";
import { STACK_LABEL } from "@skein/common/model/stack";
import { isLostWithMachine, type Task, taskName } from "@skein/common/model/task";
import type { StoreTime } from "@skein/common/time";
import type { ClusterView } from "../../store/view.ts";
import { findStack } from "../stack/types.ts";
import { listNotableTasks } from "./notable-tasks.ts";

/** This many failures of a replica within the window are a crash loop. The history keeps four. */
const SLOW_LOOP_FAILURES = 3;
const SLOW_LOOP_WINDOW_MINUTES = 10;

export function findPastFailures(
  view: ClusterView,
  service: Service,
  now: StoreTime,
): readonly ClusterProblem[] {
  return [...findRollback(view, service), ...findSlowCrashLoop(view, service, now)];
}

function findRollback(view: ClusterView, service: Service): readonly ClusterProblem[] {
  const { state, failedTask, reason } = service.updateStatus ?? {};
  if (state !== "rollback_completed" || failedTask === undefined) return [];
  if (isReportedByStack(view, service, failedTask)) return [];
  const { name } = service.spec;
  const error = reason ?? view.tasks.get(failedTask)?.status.error;
  return [
    {
      ...classifyProblem("update-failed", name),
      object: `service ${name}`,
      problem: `its last update failed and was rolled back${error ? `: ${error}` : ""}`,
      remedy: `deploy a corrected version, or keep this one: skein service update ${name}`,
    },
  ];
}

/** The stack has rolled the service back, or itself after the service had gone back. */
function isReportedByStack(view: ClusterView, service: Service, failedTask: string): boolean {
  if (service.returnIndex === service.specIndex) return true;
  const { revisions = [] } = findStack(view, service.spec.labels[STACK_LABEL] ?? "") ?? {};
  return revisions.some(({ failure }) => failure?.taskId === failedTask && failure.undo);
}

/** A task that ran for a while resets its slot's count of failures. Only the history shows it. */
function findSlowCrashLoop(
  view: ClusterView,
  service: Service,
  now: StoreTime,
): readonly ClusterProblem[] {
  const { job, taskIndex } = service;
  const { name } = service.spec;
  if (job !== undefined) return [];
  const bySlot = new Map<number, readonly Task[]>();
  for (const task of listNotableTasks(view, service)) {
    const { status, stateSince, runningSince = stateSince, slot } = task;
    if (status.state !== "failed" || task.taskIndex !== taskIndex) continue;
    if (isLostWithMachine(status)) continue;
    if (stateSince - runningSince < RESTART_STABLE_MS) continue;
    if (now - stateSince > SLOW_LOOP_WINDOW_MINUTES * 60_000) continue;
    bySlot.set(slot, [...(bySlot.get(slot) ?? []), task]);
  }
  const [last] = [...bySlot.values()]
    .filter((failed) => failed.length >= SLOW_LOOP_FAILURES)
    .flat()
    .sort((a, b) => b.stateSince - a.stateSince);
  if (last === undefined) return [];
  const count = `at least ${SLOW_LOOP_FAILURES} times in ${SLOW_LOOP_WINDOW_MINUTES} minutes`;
  const { error } = last.status;
  return [
    {
      ...classifyProblem("crash-loop", name),
      object: `service ${name}`,
      problem: `${taskName(last)} failed ${count}${error ? `: ${error}` : ""}`,
      remedy: `skein logs ${name}`,
    },
  ];
}
