/** Decides which retired copies of anonymous volumes a node deletes. */

import type { AnonymousCopy } from "@skein/common/model/anonymous-copy";
import { ANONYMOUS_COPIES_MAX } from "../../limits.ts";

/**
 * A node cannot know which copy matters. Each successor starts empty, so the data is most likely in
 * the oldest copy, the largest, or that of a task that ran long. The newest was just announced.
 */
export function selectSurplusCopy(
  others: readonly AnonymousCopy[],
  newest: AnonymousCopy,
): AnonymousCopy | undefined {
  const earlier = others
    .filter(({ task, mount }) => task === newest.task && mount === newest.mount)
    .sort((a, b) => a.retiredAt - b.retiredAt);
  if (earlier.length < ANONYMOUS_COPIES_MAX) return undefined;

  // A negative size is unknown, and so is a negative duration: the clock was ahead.
  const orMax = (value: number) => (value < 0 ? Number.MAX_VALUE : value);
  const [_oldest, ...later] = earlier;
  const [_largest, ...smaller] = later.sort((a, b) => orMax(b.bytes) - orMax(a.bytes));
  return smaller.sort((a, b) => orMax(b.ranMs) - orMax(a.ranMs)).at(-1);
}
