/** Queries on changes that wait for other services (`Service.held`). */
import { STACK_LABEL } from "@skein/common/compose/engine-spec";
import { HELD_CHANGES_COMMAND_VERSION } from "./command-version.ts";
import type { ClusterView } from "./view.ts";

export function supportsHeldChanges({ cluster }: ClusterView): boolean {
  return (cluster?.clusterVersion ?? 0) >= HELD_CHANGES_COMMAND_VERSION;
}

/** The command version from which every manager holds a change while a job's task runs. */
const JOB_HOLDS_COMMAND_VERSION = 10;

export function supportsJobHolds({ cluster }: ClusterView): boolean {
  return (cluster?.clusterVersion ?? 0) >= JOB_HOLDS_COMMAND_VERSION;
}

/**
 * True if the stack's last revision has not gone live completely. A removal that waits only for a
 * running job does not count.
 */
export function hasHeldChanges(view: ClusterView, stack: string): boolean {
  return view.services.list().some(({ held, removed, spec }) => {
    if (held?.spec === undefined && held?.dependsOn === "") return false;
    return held !== undefined && removed !== true && spec.labels[STACK_LABEL] === stack;
  });
}
