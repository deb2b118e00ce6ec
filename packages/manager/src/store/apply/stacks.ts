/** Writes a stack's row, which holds its revisions. sequence.ts runs the command's steps. */

import { FEATURES } from "@skein/common/model/features";
import type { Service, ServiceSpec } from "@skein/common/model/service";
import {
  type DeploymentChange,
  findRollbackTarget,
  mayRollBack,
  STACK_LABEL,
  type Stack,
  type StackRevision,
} from "@skein/common/model/stack";
import { omitUndefined } from "@skein/common/omit-undefined";
import { listBundleUsers } from "../bundle-uses.ts";
import type { CommandOf } from "../command.ts";
import { listWrittenSpecs } from "../command-version.ts";
import type { CommandHandler, StoreDraft } from "../draft.ts";
import { objectNameTaken, objectNotFound, versionConflict } from "../errors.ts";
import { hasHeldChanges } from "../held-changes.ts";
import { STACK_REVISIONS_MAX } from "../limits.ts";
import type { ClusterView } from "../view.ts";

export const applyWriteStack: CommandHandler<"write-stack"> = (draft, command) => {
  const { stackId, name, version, revision } = command;
  const found = draft.view.stacks.get(stackId);
  const outcome = command.changes && ({ outcome: "deploying" } as const);
  if (version === 0) {
    const isTaken = draft.view.stacks.list().some((stack) => stack.name === name);
    if (found !== undefined || isTaken) return objectNameTaken("stack", name);
    if (command.isLabelOnly === true) return draft.accept(stackId);
    if (revision === undefined) return objectNameTaken("stack", name);
    const revisions = [{ ...revision, number: 1, at: draft.ctx.wall, ...outcome }];
    draft.stacks.put({
      id: stackId,
      ...draft.newRowMeta(),
      name,
      revisions,
      ...startDeployment(draft, command),
    });
    return draft.accept(stackId);
  }
  if (found === undefined) return objectNotFound("stack", name);
  if (!isStackVersionCurrent(version, found)) return versionConflict();
  if (revision === undefined) draft.stacks.remove(stackId);
  else {
    const next: StackRevision = {
      ...revision,
      number: lastNumber(found.revisions) + 1,
      at: draft.ctx.wall,
      ...outcome,
    };
    const revisions = trimRevisions([...supersedeLastRevision(draft.view, found), next]);
    const { release: _superseded, ...stack } = found;
    draft.stacks.put({ ...stack, revisions, ...startDeployment(draft, command) });
  }
  if (draft.ctx.commandVersion >= FEATURES.mountSources) releaseBundles(draft, found);
  return draft.accept(stackId);
};

function startDeployment(
  { view, ctx }: StoreDraft,
  command: CommandOf<"write-stack">,
): Pick<Stack, "release"> {
  const written = new Map(listWrittenSpecs(command).map((spec) => [spec.name, spec]));
  const changes = command.changes?.map(({ name, returns, index, ...given }) => {
    const isInherited = index !== undefined;
    const before = isInherited ? given.before : view.serviceByName(name)?.spec;
    const spec = given.spec ?? written.get(name);
    const specs = { ...(spec && { spec }), ...(before && { before }) };
    const marks = omitUndefined({ wasFailing: given.wasFailing, isUntried: given.isUntried });
    return { name, returns, index: index ?? ctx.index, isInherited, ...specs, ...marks };
  });
  if (changes === undefined) return {};

  const watched = command.baseline && { baseline: command.baseline };
  return { release: { index: ctx.index, startedAt: ctx.time, changes, ...watched } };
}

/** Amends the change that an update by hand joins. A no-op if that change is over. */
export function joinDeployment(
  draft: StoreDraft,
  service: Service,
  { spec, joins }: CommandOf<"update-service">,
): void {
  amendChange(draft, spec, (change) => {
    if (change.index !== joins?.index) return undefined;
    // A held change replaces the update, as it replaces any other version.
    return { ...change, ...joins, ...(!service.held && { spec }), isJoined: true };
  });
}

/** What a user made of a service while its change was held is the version to go back to. */
export function recordRelease(draft: StoreDraft, service: Service): void {
  const { index, commandVersion } = draft.ctx;
  if (commandVersion < FEATURES.siteEvidence) return;
  amendChange(draft, service.spec, (change) => {
    const wasWritten = change.before && !change.isInherited && service.specIndex > change.index;
    return wasWritten ? { ...change, index, before: service.spec } : undefined;
  });
}

function amendChange(
  draft: StoreDraft,
  { name, labels }: ServiceSpec,
  amend: (change: DeploymentChange) => DeploymentChange | undefined,
): void {
  const stack = draft.view.stacks.list().find((row) => row.name === labels[STACK_LABEL]);
  const change = stack?.release?.changes.find((row) => row.name === name);
  const amended = change && amend(change);
  if (!stack?.release || amended === undefined) return;

  const { reportedAfter: _after, ...release } = stack.release;
  const changes = release.changes.map((row) => (row === change ? amended : row));
  draft.stacks.put({ ...stack, release: { ...release, changes } });
}

/** Reports are frequent, and change nothing that a deployment or a verdict rests on. */
export function isStackVersionCurrent(read: number, { version, release }: Stack): boolean {
  return read === version || (read >= (release?.reportedAfter ?? version) && read < version);
}

/** Removes the transient bundles whose last user was a revision that has just been dropped. */
export function releaseBundles(draft: StoreDraft, before: Stack): void {
  const kept = draft.stacks.get(before.id)?.revisions ?? [];
  for (const { id, isTransient } of draft.view.bundles.list()) {
    const isNamed = ({ compose }: StackRevision): boolean => compose.includes(`bundle:${id}@`);
    if (isTransient !== true || !before.revisions.some(isNamed) || kept.some(isNamed)) continue;
    // The view still has the stack, which is one user.
    if (listBundleUsers(draft.view, id).length === 1) draft.bundles.remove(id);
  }
}

/** The stack's revisions as the next deployment leaves them. */
export function supersedeLastRevision(view: ClusterView, stack: Stack): readonly StackRevision[] {
  const last = stack.revisions.at(-1);
  if (last === undefined || last.outcome === "succeeded") return stack.revisions;
  const isAbandoned = hasHeldChanges(view, stack.name) || mayRollBack(stack);
  return stack.revisions.with(-1, {
    ...last,
    ...(isAbandoned && { abandoned: true }),
    ...(last.outcome === "deploying" && { outcome: "superseded" }),
  });
}

/** Drops the oldest revision, unless a rollback would then find none that went live. */
export function trimRevisions(all: readonly StackRevision[]): readonly StackRevision[] {
  const kept = all.slice(-STACK_REVISIONS_MAX);
  const live = findRollbackTarget(all);
  return live === undefined || kept.includes(live) ? kept : [live, ...kept.slice(1)];
}

function lastNumber(revisions: readonly StackRevision[]): number {
  return revisions.at(-1)?.number ?? 0;
}
