/** Decides which containers or networks a `prune` may remove. */

import { matchesLabels } from "@skein/common/api/filters";
import { parseDuration } from "@skein/common/duration";
import { ApiException } from "@skein/common/system/http/reply";
import { type RouteRequest, requireFilters } from "@skein/common/system/http/router";

type PruneFilter = (labels: Readonly<Record<string, string>>, createdAt: number) => boolean;

export function parsePruneFilter(request: RouteRequest): PruneFilter {
  const filters = requireFilters(request, ["label", "label!", "until"]);
  const until = Math.min(...(filters.get("until") ?? []).map(parseUntil));
  if (Number.isNaN(until)) {
    const message = "invalid filter 'until': expected a timestamp, or a duration such as 24h";
    throw new ApiException(400, "bad-request", message);
  }
  return (labels, createdAt) => {
    const isExcluded = filters.has("label!") && matchesLabels(filters, "label!", labels);
    return createdAt < until && !isExcluded && matchesLabels(filters, "label", labels);
  };
}

/** Unix seconds, a date, or a time ago such as "1h30m". */
function parseUntil(text: string): number {
  if (/^[\d.]+$/.test(text)) return Number(text) * 1000;
  if (/^\d{4}-/.test(text)) return Date.parse(text);
  return Date.now() - (parseDuration(text, "ms") ?? Number.NaN);
}
