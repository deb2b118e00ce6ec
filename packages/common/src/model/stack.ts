/**
 * A stack is a set of services, networks and configs that are deployed, changed and rolled back
 * together. Each revision is stored whole, so a rollback does not need the user's files.
 */
import * as v from "valibot";
import type { StackId } from "../ids.ts";
import { count, type Decoded, id, shortText, text } from "../schema.ts";

/** Docker's CLI and ours put this label on the objects of a stack. */
export const STACK_LABEL = "com.docker.stack.namespace";

/** Returns why `name` cannot be the name of a stack. */
export function validateStackName(name: string): string | undefined {
  if (/^[a-z0-9][a-z0-9_-]{0,40}$/.test(name)) return undefined;
  return "the name must be 1 to 41 lower-case letters, digits, - and _";
}

/** A config or secret that was made for a revision; it stays while a kept revision uses it. */
export const stackFileSchema = v.object({
  kind: v.picklist(["configs", "secrets"]),
  /** The key in the Compose file. */
  key: shortText,
  id: shortText,
  name: shortText,
});
export type StackFileRow = Decoded<typeof stackFileSchema>;

export const stackRevisionSchema = v.object({
  /** From 1, one higher at each deployment that changed something. */
  number: count,
  /** Wall time of the deployment. */
  at: count,
  /** "deployed", "rolled back to 3". */
  note: shortText,
  /** The merged, completed Compose tree as JSON, without contents of configs and secrets. */
  compose: text,
  files: v.array(stackFileSchema),
  /** The next revision came while changes of this one were still held, so it never went live. */
  abandoned: v.exactOptional(v.literal(true)),
});
export type StackRevision = Decoded<typeof stackRevisionSchema>;

export const stackSchema = v.object({
  id: id<StackId>(),
  version: count,
  createdAt: count,
  updatedAt: count,
  name: shortText,
  /** Oldest first; the last one is in effect. */
  revisions: v.array(stackRevisionSchema),
});
export type Stack = Decoded<typeof stackSchema>;
