/**
 * Plans a stack's configs and secrets. A deployment never changes their contents. New contents get
 * a new name (`app_motd-2`), so that services roll over to them and every kept revision still has
 * its own files for a rollback.
 */

import { badRequest, type Checked } from "@skein/common/api/api-error";
import { STACK_LABEL, type StackFileRow } from "@skein/common/model/stack";
import { ok } from "@skein/common/result";
import type { StackSecretOrConfig } from "@skein/compose/stack";
import { getStackFileStore, type StackFileStore, type StoredStackFile } from "./file-store.ts";
import {
  belongsToStack,
  findStack,
  type StackContext,
  type StackPlanPart,
  type StackRequest,
  type StackStep,
} from "./types.ts";

export interface StackFilePlan {
  readonly before: StackPlanPart;
  readonly after: StackPlanPart;
  /** Keyed by `configs/<key>` or `secrets/<key>`. */
  readonly names: ReadonlyMap<string, { readonly id: string; readonly name: string }>;
  /** The files to record in the revision. */
  readonly rows: readonly StackFileRow[];
}

export function planStackFiles(
  files: readonly StackSecretOrConfig[],
  request: StackRequest,
  context: StackContext,
): Checked<StackFilePlan> {
  const rows: StackFileRow[] = [];
  const names = new Map<string, { readonly id: string; readonly name: string }>();
  const steps: StackStep[] = [];
  const changes: StackPlanPart["changes"][number][] = [];
  for (const file of files) {
    const store = getStackFileStore(file.kind, context);
    const planned = file.external
      ? findExternal(file, request, store)
      : planFile(file, request, { context, store });
    if (!planned.ok) return planned;
    const { id, name, step } = planned.value;
    names.set(`${file.kind}/${file.key}`, { id, name });
    if (step !== undefined) steps.push(step);
    if (file.external) continue;
    rows.push({ kind: file.kind, key: file.key, id, name });
    changes.push({ kind: store.noun, name, action: step === undefined ? "keep" : "create" });
  }
  return ok({ before: { steps, changes }, after: unused(request, context, rows), names, rows });
}

interface PlannedFile {
  readonly id: string;
  readonly name: string;
  readonly step?: StackStep;
}

function findExternal(
  file: StackSecretOrConfig,
  request: StackRequest,
  { noun, byName }: StackFileStore,
): Checked<PlannedFile> {
  const name = file.name ?? file.key;
  const found = byName(name);
  if (found !== undefined) return ok({ id: found.id, name });
  return badRequest(
    `Cannot deploy stack ${request.name}: ${noun} ${name} is external and does not exist\nRun: ` +
      `skein ${noun} create ${name} FILE`,
  );
}

interface Scope {
  readonly context: StackContext;
  readonly store: StackFileStore;
}

function planFile(
  file: StackSecretOrConfig,
  request: StackRequest,
  scope: Scope,
): Checked<PlannedFile> {
  const { store, context } = scope;
  if (request.contents === undefined) return findPrevious(file, request, store);
  const what = `Cannot deploy stack ${request.name}`;
  const data = request.contents[file.kind].get(file.key);
  if (data === undefined) {
    return badRequest(`${what}: the contents of ${store.noun} ${file.key} are missing`);
  }
  const base = file.name ?? `${request.name}_${file.key}`;
  const taken = namesFrom(base, store);
  for (const stored of [...taken, ...inUse(file, base, request.name, scope)]) {
    if (stored.templating !== file.templating) continue;
    const same = store.hasData(stored, data);
    if (!same.ok) return same;
    if (same.value) return ok({ id: stored.id, name: stored.name });
  }
  const name = numbered(base, taken.length + 1);
  const labels = { ...file.labels, [STACK_LABEL]: request.name };
  const id = context.newId();
  const { templating } = file;
  const step = store.create(id, { name, labels, data, ...(templating && { templating }) });
  return step.ok ? ok({ id, name, step: step.value }) : step;
}

/** For a rollback: finds the file that the revision used. It is kept as long as the revision is. */
function findPrevious(
  file: StackSecretOrConfig,
  request: StackRequest,
  store: StackFileStore,
): Checked<PlannedFile> {
  const row = request.revision?.files.find(({ kind, key }) => {
    return kind === file.kind && key === file.key;
  });
  const found = store.list().find(({ id }) => id === row?.id);
  if (found !== undefined) return ok({ id: found.id, name: found.name });
  const name = row?.name ?? file.key;
  return badRequest(
    `Cannot deploy stack ${request.name}: ${store.noun} ${name} no longer exists\n` +
      "Deploy the file again.",
  );
}

/** Returns the existing files named `base`, `base-2`, `base-3` and so on, up to the first gap. */
function namesFrom(base: string, { byName }: StackFileStore): readonly StoredStackFile[] {
  const found: StoredStackFile[] = [];
  for (let at = 1; ; at += 1) {
    const stored = byName(numbered(base, at));
    if (stored === undefined) return found;
    found.push(stored);
  }
}

/**
 * Returns the config or secret that the stack's current revision uses. `namesFrom` misses it if
 * pruning left a gap in the numbered names.
 */
function inUse(
  file: StackSecretOrConfig,
  base: string,
  stack: string,
  scope: Scope,
): readonly StoredStackFile[] {
  const rows = findStack(scope.context.view, stack)?.revisions.at(-1)?.files ?? [];
  const row = rows.find(({ kind, key }) => kind === file.kind && key === file.key);
  const stored = row?.name.replace(/-\d+$/, "") === base ? scope.store.byName(row.name) : undefined;
  return stored === undefined ? [] : [stored];
}

function numbered(base: string, at: number): string {
  return at === 1 ? base : `${base}-${at}`;
}

/** The stack's configs and secrets that neither this nor a kept revision uses. */
function unused(
  request: StackRequest,
  context: StackContext,
  rows: readonly StackFileRow[],
): StackPlanPart {
  const revisions = findStack(context.view, request.name)?.revisions ?? [];
  const used = new Set([...rows, ...revisions.flatMap((row) => row.files)].map(({ id }) => id));
  const obsolete = (["configs", "secrets"] as const).flatMap((kind) => {
    const store = getStackFileStore(kind, context);
    const left = store
      .list()
      .filter((row) => belongsToStack(request.name, row.labels) && !used.has(row.id));
    return left.map((file) => ({ ...file, shelf: store }));
  });
  return {
    steps: obsolete.map(({ id, shelf: store }) => store.remove(id)),
    changes: obsolete.map(({ name, shelf: store }) => ({
      kind: store.noun,
      name,
      action: "remove",
    })),
  };
}
