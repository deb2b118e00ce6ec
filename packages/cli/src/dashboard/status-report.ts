/** What the dashboard takes from `GET /skein/v1/status`, the source of `skein status`. */
import { type ManagerStatusResponse, parseProblemObject } from "@skein/common/api/status-response";
import type { DashboardNode, DashboardProblem, DashboardService } from "@skein/dashboard/protocol";

export interface StatusReport {
  /** When it was requested, by this process's clock. */
  readonly at: number;
  readonly problems: readonly DashboardProblem[];
  /** The kind of each service's most serious problem, by the service's id. */
  readonly serviceProblems: ReadonlyMap<string, string | undefined>;
  /** When each job's latest run began or ended, by the service's id. */
  readonly jobTimes: ReadonlyMap<string, number>;
  /** Whether the reporting manager reaches each manager, by node id. Absent means unknown. */
  readonly reachable: ReadonlyMap<string, boolean>;
  /** The leader that the reporting manager knew. */
  readonly leader: string | undefined;
}

export function toStatusReport(status: ManagerStatusResponse, at: number): StatusReport {
  return {
    at,
    problems: status.problems.map((problem) => {
      const { kind, severity, object, problem: text, remedy } = problem;
      const suggestsStart = (problem.nodesToStart ?? []).length > 0;
      return {
        object,
        text,
        remedy,
        ...(kind && { kind }),
        ...(severity && { severity }),
        ...(suggestsStart && { suggestsStart }),
      };
    }),
    serviceProblems: new Map(status.services.map(({ id, problem }) => [id, problem])),
    jobTimes: new Map(
      status.services.flatMap(({ id, job }) => (job?.at ? [[id, Date.parse(job.at)]] : [])),
    ),
    reachable: new Map(
      status.nodes.flatMap(({ id, processes: { manager = "unknown" } }) =>
        manager === "unknown" ? [] : [[id, manager === "reachable"]],
      ),
    ),
    leader: status.leader?.nodeId,
  };
}

/** What the managers' streams show now. They are ahead of the last report. */
export interface StreamedState {
  readonly leader: string | undefined;
  readonly isStale: boolean;
  readonly nodes: ReadonlyMap<string, DashboardNode>;
  readonly services: ReadonlyMap<string, DashboardService>;
}

/** Leaves out the problems that are known to be over, and advice that rests on stale rows. */
export function listCurrentProblems(
  report: StatusReport,
  { leader, isStale, nodes, services }: StreamedState,
): readonly DashboardProblem[] {
  const down = [...nodes.values()].filter(({ state }) => state !== "ready");
  return report.problems.filter(({ kind, object }) => {
    if (kind === "no-majority") return leader === undefined || leader === report.leader;
    if (isStale) return kind === "disk-full" || (kind === undefined && object === "cluster");
    const { type, name } = parseProblemObject(object);
    if (kind === "node-down") return down.some((node) => node.name === name);
    if (type !== "service") return true;
    const service = services.get(name);
    return service !== undefined && !(kind === "job-failed" && hasRunAgain(service, report));
  });
}

function hasRunAgain({ id, job }: DashboardService, { jobTimes }: StatusReport): boolean {
  if (job?.at === undefined || job.state === "failed" || job.state === "retrying") return false;
  // The time may also go back, because a new leader has another clock.
  return job.at !== (jobTimes.get(id) ?? job.at);
}
