/**
 * Messages about standalone containers on overlay networks. They use the link of a node's session.
 */
import * as v from "valibot";
import type { NetworkId, SessionId, TaskId } from "../ids.ts";
import { attachmentRequestSchema } from "../model/attachment.ts";
import { NODE_ATTACHMENTS_MAX } from "../model/limits.ts";
import { attachedNetworkSchema } from "../model/network.ts";
import { count, type Decoded, flag, id, shortText, text, variant } from "../schema.ts";

export const attachmentCallSchema = variant("kind", [
  /** Looks up an attachable network by name or id. */
  v.object({ kind: v.literal("find-network"), sequence: count, reference: shortText }),
  /** All attachments that the node wants. Those that it omits are released. */
  v.object({
    kind: v.literal("attach"),
    sequence: count,
    session: id<SessionId>(),
    attachments: v.pipe(v.array(attachmentRequestSchema), v.maxLength(NODE_ATTACHMENTS_MAX)),
  }),
]);
export type AttachmentCall = Decoded<typeof attachmentCallSchema>;

const attachableNetworkSchema = v.object({
  id: id<NetworkId>(),
  name: shortText,
  subnet: shortText,
  gateway: shortText,
  internal: flag,
});
export type AttachableNetwork = Decoded<typeof attachableNetworkSchema>;

export const attachmentResponseSchema = variant("kind", [
  /** Has neither `network` nor `error` if there is no such network. */
  v.object({
    kind: v.literal("network-found"),
    sequence: count,
    network: v.exactOptional(attachableNetworkSchema),
    error: v.exactOptional(text),
  }),
  /** Also answers the node's earlier `attach` calls. With `error`, the outcome is unknown. */
  v.object({
    kind: v.literal("attached"),
    sequence: count,
    granted: v.array(v.object({ id: id<TaskId>(), network: attachedNetworkSchema })),
    refused: v.array(v.object({ item: shortText, reason: text })),
    error: v.exactOptional(text),
  }),
]);
export type AttachmentResponse = Decoded<typeof attachmentResponseSchema>;
