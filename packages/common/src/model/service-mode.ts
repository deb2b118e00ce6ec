/** Queries on a service's mode. */
import type { JobSchedule, ServiceMode } from "./service.ts";

/** Returns undefined for global modes, where the number depends on the nodes. */
export function getReplicas(mode: ServiceMode): number | undefined {
  if (mode.kind === "replicated") return mode.replicas;
  return mode.kind === "replicated-job" ? mode.completions : undefined;
}

/** A job's tasks are meant to end. */
export function isJob({ kind }: ServiceMode): boolean {
  return kind === "replicated-job" || kind === "global-job";
}

/** A global service has one slot per node. */
export function isGlobal({ kind }: ServiceMode): boolean {
  return kind === "global" || kind === "global-job";
}

export function getJobSchedule(mode: ServiceMode): JobSchedule | undefined {
  return mode.kind === "replicated-job" || mode.kind === "global-job" ? mode.schedule : undefined;
}

/** True for a scheduled job that is scaled to 0. */
export function isJobPaused(mode: ServiceMode): boolean {
  return mode.kind === "replicated-job" && mode.schedule !== undefined && mode.completions === 0;
}
