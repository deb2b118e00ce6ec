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

  const size = ({ bytes }: AnonymousCopy) => (bytes < 0 ? Number.MAX_VALUE : bytes);
  const [_oldest, ...later] = earlier;
  const [_largest, ...smaller] = later.sort((a, b) => size(b) - size(a));
  return smaller.sort((a, b) => b.ranMs - a.ranMs).at(-1);
}
