/** Decides which retired copies of anonymous volumes a node deletes. */

import { type DiskAmount } from "@skein/common/disk-policy";
import type { AnonymousCopy } from "@skein/common/model/anonymous-copy";
import { ANONYMOUS_COPIES_MAX } from "../../limits.ts";

/** Only the size of a copy is known. It has at most about one file for each block. */
const BLOCK_BYTES = 4096;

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

/** The next copy to evict. As few go as possible, and none if all together are too little. */
export function selectEvictedCopy(
  copies: readonly AnonymousCopy[],
  need: DiskAmount,
): AnonymousCopy | undefined {
  const needed = Math.max(need.bytes, need.files * BLOCK_BYTES);
  const bySize = copies.filter(({ bytes }) => bytes > 0).sort((a, b) => a.bytes - b.bytes);
  if (bySize.reduce((sum, { bytes }) => sum + bytes, 0) < needed) return undefined;

  return bySize.find(({ bytes }) => bytes >= needed) ?? bySize.at(-1);
}
