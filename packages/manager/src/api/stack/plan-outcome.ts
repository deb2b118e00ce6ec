/** What a deployment tells the leader about its release, and what follows an earlier failure. */

import { isComposeJob } from "@skein/common/compose/jobs";
import type { StackService } from "@skein/common/compose/service";
import { hasFeature } from "@skein/common/model/features";
import type { Service } from "@skein/common/model/service";
import { isGoodRevision, STACK_LABEL } from "@skein/common/model/stack";
import { omitUndefined } from "@skein/common/omit-undefined";
import { findSpecBefore, isEditedByHand } from "../../leader/deployments/changes.ts";
import { getSlotsRollout } from "../../leader/orchestrator/rollout-spec.ts";
import { supersedeLastRevision } from "../../store/apply/stacks.ts";
import type { CommandOf } from "../../store/command.ts";
import { listWrittenSpecs } from "../../store/command-version.ts";
import type { ClusterView } from "../../store/view.ts";
import { isGuardedRelease } from "./plan-trial.ts";
import { findStack, type StackPlanPart, type StackRequest } from "./types.ts";

/** The names of the services whose failure returns the stack. */
export function listReturningServices(
  view: ClusterView,
  { name, revision, forbidsReturn }: StackRequest,
  services: readonly StackService[],
): readonly string[] {
  const hasWorked = findStack(view, name)?.revisions.some(
    (row) => isGoodRevision(row) && row.outcome !== "superseded",
  );
  const isGuarded = services.some((service) => isGuardedRelease(view, service));
  if (revision !== undefined || forbidsReturn || !hasWorked || !isGuarded) return [];

  const returning = services.filter(
    ({ deploy }) => (deploy.update?.["FailureAction"] ?? "rollback") === "rollback",
  );
  // Jobs have no update settings, so they follow the other services.
  return returning.every(isComposeJob) ? [] : returning.map(({ key }) => `${name}_${key}`);
}

/** The release also takes over the changes of an earlier one that has not succeeded. */
export function planReleaseChanges(
  view: ClusterView,
  request: StackRequest,
  { changes, steps }: StackPlanPart,
  returning: readonly string[],
): Pick<CommandOf<"write-stack">, "changes"> {
  if (!hasFeature(view.cluster, "releaseOutcomes")) return {};
  const stack = findStack(view, request.name);
  const { changes: earlier = [], index = 0 } = stack?.release ?? {};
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
    const change = { name, returns: returning.includes(name), ...omitUndefined({ spec }) };
    if (previous === undefined || isLastGood) return change;

    const wasOnlyHeld = found?.held !== undefined && !previous.isInherited;
    if (wasOnlyHeld || (found && isEditedByHand(found, previous, index))) return change;
    const before = found ? findSpecBefore(found, previous) : previous.before;
    return { ...change, index: previous.index, ...omitUndefined({ before }) };
  });
  return { changes: planned };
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
