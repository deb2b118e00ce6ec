/**
 * The running jobs that a stack's change to a service waits for: the service itself if it is to be
 * removed, and each unscheduled job that depends on it, as a migration does on its database.
 */
import type { Service } from "@skein/common/model/service";
import { getJobSchedule } from "@skein/common/model/service-mode";
import type { Task } from "@skein/common/model/task";
import type { StoreTime } from "@skein/common/time";
import type { ClusterView } from "../../store/view.ts";
import { listFinishingTasks } from "./job-policy.ts";
import { isServing, listActiveServices } from "./slot-state.ts";

export function listBlockingJobTasks(
  view: ClusterView,
  service: Service,
  { isRemoval, now }: { readonly isRemoval: boolean; readonly now: StoreTime },
): readonly Task[] {
  if (service.job !== undefined) return isRemoval ? listFinishingTasks(view, service, now) : [];
  // If the service is down, the job may be waiting for the very change that repairs it.
  if (!view.tasksOfService(service.id).some(isServing)) return [];
  return listActiveServices(view)
    .filter(({ job, spec }) => job !== undefined && getJobSchedule(spec.mode) === undefined)
    .filter(({ spec }) => `,${spec.labels["skein.depends_on"]}`.includes(`,${service.spec.name}=`))
    .flatMap((job) => listFinishingTasks(view, job, now));
}
