/**
 * A rehearsal is a restored cluster whose original may still run. It writes no backups, and holds
 * its jobs, alerts and certificate orders (docs/internals/backup.md).
 */
import { REHEARSAL_LABEL } from "@skein/common/model/cluster";
import type { ClusterView } from "./view.ts";

export function isRehearsal({ cluster }: Pick<ClusterView, "cluster">): boolean {
  return cluster?.labels?.[REHEARSAL_LABEL] === "true";
}
