/**
 * A rollback without a target goes to the previous version, so a second one would undo the first.
 * While the first runs, the second joins it. Afterwards a client can ask to hear of that first.
 */
import { apiError, type Checked } from "@skein/common/api/api-error";
import type { Service } from "@skein/common/model/service";
import { isSupervised, STACK_LABEL, type Stack } from "@skein/common/model/stack";
import { findRestorable } from "../../leader/deployments/history.ts";
import { isRollback, isUpdateRunning } from "../../leader/orchestrator/update-config.ts";
import { isDeepEqual } from "../../store/compare.ts";
import type { ClusterView } from "../../store/view.ts";
import { findStack } from "./types.ts";

/** The last change was a rollback, which still runs or has finished. */
export type EarlierRollback = "running" | "finished";

export function findStackRollback(stack: Stack): EarlierRollback | undefined {
  const last = stack.revisions.at(-1);
  if (last?.rolledBackTo === undefined) return undefined;
  if (last.outcome === "deploying") return "running";

  // A revision that failed or never went live is no target, so nothing would be undone.
  const target = findRestorable(stack);
  const isSame = target?.compose === last.compose && isDeepEqual(target.files, last.files);
  return target === undefined || isSame ? undefined : "finished";
}

export function findServiceRollback(
  view: ClusterView,
  service: Service,
): EarlierRollback | undefined {
  const stack = findStack(view, service.spec.labels[STACK_LABEL] ?? "");
  const last = stack?.revisions.at(-1);
  const isStackRollback = last?.rolledBackTo !== undefined || last?.outcome === "returned";
  // The entry that adds a revision also replaces the spec, so both have its time.
  const isOfStack = stack && isStackRollback && service.history?.[0]?.until === last.at;
  if (!isOfStack && !isRollback(service)) return undefined;

  const isUpdating = isUpdateRunning(service) && service.job === undefined;
  return isUpdating || (isOfStack && isSupervised(stack)) ? "running" : "finished";
}

/** `object` is "stack shop" or "service web". */
export function refuseUndo(object: string): Checked<never> {
  const message =
    `The last change of ${object} was a rollback. ` +
    "Another one undoes it, and brings back the version that it replaced.";
  return apiError(409, "undoes-rollback", message);
}

export function describeJoin(object: string): string {
  return `a rollback of ${object} still runs, and this command joins it`;
}
