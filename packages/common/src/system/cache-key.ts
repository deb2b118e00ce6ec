/** The key of a cache entry, from everything that the entry depends on. */
import { createHash } from "node:crypto";

export function hashCacheKey(...inputs: readonly unknown[]): string {
  return createHash("sha256").update(JSON.stringify(inputs)).digest("hex");
}
