/** How a direct update, and the status of a service, relate to a stack's held changes. */

import { hasFeature } from "@skein/common/model/features";
import type { Service } from "@skein/common/model/service";
import { STACK_LABEL } from "@skein/common/model/stack";
import { taskName } from "@skein/common/model/task";
import { listEndedProtections } from "../leader/deployments/protections.ts";
import { listUnmetDependencies } from "../leader/orchestrator/dependencies.ts";
import { listBlockingJobTasks } from "../leader/orchestrator/running-jobs.ts";
import { listActiveServices } from "../leader/orchestrator/slot-state.ts";
import type { ClusterView } from "../store/view.ts";
import type { ServiceWrite } from "./services.ts";
import { isReleaseJob } from "./stack/plan-order.ts";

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
    const isRemoval = held.spec === undefined;
    const [task] = listBlockingJobTasks(view, service, { isRemoval, now: view.time });
    return task && { text: `${what}: waiting for ${taskName(task)} to end` };
  }
  const text = `${what}: waiting for ${unmet.map((row) => row.text).join(", ")}`;
  return unmet.some(({ hasFailed }) => hasFailed) ? { text, remedy } : { text };
}

/** A direct update is never held. Rolling back a migration does not run its old version. */
export function adaptDirectUpdate(
  view: ClusterView,
  service: Service,
  write: ServiceWrite<"update-service">,
): ServiceWrite<"update-service"> {
  const { command } = write;
  const warnings = [...write.warnings];
  if (service.held !== undefined) {
    warnings.push("a change from skein stack deploy is held, and will replace this one");
    const ends = listEndedProtections(command.spec, service.held.spec ?? command.spec);
    warnings.push(...ends.map((end) => `with the held change, ${end}`));
  }
  const specs = () => listActiveServices(view).map(({ spec, held }) => held?.spec ?? spec);
  const isRestored =
    command.rollback &&
    hasFeature(view.cluster, "heldChanges") &&
    isReleaseJob(command.spec, specs());
  return { ...write, warnings, command: isRestored ? { ...command, run: false } : command };
}
