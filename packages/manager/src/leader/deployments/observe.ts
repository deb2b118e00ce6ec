/** Reads from the rows how far each service of a stack's deployment has come. Decides nothing. */
import type { SpecRollout } from "@skein/common/api/rollout";
import { must } from "@skein/common/assert";
import type { Service } from "@skein/common/model/service";
import { isJob } from "@skein/common/model/service-mode";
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
import { findChangedService, isEditedByHand, isStoppedOnTrial } from "./changes.ts";

/** Replaces DEPLOYMENT_BLOCKED_MS_MAX where only another file helps. */
const MISCONFIGURED_MS_MAX = 10_000;

export type ObserverContext = Pick<ControllerContext, "view" | "now" | "leaderSince">;

/** A service that the deployment adds, changes or removes. */
export interface ServiceProgress {
  readonly change: DeploymentChange;
  readonly service: Service;
  readonly tasks: readonly Task[];
  readonly rollout: SpecRollout;
  /** The change is held, so the service runs an earlier version. */
  readonly isHeld: boolean;
  /** It is still on its way to the new version, which neither a user nor a rollback gave up. */
  readonly isAdvancing: boolean;
  /** Its failure would start an automatic rollback. */
  readonly rollsBack: boolean;
  /** Why an automatic rollback must leave it alone, and its update too. */
  readonly staysBecause?: string;
}

/** A user has taken a service out of the deployment, which therefore cannot succeed. */
export interface Withdrawal {
  readonly change: DeploymentChange;
  readonly reason: string;
}

export interface DeploymentState extends ObserverContext {
  readonly stack: Stack;
  readonly deployment: Deployment;
  readonly services: readonly ServiceProgress[];
  /** The services that the file lacks. They are removed only once the deployment has succeeded. */
  readonly leaving: readonly ServiceProgress[];
  readonly withdrawals: readonly Withdrawal[];
}

/** Undefined if nothing is left to decide about the stack's last deployment. */
export function observeDeployment(
  { view, now, leaderSince = 0 as StoreTime }: ObserverContext,
  stack: Stack,
): DeploymentState | undefined {
  const { release: deployment, revisions } = stack;
  const isOver = revisions.at(-1)?.outcome === "returned" && deployment?.rollback === undefined;
  if (deployment === undefined || isOver) return undefined;

  const all: ServiceProgress[] = [];
  const withdrawals: Withdrawal[] = [];
  for (const stored of deployment.changes) {
    const service = findChangedService(view, stack, stored);
    const isFinishing = deployment.rollback?.finishing.includes(stored.name);
    // A service whose removal was discarded may still have a superseded version to finish.
    const isSpared = isFinishing && service && stored.spec === undefined;
    const change = isSpared ? { ...stored, spec: service.spec } : stored;
    const isOpen = change.spec !== undefined && isFinishing !== false;
    const reason = isOpen ? explainWithdrawal(deployment, change, service) : undefined;
    if (reason !== undefined) withdrawals.push({ change, reason });

    const isAdvancing = isOpen && reason === undefined;
    if (service)
      all.push(readProgress({ view, now }, deployment, { change, service, isAdvancing }));
  }

  const services = all.filter(({ change }) => change.spec !== undefined);
  const leaving = all.filter(({ change }) => change.spec === undefined);
  return { view, now, leaderSince, stack, deployment, services, leaving, withdrawals };
}

function explainWithdrawal(
  { index }: Deployment,
  change: DeploymentChange,
  service: Service | undefined,
): string | undefined {
  const spec = must(change.spec, "the new spec");
  if (service === undefined) {
    return change.returns && !isJob(spec.mode) ? "it was removed by hand" : undefined;
  }
  if (service.held !== undefined || service.specIndex <= index) return undefined;

  if (isRollback(service) && !service.updateStatus?.failedTask) return "it was rolled back by hand";
  if (isEditedByHand(service, change, index)) return "its new version was replaced by hand";

  return isStoppedOnTrial(service, change, service.spec) ? "it was scaled to 0 by hand" : undefined;
}

function readProgress(
  { view, now }: ObserverContext,
  { index }: Deployment,
  row: Pick<ServiceProgress, "change" | "service" | "isAdvancing">,
): ServiceProgress {
  const { change, service, isAdvancing } = row;
  const isHeld = service.held !== undefined;
  const requested = getRollout(view, service, now);
  const wasRolledBackEarlier = isRollback(service) && !isHeld && service.specIndex <= index;
  const rollout =
    isAdvancing && !wasRolledBackEarlier ? requested : (requested.current ?? requested);

  const rollsBack = change.returns && !awaitsReturn(requested);
  return { ...row, tasks: view.tasksOfService(service.id), rollout, isHeld, rollsBack };
}

/** The wait for a lost node or replica says nothing about the new version. */
export function awaitsReturn({ cause }: SpecRollout): boolean {
  return cause === "node-down" || cause === "majority";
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
