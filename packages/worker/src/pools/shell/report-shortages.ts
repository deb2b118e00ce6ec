import { isDeepStrictEqual } from "node:util";
import type { Clock, Timer } from "@skein/common/io/clock";
import { untilTickMs } from "@skein/common/time";
import type { PoolMonitor, PoolShortage } from "../pool-monitor.ts";

/** Each report becomes a write to the store, so there is at most one in this time. */
const REPORT_PERIOD_MS = 3000;

/** Reports the monitor's shortages whenever they have changed, until it is cancelled. */
export function reportPoolShortages(
  monitor: PoolMonitor,
  clock: Clock,
  report: (shortages: readonly PoolShortage[]) => void,
): Timer {
  const checkLater = (reported: readonly PoolShortage[]): Timer =>
    clock.after(untilTickMs(clock.now(), REPORT_PERIOD_MS), () => {
      const shortages = monitor.shortages(clock.now());
      timer = checkLater(shortages);
      if (!isDeepStrictEqual(shortages, reported)) report(shortages);
    });

  let timer = checkLater([]);
  return { cancel: () => timer.cancel() };
}
