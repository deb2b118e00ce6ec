/**
 * The cluster at an earlier time. The managers store past nodes, services and tasks, but not their
 * own past roles and logs. The page therefore keeps snapshots of those while it is open.
 */
import type { DashboardProblem, DashboardState, PastClusterState } from "../protocol.ts";
import { isProblemOf } from "./problems.ts";
import { TIMELINE_SPAN_MS } from "./timeline.ts";

/** One that has only a time begins a period in which the page had no connection. */
export interface ManagersSnapshot
  extends Partial<Pick<DashboardState, "cluster" | "managers" | "nodes" | "loss">> {
  readonly at: number;
}

/** Adds a snapshot if anything in it changed. Drops those that the timeline no longer reaches. */
export function addManagersSnapshot(
  snapshots: readonly ManagersSnapshot[],
  { cluster, managers, nodes, loss }: DashboardState,
  at: number,
): readonly ManagersSnapshot[] {
  const last = snapshots.at(-1);
  const isSame =
    last?.cluster === cluster &&
    last.managers === managers &&
    last.nodes === nodes &&
    last.loss === loss;
  if (isSame) return snapshots;
  // The newest snapshot before the timeline's start still describes that start.
  const oldest = snapshots.findLastIndex((snapshot) => snapshot.at <= at - TIMELINE_SPAN_MS);
  return [...snapshots.slice(Math.max(0, oldest)), { at, cluster, managers, nodes, loss }];
}

/** The state at `past.at`. It has no managers if the page was not connected at that time. */
export function buildPastState(
  state: DashboardState,
  past: PastClusterState,
  snapshots: readonly ManagersSnapshot[],
): DashboardState {
  const snapshot = snapshots.findLast(({ at }) => at <= past.at);
  const { leader: _leader, stale: _stale, ...leaderless } = state.cluster;
  const cluster = snapshot?.cluster ?? { ...leaderless, problems: [] };
  const managers = snapshot?.managers ?? {};
  const last = Math.max(0, ...Object.values(managers).map((manager) => manager.last));
  const isEarlier = ({ at }: { readonly at: number }): boolean => at <= past.at;
  return {
    cluster,
    managers,
    nodes: snapshot?.nodes ?? past.nodes,
    services: withProblems(past.services, cluster.problems),
    tasks: past.tasks,
    loss: snapshot?.loss ?? null,
    log: state.log
      .filter(([first, , term]) => first <= last && term <= cluster.term)
      .map(([first, end, term, command]) => [first, Math.min(end, last), term, command]),
    votes: state.votes.filter(isEarlier),
    verdicts: state.verdicts.filter(isEarlier),
    events: state.events.filter(isEarlier),
    rates: state.rates.filter(isEarlier),
  };
}

function withProblems(
  services: DashboardState["services"],
  problems: readonly DashboardProblem[],
): DashboardState["services"] {
  if (problems.length === 0) return services;
  const rows = Object.entries(services).map(([name, service]) => {
    const problem = problems.find((each) => isProblemOf(each, "service", name))?.kind;
    return [name, problem === undefined ? service : { ...service, problem }];
  });
  return Object.fromEntries(rows);
}
