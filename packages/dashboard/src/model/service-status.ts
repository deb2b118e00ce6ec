/** A service's status, as every screen shows it. */
import type { DashboardCluster, DashboardJob, DashboardService } from "../protocol.ts";
import { formatRoughAge } from "./format.ts";

/** The most serious first. */
export const SERVICE_STATUS_KINDS = [
  "crash-loop",
  "degraded",
  "job-failed",
  "unknown",
  "updating",
  "job-running",
  "healthy",
  "job-completed",
  "job-waiting",
  "stopped",
] as const;

export interface ServiceStatus {
  readonly kind: (typeof SERVICE_STATUS_KINDS)[number];
  readonly label: string;
  readonly tone: "good" | "bad" | "neutral";
}

const JOB_STATUSES: Readonly<Record<DashboardJob["state"], ServiceStatus>> = {
  new: { kind: "job-waiting", label: "not run yet", tone: "neutral" },
  restored: { kind: "job-waiting", label: "restored", tone: "neutral" },
  waiting: { kind: "job-waiting", label: "waiting", tone: "neutral" },
  running: { kind: "job-running", label: "running", tone: "neutral" },
  retrying: { kind: "job-failed", label: "retrying", tone: "bad" },
  failed: { kind: "job-failed", label: "failed", tone: "bad" },
  complete: { kind: "job-completed", label: "completed", tone: "good" },
};

export function getServiceStatus(
  service: DashboardService,
  { stale }: Pick<DashboardCluster, "stale">,
): ServiceStatus {
  const { mode, running, desired, update, problem, rollout = "progressing" } = service;
  if (stale) return { kind: "unknown", label: "unknown", tone: "neutral" };
  if (mode === "job") return getJobStatus(service);
  if (problem === "crash-loop") return { kind: "crash-loop", label: "crash loop", tone: "bad" };
  if (problem === "update-failed") return degraded("update failed");
  if (problem === "requests-failing") return degraded("requests fail");
  const isUpdating = update?.state === "updating" || update?.state === "rollback_started";
  if (isUpdating && problem === undefined) {
    const label = update.state === "updating" ? "updating" : "rolling back";
    return { kind: "updating", label, tone: "neutral" };
  }
  // While tasks start, and where no rollout is reported, the counts tell whether it works.
  const isWorking = rollout === "progressing" ? running >= desired : rollout === "complete";
  if (problem !== undefined || !isWorking) return degraded(running === 0 ? "down" : "degraded");
  if (desired === 0) return { kind: "stopped", label: "no replicas", tone: "neutral" };
  return { kind: "healthy", label: "healthy", tone: "good" };
}

function degraded(label: string): ServiceStatus {
  return { kind: "degraded", label, tone: "bad" };
}

function getJobStatus({ job, running, problem }: DashboardService): ServiceStatus {
  if (job?.total === 0) return { ...JOB_STATUSES.waiting, label: "paused" };
  if (job !== undefined) return JOB_STATUSES[job.state];
  // Past states have no summary of the run.
  if (problem === "job-failed") return JOB_STATUSES.failed;
  return running > 0 ? JOB_STATUSES.running : { ...JOB_STATUSES.waiting, label: "idle" };
}

/** ["ended 3 h ago", "next in 20 h"] */
export function listJobTimes({ state, at, next }: DashboardJob, now: number): readonly string[] {
  const verb = state === "complete" || state === "failed" ? "ended" : "began";
  return [
    ...(at === undefined ? [] : [`${verb} ${formatRoughAge(now - at)} ago`]),
    ...(next === undefined
      ? []
      : [next > now ? `next in ${formatRoughAge(next - now)}` : "next is due"]),
  ];
}
