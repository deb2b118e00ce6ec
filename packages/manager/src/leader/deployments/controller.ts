/**
 * Decides whether a stack's release has succeeded or failed. Only the services that the release
 * changed count, so a database that is down fails no release by itself.
 *
 * Invariants:
 *   L1. A release that makes no progress ends.
 *   L2. The stack returns in the entry that records the failure, and so at most once.
 *   L3. A failed release that was left in place succeeds if all its changes complete later.
 */
import type { SpecRollout } from "@skein/common/api/rollout";
import type { Service } from "@skein/common/model/service";
import type { Deployment, DeploymentChange, Stack } from "@skein/common/model/stack";
import { SHORT_TEXT_MAX } from "@skein/common/schema";
import { storeTime } from "@skein/common/time";
import { RELEASE_BLOCKED_MS_MAX } from "../../limits.ts";
import type { ControllerContext, ControllerDecision } from "../../store/decision.ts";
import { getRollout } from "../orchestrator/rollout.ts";
import { getSlotsRollout } from "../orchestrator/rollout-spec.ts";
import { isServingOrBusy } from "../orchestrator/slot-state.ts";
import { isRollback } from "../orchestrator/update-config.ts";
import { findChangedService, isSameVersion } from "./changes.ts";
import { planReturn } from "./plan-return.ts";

/** Replaces RELEASE_BLOCKED_MS_MAX where only another file helps. */
const MISCONFIGURED_MS_MAX = 10_000;

interface Progress {
  readonly change: DeploymentChange;
  readonly service: Service;
  readonly rollout: SpecRollout;
  /** Its failure would return the stack. */
  readonly returns: boolean;
}

export function superviseReleases(context: ControllerContext): ControllerDecision {
  const decisions = context.view.stacks.list().map((stack) => superviseRelease(context, stack));
  const times = decisions.flatMap(({ again }) => again ?? []);
  return { ...waitUntil(context, times), commands: decisions.flatMap(({ commands }) => commands) };
}

function superviseRelease(context: ControllerContext, stack: Stack): ControllerDecision {
  const { view, now } = context;
  const { release } = stack;
  const { outcome } = stack.revisions.at(-1) ?? {};
  if (release === undefined || outcome === "returned") return { commands: [] };

  const all = release.changes.flatMap((change) => readProgress(context, stack, change) ?? []);
  const open = all.filter(({ rollout }) => rollout.state !== "complete");
  const end = { kind: "end-release", stackId: stack.id, version: stack.version } as const;
  if (open.length === 0) {
    const isProven =
      outcome === "deploying" ||
      (all.length === release.changes.filter(({ spec }) => spec).length &&
        all.every(({ change, service }) => isSameVersion(change.spec, service.spec))); // L3
    return { commands: isProven ? [{ ...end, steps: [] }] : [] };
  }

  const deadlines = open.map((row) => getDeadline(context, release, row, all));
  const failed = open.filter((_, at) => (deadlines[at] ?? 0) <= now);
  // A service that is to pause must not take the return from one that may still fail.
  const isUndecided = open.some((row) => row.returns && row.rollout.state === "progressing");
  const cause = failed.find(({ returns }) => returns) ?? (isUndecided ? undefined : failed[0]);
  if (cause === undefined || outcome === "failed") {
    const slots = open.map(({ service }) => getSlotsRollout(view, service));
    const times = slots.flatMap(({ steadyAt = 0, until = 0 }) => [steadyAt, until + 1]);
    return waitUntil(context, [...deadlines, ...times]);
  }

  const { taskId, cause: code } = cause.rollout;
  // The rollout's text says that the update is paused, which a return ends.
  const own = code === "update-paused" && cause.service.updateStatus?.reason;
  const reason = own ? `its new version failed: ${own}` : (cause.rollout.reason ?? "");
  const failure = {
    service: cause.change.name,
    reason: reason.slice(0, SHORT_TEXT_MAX),
    ...(taskId && { taskId }),
  };
  const result = cause.returns ? planReturn(context, stack, failure) : { steps: [] };
  return { commands: [{ ...end, failure, ...result }] };
}

function readProgress(
  { view, now }: ControllerContext,
  stack: Stack,
  change: DeploymentChange,
): Progress | undefined {
  const service = findChangedService(view, stack, change);
  if (service === undefined || change.spec === undefined) return undefined;

  const rollout = getRollout(view, service, now);
  // A lost node says nothing about the new version.
  const returns = change.returns && rollout.cause !== "node-down";
  const progress = { change, service, rollout, returns };
  if (!isRollback(service) || service.held !== undefined) return progress;

  const isEarlier = service.specIndex <= (stack.release?.index ?? 0);
  if (isEarlier) return { ...progress, rollout: rollout.current ?? rollout };
  if (rollout.state === "failed") return progress;
  const reason = "it was rolled back by hand";
  return { ...progress, rollout: { ...rollout, state: "failed", reason }, returns: false };
}

/** The store time from which the service fails its release, unless something changes (L1). */
function getDeadline(
  { view }: ControllerContext,
  { startedAt }: Deployment,
  { rollout, service }: Progress,
  all: readonly Progress[],
): number {
  const { state, cause, taskId, ready } = rollout;
  if (state === "failed") return 0;
  if (state === "progressing") return Number.POSITIVE_INFINITY;

  if (cause === "wrong-address" || (cause === "limits-unsupported" && ready === 0)) {
    const task = view.tasksOfService(service.id).find(({ id }) => id === taskId);
    return Math.max(startedAt, task?.stateSince ?? 0) + MISCONFIGURED_MS_MAX;
  }

  // Another service of the release may be what this one waits for, and explains more.
  const isWaiting = (row: SpecRollout) => row.cause === "held" || row.cause === "dependency";
  const isBehind = all.some((row) => row.rollout.state !== "complete" && !isWaiting(row.rollout));
  if (isWaiting(rollout) && isBehind) return Number.POSITIVE_INFINITY;

  // A replacement that does not serve is no progress, or a slow crash loop would never end.
  const progressedAt = all
    .flatMap((row) => view.tasksOfService(row.service.id))
    .filter(
      (task) => task.generation === 1 || task.status.state === "complete" || isServingOrBusy(task),
    )
    .reduce((latest, { stateSince }) => Math.max(latest, stateSince), startedAt);
  return progressedAt + RELEASE_BLOCKED_MS_MAX;
}

function waitUntil({ now }: ControllerContext, times: readonly number[]): ControllerDecision {
  const again = Math.min(...times.filter((time) => time > now));
  return Number.isFinite(again) ? { commands: [], again: storeTime(again) } : { commands: [] };
}
