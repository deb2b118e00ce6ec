/**
 * Chooses at most `max` of `wanted`, and keeps their order. Items that are `served` already come
 * first, so a new item never displaces one that works.
 */
export function selectWithinLimit<Item>(
  wanted: readonly Item[],
  served: { has(item: Item): boolean },
  max: number,
): readonly Item[] {
  if (wanted.length <= max) return wanted;
  const known = wanted.filter((item) => served.has(item));
  const added = wanted.filter((item) => !served.has(item));
  const chosen = new Set([...known, ...added].slice(0, max));
  return wanted.filter((item) => chosen.has(item));
}
