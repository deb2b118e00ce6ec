/** What a deployment tells the leader that supervises it, and what follows an earlier failure. */

import type { Service } from "@skein/common/model/service";
import {
  type DeploymentChange,
  findLastFailure,
  isGoodRevision,
  isSupervised,
  listOpenChanges,
  STACK_LABEL,
  type Stack,
} from "@skein/common/model/stack";
import { omitUndefined } from "@skein/common/omit-undefined";
import { isComposeJob } from "@skein/compose/jobs";
import type { StackService } from "@skein/compose/service";
import { listOldPorts } from "../../leader/deployments/backends.ts";
import { findSpecBefore, isEditedByHand, isPublished } from "../../leader/deployments/changes.ts";
import { keptFailing } from "../../leader/deployments/outages.ts";
import { getSlotsRollout } from "../../leader/orchestrator/rollout-spec.ts";
import { listActiveServices } from "../../leader/orchestrator/slot-state.ts";
import { supersedeLastRevision } from "../../store/apply/stacks.ts";
import type { CommandOf } from "../../store/command.ts";
import { listWrittenSpecs } from "../../store/command-version.ts";
import type { ClusterView } from "../../store/view.ts";
import { getSiteTrialMs, isGuardedDeployment } from "./plan-trial.ts";
import { belongsToStack, findStack, type StackPlanPart, type StackRequest } from "./types.ts";

/** True if the deployment replaces a version that has worked, and is judged against it. */
function isJudged(
  view: ClusterView,
  { name, revision }: StackRequest,
  services: readonly StackService[],
): boolean {
  const hasWorked = findStack(view, name)?.revisions.some(
    (row) => isGoodRevision(row) && row.outcome !== "superseded",
  );
  const isGuarded = services.some((service) => isGuardedDeployment(view, service));
  return revision === undefined && hasWorked === true && isGuarded;
}

/** The names of the services whose failure starts an automatic rollback. */
export function listRollbackTriggers(
  view: ClusterView,
  request: StackRequest,
  services: readonly StackService[],
): readonly string[] {
  if (!isJudged(view, request, services)) return [];

  const triggers = services.filter(
    ({ deploy }) => (deploy.update?.["FailureAction"] ?? "rollback") === "rollback",
  );
  // Jobs have no update settings, so they follow the other services.
  return triggers.every(isComposeJob) ? [] : triggers.map(({ key }) => `${request.name}_${key}`);
}

/** The site is watched if the stack publishes a port, and the deployment changes a service. */
export function planBaseline(
  view: ClusterView,
  request: StackRequest,
  services: readonly StackService[],
  changes: CommandOf<"write-stack">["changes"] = [],
): Pick<CommandOf<"write-stack">, "baseline"> {
  const hasSite = listActiveServices(view).some(
    (service) => belongsToStack(request.name, service.spec.labels) && isPublished(service),
  );
  const isWatched = hasSite && changes.length > 0 && isJudged(view, request, services);
  if (!isWatched) return {};

  const changed = services.filter(({ key }) =>
    changes.some(({ name }) => name === `${request.name}_${key}`),
  );
  // The site of a deployment that is on trial or going back is no measure for the next.
  const stack = findStack(view, request.name);
  const inherited = stack && isSupervised(stack) ? stack.release?.baseline : undefined;
  const entries = inherited?.entries ?? request.siteEntries ?? [];
  const names = changes.map(({ name }) => name);
  const backends = listOldPorts(view, names, inherited?.backends);
  return { baseline: { trialMs: getSiteTrialMs(changed), entries, backends } };
}

/** The deployment also takes over the changes of an earlier one that has not succeeded. */
export function planDeploymentChanges(
  view: ClusterView,
  request: StackRequest,
  { changes, steps }: StackPlanPart,
  triggers: readonly string[],
): Pick<CommandOf<"write-stack">, "changes"> {
  const stack = findStack(view, request.name);
  const earlier = stack ? listUnprovenChanges(view, stack) : [];
  const { index = 0 } = stack?.release ?? {};
  const last = stack && supersedeLastRevision(view, stack).at(-1);
  const isLastGood = last?.outcome === "superseded" && isGoodRevision(last);
  const written = new Set(steps.flatMap(listWrittenSpecs).map(({ name }) => name));

  const gone = earlier.filter(({ name }) => !changes.some((row) => row.name === name));
  // As in the steps, removals come first.
  const ordered = [
    ...gone.filter(({ spec }) => !spec).map(({ name }) => ({ name, action: "remove" })),
    ...changes.filter(({ action }) => action === "remove"),
    ...changes.filter(({ action }) => action !== "remove"),
  ];
  const planned = ordered.flatMap(({ name, action }) => {
    const found = view.serviceByName(name);
    const previous = earlier.find((row) => row.name === name);
    if (action === "keep" && previous === undefined && found?.held === undefined) return [];

    const kept = (action === "keep" && found?.held?.spec) || found?.spec;
    const spec = action === "remove" || written.has(name) ? undefined : kept;
    const change = { name, returns: triggers.includes(name), ...omitUndefined({ spec }) };
    const fresh = { ...change, ...markFailing(view, found) };
    if (previous === undefined || isLastGood) return fresh;

    const wasOnlyHeld = found?.held && previous.before && !previous.isInherited;
    if (wasOnlyHeld || (found && isEditedByHand(found, previous, index))) return fresh;
    const before = found ? findSpecBefore(found, previous) : previous.before;
    const { wasFailing, isUntried } = previous;
    // A service that is to be removed runs the earlier deployment's version until then.
    const returns = action === "remove" ? previous.returns && triggers.length > 0 : change.returns;
    return {
      ...change,
      returns,
      index: previous.index,
      ...omitUndefined({ before, wasFailing, isUntried }),
    };
  });
  return { changes: planned };
}

/** A version that an automatic rollback kept, and that works, is the one to go back to. */
function listUnprovenChanges(view: ClusterView, stack: Stack): readonly DeploymentChange[] {
  const { undo = [] } = findLastFailure(stack.revisions) ?? {};
  return listOpenChanges(stack).filter(({ name }) => {
    const service = view.serviceByName(name);
    const isKept = undo.some((row) => row.service === name && row.isKept);
    return !isKept || (service !== undefined && findRetry(view, service) !== undefined);
  });
}

function markFailing(
  view: ClusterView,
  service: Service | undefined,
): Pick<DeploymentChange, "wasFailing"> {
  const isFailing = service !== undefined && keptFailing(view, service, view.time);
  return isFailing ? { wasFailing: true } : {};
}

/** Deploying the same file again retries a failed rollout. A task that gave up must be replaced. */
export function findRetry(view: ClusterView, service: Service): "resume" | "replace" | undefined {
  const { state, cause } = getSlotsRollout(view, service).rollout;
  if (state !== "failed") return undefined;
  if (cause === "update-paused" || cause === "rollback-paused") return "resume";

  const { name, labels } = service.spec;
  const { changes = [] } = findStack(view, labels[STACK_LABEL] ?? "")?.release ?? {};
  if (!changes.some((change) => change.name === name)) return undefined;
  return cause === "task-ended" && service.job === undefined ? "replace" : "resume";
}
