/** Writes a stack's row, which holds its revisions. sequence.ts runs the command's steps. */
import { FEATURES } from "@skein/common/model/features";
import type { Stack, StackRevision } from "@skein/common/model/stack";
import { listBundleUsers } from "../bundle-uses.ts";
import type { CommandHandler, StoreDraft } from "../draft.ts";
import { objectNameTaken, objectNotFound, versionConflict } from "../errors.ts";
import { hasHeldChanges } from "../held-changes.ts";
import { STACK_REVISIONS_MAX } from "../limits.ts";

export const applyWriteStack: CommandHandler<"write-stack"> = (draft, command) => {
  const { stackId, name, version, revision } = command;
  const found = draft.view.stacks.get(stackId);
  if (version === 0) {
    const isTaken = draft.view.stacks.list().some((stack) => stack.name === name);
    if (found !== undefined || isTaken) return objectNameTaken("stack", name);
    if (command.isLabelOnly === true) return draft.accept(stackId);
    if (revision === undefined) return objectNameTaken("stack", name);
    const revisions = [{ ...revision, number: 1, at: draft.ctx.wall }];
    draft.stacks.put({ id: stackId, ...draft.newRowMeta(), name, revisions });
    return draft.accept(stackId);
  }
  if (found === undefined) return objectNotFound("stack", name);
  if (found.version !== version) return versionConflict();
  if (revision === undefined) draft.stacks.remove(stackId);
  else {
    const next: StackRevision = {
      ...revision,
      number: lastNumber(found.revisions) + 1,
      at: draft.ctx.wall,
    };
    const earlier = hasHeldChanges(draft.view, name)
      ? abandonLast(found.revisions)
      : found.revisions;
    const revisions = trimRevisions([...earlier, next]);
    draft.stacks.put({ ...found, revisions });
  }
  if (draft.ctx.commandVersion >= FEATURES.mountSources) releaseBundles(draft, found);
  return draft.accept(stackId);
};

/** Removes the transient bundles whose last user was a revision that has just been dropped. */
function releaseBundles(draft: StoreDraft, before: Stack): void {
  const kept = draft.stacks.get(before.id)?.revisions ?? [];
  for (const { id, isTransient } of draft.view.bundles.list()) {
    const isNamed = ({ compose }: StackRevision): boolean => compose.includes(`bundle:${id}@`);
    if (isTransient !== true || !before.revisions.some(isNamed) || kept.some(isNamed)) continue;
    // The view still has the stack, which is one user.
    if (listBundleUsers(draft.view, id).length === 1) draft.bundles.remove(id);
  }
}

function abandonLast(revisions: readonly StackRevision[]): readonly StackRevision[] {
  return revisions.map((row) => (row === revisions.at(-1) ? { ...row, abandoned: true } : row));
}

/** Drops the oldest revision, unless a rollback would then find none that went live. */
function trimRevisions(all: readonly StackRevision[]): readonly StackRevision[] {
  const kept = all.slice(-STACK_REVISIONS_MAX);
  const live = all.slice(0, -1).findLast(({ abandoned }) => abandoned !== true);
  return live === undefined || kept.includes(live) ? kept : [live, ...kept.slice(1)];
}

function lastNumber(revisions: readonly StackRevision[]): number {
  return revisions.at(-1)?.number ?? 0;
}
