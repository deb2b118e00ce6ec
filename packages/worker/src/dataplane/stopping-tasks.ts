/**
 * A task that serves after its stop signal may be shutting down after all, and answer only errors.
 * The requests that waited for it must not reach it all at once.
 *
 * Invariant: such a task gets one request first, and no client after its first 5xx.
 */
import type { TaskId } from "@skein/common/ids";
import type { RouteBackend, ServiceRoute } from "@skein/common/model/routes";
import { type Instant, later } from "@skein/common/time";
import type { ClientRequest } from "./pending-connection.ts";

/** How long other requests wait for the first one, which may be a long poll. */
export const FIRST_REQUEST_MS_MAX = 1000;

interface StoppingTask {
  readonly backend: RouteBackend;
  first?: { readonly id: number; readonly until: Instant };
  hasFailed?: true;
}

export class StoppingTasks {
  readonly #isOpen: (client: number) => boolean;
  #tasks = new Map<TaskId, StoppingTask>();

  constructor(isOpen: (client: number) => boolean) {
    this.#isOpen = isOpen;
  }

  replace(routes: readonly ServiceRoute[]): void {
    const listed = routes.flatMap(({ backends }) => backends.filter(({ stopping }) => stopping));
    this.#tasks = new Map(
      listed.map((backend) => [backend.taskId, this.#tasks.get(backend.taskId) ?? { backend }]),
    );
  }

  admit(now: Instant, taskId: TaskId, { id, request }: ClientRequest): boolean {
    const task = this.#tasks.get(taskId);
    if (task?.hasFailed) return false;
    if (task === undefined || request === undefined) return true;

    task.first ??= { id, until: later(now, FIRST_REQUEST_MS_MAX) };
    return task.first.id === id || now >= task.first.until || !this.#isOpen(task.first.id);
  }

  /** Returns the task, if it is a stopping one. */
  noteServerError(taskId: TaskId): RouteBackend | undefined {
    const task = this.#tasks.get(taskId);
    if (task) task.hasFailed = true;
    return task?.backend;
  }
}
