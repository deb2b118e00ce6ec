/** An engine and a data plane that run nothing. Every task starts, listens and stops at once. */
import type { TaskId } from "@skein/common/ids";
import type { DataPlaneChannel } from "@skein/worker/agent/worker";
import type { MessageFromDataPlane } from "@skein/worker/dataplane/protocol";
import type { EngineEvent, TaskEngine } from "@skein/worker/engine/engine";
import type { HostCounts } from "./protocol.ts";
import { runInTurn } from "./shared-cpu.ts";

/** Above the largest pid of Linux, so it names no process. */
const NO_PID = 2 ** 22 + 1;

export function createNoOpEngine(counts: HostCounts): TaskEngine {
  const running = new Set<TaskId>();
  let listener: ((event: EngineEvent) => void) | undefined;
  const emit = (event: EngineEvent): void => runInTurn(() => listener?.(event));
  return {
    onEvent: (next) => {
      listener = next;
    },
    adopt: (done) => runInTurn(() => done([])),
    prepare: ({ taskId }) => emit({ kind: "prepared", taskId }),
    start: (taskId) => {
      running.add(taskId);
      counts.tasksStarted += 1;
      emit({ kind: "started", taskId, pid: NO_PID });
      emit({ kind: "settled", taskId });
    },
    check: ({ taskId }) => emit({ kind: "checked", taskId, healthy: true, output: "" }),
    stop: (taskId) => {
      if (!running.delete(taskId)) return;
      counts.tasksStopped += 1;
      emit({ kind: "exited", taskId, exitCode: 0, stopped: true });
    },
    remove: () => undefined,
  };
}

export function createNoOpDataPlane(): DataPlaneChannel {
  const known = new Set<TaskId>();
  let listener: ((message: MessageFromDataPlane) => void) | undefined;
  return {
    onMessage: (next) => {
      listener = next;
    },
    post: (message) => {
      if (message.kind === "task-gone") known.delete(message.taskId);
      if (message.kind !== "task" || known.has(message.task.taskId)) return;
      const { taskId } = message.task;
      known.add(taskId);
      runInTurn(() => listener?.({ kind: "in-rotation", taskId }));
    },
  };
}
