/**
 * An attachment gives a standalone container an address on an overlay network. A container has one
 * for each of its overlay networks, from its start until it stops.
 */
import * as v from "valibot";
import type { TaskId } from "../ids.ts";
import { type Decoded, id, shortText, strings } from "../schema.ts";
import { ATTACHMENT_ALIAS_CHARACTERS_MAX } from "./limits.ts";
import { networkAddressSchema } from "./network.ts";

const common = {
  /** Chosen by the node. To its plane, an attachment is a task with this id. */
  id: id<TaskId>(),
  container: id<TaskId>(),
  name: shortText,
  aliases: strings,
};

export const attachmentSchema = v.object({ ...common, ...networkAddressSchema.entries });
export type ContainerAttachment = Decoded<typeof attachmentSchema>;

export const attachmentRequestSchema = v.object({
  ...common,
  /** The network's name. */
  network: shortText,
  /** The address that the container already uses. */
  address: v.exactOptional(shortText),
});
export type AttachmentRequest = Decoded<typeof attachmentRequestSchema>;

/** Whether the name can be encoded in the answer to a reverse lookup. */
export function isAttachmentName(name: string): boolean {
  return name.length <= 63 && /^[\w-]+(?:\.[\w-]+)*$/.test(name);
}

/** Returns why the names cannot go into the serving table, which every node receives. */
export function validateAttachmentNames({ name, aliases }: AttachmentRequest): string | undefined {
  if (!isAttachmentName(name)) return "invalid container name";
  return aliases.join(" ").length > ATTACHMENT_ALIAS_CHARACTERS_MAX
    ? `its names and aliases exceed ${ATTACHMENT_ALIAS_CHARACTERS_MAX} characters`
    : undefined;
}
