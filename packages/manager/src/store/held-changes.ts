/** Queries on changes that wait for other services (`Service.held`). */
import { STACK_LABEL } from "@skein/common/model/stack";
import type { ClusterView } from "./view.ts";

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
