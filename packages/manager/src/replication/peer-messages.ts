/** Messages that managers send on `/raft` in addition to Raft's own. */
import { type Decoded, indexNumber, shortText, termNumber } from "@skein/common/schema";
import * as v from "valibot";

/** The digest of the sender's state after the entry at `index`. */
export const digestMessageSchema = v.object({
  kind: v.literal("digest"),
  index: indexNumber,
  digest: shortText,
});
export type DigestMessage = Decoded<typeof digestMessageSchema>;

/** Whether the sender's log is out of space. The message is repeated while that is so. */
const spaceSchema = v.object({ kind: v.literal("space"), isFull: v.boolean() });

/** The end of the sender's log. Pre-votes have it too, but learners and followers send none. */
const logEndSchema = v.object({
  kind: v.literal("log-end"),
  lastTerm: termNumber,
  lastIndex: indexNumber,
});
export type LogEnd = Omit<Decoded<typeof logEndSchema>, "kind">;

/** Names a manager of another side that leads (split-brain.ts). */
export const rivalNoticeSchema = v.object({ kind: v.literal("rival"), name: shortText });
export type RivalNotice = Decoded<typeof rivalNoticeSchema>;

export const raftPeerNoticeSchema = v.variant("kind", [
  digestMessageSchema,
  spaceSchema,
  logEndSchema,
  rivalNoticeSchema,
]);
export type RaftPeerNotice = Decoded<typeof raftPeerNoticeSchema>;
