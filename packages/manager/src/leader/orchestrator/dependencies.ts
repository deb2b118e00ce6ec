/**
 * Decides whether the services that a service depends on are ready (the label `skein.depends_on`,
 * set from a stack's `depends_on`), and releases the changes that were held for them.
 *
 * Source: Compose specification, "depends_on".
 *
 * Invariants:
 *   D1. Only a dependency's newest version meets a condition: not a task of an earlier spec or run,
 *       and not a service whose own change is still held. The exception is an update that waits to
 *       keep its majority: it serves, and may wait for as long as a server is down.
 *   D2. A dependency that is rolled back while a change waits for it does not release the change.
 */

import { must } from "@skein/common/assert";
import type { HeldChange, Service, ServiceSpec } from "@skein/common/model/service";
import { mayRollBack, STACK_LABEL } from "@skein/common/model/stack";
import type { Task } from "@skein/common/model/task";
import type { StoreTime } from "@skein/common/time";
import type { Command } from "../../store/command.ts";
import type { ControllerContext, ControllerDecision } from "../../store/decision.ts";
import type { ClusterView } from "../../store/view.ts";
import { listPredecessors } from "./handover.ts";
import { findNextNodeDeadline } from "./job-policy.ts";
import { summarizeJobRun } from "./job-run.ts";
import { getSlotsRollout } from "./rollout-spec.ts";
import { listBlockingJobTasks } from "./running-jobs.ts";
import { isRollback } from "./update-config.ts";

export interface Dependency {
  readonly name: string;
  readonly condition: string;
}

export interface UnmetDependency {
  readonly name: string;
  /** "db to be healthy (0 of 1)" */
  readonly text: string;
  /** Waiting alone will not help. */
  readonly hasFailed?: true;
}

export const COMPLETED_CONDITION = "service_completed_successfully";

export function parseDependencies(label = ""): readonly Dependency[] {
  if (label === "") return [];
  return label.split(",").map((entry) => {
    const [name = "", condition = "service_started"] = entry.trim().split("=");
    return { name, condition };
  });
}

/** The dependencies that hold back every deployment. `service_started` only orders the first. */
export function listReleaseConditions({ labels }: ServiceSpec): readonly Dependency[] {
  const all = parseDependencies(labels["skein.depends_on"]);
  return all.filter(({ condition }) => condition !== "service_started");
}

export function releaseHeldChanges({ view, now }: ControllerContext): ControllerDecision {
  const waiting = view.services
    .list()
    .filter(({ held, removed }) => held && held.rejection === undefined && removed !== true);
  const predecessors = new Map(waiting.map((row) => [row, listPredecessors(view, row)]));
  const succeeded = new Set([...predecessors.values()].flat());

  const released = new Set<Service>();
  let awaited: readonly Task[] = [];
  for (const [service, leaving] of predecessors) {
    const held = must(service.held, "a held change");
    const isKept = held.spec === undefined && isKeptForRollback(view, service);
    if (isKept || succeeded.has(service) || listUnmetDependencies(view, held).length > 0) continue;

    const tasks = listAwaitedJobTasks(view, service, now);
    awaited = awaited.concat(tasks);
    if (tasks.length === 0) for (const row of [...leaving, service]) released.add(row);
  }

  const commands = [...released].map(({ id: serviceId, held }): Command => {
    return { kind: "release-service", serviceId, index: must(held, "a held change").index };
  });
  return { commands, ...findNextNodeDeadline(view, awaited) };
}

/** The running jobs that a held change waits for, also on behalf of the services it replaces. */
export function listAwaitedJobTasks(
  view: ClusterView,
  service: Service,
  now: StoreTime,
): readonly Task[] {
  return [service, ...listPredecessors(view, service)].flatMap((row) =>
    listBlockingJobTasks(view, row, { isRemoval: row.held?.spec === undefined, now }),
  );
}

/** The old version may need a service that the file lacks, for as long as it can come back. */
function isKeptForRollback(view: ClusterView, { spec, job }: Service): boolean {
  const stack = view.stacks.list().find(({ name }) => name === spec.labels[STACK_LABEL]);
  return job === undefined && stack !== undefined && mayRollBack(stack);
}

export function listUnmetDependencies(
  view: ClusterView,
  { dependsOn, index }: Pick<HeldChange, "dependsOn" | "index">,
): readonly UnmetDependency[] {
  return parseDependencies(dependsOn).flatMap((row) => checkDependency(view, row, index) ?? []);
}

/** Returns undefined if the condition is met. `since` is the Raft index at which the wait began. */
export function checkDependency(
  view: ClusterView,
  { name, condition }: Dependency,
  since: number,
): UnmetDependency | undefined {
  const service = view.serviceByName(name);
  if (service === undefined) return fail(name, "does not exist");
  if (condition === "service_started") {
    return isStartAwaited(view, service) ? { name, text: `${name} to start` } : undefined;
  }
  if (service.held !== undefined) return { name, text: `${name} to be updated` };
  if (isRollback(service) && service.specIndex > since) return fail(name, "was rolled back");
  return condition === COMPLETED_CONDITION
    ? checkCompleted(view, service)
    : checkHealthy(view, service);
}

/** A service without replicas will not start, and a program that has completed has started. */
function isStartAwaited(view: ClusterView, service: Service): boolean {
  const { mode } = service.spec;
  if (mode.kind === "replicated" && mode.replicas === 0) return false;
  if (countRunningTasks(view, service) > 0) return false;
  return !view.tasksOfService(service.id).some(({ status }) => status.state === "complete");
}

/** Counts the tasks of every version. */
export function countRunningTasks(view: ClusterView, { id }: Service): number {
  return view
    .tasksOfService(id)
    .filter(({ desired, status }) => desired === "running" && status.state === "running").length;
}

function checkCompleted(view: ClusterView, service: Service): UnmetDependency | undefined {
  const { name } = service.spec;
  const { state, completed, total } = summarizeJobRun(view, service);
  if (state === "complete" || state === "restored") return undefined;
  if (state === "failed") return fail(name, "failed");
  return { name, text: `${name} to complete (${completed} of ${total})` };
}

function checkHealthy(view: ClusterView, service: Service): UnmetDependency | undefined {
  const { name } = service.spec;
  const { state, cause, ready, desired } = getSlotsRollout(view, service).rollout;
  if ((state === "complete" && ready > 0) || cause === "majority") return undefined;
  if (cause === "update-paused") return fail(name, "has a paused update");
  // Until its monitor period is over, the update may still be rolled back.
  if (cause === "updating" && ready >= desired)
    return { name, text: `${name} to finish its update` };
  return { name, text: `${name} to be healthy (${ready} of ${desired})` };
}

function fail(name: string, what: string): UnmetDependency {
  return { name, text: `${name}, which ${what}`, hasFailed: true };
}
