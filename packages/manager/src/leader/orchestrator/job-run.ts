/** The state of a job's latest run, derived from its slots. */
import type { JobSummary } from "@skein/common/api/job-summary";
import type { Service } from "@skein/common/model/service";
import type { Task } from "@skein/common/model/task";
import type { ClusterView } from "../../store/view.ts";
import { isJobSlotActive } from "./job.ts";
import { listFinishingTasks } from "./job-policy.ts";
import { listSlotStates } from "./slot-state.ts";

export interface JobRun extends Pick<JobSummary, "state" | "completed" | "total"> {
  /** The current task of each slot. */
  readonly tasks: readonly Task[];
  /** The tasks of an earlier run that must end before this run starts. */
  readonly awaited: readonly Task[];
}

/** A run has failed once any of its slots has given up, because it can no longer complete. */
export function summarizeJobRun(view: ClusterView, service: Service): JobRun {
  const { job, spec } = service;
  const states = listSlotStates(view, service).filter(
    ({ task }) => task !== undefined && task.iteration === job?.iteration,
  );
  const open = states.filter(({ task }) => task?.status.state !== "complete");
  const completed = states.length - open.length;
  const isCounted = spec.mode.kind === "replicated-job";
  const total = isCounted ? spec.mode.completions : Math.max(1, states.length);
  const awaited = listFinishingTasks(view, service, view.time).filter(
    ({ iteration }) => iteration !== job?.iteration,
  );
  const run = { completed, total, awaited, tasks: states.flatMap(({ task }) => task ?? []) };
  if (job?.restored === true) return { ...run, state: "restored" };
  if (job?.startedAt === undefined) return { ...run, state: "new" };
  if (completed >= total) return { ...run, state: "complete" };
  if (open.some((state) => !isJobSlotActive(view, state))) return { ...run, state: "failed" };
  if (open.some(({ slot }) => slot.failures > 0)) return { ...run, state: "retrying" };
  const isPlaced = open.some(({ task }) => task?.nodeId !== undefined);
  return { ...run, state: isPlaced ? "running" : "waiting" };
}
