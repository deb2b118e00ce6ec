/** Messages on `/members`: a manager process announces itself, and the leader responds. */
import type { RaftId } from "@skein/common/ids";
import type { RefusalCause } from "@skein/common/io/network";
import { count, type Decoded, id, shortText } from "@skein/common/schema";
import { REFUSAL_CODES } from "@skein/common/trust/refusal-cause";
import * as v from "valibot";

export const managerAnnouncementSchema = v.object({
  kind: v.literal("announce"),
  raftId: id<RaftId>(),
  /** This manager's address. The leader dials it before accepting it. */
  address: shortText,
  /** The highest command version that this manager supports. */
  commands: v.exactOptional(count),
});
export type ManagerAnnouncement = Decoded<typeof managerAnnouncementSchema>;

export const managerAnnouncementResponseSchema = v.variant("kind", [
  /** The manager is recorded in the store. The leader will connect and send the log. */
  v.object({ kind: v.literal("registered") }),
  /** The receiver does not lead. `leader` is the address to ask instead. */
  v.object({ kind: v.literal("redirect"), leader: v.exactOptional(shortText) }),
  /** With `final`, this Raft id is rejected permanently. Otherwise a retry may succeed. */
  v.object({ kind: v.literal("refused"), reason: shortText, final: v.boolean() }),
]);
export type ManagerAnnouncementResponse = Decoded<typeof managerAnnouncementResponseSchema>;

/**
 * Reasons for rejecting a member permanently. They are sent when its connection is rejected, so
 * that the member does not keep waiting for a response.
 */
export const EXPULSION_MESSAGES: Readonly<Record<RefusalCause, string>> = {
  removed: "this node was removed from the cluster",
  expelled: `${REFUSAL_CODES.expelled} this Raft member was removed from the cluster`,
  "disk-lost":
    `${REFUSAL_CODES["disk-lost"]} this Raft member lost its log: ` +
    "it must join again under another id",
  "too-old":
    `${REFUSAL_CODES["too-old"]} the cluster uses commands that this manager does not support: ` +
    "install the version of Skein that the other managers run",
};
