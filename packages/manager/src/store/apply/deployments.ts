/** Writes what the leader observes and decides about a stack's running deployment. */
import { must } from "@skein/common/assert";
import { FEATURES } from "@skein/common/model/features";
import {
  type Deployment,
  findRollbackTarget,
  findStayReason,
  formatRollbackNote,
  getStepIndex,
  isSupervised,
  listOpenChanges,
  type Stack,
  type StackRevision,
} from "@skein/common/model/stack";
import type { CommandOf } from "../command.ts";
import type { CommandHandler, StoreDraft } from "../draft.ts";
import { versionConflict } from "../errors.ts";
import { isStackVersionCurrent, releaseBundles, trimRevisions } from "./stacks.ts";

type End = CommandOf<"end-release">;
type Deploying = Stack & { readonly release: Deployment };

export const applyReportDeployment: CommandHandler<"report-deployment"> = (draft, command) => {
  const stack = draft.view.stacks.get(command.stackId);
  if (stack?.release && isSupervised(stack) && getStepIndex(stack.release) === command.index) {
    const { observed: earlier, reportedAfter = stack.version } = stack.release;
    const observed = { ...earlier, ...command.observed };
    draft.stacks.put({ ...stack, release: { ...stack.release, observed, reportedAfter } });
  } else draft.skip(command.stackId, "deployment has moved on");
  return draft.accept(command.stackId);
};

export const applyEndRelease: CommandHandler<"end-release"> = (draft, command) => {
  const found = draft.view.stacks.get(command.stackId);
  const last = found?.revisions.at(-1);
  if (!found?.release || !last || !isStackVersionCurrent(command.version, found)) {
    return versionConflict();
  }

  const { release, ...ended } = found;
  if (command.superseded) {
    const { superseded, failure } = command;
    const revisions = found.revisions.map((row) =>
      failure && row.number === last.number - 1 ? { ...row, failure } : row,
    );
    const { reportedAfter: _after, ...running } = release;
    draft.stacks.put({ ...found, revisions, release: { ...running, superseded } });
    return draft.accept(command.stackId);
  }

  const number = release.rollback?.revision ?? last.number;
  const revisions = found.revisions.map((row) =>
    row.number === number ? recordOutcome(row, release, command) : row,
  );
  const stack = { ...found, revisions, release };

  if (command.failure) recordFailure(draft, stack, number, command);
  else if (release.rollback) draft.stacks.put({ ...stack, release: endSupervision(stack) });
  else draft.stacks.put({ ...ended, revisions });
  return draft.accept(command.stackId);
};

function recordOutcome(row: StackRevision, deployment: Deployment, command: End): StackRevision {
  const { failure } = command;
  const requests = deployment.observed?.site?.total;
  const seen = { ...(command.site && { site: command.site }), ...(requests && { requests }) };
  if (failure) return { ...row, outcome: "failed", failure, ...seen };
  if (deployment.rollback) return { ...row, ...seen };

  const { failure: _earlier, site: _stale, ...revision } = row;
  return { ...revision, outcome: "succeeded", ...seen };
}

/** Going back or forward adds a revision, as a rollback does, so the last one is in effect. */
function recordFailure(draft: StoreDraft, stack: Deploying, number: number, command: End): void {
  const { commandVersion } = draft.ctx;
  const recordsPartial = commandVersion >= FEATURES.partialRollbacks;
  const inEffect = buildNextRevision(stack, number, command, commandVersion);
  const last = must(stack.revisions.at(-1), "a revision");

  // A further step of a rollback amends the revision that its first step added.
  const isAmended = last.number !== number && inEffect?.outcome === "returned";
  const added = isAmended ? undefined : inEffect;
  let { revisions } = stack;
  if (added) {
    const next = { ...added, number: last.number + 1, at: draft.ctx.wall };
    revisions = trimRevisions([...revisions, next]);
  } else if (inEffect && recordsPartial) {
    revisions = revisions.with(-1, { ...inEffect, number: last.number, at: last.at });
  }

  const { observed, rollback: _earlier, reportedAfter: _after, ...release } = stack.release;
  if (command.rollback) {
    const { index, time: at } = draft.ctx;
    const rollback = { revision: number, index, at, ...command.rollback };
    const seen = observed?.site && { observed: { site: observed.site } };
    draft.stacks.put({ ...stack, revisions, release: { ...release, rollback, ...seen } });
  } else {
    const hasStayed = ({ name }: { name: string }) => findStayReason(stack.revisions, name);
    const changes = added ? release.changes.filter(hasStayed) : release.changes;
    draft.stacks.put({ ...stack, revisions, release: { ...release, changes } });
  }
  if (added) releaseBundles(draft, stack);
}

function buildNextRevision(
  { revisions }: Stack,
  number: number,
  { failure, restored }: End,
  commandVersion: number,
): StackRevision | undefined {
  const { undo = [], wentForward } = failure ?? {};
  const failed = revisions.find((row) => row.number === number);
  if (failed && wentForward) return { ...failed, note: `went forward to ${number}` };

  const target = findRollbackTarget(revisions);
  const stayed = undo.filter(({ action }) => action === "stayed").map(({ service }) => service);
  if (!target || stayed.length === undo.length) return undefined;

  const { site: _site, requests: _requests, rolledBackTo: _manual, ...copy } = target;
  const exceptions = commandVersion >= FEATURES.partialRollbacks ? stayed : [];
  const note = formatRollbackNote(`returned to ${target.number}`, exceptions);
  const marks = commandVersion >= FEATURES.typedResults && { isPartial: stayed.length > 0 };
  return { ...copy, ...restored, note, outcome: "returned", ...marks };
}

function endSupervision(stack: Deploying): Deployment {
  const { index, startedAt } = stack.release;
  return { index, startedAt, changes: listOpenChanges(stack) };
}
