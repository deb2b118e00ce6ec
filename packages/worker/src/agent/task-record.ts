/**
 * The agent's on-disk record of each task. It tells a restarted agent what it runs before any
 * manager responds.
 */

import type { TaskId } from "@skein/common/ids";
import { taskStatusSchema } from "@skein/common/model/task";
import { requiredVolumeSchema } from "@skein/common/model/volume";
import { count, type Decoded, id, shortText, strings } from "@skein/common/schema";
import { assignmentSchema } from "@skein/common/wire/dispatch-messages";
import * as v from "valibot";

const restartCauseSchema = v.picklist(["exit", "reboot", "shutdown"]);
/** The task ended by itself, was lost with its machine, or was stopped as the machine shut down. */
export type RestartCause = Decoded<typeof restartCauseSchema>;

/** What a restart without a leader needs (local-restarts.ts). */
const restartRecordSchema = v.object({
  /** Why the current run ended. Absent if it has not, or if it was meant to. */
  cause: v.exactOptional(restartCauseSchema),
  /** The task has been `running`, so the store may have it in that state. */
  hasRun: v.exactOptional(v.literal(true)),
  /** The copies of volumes that the task was prepared with. */
  volumes: v.exactOptional(v.array(requiredVolumeSchema)),
  /** How often the node has restarted the task, and after what it last did: "exit code 1". */
  count: v.exactOptional(count),
  after: v.exactOptional(shortText),
  /** The node has started the task by itself, and no leader has assigned it since. */
  startedAlone: v.exactOptional(v.boolean()),
  /** The wall times of the restarts that count against the policy's maximum. */
  attempts: v.exactOptional(v.array(count)),
});
export type RestartRecord = Decoded<typeof restartRecordSchema>;

/**
 * `assignment` holds the last desired state; `status` is exact once terminal, else a lower bound.
 */
export const taskRecordSchema = v.object({
  assignment: assignmentSchema,
  status: taskStatusSchema,
  restart: v.exactOptional(restartRecordSchema),
});
export type TaskRecord = Decoded<typeof taskRecordSchema>;

/** A journal entry replaces earlier entries for the same task, or the earlier manager list. */
export const databaseEntrySchema = v.variant("kind", [
  v.object({ kind: v.literal("task"), record: taskRecordSchema }),
  v.object({ kind: v.literal("forget"), taskId: id<TaskId>() }),
  v.object({ kind: v.literal("managers"), managers: strings }),
]);
export type TaskDatabaseEntry = Decoded<typeof databaseEntrySchema>;
