/**
 * Builds the first message of a session: the node's description and the status of every task whose
 * assignment the agent has. The leader may omit the specs of these tasks. A task found without a
 * record is not listed, because the agent needs its spec.
 */

import { TASK_STATES } from "@skein/common/model/task-state";
import { passThroughValue, type ValueRecorder } from "@skein/common/recording/draws";
import { countEncodedBytes } from "@skein/common/wire/codec";
import type { MessageFromWorker, TaskReport } from "@skein/common/wire/dispatch-messages";
import { DISPATCH_VERSION } from "@skein/common/wire/dispatch-messages";
import { STATUS_BATCH_BYTES } from "../limits.ts";
import type { AgentOptions } from "./protocol.ts";
import { type StatusOutbox, truncateStatus } from "./status-outbox.ts";

export function buildWorkerHello(
  node: Pick<AgentOptions, "name" | "availability" | "describe" | "noted">,
  tasks: readonly TaskReport[],
  outbox: StatusOutbox,
): MessageFromWorker {
  const { name, availability, describe, noted = passThroughValue } = node;
  return {
    kind: "hello",
    version: DISPATCH_VERSION,
    name,
    availability,
    description: describe(),
    tasks: buildReports(tasks, outbox, noted),
  };
}

/**
 * Every task must be listed, or the leader would have it stopped. Beyond STATUS_BATCH_BYTES, a
 * report only shows whether the task still needs its secrets and configs. Its full status follows
 * through the outbox.
 */
function buildReports(
  tasks: readonly TaskReport[],
  outbox: StatusOutbox,
  noted: ValueRecorder,
): readonly TaskReport[] {
  let bytes = 0;
  return tasks.map((task) => {
    const { taskId } = task;
    const status = truncateStatus(task.status);
    bytes += countEncodedBytes({ taskId, status });
    if (noted(bytes <= STATUS_BATCH_BYTES)) return { taskId, status };
    outbox.add(taskId, status);
    // The store never moves a state backwards, so this is harmless for a task that is further on.
    const state = TASK_STATES[status.state] < TASK_STATES.preparing ? status.state : "preparing";
    return { taskId, status: { state, at: status.at, message: "" } };
  });
}
