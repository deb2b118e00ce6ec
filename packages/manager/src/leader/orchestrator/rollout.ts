/**
 * Decides the result of a rollout: whether a service has reached the state that was last requested.
 * Commands that wait, `depends_on`, `status` and the dashboard all use it. It is computed from the
 * rows and never stored, so every manager gives the same result.
 *
 * Invariants:
 *   R1. `complete` implies that every desired slot runs the current spec, has run it to its end,
 *       or is stranded beside one that does (stranded.ts).
 *   R2. A rollout that the cluster has given up is `failed`.
 *   R3. `progressing` has a deadline, unless a job's task runs.
 */
import type { Rollout, SpecRollout } from "@skein/common/api/rollout";
import { findFailedTask, type HeldChange, type Service } from "@skein/common/model/service";
import { taskName } from "@skein/common/model/task";
import type { StoreTime } from "@skein/common/time";
import type { ClusterView } from "../../store/view.ts";
import { explainDependencyWait } from "../scheduler/dependencies.ts";
import { explainMigrationStartWait } from "../scheduler/migrations.ts";
import { explainAddressWait } from "./address-budget.ts";
import {
  listAwaitedJobTasks,
  listUnmetDependencies,
  type UnmetDependency,
} from "./dependencies.ts";
import { describeFailedUpdate, getSlotsRollout } from "./rollout-spec.ts";
import { describeTrial } from "./trial.ts";
import { getUpdateConfig, isUpdateRunning } from "./update-config.ts";
import { describeFailedTask } from "./update-phase.ts";

interface Context {
  readonly view: ClusterView;
  readonly now: StoreTime;
  /** The services that were asked about already. Labels that are set by hand can form a cycle. */
  readonly visited: Set<Service>;
}

export function getRollout(view: ClusterView, service: Service, now: StoreTime): Rollout {
  return decideRollout({ view, now, visited: new Set() }, service);
}

/** The rollout as it would be without the service's held change. */
export function getRolloutInForce(view: ClusterView, service: Service, now: StoreTime): Rollout {
  return decideRollout({ view, now, visited: new Set() }, service, true);
}

function decideRollout(context: Context, service: Service, ignoresHeld = false): Rollout {
  context.visited.add(service);
  const held = ignoresHeld ? undefined : service.held;
  const trial = describeTrial(context.view, service, context.now);
  const rollout = decideCurrent(context, service);
  const downtime = findDowntime(context.view, service, rollout.desired);
  const current = { ...rollout, ...(trial && { trial }), ...(downtime && { downtime }) };
  const request =
    held === undefined ? findRollback(context.view, service) : checkHeld(context, service, held);
  if (request === undefined) return current;
  return { ...request, desired: current.desired, ready: 0, completed: 0, current };
}

/** Undefined if some task serves throughout the update, or if no client can notice it. */
function findDowntime(
  view: ClusterView,
  service: Service,
  desired: number,
): SpecRollout["downtime"] {
  const { order, parallelism } = getUpdateConfig(service);
  const stopsAll = order === "stop-first" && desired > 0 && desired <= (parallelism || desired);
  if (!stopsAll || !isUpdateRunning(service) || service.job !== undefined) return undefined;

  const { ports } = service;
  if (ports.some(({ mode, protocol }) => mode === "ingress" && protocol === "tcp")) return "waits";
  const listens = view.tasksOfService(service.id).some(({ status }) => status.listens?.length);
  return listens || ports.length > 0 ? "fails" : undefined;
}

type Outcome = Omit<SpecRollout, "desired" | "ready" | "completed">;

function decideCurrent(context: Context, service: Service): SpecRollout {
  const { view, now } = context;
  const { rollout, steadyAt = 0, until = now } = getSlotsRollout(view, service);
  if (now < steadyAt) return { ...rollout, state: "progressing" };
  if (rollout.cause === "no-node" && service.held === undefined) {
    const reason = explainDependencyWait(view, service);
    if (reason !== undefined) {
      const dependsOn = service.spec.labels["skein.depends_on"] ?? "";
      const unmet = listUnmetDependencies(view, { dependsOn, index: service.specIndex });
      return { ...rollout, state: followDependencies(context, unmet), cause: "dependency", reason };
    }
  }

  // That wait ends by itself, and must not fail the migration's deployment.
  const wait = rollout.cause === "no-node" ? explainMigrationStartWait(view, service) : undefined;
  if (wait) return { ...rollout, state: "progressing", cause: "dependency", reason: wait };

  const shortage = rollout.cause === "updating" && explainAddressWait(view, service, now);
  if (shortage) return { ...rollout, cause: "no-address", reason: shortage.problem };

  if (now <= until) return rollout;
  return { cause: "slow-start", reason: "a task takes too long to start", ...rollout, ...BLOCKED };
}

const BLOCKED = { state: "blocked" } as const;

function checkHeld(context: Context, service: Service, held: HeldChange): Outcome {
  const { rejection } = held;
  if (rejection !== undefined)
    return { state: "failed", cause: "change-rejected", reason: rejection };
  const { view, now } = context;
  const unmet = listUnmetDependencies(view, held);
  const [job] = unmet.length > 0 ? [] : listAwaitedJobTasks(view, service, now);
  if (job !== undefined) {
    const reason = `waiting for ${taskName(job)} to end`;
    return { state: "progressing", cause: "running-job", reason, taskId: job.id };
  }
  const reason = `waiting for ${unmet.map(({ text }) => text).join(", ") || "its release"}`;
  return { state: followDependencies(context, unmet), cause: "held", reason };
}

/** A failed dependency only blocks: the wait ends if it succeeds later. */
function followDependencies(
  context: Context,
  unmet: readonly UnmetDependency[],
): "progressing" | "blocked" {
  if (unmet.some(({ hasFailed }) => hasFailed)) return "blocked";
  const isProgressing = ({ name }: UnmetDependency): boolean => {
    const other = context.view.serviceByName(name);
    if (other === undefined || context.visited.has(other)) return false;
    const { state, current } = decideRollout(context, other);
    return state === "progressing" || (state === "failed" && current?.state === "progressing");
  };
  return unmet.length === 0 || unmet.some(isProgressing) ? "progressing" : "blocked";
}

/** A rollback that a user asked for names no task, and is a rollout like any other. */
function findRollback(view: ClusterView, { updateStatus: status }: Service): Outcome | undefined {
  const failure = { state: "failed", cause: "rolled-back" } as const;
  if (status?.state === "rollback_started" && findFailedTask(status) !== undefined) {
    return { ...failure, ...describeFailedUpdate(view, status) };
  }
  if (status?.state !== "rollback_completed" || status.failedTask === undefined) return undefined;
  const message = `update rolled back ${describeFailedTask(status)}`;
  return {
    ...failure,
    ...describeFailedUpdate(view, { ...status, state: "rollback_started", message }),
  };
}
