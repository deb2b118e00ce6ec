/** Reads from the rows how far each service of a stack's deployment has come. Decides nothing. */
import type { SpecRollout } from "@skein/common/api/rollout";
import type { Service } from "@skein/common/model/service";
import type { Deployment, DeploymentChange, Stack } from "@skein/common/model/stack";
import type { Task } from "@skein/common/model/task";
import type { StoreTime } from "@skein/common/time";
import { DEPLOYMENT_BLOCKED_MS_MAX } from "../../limits.ts";
import type { ControllerContext } from "../../store/decision.ts";
import type { ClusterView } from "../../store/view.ts";
import { getRollout } from "../orchestrator/rollout.ts";
import { getSlotsRollout } from "../orchestrator/rollout-spec.ts";
import { isServingOrBusy } from "../orchestrator/slot-state.ts";
import { isRollback } from "../orchestrator/update-config.ts";
import { findChangedService } from "./changes.ts";

/** Replaces DEPLOYMENT_BLOCKED_MS_MAX where only another file helps. */
const MISCONFIGURED_MS_MAX = 10_000;

export type ObserverContext = Pick<ControllerContext, "view" | "now" | "leaderSince">;

/** A service that the deployment adds, changes or removes. */
export interface ServiceProgress {
  readonly change: DeploymentChange;
  readonly service: Service;
  readonly tasks: readonly Task[];
  readonly rollout: SpecRollout;
  /** It is still on its way to the new version, which an automatic rollback has not given up. */
  readonly isAdvancing: boolean;
  /** Its failure would start an automatic rollback. */
  readonly rollsBack: boolean;
}

export interface DeploymentState extends ObserverContext {
  readonly stack: Stack;
  readonly deployment: Deployment;
  readonly services: readonly ServiceProgress[];
  /** The services that the file lacks. They are removed only once the deployment has succeeded. */
  readonly leaving: readonly ServiceProgress[];
}

/** Undefined if nothing is left to decide about the stack's last deployment. */
export function observeDeployment(
  { view, now, leaderSince = 0 as StoreTime }: ObserverContext,
  stack: Stack,
): DeploymentState | undefined {
  const { release: deployment, revisions } = stack;
  const isOver = revisions.at(-1)?.outcome === "returned" && deployment?.rollback === undefined;
  if (deployment === undefined || isOver) return undefined;

  const all = deployment.changes.flatMap((change) => {
    const service = findChangedService(view, stack, change);
    return service ? readProgress({ view, now }, deployment, change, service) : [];
  });
  const services = all.filter(({ change }) => change.spec !== undefined);
  const leaving = all.filter(({ change }) => change.spec === undefined);
  return { view, now, leaderSince, stack, deployment, services, leaving };
}

function readProgress(
  { view, now }: ObserverContext,
  { index, rollback }: Deployment,
  change: DeploymentChange,
  service: Service,
): ServiceProgress {
  const rollout = getRollout(view, service, now);
  const isAdvancing =
    change.spec !== undefined && (rollback?.finishing.includes(change.name) ?? true);
  // A lost node says nothing about the new version.
  const rollsBack = change.returns && rollout.cause !== "node-down";
  const tasks = view.tasksOfService(service.id);
  const progress = { change, service, tasks, rollout, isAdvancing, rollsBack };
  const inForce = { ...progress, rollout: rollout.current ?? rollout };

  if (!isAdvancing) return inForce;
  if (!isRollback(service) || service.held !== undefined) return progress;

  const wasRolledBackEarlier = service.specIndex <= index;
  if (wasRolledBackEarlier) return inForce;
  if (rollout.state === "failed") return progress;

  const reason = "it was rolled back by hand";
  return { ...progress, rollout: { ...rollout, state: "failed", reason }, rollsBack: false };
}

/** The store time from which the service fails its deployment, unless something changes. */
export function getFailureDeadline(
  { deployment: { startedAt }, services }: DeploymentState,
  { rollout, tasks }: ServiceProgress,
): number {
  const { state, cause, taskId, ready } = rollout;
  if (state === "failed") return 0;
  if (state !== "blocked") return Number.POSITIVE_INFINITY;

  if (cause === "wrong-address" || (cause === "limits-unsupported" && ready === 0)) {
    const task = tasks.find(({ id }) => id === taskId);
    return Math.max(startedAt, task?.stateSince ?? 0) + MISCONFIGURED_MS_MAX;
  }

  // Another service of the deployment may be what this one waits for, and explains more.
  const isBehind = services.some(
    (row) => row.isAdvancing && row.rollout.state !== "complete" && !isWaiting(row.rollout),
  );
  if (isWaiting(rollout) && isBehind) return Number.POSITIVE_INFINITY;

  // A replacement that does not serve is no progress, or a slow crash loop would never end.
  const progressedAt = services
    .flatMap((row) => (row.isAdvancing ? row.tasks : []))
    .filter(
      (task) => task.generation === 1 || task.status.state === "complete" || isServingOrBusy(task),
    )
    .reduce((latest, { stateSince }) => Math.max(latest, stateSince), startedAt);
  return progressedAt + DEPLOYMENT_BLOCKED_MS_MAX;
}

function isWaiting({ cause }: SpecRollout): boolean {
  return cause === "held" || cause === "dependency";
}

/** The times at which a rollout's state changes without a write. */
export function listRolloutTimes(view: ClusterView, { service }: ServiceProgress): number[] {
  const { steadyAt = 0, until = 0 } = getSlotsRollout(view, service);
  return [steadyAt, until + 1];
}
