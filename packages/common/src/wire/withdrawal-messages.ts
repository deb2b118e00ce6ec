/**
 * Messages on `/withdrawals`. A node without a leader sends one request to each manager. The
 * manager responds from its own replica and closes the link.
 */
import * as v from "valibot";
import type { TaskId } from "../ids.ts";
import { count, type Decoded, id, shortText, strings, variant } from "../schema.ts";
import { toWorkerSchema } from "./dispatch-messages.ts";

export const withdrawalRequestSchema = v.object({
  /** The ids of the secrets and configs that the node's tasks wait for. */
  files: strings,
  /** The index at which this manager last sent the node routes and certificates, or 0. */
  tablesIndex: count,
});
export type WithdrawalRequest = Decoded<typeof withdrawalRequestSchema>;

const storedTasksSchema = v.object({
  kind: v.literal("tasks"),
  /** The index of the manager's replica. */
  index: count,
  /** Every task that the replica has on the asking node. `withdrawn` says why it must not start. */
  tasks: v.array(v.object({ taskId: id<TaskId>(), withdrawn: v.exactOptional(shortText) })),
});
export type StoredTasks = Decoded<typeof storedTasksSchema>;

/** `tasks` comes first. Then come `file`, `certificate` and `routes`, as from a leader. */
export const withdrawalResponseSchema = variant("kind", [storedTasksSchema, toWorkerSchema]);
export type WithdrawalResponse = Decoded<typeof withdrawalResponseSchema>;
