/** The response of `GET /skein/v1/nodes/{id}/drain`. No list of words is closed. */
import * as v from "valibot";
import type { Decoded } from "../schema.ts";
import { listedSetSchema } from "./volume-set-responses.ts";

const drainItemSchema = v.object({
  /** `task`, `migration` (a task that stays for one), `volume`, `standby`, `node` or `quorum`. */
  kind: v.string(),
  /**
   * `pending`: the drain waits for it. `unavailable`: it is out of service while the machine is
   * off. `no-quorum`: changes stop then. `none`: it is only worth knowing.
   */
  effect: v.string(),
  text: v.string(),
  remedy: v.exactOptional(v.string()),
  /** For a volume that is being moved, promoted or restored. */
  operation: listedSetSchema.entries.operation,
  progress: v.exactOptional(listedSetSchema.entries.progress),
});
export type DrainItem = Decoded<typeof drainItemSchema>;

export const drainReportSchema = v.object({
  /** `not-drained`, `draining`, `no-quorum`, `unavailable` or `safe`. */
  outcome: v.string(),
  /** The outcome as a sentence. */
  summary: v.string(),
  items: v.array(drainItemSchema),
});
export type DrainReport = Decoded<typeof drainReportSchema>;
