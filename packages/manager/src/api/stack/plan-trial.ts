/** Decides which services of a deployment get a trial, and how long it lasts. */

import { isLocalNode } from "@skein/common/model/node";
import { isComposeJob } from "@skein/compose/jobs";
import type { StackService } from "@skein/compose/service";
import { TRIAL_MS_DEFAULT } from "../../limits.ts";
import type { ClusterView } from "../../store/view.ts";
import type { StackRequest } from "./types.ts";

/** True on servers. A local cluster keeps its speed, unless the service states a `monitor`. */
export function isGuardedDeployment(view: ClusterView, service: StackService): boolean {
  return readMonitorMs(service) !== undefined || !view.nodes.list().some(isLocalNode);
}

/** For a service that exists. Jobs and rollbacks have no trial, and `monitor: 0s` turns it off. */
export function planTrial(
  view: ClusterView,
  { revision }: StackRequest,
  service: StackService,
): { readonly trialMs?: number } {
  const isRollback = revision !== undefined;
  if (isRollback || isComposeJob(service) || !isGuardedDeployment(view, service)) return {};

  const trialMs = readMonitorMs(service) ?? TRIAL_MS_DEFAULT;
  return trialMs > 0 ? { trialMs } : {};
}

/** The site decides nothing if a changed service opts out, as it does for a maintenance page. */
export function getSiteTrialMs(changed: readonly StackService[]): number {
  const times = changed
    .filter((service) => !isComposeJob(service))
    .map((service) =>
      service.deploy.update?.["FailureAction"] === "continue"
        ? 0
        : (readMonitorMs(service) ?? TRIAL_MS_DEFAULT),
    );
  if (times.length === 0) return TRIAL_MS_DEFAULT;
  return times.includes(0) ? 0 : Math.max(...times);
}

function readMonitorMs({ deploy }: StackService): number | undefined {
  const nanoseconds = deploy.update?.["Monitor"];
  return nanoseconds === undefined ? undefined : Math.round(Number(nanoseconds) / 1e6);
}
