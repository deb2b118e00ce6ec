/** When a job last succeeded. A new run removes the tasks that show it, so its row remembers it. */
import { FEATURES } from "@skein/common/model/features";
import type { JobStatus, Service } from "@skein/common/model/service";
import type { StoreDraft } from "./draft.ts";
import type { ClusterView } from "./view.ts";

/** The wall time at which the newest run that succeeded was complete. */
export function findLastJobSuccess(view: ClusterView, service: Service): number | undefined {
  const { id, job, spec } = service;
  const tasks = view
    .slotsOfService(id)
    .map(({ taskId }) => (taskId === undefined ? undefined : view.tasks.get(taskId)));
  const times = tasks.flatMap((task) =>
    task?.status.state === "complete" && task.iteration === job?.iteration ? task.status.at : [],
  );
  const needed = spec.mode.kind === "replicated-job" ? spec.mode.completions : tasks.length;
  if (times.length === 0 || times.length < needed) return job?.succeededAt;
  return times.reduce((a, b) => Math.max(a, b));
}

/** The field to store in the job's status when its next run starts. */
export function recordJobSuccess(
  { ctx, view }: StoreDraft,
  service: Service,
): Pick<JobStatus, "succeededAt"> {
  if (ctx.commandVersion < FEATURES.jobSuccess) return {};
  const succeededAt = findLastJobSuccess(view, service);
  return succeededAt === undefined ? {} : { succeededAt };
}
