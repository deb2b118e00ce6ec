/** Decides how long the lists are repeated while IDs are missing. Pure. */
import { formatCount } from "@skein/dashboard/model/format";
import { listAwaitedIds, mergeWriteChecks, type WriteCheck } from "./comparison.ts";

/** Enough for the writes that were under way, and to see a queue that drains. */
const QUIET_MS = 1000;
/** Replicas that disagree may first have to notice that one of them is no longer the primary. */
const RESYNC_MS = 15_000;
/** The writes that were just aborted can make a list uncertain, so it is repeated this long. */
const ASTRAY_MS = 5000;

export interface CatchUp {
  /** The latest result. */
  readonly check: WriteCheck;
  /** The run's earlier comparisons, each with the time since it began. */
  readonly earlier: readonly { readonly check: WriteCheck; readonly ageMs: number }[];
  readonly elapsedMs: number;
  /** Since the number of missing IDs last fell. */
  readonly quietMs: number;
  /** How many lists may fail. */
  readonly standbys: number;
  readonly timeoutMs: number;
  /** No later comparison can find a missing ID. */
  readonly isLast: boolean;
}

/**
 * Replicas must agree before the next fault, which could repair one that lags for good. An ID that
 * no replica has can be awaited during later faults, so the run waits for those only at its end.
 */
export function shouldListAgain(catchUp: CatchUp): boolean {
  const { check, earlier, elapsedMs, quietMs, timeoutMs } = catchUp;
  const before = mergeWriteChecks(earlier.map((each) => each.check));
  const hasFailed = hasDisagreement(before);
  if (elapsedMs >= timeoutMs) return false;

  if (hasDisagreement(check)) {
    if (!hasFailed) return true;
    return quietMs < (hasNewDisagreement(check, before) ? RESYNC_MS : QUIET_MS);
  }

  const ages = listAgesOfLosses(catchUp);
  if (catchUp.isLast && ages.length > 0) {
    // A later fault may have set the queue back, so the newest loss gets some time too.
    const isDue = Math.max(...ages) >= timeoutMs && Math.min(...ages) >= timeoutMs / 2;
    return quietMs < QUIET_MS || !(isDue || hasFailed);
  }
  if (check.lost.length > 0) return quietMs < QUIET_MS;
  // A list that went astray may reach its replica the next time.
  return check.unchecked.length > catchUp.standbys && elapsedMs < ASTRAY_MS;
}

function hasDisagreement({ lacking, error }: WriteCheck): boolean {
  return lacking.length > 0 || error !== undefined;
}

function hasNewDisagreement(check: WriteCheck, before: WriteCheck): boolean {
  if (check.error !== undefined && before.error === undefined) return true;
  const known = before.lacking.map(({ replica }) => replica);
  return check.lacking.some(({ replica }) => !known.includes(replica));
}

/** Has an age for each comparison whose missing IDs have not all arrived. */
function listAgesOfLosses({ check, earlier, elapsedMs }: CatchUp): readonly number[] {
  const all = [...earlier, { check, ageMs: elapsedMs }];
  const awaited = new Set(listAwaitedIds(all.map((each) => each.check)));
  return all.flatMap((each) => (each.check.lost.some((id) => awaited.has(id)) ? each.ageMs : []));
}

/** With `earlier`, it also counts the IDs that are still awaited. */
export function countMissingIds(check: WriteCheck, earlier: readonly WriteCheck[] = []): number {
  const lacking = check.lacking.flatMap(({ ids }) => ids);
  return new Set([...listAwaitedIds([...earlier, check]), ...lacking]).size;
}

export function describeShortfall(check: WriteCheck, earlier: readonly WriteCheck[]): string {
  const missing = countMissingIds(check, earlier);
  return check.error ?? formatCount(missing, "ID is missing", "IDs are missing");
}
