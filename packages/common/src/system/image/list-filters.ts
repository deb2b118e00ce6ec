/** Values of the filters of `docker images` and `docker image prune`. */

import { parseUnixSeconds } from "../../api/time.ts";
import { parseDuration } from "../../duration.ts";

/** "nginx", "nginx:latest" or "ngi*". A pattern without a tag matches any tag. */
export function matchesReferenceFilter(name: string, pattern: string): boolean {
  return [name, name.replace(/:[^/:]*$/, "")].some((text) => matchesGlob(text, pattern));
}

/** Tracks the positions in `text` that the pattern can reach, so it never backtracks. */
function matchesGlob(text: string, pattern: string): boolean {
  let reached = new Set([0]);
  for (const char of pattern) {
    const next = char === "*" ? reached : new Set<number>();
    for (const at of reached) {
      const isWild = "*?".includes(char) && at < text.length && text[at] !== "/";
      if (isWild || text[at] === char) next.add(at + 1);
    }
    reached = next;
  }
  return reached.has(text.length);
}

/** Parses "24h" or "1h30m" (before `now`), Unix seconds or a date to wall-clock milliseconds. */
export function parseUntilFilter(text: string, now: number): number | undefined {
  const agoMs = text === "0" ? undefined : parseDuration(text, "ms");
  if (agoMs !== undefined) return now - agoMs;
  return /^\d{4}-/.test(text) ? Date.parse(text) || undefined : parseUnixSeconds(text);
}
