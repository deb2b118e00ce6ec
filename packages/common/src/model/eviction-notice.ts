/** What `skein status` says after a node has evicted data. */

import { SHORT_TEXT_MAX } from "../schema.ts";
import { EVICTION_CHECK, type MachineFault } from "./machine-fault.ts";

/** How long it says so. */
export const EVICTION_NOTICE_MS = 24 * 3_600_000;

export function describeEviction(what: string, names: readonly string[]): readonly MachineFault[] {
  if (names.length === 0) return [];

  const problem = `for lack of disk space, it deleted ${what} ${[...new Set(names)].join(", ")}`;
  const remedy =
    "keep data in named volumes, which are never evicted; this notice ends after a day";
  return [{ check: EVICTION_CHECK, problem: problem.slice(0, SHORT_TEXT_MAX), remedy }];
}
