/** What a round's attempts and their results mean for the checks. */
import { must } from "@skein/common/assert";
import { isTrialOpen } from "@skein/common/model/trial";
import type { Action } from "./rounds.ts";
import type { Attempt } from "./shop-operator.ts";
import { readRevisionVersion } from "./shop-versions.ts";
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

/** The version in the file that the attempt has written. */
export function readWrittenVersion({ command }: Attempt): number {
  const revision = command?.kind === "write-stack" ? command.revision : undefined;
  return readRevisionVersion(must(revision, "a revision"));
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

/** True if no working site was there to compare with. A running deployment passes its own on. */
export function lacksBaseline(attempt: Attempt): boolean {
  const isInherited = attempt.revision?.outcome === "deploying";
  return writesStack(attempt) && attempt.isSiteDown && !isInherited;
}
