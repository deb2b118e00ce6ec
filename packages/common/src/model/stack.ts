/**
 * A stack is a set of services, networks and configs that are deployed, changed and rolled back
 * together. Each revision is stored whole, so a rollback does not need the user's files.
 */
import * as v from "valibot";
import type { StackId } from "../ids.ts";
import { count, type Decoded, flag, id, shortText, text } from "../schema.ts";
import { serviceSpecSchema } from "./service.ts";

/** Docker's CLI and ours put this label on the objects of a stack. */
export const STACK_LABEL = "com.docker.stack.namespace";

/** Returns why `name` cannot be the name of a stack. */
export function validateStackName(name: string): string | undefined {
  if (/^[a-z0-9][a-z0-9_-]{0,40}$/.test(name)) return undefined;
  return "the name must be 1 to 41 lower-case letters, digits, - and _";
}

/** A config or secret that was made for a revision; it stays while a kept revision uses it. */
export const stackFileSchema = v.object({
  kind: v.picklist(["configs", "secrets"]),
  /** The key in the Compose file. */
  key: shortText,
  id: shortText,
  name: shortText,
});
export type StackFileRow = Decoded<typeof stackFileSchema>;

export const releaseFailureSchema = v.object({
  service: shortText,
  reason: shortText,
  taskId: v.exactOptional(shortText),
  /** What the automatic return did with each change. Absent if the release had no return. */
  undo: v.exactOptional(
    v.array(
      v.object({
        service: shortText,
        /** `ran`: a job went back, but not what it did. */
        action: v.picklist(["returned", "removed", "ran", "stayed"]),
        reason: v.exactOptional(shortText),
      }),
    ),
  ),
});
export type ReleaseFailure = Decoded<typeof releaseFailureSchema>;

/** What a release does to one service. */
export const releaseChangeSchema = v.object({
  name: shortText,
  /** A failure of this service returns the stack. */
  returns: flag,
  /** Absent if the release removes the service. */
  spec: v.exactOptional(serviceSpecSchema),
  /** Absent if the release adds the service. */
  before: v.exactOptional(serviceSpecSchema),
  /** Raft index of the deployment that replaced `before`. */
  index: count,
  /** That was an earlier deployment, which did not succeed. */
  isInherited: flag,
});
export type ReleaseChange = Decoded<typeof releaseChangeSchema>;

const stackReleaseSchema = v.object({
  /** Raft index and store time of the deployment. */
  index: count,
  startedAt: count,
  changes: v.array(releaseChangeSchema),
});
export type StackRelease = Decoded<typeof stackReleaseSchema>;

export const stackRevisionSchema = v.object({
  /** From 1, one higher at each deployment that changed something. */
  number: count,
  /** Wall time of the deployment. */
  at: count,
  /** "deployed", "rolled back to 3". */
  note: shortText,
  /** The merged, completed Compose tree as JSON, without contents of configs and secrets. */
  compose: text,
  files: v.array(stackFileSchema),
  /** The next revision came while changes of this one were still held or could be undone. */
  abandoned: v.exactOptional(v.literal(true)),
  /** Since command version 16. `returned` marks the revision that an automatic return adds. */
  outcome: v.exactOptional(
    v.picklist(["deploying", "succeeded", "failed", "superseded", "returned"]),
  ),
  failure: v.exactOptional(releaseFailureSchema),
});
export type StackRevision = Decoded<typeof stackRevisionSchema>;

export const stackSchema = v.object({
  id: id<StackId>(),
  version: count,
  createdAt: count,
  updatedAt: count,
  name: shortText,
  /** Oldest first; the last one is in effect. */
  revisions: v.array(stackRevisionSchema),
  /** The changes that have neither succeeded nor been undone. Since command version 16. */
  release: v.exactOptional(stackReleaseSchema),
});
export type Stack = Decoded<typeof stackSchema>;

export function isGoodRevision({ abandoned, outcome }: StackRevision): boolean {
  return abandoned !== true && outcome !== "failed" && outcome !== "deploying";
}

/** The revision that a rollback or an automatic return goes to. */
export function findRollbackTarget(revisions: readonly StackRevision[]): StackRevision | undefined {
  return revisions.slice(0, -1).findLast(isGoodRevision);
}

/** True while the stack's release runs, if a failure would return it. */
export function mayReturn({ revisions, release }: Stack): boolean {
  const isRunning = revisions.at(-1)?.outcome === "deploying";
  return isRunning && release?.changes.some(({ returns }) => returns) === true;
}

/** Why the last deployment failed, if it did. */
export function findLastFailure(revisions: readonly StackRevision[]): ReleaseFailure | undefined {
  return revisions.findLast(({ outcome }) => outcome !== "returned")?.failure;
}

/** Why the return of the last deployment left a service as it was, if it did. */
export function findStayReason(
  revisions: readonly StackRevision[],
  name: string,
): string | undefined {
  return findLastFailure(revisions)?.undo?.find(({ service }) => service === name)?.reason;
}
