/** What a round's attempts and their results mean for the checks. */
import type { Service } from "@skein/common/model/service";
import { findLastFailure } from "@skein/common/model/stack";
import { isTrialOpen } from "@skein/common/model/trial";
import type { ClusterView } from "@skein/manager/store/view";
import type { Action } from "./rounds.ts";
import type { Attempt } from "./shop-operator.ts";
import { readVersion } from "./shop-versions.ts";
import type { Role } from "./sim-shop.ts";

export function hasAction(attempts: readonly Attempt[], ...kinds: Action["kind"][]): boolean {
  return attempts.some(({ action }) => kinds.includes(action.kind));
}

export function isAbout({ action }: Attempt, role: Role): boolean {
  return "role" in action && action.role === role;
}

export function writesStack({ command }: Attempt): boolean {
  return command?.kind === "write-stack";
}

/** True if the action takes its service out of a running deployment. */
export function isLeaving({ action, command }: Attempt): boolean {
  if (command === undefined) return false;
  if (action.kind === "scale") return action.replicas === 0;
  // After a restart on trial, the previous spec has the new version too.
  if (action.kind === "service rollback")
    return command.kind === "update-service" && command.rollback;
  return action.kind === "remove" || action.kind === "overwrite";
}

/** True if the service had a deployment's version on trial. */
export function isDuringTrial({ service, revision }: Attempt): boolean {
  return revision?.outcome === "deploying" && isTrialOpen(service?.trial) && !service.held;
}

/** A kept service that depends on the failed one pauses, and its old tasks get the traffic. */
export function isKeptPaused(view: ClusterView, { spec, updateStatus }: Service): boolean {
  const { undo = [] } = findLastFailure(view.stacks.list()[0]?.revisions ?? []) ?? {};
  const isKept = undo.some((row) => row.service === spec.name && row.isKept);
  return isKept && updateStatus?.state === "paused";
}

/** True if no working site was there to compare with. A running deployment passes its own on. */
export function lacksBaseline(attempt: Attempt): boolean {
  const isInherited = attempt.revision?.outcome === "deploying";
  return writesStack(attempt) && attempt.isSiteDown && !isInherited;
}

/** True if the operator's own command may have put this faulty version in force, or left it so. */
export function isChosen(attempts: readonly Attempt[], role: Role, version: number): boolean {
  return attempts.some((attempt) => {
    const { action, command } = attempt;
    if (!isAbout(attempt, role) || command?.kind !== "update-service") return false;
    if (action.kind === "scale") return action.replicas === 0;
    return command.rollback && readVersion(command.spec.task) === version;
  });
}
