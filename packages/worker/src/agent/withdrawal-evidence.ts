/**
 * Decides from what peers know whether an assignment was withdrawn. Both sources come from
 * managers: a replica's own response, and the signed routes that any peer passes on.
 *
 * Invariant E1. Evidence counts only if it is at least as new as the assignment. A replica that is
 * behind lacks a task because it has not heard of it yet.
 */
import type { ServiceRoute } from "@skein/common/model/routes";
import { type Assignment, decodeAssignedPorts } from "@skein/common/wire/dispatch-messages";
import type { StoredTasks } from "@skein/common/wire/withdrawal-messages";

export interface WithdrawalEvidence {
  /** The response with the highest index, if a manager responded. */
  readonly stored: StoredTasks | undefined;
  readonly table: { readonly index: number; readonly routes: readonly ServiceRoute[] } | undefined;
}

/** Returns the reason, or undefined if nothing shows that the task was withdrawn. */
export function findWithdrawal(
  assignment: Assignment,
  { stored, table }: WithdrawalEvidence,
): string | undefined {
  const { index: since, taskId } = assignment;
  if (since === undefined) return undefined;
  if (stored !== undefined && stored.index >= since) {
    const row = stored.tasks.find((task) => task.taskId === taskId);
    const reason = row === undefined ? "the cluster has deleted it" : row.withdrawn;
    // The routes say less than a replica, so they add something only if they are newer.
    if (reason !== undefined || stored.index >= (table?.index ?? 0)) return reason;
  }
  if (table === undefined || table.index < since || !isRouted(assignment)) return undefined;
  const route = table.routes.find(({ serviceId }) => serviceId === assignment.serviceId);
  if (route === undefined) return "its service was removed or no longer publishes its ports";
  const { backends, expected = [], suspects = [] } = route;
  const isListed = [...backends, ...expected, ...suspects].some((one) => one.taskId === taskId);
  return isListed ? undefined : "it was replaced, or its service was scaled down";
}

/** The routes say nothing about other tasks. */
function isRouted(assignment: Assignment): boolean {
  if (assignment.address === undefined) return false;
  return (
    assignment.networks !== undefined ||
    decodeAssignedPorts(assignment).some(
      ({ mode, protocol, publishedPort }) =>
        mode === "ingress" && protocol !== "sctp" && publishedPort !== 0,
    )
  );
}
