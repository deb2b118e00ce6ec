/** Finds this node's tasks and standalone containers, and waits for changes of their state. */

import { statSync } from "node:fs";
import { join } from "node:path";
import type { Checked } from "@skein/common/api/api-error";
import { containerId, containerState, isStandalone } from "@skein/common/api/container";
import {
  findContainer,
  mayMatchContainer,
  noSuchContainer,
} from "@skein/common/api/find-container";
import type { TaskId } from "@skein/common/ids";
import { isContainerImage } from "@skein/common/image/reference";
import { isActiveState } from "@skein/common/model/task-state";
import { ok } from "@skein/common/result";
import { ApiException, orThrow } from "@skein/common/system/http/reply";
import { decodeAssignedPorts } from "@skein/common/wire/dispatch-messages";
import { expandTaskMounts } from "../../agent/run-spec.ts";
import { resolveTaskIdentity } from "../../agent/task-user.ts";
import { decideLayerUse } from "../../eviction/layer-use.ts";
import { REAP_WAIT_MS } from "../../limits.ts";
import type { ContainerDeps, ContainerTask, LocalContainer } from "../deps.ts";

export function listLocalContainers(deps: ContainerDeps): readonly LocalContainer[] {
  return deps.worker.tasks().flatMap((task) => toContainer(deps, task) ?? []);
}

/** The containers that a name or an id may mean. A row reads files, so no other row is built. */
export function listMatchingContainers(
  deps: ContainerDeps,
  reference: string,
): readonly LocalContainer[] {
  const mayMatch = (task: ContainerTask): boolean => {
    // A standalone container builds a new assignment for each call.
    const name = deps.standalone.task(task.taskId)?.record.name ?? task.assignment()?.serviceName;
    return name !== undefined && mayMatchContainer(task.taskId, name, reference);
  };
  return deps.worker
    .tasks()
    .filter(mayMatch)
    .flatMap((task) => toContainer(deps, task) ?? []);
}

/** The tasks that have ended, and do not restart in place. */
export function listEndedTasks(deps: ContainerDeps): readonly LocalContainer[] {
  const node = { hasLeader: deps.machine?.().connected === true, wall: Date.now() };
  return listLocalContainers(deps).filter(
    (row) => !isStandalone(row) && decideLayerUse(row.assignment, row.status, node) === "unneeded",
  );
}

export function findLocalContainer(
  deps: ContainerDeps,
  reference: string,
): Checked<LocalContainer> {
  return findContainer(listMatchingContainers(deps, reference), reference);
}

/** The container's current state, or undefined once the task is forgotten. */
export function getContainer(deps: ContainerDeps, taskId: TaskId): LocalContainer | undefined {
  const task = deps.worker.task(taskId);
  return task === undefined ? undefined : toContainer(deps, task);
}

export function isRunning(container: LocalContainer): boolean {
  return containerState(container.status) === "running";
}

/** Throws Docker's error if there is no such container. */
export function requireContainer(deps: ContainerDeps, reference: string): LocalContainer {
  return orThrow(findLocalContainer(deps, reference));
}

export function requireRunningContainer(deps: ContainerDeps, reference: string): LocalContainer {
  const container = requireContainer(deps, reference);
  if (isRunning(container)) return container;
  const message = `container ${containerId(container.taskId)} is not running`;
  throw new ApiException(409, "not-running", message);
}

/** True from the moment that the engine is told to start the process until it has exited. */
export function hasProcess({ status }: LocalContainer): boolean {
  return status.state === "running" || status.state === "starting";
}

/**
 * Waits until a start in progress has produced a process or failed. False after a timeout. A
 * task's status stays "starting" until its health check passes.
 */
export async function waitForStart(deps: ContainerDeps, taskId: TaskId): Promise<boolean> {
  const container = deps.standalone.task(taskId);
  if (container?.isRunning === false) await container.exclusive(async () => ok(undefined));
  const isSpawned = (): true | undefined => {
    const status = getContainer(deps, taskId)?.status;
    return status?.state !== "starting" || status.pid !== undefined || undefined;
  };
  return (await waitForTasks(deps, isSpawned, AbortSignal.timeout(REAP_WAIT_MS))) === true;
}

/** Like `requireContainer`, but orders the request after a start that is in progress. */
export async function requireAfterStart(
  deps: ContainerDeps,
  reference: string,
): Promise<LocalContainer> {
  const { taskId } = requireContainer(deps, reference);
  if (!(await waitForStart(deps, taskId))) {
    const message = `container ${reference} is still starting: its node is overloaded, try again`;
    throw new ApiException(500, "starting", message);
  }
  return getContainer(deps, taskId) ?? orThrow(noSuchContainer(reference));
}

function toContainer(deps: ContainerDeps, task: ContainerTask): LocalContainer | undefined {
  const assignment = task.assignment();
  const status = task.status();
  if (assignment === undefined || containerState(status) === undefined) return undefined;
  const directory = deps.engine.directory(task.taskId);
  const standalone = task.describe?.();
  const createdAt = standalone?.createdAt ?? fileTime(directory, "birthtimeMs") ?? status.at;
  const startedAt = fileTime(join(directory, "task.json"), "mtimeMs");
  const { user } = isContainerImage(assignment.spec.process.image)
    ? assignment.spec.process
    : resolveTaskIdentity(assignment, deps.defaults);
  const { serviceId, serviceName, slot, nodeId, address, pinnedTo, networks } = assignment;
  const health = task.healthReport();
  const named = expandTaskMounts(assignment);
  const { spec } = named.ok ? named.value : assignment;
  return {
    taskId: task.taskId,
    assignment,
    serviceId,
    serviceName,
    slot,
    nodeId,
    spec,
    status,
    isStopping: !isActiveState(assignment.desired),
    createdAt,
    ports: decodeAssignedPorts(assignment),
    ...(standalone && { standalone }),
    ...(health && { health }),
    ...(networks && { networks }),
    ...(user === undefined ? {} : { user }),
    ...(startedAt === undefined ? {} : { startedAt }),
    ...(address === undefined ? {} : { address }),
    ...(pinnedTo === undefined ? {} : { pinnedTo }),
  };
}

function fileTime(path: string, field: "birthtimeMs" | "mtimeMs"): number | undefined {
  const found = statSync(path, { throwIfNoEntry: false });
  return found === undefined ? undefined : Math.floor(found[field]);
}

/**
 * Calls `check` now and whenever tasks may have changed, and resolves with its first defined
 * result. Resolves with undefined if `signal` aborts first.
 */
export function waitForTasks<T>(
  deps: ContainerDeps,
  check: () => T | undefined,
  signal: AbortSignal,
): Promise<T | undefined> {
  const first = check();
  if (first !== undefined || signal.aborted) return Promise.resolve(first);
  return new Promise((resolve) => {
    const finish = (value: T | undefined): void => {
      watch.cancel();
      signal.removeEventListener("abort", aborted);
      resolve(value);
    };
    const watch = deps.worker.watchTasks(() => {
      const value = check();
      if (value !== undefined) finish(value);
    });
    const aborted = (): void => finish(undefined);
    signal.addEventListener("abort", aborted);
  });
}
