/** A job's last result and next run, in one cell of a table. */
import type { JobSummary } from "@skein/common/api/job-summary";
import { formatAge } from "./age.ts";

const STATE_TEXTS: Partial<Record<JobSummary["state"], string>> = {
  new: "not run yet",
  restored: "restored, not run again",
  complete: "completed",
};

/** "completed 3 hours ago, next in 21 hours", "running (2/5 completed)" */
export function formatJob({ state, completed, total, at, next }: JobSummary, now: number): string {
  if (total === 0) return "paused: scaled to 0";
  const text = STATE_TEXTS[state] ?? state;
  const hasEnded = state === "complete" || state === "failed";
  const when = hasEnded && at !== undefined ? ` ${formatAge(now - Date.parse(at))} ago` : "";
  const isCounted = total > 1 && !["new", "restored", "complete"].includes(state);
  const count = isCounted ? ` (${completed}/${total} completed)` : "";
  const due = next === undefined ? "" : `, next in ${formatAge(Date.parse(next) - now)}`;
  return `${text}${when}${count}${due}`;
}

export function isJobFailing({ state }: JobSummary): boolean {
  return state === "failed" || state === "retrying";
}
