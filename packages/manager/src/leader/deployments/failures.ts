/** Puts the failure of a deployment into the words that are stored with its revision. */
import type { DeploymentFailure } from "@skein/common/model/stack";
import { SHORT_TEXT_MAX } from "@skein/common/schema";
import { UPDATE_MONITOR_MS_DEFAULT } from "../orchestrator/update-config.ts";
import { getBackendPorts } from "./backends.ts";
import { listDependencies } from "./changes.ts";
import { describeEntry, type EntryEvidence } from "./judge-site.ts";
import type { DeploymentState, ServiceProgress } from "./observe.ts";
import { listEntryOwners } from "./site-entries.ts";
import { listServingTasks } from "./versions.ts";

export function describeServiceFailure(row: ServiceProgress): DeploymentFailure {
  const { taskId, cause, reason = "" } = row.rollout;
  const { updateStatus, trial } = row.service;

  // The rollout's text says that the update is paused, which an automatic rollback ends.
  const own = cause === "update-paused" && updateStatus?.reason;
  const text = own ? `its new version failed: ${own}` : reason;

  // A task that crashes at once fails an update without a trial too.
  const task = row.tasks.find(({ id }) => id === taskId);
  const servedMs = task?.servingSince === undefined ? 0 : task.stateSince - task.servingSince;
  const hasLasted = trial !== undefined && servedMs >= UPDATE_MONITOR_MS_DEFAULT;
  return {
    service: row.change.name,
    reason: text.slice(0, SHORT_TEXT_MAX),
    ...(taskId && { taskId }),
    ...((updateStatus?.cause === "requests" || hasLasted) && { cause: "trial" }),
  };
}

/** Any changed service may be the cause. The nearest one to the entry is named. */
export function describeSiteFailure(
  state: DeploymentState,
  entry: EntryEvidence,
): { readonly failure: DeploymentFailure; readonly rollsBack: boolean } {
  const { view, stack } = state;
  const owners = listEntryOwners(view, stack, entry).map(({ spec }) => spec);
  const changed = state.services.filter(({ isAdvancing }) => isAdvancing);
  const findNamed = (names: readonly string[]): ServiceProgress | undefined =>
    changed.find(({ change, service }) => !service.job && names.includes(change.name));
  const suspect =
    findNamed(owners.map(({ name }) => name)) ??
    findNamed(owners.flatMap(listDependencies)) ??
    changed.find((row) => getBackendPorts(state, row).length > 0) ??
    changed.find(({ service }) => !service.job) ??
    changed[0];

  const { failures, requests } = entry.before;
  const reason = `${describeEntry(entry)}, against ${failures} of ${requests} before`;
  const task = suspect && listServingTasks(view, suspect.service).at(-1);
  const service = suspect?.change.name ?? owners[0]?.name ?? stack.name;
  return {
    failure: { service, reason, ...(task && { taskId: task.id }), cause: "site" },
    rollsBack: suspect?.change.returns ?? false,
  };
}
