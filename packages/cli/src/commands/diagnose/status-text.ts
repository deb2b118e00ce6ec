/** How `skein status` and `skein top` word the state of services, and how current it is. */
import type { ManagerStatusResponse, StatusService } from "@skein/common/api/status-response";
import { formatJob, isJobFailing } from "../../output/job.ts";

/** Nodes and services then show their last recorded state. */
export function reportsNoMajority({ problems }: Pick<ManagerStatusResponse, "problems">): boolean {
  return problems.some(({ kind }) => kind === "no-majority");
}

/** Every follower sets `stale`. That is no cause for a warning while it follows a leader. */
export function mayBeOutOfDate({
  stale,
  leader,
  quorum,
}: Pick<ManagerStatusResponse, "stale" | "leader" | "quorum">): boolean {
  return stale && (leader === null || quorum.contact * 2 <= quorum.voters);
}

/** A local cluster's managers are all followers then, so none has a status that is not `stale`. */
export function followsJoinedLeader(status: ManagerStatusResponse): boolean {
  return !mayBeOutOfDate(status) && status.nodes.some(({ leader, local }) => leader && !local);
}

export function describeServiceState(
  service: StatusService,
  isStale: boolean,
): { readonly text: string; readonly isGood: boolean } {
  const { running, desired, completed = 0, job, problem } = service;
  const done = completed > 0 ? ` (${completed} completed)` : "";
  const text = job === undefined ? `${running}/${desired}${done}` : formatJob(job, Date.now());
  if (isStale) return { text: `unknown (was ${text})`, isGood: false };
  if (problem === "crash-loop") return { text: `${text} (crash loop)`, isGood: false };
  if (problem === "requests-failing") return { text: `${text} (requests fail)`, isGood: false };
  const isWorking = job === undefined ? isServiceWorking(service) : !isJobFailing(job);
  return { text, isGood: isWorking && problem === undefined };
}

/** During a rollout, only the counts can tell. */
function isServiceWorking({ rollout, running, desired, completed = 0 }: StatusService): boolean {
  const { state } = rollout.current ?? rollout;
  return state === "progressing" ? running >= desired || completed > 0 : state === "complete";
}
