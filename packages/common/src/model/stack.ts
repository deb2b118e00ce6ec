/**
 * A stack is a set of services, networks and configs that are deployed, changed and rolled back
 * together. Each revision is stored whole, so a rollback does not need the user's files.
 */
import * as v from "valibot";
import type { StackId } from "../ids.ts";
import { count, type Decoded, flag, id, SHORT_TEXT_MAX, shortText, text } from "../schema.ts";
import { hasMessageCode } from "./message-codes.ts";
import { serviceSpecSchema } from "./service.ts";
import { siteBaselineSchema, siteReportSchema, siteResultSchema } from "./site.ts";
import { requestTallySchema } from "./trial.ts";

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

const mark = v.exactOptional(v.literal(true));

/** What the automatic rollback did with one change. The marks exist since command version 17. */
const undoRowSchema = v.object({
  service: shortText,
  /** `returned`: it went back. `ran`: a job went back, but not what it did. */
  action: v.picklist(["returned", "removed", "ran", "stayed"]),
  /** Why it stayed. */
  reason: v.exactOptional(shortText),
  /** Its new version is the safer one, so a rollback without `--to` leaves it too. */
  isKept: mark,
  /** It stayed because its new version may have changed the files of a volume. */
  hasWritten: mark,
  /** Its new version had served requests, or it is a job that had started. */
  hasServed: mark,
  /** It runs once per deployment, as a migration does. */
  isJob: mark,
  /** It was gone before the rollback, and stays so. Since command version 19. */
  isRemoved: mark,
});
export type UndoRow = Decoded<typeof undoRowSchema>;

export const deploymentFailureSchema = v.object({
  service: shortText,
  reason: shortText,
  taskId: v.exactOptional(shortText),
  /** Absent if the deployment had no automatic rollback. */
  undo: v.exactOptional(v.array(undoRowSchema)),
  /**
   * Since command version 17. `trial`: `monitor: 0s` would have deployed it. `site`: so would it,
   * and no task failed, but most requests did. `service` is then only the likeliest cause.
   * `user`: nothing failed, but a user took the service out of the deployment.
   */
  cause: v.exactOptional(v.picklist(["trial", "site", "user"])),
  /** The site did worse after the automatic rollback, so that was undone. */
  wentForward: mark,
});
export type DeploymentFailure = Decoded<typeof deploymentFailureSchema>;

/** What a deployment does to one service. */
export const deploymentChangeSchema = v.object({
  name: shortText,
  /** A failure of this service starts an automatic rollback. */
  returns: flag,
  /** Absent if the deployment removes the service. */
  spec: v.exactOptional(serviceSpecSchema),
  /** Absent if the deployment adds the service. */
  before: v.exactOptional(serviceSpecSchema),
  /** Raft index of the deployment that replaced `before`. */
  index: count,
  /** That was an earlier deployment, which did not succeed. */
  isInherited: flag,
  /** Its tasks kept ending before the deployment too. Since command version 17. */
  wasFailing: mark,
  /** An update by hand has joined the change, so `spec` and `before` have it. Since version 17. */
  isJoined: mark,
  /** With that update, `before` is a version that has never run. */
  isUntried: mark,
});
export type DeploymentChange = Decoded<typeof deploymentChangeSchema>;

/** What the leader has found out about a running deployment. Since command version 17. */
export const observationsSchema = v.object({
  site: v.exactOptional(siteReportSchema),
  /** A failure whose automatic rollback waits for evidence, since `at` on the store's clock. */
  pending: v.exactOptional(v.object({ failure: deploymentFailureSchema, at: count })),
  /** Since that failure: whether each service's new version has left its volumes as they were. */
  volumes: v.exactOptional(v.array(v.object({ service: shortText, isUntouched: flag }))),
});
export type Observations = Decoded<typeof observationsSchema>;

/** An automatic rollback that is still supervised. Since command version 17. */
export const automaticRollbackSchema = v.object({
  /** The number of the revision that failed. */
  revision: count,
  /** Raft index and store time of its last step. */
  index: count,
  at: count,
  /** The services that finish their update, and may still fail. */
  finishing: v.array(shortText),
  /** The site failed on the new version. */
  hasSiteFailed: flag,
});
export type AutomaticRollback = Decoded<typeof automaticRollbackSchema>;

const deploymentSchema = v.object({
  /** Raft index and store time of the deployment. */
  index: count,
  startedAt: count,
  changes: v.array(deploymentChangeSchema),
  /** Absent if the site is not watched. Since command version 17. */
  baseline: v.exactOptional(siteBaselineSchema),
  observed: v.exactOptional(observationsSchema),
  rollback: v.exactOptional(automaticRollbackSchema),
  /** The deployment before this one was rolled back while this one waited. Since version 17. */
  superseded: v.exactOptional(v.pick(automaticRollbackSchema, ["finishing"])),
  /** The row's version before the reports that have been its only writes since. */
  reportedAfter: v.exactOptional(count),
});
export type Deployment = Decoded<typeof deploymentSchema>;

