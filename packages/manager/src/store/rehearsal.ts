/**
 * A rehearsal is a restored cluster whose original may still run. It writes no backups, and holds
 * its jobs, alerts and certificate orders (docs/internals/volumes.md).
 */
import type { ClusterView } from "./view.ts";

export function isRehearsal({ cluster }: Pick<ClusterView, "cluster">): boolean {
  return cluster?.labels?.["skein.rehearsal"] === "true";
}

/** Why something is held, and the command that ends that. */
export const REHEARSAL_REASON = "the cluster is a rehearsal";
export const END_REHEARSAL_COMMAND = "skein swarm update --end-rehearsal";
