/**
 * Plans the return of a failed release: the steps that undo its changes, and what must stay.
 *
 * Invariants:
 *   L4. A return undoes only the release's changes, and none that a user made by hand.
 *   L5. A return runs no job, stops none that has started, and removes nothing but services.
 */
import { serviceId, taskId } from "@skein/common/ids";
import type { Service, ServiceSpec } from "@skein/common/model/service";
import { getJobSchedule, isJob } from "@skein/common/model/service-mode";
import type { DeploymentChange, DeploymentFailure, Stack } from "@skein/common/model/stack";
import { SHORT_TEXT_MAX } from "@skein/common/schema";
import type { CommandOf } from "../../store/command.ts";
import { isDeepEqual } from "../../store/compare.ts";
import type { ControllerContext } from "../../store/decision.ts";
import { SERVICE_HISTORY_MAX } from "../../store/limits.ts";
import {
  findChangedService,
  findSpecBefore,
  isEditedByHand,
  isSameVersion,
  sharesPortOrVolume,
} from "./changes.ts";
import { explainUnsafeSpec, explainWrittenData } from "./obstacles.ts";

type End = CommandOf<"end-release">;
type Step = End["steps"][number];

interface ReturnContext extends ControllerContext {
  readonly stack: Stack;
  readonly failure: DeploymentFailure;
}

interface Undo {
  readonly action: NonNullable<DeploymentFailure["undo"]>[number]["action"];
  readonly reason?: string;
  readonly steps: readonly Step[];
}

export function planReturn(
  controller: ControllerContext,
  stack: Stack,
  failure: DeploymentFailure,
): Pick<End, "failure" | "steps"> {
  const context = { ...controller, stack, failure };
  // In reverse order, a port that moved between services is free when it moves back.
  const plans = (stack.release?.changes ?? []).toReversed().map((change) => {
    const service = findChangedService(context.view, stack, change);
    const { steps, ...result } = service
      ? undoWrite(context, change, service)
      : undoRemoval(context, change);
    const discard = service?.held ? [buildHoldStep(service)] : [];
    return { steps: [...discard, ...steps], row: { service: change.name, ...result } };
  });

  return {
    failure: { ...failure, undo: plans.map(({ row }) => row).toReversed() },
    steps: plans.flatMap(({ steps }) => steps),
  };
}

export function buildHoldStep({ id, version }: Service): CommandOf<"hold-service"> {
  return { kind: "hold-service", serviceId: id, version };
}

function undoWrite(context: ReturnContext, change: DeploymentChange, service: Service): Undo {
  const { view, stack, failure } = context;
  const before = findSpecBefore(service, change);

  const isStillHeld = service.held !== undefined && !change.isInherited;
  if (isStillHeld || isDeepEqual(before, service.spec)) return { action: "returned", steps: [] };
  if (isEditedByHand(service, change, stack.release?.index ?? 0)) {
    if (isSameVersion(before, service.spec)) return { action: "returned", steps: [] };
    return stay("it was updated by hand during the release");
  }

  if (runsOnce(service.spec)) {
    const removal = { ...buildHoldStep(service), change: { dependsOn: "", isStarted: false } };
    const restore = { ...buildUpdateStep(service, before ?? service.spec), run: false };
    const hasRun = view
      .tasksOfService(service.id)
      .some(({ taskIndex, nodeId }) => taskIndex >= change.index && nodeId !== undefined);
    const idle = before ? "returned" : "removed";
    return { action: hasRun ? "ran" : idle, steps: before ? [restore] : [removal, restore] };
  }

  const obstacle = findObstacle(context, change, service) ?? findDependent(context, change);
  if (obstacle !== undefined) return stay(obstacle, planPause(service, failure));
  if (before === undefined) {
    return { action: "removed", steps: [{ kind: "remove-service", serviceId: service.id }] };
  }

  const { reason = failure.reason } = service.updateStatus ?? {};
  const failedTask = failure.service === change.name && failure.taskId;
  const undoes = failedTask ? { failedTask: taskId(failedTask), reason } : {};
  const step = buildUpdateStep(service, before);
  return { action: "returned", steps: [service.job ? step : { ...step, undoes }] };
}

/** A service that the release added is compared with the one that it replaced, if any. */
function findObstacle(
  { view, stack }: ReturnContext,
  change: DeploymentChange,
  service: Service,
): string | undefined {
  if (!change.returns && service.updateStatus?.state === "paused") {
    return "its failure_action is pause";
  }
  const before =
    findSpecBefore(service, change) ??
    stack.release?.changes.find((other) => isReplacedBy(other, change))?.before;
  return (
    explainWrittenData(view, service, change.index) ??
    (before && explainUnsafeSpec(view, stack, service.spec, before))
  );
}

/** A new version that stays may need the services that came with it. */
function findDependent(context: ReturnContext, change: DeploymentChange): string | undefined {
  const { stack, failure } = context;
  if (change.before !== undefined || change.name === failure.service) return undefined;
  const kept = stack.release?.changes.find((other) => other.before && isStaying(context, other));
  return kept && `the new version of ${kept.name} may need it`;
}

function isStaying(context: ReturnContext, change: DeploymentChange): boolean {
  const service = findChangedService(context.view, context.stack, change);
  return service !== undefined && undoWrite(context, change, service).action === "stayed";
}

function undoRemoval(context: ReturnContext, change: DeploymentChange): Undo {
  const { view, stack, newId } = context;
  const { before } = change;
  if (before === undefined) return { action: "removed", steps: [] };
  if (change.spec !== undefined) return stay("it was removed by hand during the release");

  const kept = stack.release?.changes.find(
    (other) => isReplacedBy(change, other) && isStaying(context, other),
  );
  const obstacle = kept
    ? `${kept.name} has its port or volume`
    : explainUnsafeSpec(view, stack, undefined, before);
  if (obstacle !== undefined) return stay(`it was removed, and ${obstacle}`);

  const step = { kind: "create-service", serviceId: serviceId(newId()), spec: before } as const;
  return { action: "returned", steps: [runsOnce(before) ? { ...step, run: false } : step] };
}

function isReplacedBy({ spec, before }: DeploymentChange, next: DeploymentChange): boolean {
  return Boolean(!spec && before && next.spec && sharesPortOrVolume(before, next.spec));
}

function runsOnce({ mode }: ServiceSpec): boolean {
  return isJob(mode) && getJobSchedule(mode) === undefined;
}

function stay(reason: string, steps: readonly Step[] = []): Undo {
  return { action: "stayed", reason: reason.slice(0, SHORT_TEXT_MAX), steps };
}

function planPause(
  { id, specIndex, updateStatus }: Service,
  failure: DeploymentFailure,
): readonly Step[] {
  if (updateStatus?.state !== "updating") return [];
  const message = `update paused because ${failure.service} failed`;
  const status = { ...updateStatus, state: "paused", message } as const;
  return [{ kind: "set-update-status", serviceId: id, specIndex, status, rollback: false }];
}

function buildUpdateStep({ id, version }: Service, spec: ServiceSpec): CommandOf<"update-service"> {
  const historyMax = SERVICE_HISTORY_MAX;
  return { kind: "update-service", serviceId: id, version, spec, rollback: false, historyMax };
}
