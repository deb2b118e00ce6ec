/** Writes what the leader observes and decides about a stack's running deployment. */
import {
  type Deployment,
  type DeploymentFailure,
  findRollbackTarget,
  findStayReason,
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

function recordOutcome(row: StackRevision, { rollback }: Deployment, command: End): StackRevision {
  const { failure } = command;
  const site = command.site && { site: command.site };
  if (failure) return { ...row, outcome: "failed", failure, ...site };
  if (rollback) return { ...row, ...site };

  const { failure: _earlier, site: _stale, ...revision } = row;
  return { ...revision, outcome: "succeeded", ...site };
}

/** Going back or forward adds a revision, as a rollback does, so the last one is in effect. */
function recordFailure(draft: StoreDraft, stack: Deploying, number: number, command: End): void {
  const added = command.failure && buildNextRevision(stack, number, command.failure);
  const next = (stack.revisions.at(-1)?.number ?? 0) + 1;
  const revisions = added
    ? trimRevisions([...stack.revisions, { ...added, number: next, at: draft.ctx.wall }])
    : stack.revisions;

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
  { undo = [], wentForward }: DeploymentFailure,
): StackRevision | undefined {
  const failed = revisions.find((row) => row.number === number);
  if (failed && wentForward) return { ...failed, note: `went forward to ${number}` };

  const target = findRollbackTarget(revisions);
  const isRecorded = revisions.at(-1)?.number !== number;
  if (!target || isRecorded || undo.every(({ action }) => action === "stayed")) return undefined;

  const { site: _site, rolledBackTo: _manual, ...copy } = target;
  return { ...copy, note: `returned to ${target.number}`, outcome: "returned" };
}

function endSupervision(stack: Deploying): Deployment {
  const { index, startedAt } = stack.release;
  return { index, startedAt, changes: listOpenChanges(stack) };
}