/** A reading of the leader's Raft index and store time. No client's clock is part of it. */
export const timestampSchema = v.object({ index: count, time: count });
export type Timestamp = Decoded<typeof timestampSchema>;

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
  /** When its command started, before any build. Since command version 17. */
  started: v.exactOptional(timestampSchema),
  /** The number of the revision that a manual rollback went to. Since command version 17. */
  rolledBackTo: v.exactOptional(count),
  /** The next revision came while changes of this one were still held or could be undone. */
  abandoned: v.exactOptional(v.literal(true)),
  /** Since command version 16. `returned` marks the revision that an automatic rollback adds. */
  outcome: v.exactOptional(
    v.picklist(["deploying", "succeeded", "failed", "superseded", "returned"]),
  ),
  /** With `returned`: some services stayed as they were. Since command version 19. */
  isPartial: v.exactOptional(flag),
  failure: v.exactOptional(deploymentFailureSchema),
  /** Since command version 17. Absent if the site was not watched. */
  site: v.exactOptional(siteResultSchema),
  /** The visitors' requests during its deployment and any rollback. Since command version 18. */
  requests: v.exactOptional(requestTallySchema),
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
  release: v.exactOptional(deploymentSchema),
});
export type Stack = Decoded<typeof stackSchema>;

export function isGoodRevision({ abandoned, outcome }: StackRevision): boolean {
  return abandoned !== true && outcome !== "failed" && outcome !== "deploying";
}

/** The revision that a rollback or an automatic rollback goes to. */
export function findRollbackTarget(revisions: readonly StackRevision[]): StackRevision | undefined {
  return revisions.slice(0, -1).findLast(isGoodRevision);
}

/**
 * The note may be a user's. It counts only in a revision without `started`, which came with the
 * same command version as `rolledBackTo`.
 */
export function isManualRollback({ rolledBackTo, started, note }: StackRevision): boolean {
  if (rolledBackTo !== undefined) return true;
  return started === undefined && hasMessageCode({ message: note }, "manual-rollback");
}

/** Before command version 18, an automatic rollback only copied the good revision. */
export function isPartialRollback({ outcome, isPartial, note }: StackRevision): boolean {
  if (outcome !== "returned") return false;
  return isPartial ?? hasMessageCode({ message: note }, "partial-rollback");
}

/** True if the service was gone before the rollback, which did not create it again. */
export function staysRemoved({ isRemoved, reason }: UndoRow): boolean {
  return isRemoved ?? hasMessageCode({ message: reason }, "stays-removed");
}

/** "returned to 1, except shop_web" */
export function formatRollbackNote(note: string, exceptions: readonly string[]): string {
  const text = exceptions.length === 0 ? note : `${note}, except ${exceptions.join(", ")}`;
  return text.slice(0, SHORT_TEXT_MAX);
}

/** True while the stack's deployment runs, if a failure would roll it back. */
export function mayRollBack({ revisions, release }: Stack): boolean {
  const isRunning = revisions.at(-1)?.outcome === "deploying";
  return isRunning && release?.changes.some(({ returns }) => returns) === true;
}

/** True until the cluster has judged the last deployment and any automatic rollback of it. */
export function isSupervised({ revisions, release }: Stack): boolean {
  return revisions.at(-1)?.outcome === "deploying" || release?.rollback !== undefined;
}

/** Why the last deployment failed, if it did. */
export function findLastFailure(
  revisions: readonly StackRevision[],
): DeploymentFailure | undefined {
  return revisions.findLast(({ outcome }) => outcome !== "returned")?.failure;
}

/** Why the automatic rollback of the last deployment left a service as it was, if it did. */
export function findStayReason(
  revisions: readonly StackRevision[],
  name: string,
): string | undefined {
  return findLastFailure(revisions)?.undo?.find(({ service }) => service === name)?.reason;
}

/** The changes that are still in force: after an automatic rollback, those that stayed. */
export function listOpenChanges({ revisions, release }: Stack): readonly DeploymentChange[] {
  const { changes = [], rollback } = release ?? {};
  return rollback ? changes.filter(({ name }) => findStayReason(revisions, name)) : changes;
}

/** The Raft index of the deployment's last step, to which reports about it refer. */
export function getStepIndex({ index, rollback }: Deployment): number {
  return rollback?.index ?? index;
}
