/**
 * The running jobs that a stack's change to a service waits for: the service itself if it is to be
 * removed, and each migration that needs it (migrations.ts).
 */
import type { Service } from "@skein/common/model/service";
import type { Task } from "@skein/common/model/task";
import type { StoreTime } from "@skein/common/time";
import type { ClusterView } from "../../store/view.ts";
import { listFinishingTasks } from "./job-policy.ts";
import { getNeededServices } from "./migrations.ts";
import { isServing } from "./slot-state.ts";

export function listBlockingJobTasks(
  view: ClusterView,
  service: Service,
  { isRemoval, now }: { readonly isRemoval: boolean; readonly now: StoreTime },
): readonly Task[] {
  if (service.job !== undefined) return isRemoval ? listFinishingTasks(view, service, now) : [];
  // If the service is down, the job may be waiting for the very change that repairs it.
  if (!view.tasksOfService(service.id).some(isServing)) return [];
  return [...getNeededServices(view)].flatMap(([job, needed]) =>
    needed.has(service) ? listFinishingTasks(view, job, now) : [],
  );
}
