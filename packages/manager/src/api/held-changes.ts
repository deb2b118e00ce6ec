/** How the status of a service shows its held change. */

import type { Service } from "@skein/common/model/service";
import { STACK_LABEL } from "@skein/common/model/stack";
import { taskName } from "@skein/common/model/task";
import { listAwaitedJobTasks, listUnmetDependencies } from "../leader/orchestrator/dependencies.ts";
import type { ClusterView } from "../store/view.ts";

export interface HeldChangeStatus {
  /** "update is held: waiting for shop_migrate, which failed" */
  readonly text: string;
  /** Present if waiting alone will not help. */
  readonly remedy?: string;
}

export function describeHeldChange(
  view: ClusterView,
  service: Service,
): HeldChangeStatus | undefined {
  const { held, spec } = service;
  if (held === undefined) return undefined;
  const what = `${held.spec === undefined ? "removal" : "update"} is held`;
  const remedy = `deploy again with a fix, or skein stack rollback ${spec.labels[STACK_LABEL]}`;
  if (held.rejection !== undefined) return { text: `${what}: ${held.rejection}`, remedy };
  const unmet = listUnmetDependencies(view, held);
  if (unmet.length === 0) {
    const [task] = listAwaitedJobTasks(view, service, view.time);
    return task && { text: `${what}: waiting for ${taskName(task)} to end` };
  }
  const text = `${what}: waiting for ${unmet.map((row) => row.text).join(", ")}`;
  return unmet.some(({ hasFailed }) => hasFailed) ? { text, remedy } : { text };
}
