/** The cluster's setting for the automatic pruning of images. */
import { fail, ok, type Result } from "../result.ts";
import { readStoredDuration, toStoredDuration } from "./duration-label.ts";

/** A new cluster gets this value. An upgraded one has no label, and keeps its images. */
export const IMAGE_PRUNE_DEFAULT = "24h";

/** An image must outlast the pause between its pull and the service that it was pulled for. */
const IMAGE_PRUNE_MS_MIN = 60_000;

/** Returns the delay in milliseconds, or undefined if images are not pruned. */
export function parseImagePruneDelay(text = "off"): Result<number | undefined, string> {
  if (text === "off") return ok(undefined);
  const delayMs = readStoredDuration(toStoredDuration(text));
  if (delayMs !== undefined && delayMs >= IMAGE_PRUNE_MS_MIN) return ok(delayMs);
  return fail("the delay must be off, or a duration of at least 1m, such as 24h");
}
