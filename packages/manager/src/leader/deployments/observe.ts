/** Reads from the rows how far each service of a stack's deployment has come. Decides nothing. */
import type { SpecRollout } from "@skein/common/api/rollout";
import type { Service, ServiceSpec } from "@skein/common/model/service";
import { isJob } from "@skein/common/model/service-mode";
import type { Deployment, DeploymentChange, Stack } from "@skein/common/model/stack";
import type { Task } from "@skein/common/model/task";
import type { ControllerContext } from "../../store/decision.ts";
import { getRollout } from "../orchestrator/rollout.ts";
import { isRollback } from "../orchestrator/update-config.ts";
import { findChangedService, findSpecBefore, isEditedByHand, isStoppedOnTrial } from "./changes.ts";
import { startsRollback } from "./stored.ts";

export type ObserverContext = Pick<ControllerContext, "view" | "now" | "leaderSince">;

/** A service that the deployment adds, changes or removes. */
export interface ServiceProgress {
  readonly change: DeploymentChange;
  readonly service: Service;
  /** The spec that a rollback gives it. Undefined if it is new. */
  readonly before: ServiceSpec | undefined;
  readonly tasks: readonly Task[];
  readonly rollout: SpecRollout;
  /** The change waits, as for a migration, so the service runs an earlier version. */
  readonly isHeld: boolean;
  /** It is still on its way to the new version, which neither a user nor a rollback gave up. */
  readonly isAdvancing: boolean;
  /** Its failure would start an automatic rollback. */
  readonly rollsBack: boolean;
  /** Its deployment is superseded, and the next one relies on its version. */
  readonly isNeededByNext?: boolean;
}

/** A user has taken a service out of the deployment, which therefore cannot succeed. */
interface Withdrawal {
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

export type Supervision = DeploymentState & ControllerContext;

/** Undefined if the stack's last deployment has succeeded. */
export function observeDeployment(
  context: ObserverContext,
  stack: Stack,
): DeploymentState | undefined {
  const { release: deployment } = stack;
  if (deployment === undefined) return undefined;

  const all: ServiceProgress[] = [];
  const withdrawals: Withdrawal[] = [];
  for (const stored of deployment.changes) {
    const service = findChangedService(context.view, stack, stored);
    const isFinishing = deployment.rollback?.finishing.includes(stored.name);
    // A service whose removal was discarded may still have a superseded version to finish.
    const change = isFinishing && service ? { spec: service.spec, ...stored } : stored;
    const isOpen = change.spec !== undefined && isFinishing !== false;
    const reason = isOpen ? explainWithdrawal(deployment, change, service) : undefined;
    if (reason !== undefined) withdrawals.push({ change, reason });

    const isAdvancing = isOpen && reason === undefined;
    if (service) all.push(readProgress(context, deployment, { change, service, isAdvancing }));
  }

  const services = all.filter(({ change }) => change.spec);
  const leaving = all.filter(({ change }) => !change.spec);
  return { ...context, stack, deployment, services, leaving, withdrawals };
}

function explainWithdrawal(
  { index }: Deployment,
  change: DeploymentChange,
  service: Service | undefined,
): string | undefined {
  if (service === undefined) {
    const isServer = change.spec && !isJob(change.spec.mode);
    return isServer && startsRollback(change) ? "it was removed by hand" : undefined;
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
  return {
    ...row,
    before: findSpecBefore(service, change),
    tasks: view.tasksOfService(service.id),
    rollout: isAdvancing && !wasRolledBackEarlier ? requested : (requested.current ?? requested),
    isHeld,
    rollsBack: wouldRollBack(change, requested),
  };
}

/** The wait for a lost node or replica says nothing about the new version. */
export function wouldRollBack(change: DeploymentChange, { cause }: SpecRollout): boolean {
  return startsRollback(change) && cause !== "node-down" && cause !== "majority";
}

export function isUnfinished({ isAdvancing, rollout }: ServiceProgress): boolean {
  return isAdvancing && rollout.state !== "complete";
}

/** True if the change is held, and no earlier deployment's version is in force instead. */
export function isOnlyHeld({ isHeld, change }: ServiceProgress): boolean {
  return isHeld && !change.isInherited;
}
