/**
 * Finds a container by its full id, its full name ("web.1.<task id>"), its slot ("web.1", which
 * prefers the newest task that keeps running) or an id prefix.
 */
import type { TaskId } from "../ids.ts";
import { taskName } from "../model/task.ts";
import { ok } from "../result.ts";
import { apiError, badRequest, type Checked } from "./api-error.ts";
import {
  type ContainerInfo,
  containerId,
  containerName,
  containerState,
  hasContainerIdPrefix,
  isStandalone,
} from "./container.ts";

export function findContainer<Row extends ContainerInfo>(
  rows: Iterable<Row>,
  reference: string,
): Checked<Row> {
  const name = reference.startsWith("/") ? reference.slice(1) : reference;
  const found: Row[] = [];
  const inSlot: Row[] = [];
  for (const row of rows) {
    if (isStandalone(row) && row.serviceName === name) return ok(row);
    // A task's name has a dot and an id has none, so each row needs only one comparison.
    if (!name.includes(".")) {
      if (name !== "" && hasContainerIdPrefix(row.taskId, name)) found.push(row);
    } else if (name.startsWith(row.serviceName)) {
      if (containerName(row) === name) return ok(row);
      if (taskName(row) === name) inSlot.push(row);
    }
  }
  const slot = selectSlotTask(inSlot);
  if (slot !== undefined) return ok(slot);
  const [first, second] = found;
  if (first === undefined) return noSuchContainer(reference);
  if (second === undefined) return ok(first);
  return badRequest(`multiple IDs found with provided prefix: ${reference}`);
}

/** False if `findContainer` cannot choose this task. It spares the building of the task's row. */
export function mayMatchContainer(taskId: TaskId, serviceName: string, reference: string): boolean {
  const name = reference.startsWith("/") ? reference.slice(1) : reference;
  if (name === serviceName || name.startsWith(`${serviceName}.`)) return true;
  return hasContainerIdPrefix(taskId, name);
}

export function noSuchContainer(reference: string): Checked<never> {
  return apiError(404, "container-not-found", `No such container: ${reference}`);
}

/** An exec id starts with half of its container's id, so any manager can find the exec's node. */
export const EXEC_ID_CONTAINER_DIGITS = 32;

export function buildExecId(task: TaskId, unique: string): string {
  return `${containerId(task).slice(0, EXEC_ID_CONTAINER_DIGITS)}${unique}`;
}

export function findByExecId<Row extends ContainerInfo>(
  rows: Iterable<Row>,
  execId: string,
): Row | undefined {
  if (execId.length !== 64) return undefined;
  const prefix = execId.slice(0, EXEC_ID_CONTAINER_DIGITS);
  for (const row of rows) if (hasContainerIdPrefix(row.taskId, prefix)) return row;
  return undefined;
}

/** After a rollback, the newest running task is the one that drains. */
function selectSlotTask<Row extends ContainerInfo>(rows: readonly Row[]): Row | undefined {
  const rank = (row: Row): number => {
    if (containerState(row.status) !== "running") return 0;
    return row.isStopping ? 1 : 2;
  };
  return rows.toSorted((a, b) => rank(b) - rank(a) || b.createdAt - a.createdAt)[0];
}
