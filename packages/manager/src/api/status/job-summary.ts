/** A job's latest run and its next one, for `status` and `explain`. */

import type { JobSummary } from "@skein/common/api/job-summary";
import { formatWallTime } from "@skein/common/api/time";
import type { Service } from "@skein/common/model/service";
import { isJobPaused } from "@skein/common/model/service-mode";
import { summarizeJobRun } from "../../leader/orchestrator/job-run.ts";
import { findNextJobTime } from "../../store/job-schedule.ts";
import type { ClusterView } from "../../store/view.ts";

/** Returns no field for a service that is not a job. */
export function describeJob(
  view: ClusterView,
  service: Service,
  wall: number,
): { readonly job?: JobSummary } {
  const { job, spec } = service;
  if (job === undefined) return {};
  const { tasks, awaited: _awaited, ...run } = summarizeJobRun(view, service);
  const hasEnded = run.state === "complete" || run.state === "failed";
  const times = hasEnded ? tasks.map(({ updatedAt }) => updatedAt) : [];
  const at = times.reduce((last, time) => Math.max(last, time), job.startedAt ?? 0);
  const next = isJobPaused(spec.mode) ? undefined : findNextJobTime(service, wall);
  return {
    job: {
      ...run,
      ...(at === 0 ? {} : { at: formatWallTime(at) }),
      ...(next === undefined ? {} : { next: formatWallTime(next) }),
    },
  };
}
