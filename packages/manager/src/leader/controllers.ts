/**
 * The leader's controllers, in the order in which they run. Their names appear in logs and metrics.
 * Each is level-triggered and may run at any time and in any order. A decision made from a stale
 * view is skipped when it is applied.
 */

import type { ControllerFunction } from "../store/decision.ts";
import { isSessionChange } from "../store/session-change.ts";
import type { RowChange } from "../store/view.ts";
import { superviseDeployments } from "./deployments/phases.ts";
import { allocateAddresses } from "./orchestrator/allocator.ts";
import { runScheduledJobs } from "./orchestrator/cron.ts";
import { releaseHeldChanges } from "./orchestrator/dependencies.ts";
import { enforceConstraints } from "./orchestrator/enforce.ts";
import { reconcileFallbackTasks } from "./orchestrator/fallback.ts";
import { reconcileGlobal } from "./orchestrator/global.ts";
import { reconcileJobs } from "./orchestrator/job.ts";
import { removeOneOffJobs } from "./orchestrator/one-off.ts";
import { promoteHeldTasks } from "./orchestrator/promote.ts";
import { reapTasks } from "./orchestrator/reaper.ts";
import { reconcileReplicated } from "./orchestrator/replicated.ts";
import { restartTasks } from "./orchestrator/restart.ts";
import { retireReplacedTasks } from "./orchestrator/retire.ts";
import { finishRootRotation } from "./orchestrator/rotate-root.ts";
import { replaceRestoredNodes } from "./orchestrator/successors.ts";
import { superviseUpdates } from "./orchestrator/update.ts";
import { scheduleTasks } from "./scheduler/schedule.ts";
import { claimVolumes } from "./volumes/claim-volumes.ts";
import { reconcileVolumeSets } from "./volumes/sets/controller.ts";

export interface Controller {
  readonly name: string;
  readonly decide: ControllerFunction;
}

export const controllers: readonly Controller[] = [
  { name: "volumes", decide: claimVolumes },
  { name: "volume-sets", decide: reconcileVolumeSets },
  { name: "stacks", decide: superviseDeployments },
  { name: "release", decide: releaseHeldChanges },
  { name: "replicated", decide: reconcileReplicated },
  { name: "global", decide: reconcileGlobal },
  { name: "jobs", decide: reconcileJobs },
  { name: "cron", decide: runScheduledJobs },
  { name: "one-off", decide: removeOneOffJobs },
  { name: "fallback", decide: reconcileFallbackTasks },
  { name: "restart", decide: restartTasks },
  { name: "update", decide: superviseUpdates },
  { name: "promote", decide: promoteHeldTasks },
  { name: "retire", decide: retireReplacedTasks },
  { name: "enforce", decide: enforceConstraints },
  { name: "reaper", decide: reapTasks },
  { name: "allocator", decide: allocateAddresses },
  { name: "scheduler", decide: scheduleTasks },
  { name: "successors", decide: replaceRestoredNodes },
  { name: "rotate-root", decide: finishRootRotation },
];

/** Controllers read sessions only after a cold start. */
export function affectsControllers(changes: readonly RowChange[], isColdStart: boolean): boolean {
  return isColdStart || !changes.every(isSessionChange);
}
