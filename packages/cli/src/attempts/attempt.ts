/**
 * An attempt is one command's try to change a stack or a service. A script may roll back after any
 * error. If the attempt changed nothing, that would undo the change before it, which may be good.
 * This file decides from a machine's records whether a rollback would do that.
 */
import type { Decoded } from "@skein/common/schema";
import * as v from "valibot";

/** How long a record counts. A script's rollback comes within minutes. */
export const ATTEMPT_AGE_MS_MAX = 60 * 60 * 1000;

export const attemptSchema = v.object({
  kind: v.picklist(["stack", "service"]),
  /** Absent if the command has not learned it, as after a syntax error in the Compose file. */
  name: v.optional(v.string()),
  /** Absent if the command has not reached the cluster. */
  clusterId: v.optional(v.string()),
  /**
   * `unaccepted` is the first result, so it is also that of a command that was killed. `unchanged`
   * is a success that found nothing to change. `undone` is an update that the cluster rolled back.
   */
  result: v.picklist(["unaccepted", "changed", "unchanged", "undone"]),
  /** When the result was written, by this machine's clock. */
  at: v.number(),
});
export type Attempt = Decoded<typeof attemptSchema>;

/** What a rollback would change. */
export interface RollbackSubject {
  readonly clusterId: string | undefined;
  /** The stack, or the service's stack. */
  readonly stack: string | undefined;
  /** The service's name and ID. Empty for the rollback of a stack. */
  readonly serviceNames: readonly string[];
}

/** The clock may have been set back since, so a record from the future counts too. */
export function isAttemptRecent(at: number, now: number): boolean {
  return Math.abs(now - at) < ATTEMPT_AGE_MS_MAX;
}

/** Returns the attempt that changed nothing, if a rollback without `--to` would follow one. */
export function findFruitlessAttempt(
  attempts: readonly Attempt[],
  subject: RollbackSubject,
  now: number,
): Attempt | undefined {
  const recent = attempts.filter(({ at }) => isAttemptRecent(at, now));
  const changes = recent.filter((attempt) => isChangeOf(attempt, subject, now));
  const changedAt = Math.max(...changes.map(({ at }) => at));
  const last = recent
    .filter((attempt) => attempt.result !== "changed" && mayConcern(attempt, subject))
    .toSorted((a, b) => a.at - b.at)
    .at(-1);

  if (last === undefined) return undefined;
  // The rollback undoes a change that came afterwards.
  if (changedAt > last.at) return undefined;
  // A job that runs again finds its own change in place, and may still take that back.
  if (last.result === "unchanged" && changes.length > 0) return undefined;
  return last;
}

/** A change permits a rollback, so it must be certain. One from the future has no known order. */
function isChangeOf(attempt: Attempt, subject: RollbackSubject, now: number): boolean {
  const { result, name, clusterId, at } = attempt;
  if (result !== "changed" || at > now || clusterId !== subject.clusterId) return false;
  return name !== undefined && listNames(attempt, subject).includes(name);
}

/** An unknown cluster may be any cluster, and an unknown name any name. */
function mayConcern(attempt: Attempt, subject: RollbackSubject): boolean {
  const { name, clusterId } = attempt;
  const areKnown = clusterId !== undefined && subject.clusterId !== undefined;
  if (areKnown && clusterId !== subject.clusterId) return false;

  const names = listNames(attempt, subject);
  return name === undefined ? names.length > 0 : names.includes(name);
}

function listNames({ kind }: Attempt, { stack, serviceNames }: RollbackSubject): readonly string[] {
  if (kind === "service") return serviceNames;
  return stack === undefined ? [] : [stack];
}
