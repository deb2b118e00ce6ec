/**
 * The routes that start, stop, change and remove containers. Only a standalone container can be
 * started or changed: the cluster replaces a stopped task, as Swarm does.
 *
 * `pause` uses SIGSTOP. A program sees a difference from Docker's freezer only if its own parent
 * waits for stopped children.
 */

import { execFile } from "node:child_process";
import { JSON_CONTENT_TYPE } from "@skein/common/api/api-version";
import {
  buildContainerLabels,
  containerId,
  containerName,
  containerState,
  isStandalone,
} from "@skein/common/api/container";
import type { TaskId } from "@skein/common/ids";
import { normalizeSignal, type SignalName } from "@skein/common/model/signals";
import { onceClosed } from "@skein/common/system/http/disconnect";
import {
  ApiException,
  empty,
  errorReply,
  json,
  orThrow,
  type Reply,
  streamReply,
} from "@skein/common/system/http/reply";
import { hasQueryFlag, type RouteRequest, requireBody } from "@skein/common/system/http/router";
import { withTaskImages } from "@skein/common/system/image/task-images";
import { wrapInUserNamespace } from "@skein/common/system/process/id-map";
import { systemClock } from "@skein/common/system/system-clock";
import {
  deleteWritableLayer,
  hasIdleLayer,
  locateWritableLayer,
} from "../../engine/container/writable-layer.ts";
import { HOST_TOOL_TIMEOUT_MS, REAP_WAIT_MS, STOP_GRACE_DEFAULT_MS } from "../../limits.ts";
import { shouldRestart } from "../../standalone/restart-policy.ts";
import { parseUpdateRequest } from "../create/request.ts";
import type { ContainerDeps, LocalContainer } from "../deps.ts";
import { parsePruneFilter } from "../prune-filter.ts";
import type { AttachedClients } from "./attach.ts";
import {
  getContainer,
  hasProcess,
  isRunning,
  listEndedTasks,
  requireAfterStart,
  requireContainer,
  waitForStart,
  waitForTasks,
} from "./lookup.ts";

/** SIGKILL is sent again after this time, for processes that started after the last one. */
const KILL_RETRY_MS = 500;

export async function startContainer(deps: ContainerDeps, request: RouteRequest): Promise<Reply> {
  const container = requireContainer(deps, request.subject);
  if (isStandalone(container)) return isRunning(container) ? empty(304) : start(deps, container);
  if (hasProcess(container)) return empty(304);
  const reason =
    containerState(container.status) === "created"
      ? "it is a task, which only the cluster starts"
      : "a task runs once, the cluster replaces it";
  const message = `Cannot start ${containerName(container)}: ${reason}`;
  return errorReply(409, "task-not-restarted", message);
}

async function start(deps: ContainerDeps, { taskId }: LocalContainer): Promise<Reply> {
  orThrow(await deps.standalone.start(taskId));
  return empty(204);
}

export function restartContainer(deps: ContainerDeps, request: RouteRequest): Promise<Reply> {
  const container = requireContainer(deps, request.subject);
  return isStandalone(container)
    ? restartStandalone(deps, request, container)
    : restartTask(deps, request);
}

/** A task runs once. It ends as stopped, not as complete, so the cluster refills its slot. */
async function restartTask(deps: ContainerDeps, request: RouteRequest): Promise<Reply> {
  const container = await requireAfterStart(deps, request.subject);
  if (!hasProcess(container) || container.spec.restart?.condition === "none") {
    const reason = hasProcess(container)
      ? "its service's restart condition is none, so no task would replace it"
      : "the task is not running";
    const message = `Cannot restart ${containerName(container)}: ${reason}`;
    const remedy = `Run: skein service update --force ${container.serviceName}`;
    return errorReply(409, "task-not-restarted", `${message}\n${remedy}`);
  }
  await stopGracefully(deps, request, container, true);
  return empty(204);
}

async function restartStandalone(
  deps: ContainerDeps,
  request: RouteRequest,
  container: LocalContainer,
): Promise<Reply> {
  // Keep `--rm` from removing the container between the stop and the start.
  const release = deps.standalone.output.hold(container.taskId);
  const stopRequests = () => deps.standalone.task(container.taskId)?.stopRequests;
  const before = stopRequests();
  try {
    await stopGracefully(deps, request, container);
    if (stopRequests() === before) return await start(deps, container);
    const message = `Cannot restart ${request.subject}: another client stopped it`;
    return errorReply(409, "not-running", `${message}\nUse docker start.`);
  } finally {
    release();
  }
}

/** Streams, because the CLI blocks until it has the headers. */
export function waitContainer(
  deps: ContainerDeps,
  { subject, query }: RouteRequest,
  attached: AttachedClients,
): Reply {
  const condition = query.get("condition") ?? "";
  if (!["", "not-running", "next-exit", "removed"].includes(condition)) {
    return errorReply(400, "bad-request", `invalid condition: ${JSON.stringify(condition)}`);
  }
  const { taskId, status } = requireContainer(deps, subject);
  let exitCode = status.exitCode ?? 0;
  const standalone = deps.standalone.task(taskId);
  const exitsBefore = standalone?.exitCount;
  const findExitCode = (): number | undefined => {
    const now = getContainer(deps, taskId);
    exitCode = now?.status.exitCode ?? exitCode;
    if (now === undefined) return exitCode;
    const isNext = condition === "next-exit" && standalone !== undefined;
    const isDone = isNext ? standalone.exitCount !== exitsBefore : isMet(condition, now);
    return isDone ? exitCode : undefined;
  };
  return streamReply(JSON_CONTENT_TYPE, async (response) => {
    const closed = new AbortController();
    onceClosed(response, () => closed.abort());
    if (["", "not-running"].includes(condition)) await waitForStart(deps, taskId);
    const code = await waitForTasks(deps, findExitCode, closed.signal);
    if (code === undefined) return;
    await attached.drained(taskId);
    response.end(`${JSON.stringify({ StatusCode: code, Error: null })}\n`);
  });
}

function isMet(condition: string, now: LocalContainer): boolean {
  if (condition === "removed") return false;
  // A container that has not started is not running, but its next exit is still to come.
  return condition === "next-exit" ? containerState(now.status) === "exited" : !hasProcess(now);
}

export async function killContainer(deps: ContainerDeps, request: RouteRequest): Promise<Reply> {
  const { subject } = request;
  const { taskId, spec } = await requireAfterStart(deps, subject);
  const signal = requireSignal(request, "SIGKILL");
  const stopSignal = normalizeSignal(spec.process.stopSignal ?? "SIGTERM");
  if (["SIGKILL", stopSignal].includes(signal)) await keepStopped(deps, taskId);
  const now = getContainer(deps, taskId);
  if (now !== undefined && hasProcess(now)) {
    if (signal === "SIGKILL") await forceKill(deps, request, taskId);
    if (signal === "SIGKILL" || (await deps.engine.signal(taskId, signal))) return empty(204);
  }
  const reason = `container ${containerId(taskId)} is not running`;
  return errorReply(409, "not-running", `cannot kill container: ${subject}: ${reason}`);
}

export async function stopContainer(deps: ContainerDeps, request: RouteRequest): Promise<Reply> {
  const container = await requireAfterStart(deps, request.subject);
  cancelRestart(deps, container.taskId);
  await stopGracefully(deps, request, container);
  return empty(isUp(container) ? 204 : 304);
}

function isUp(container: LocalContainer): boolean {
  return hasProcess(container) || container.standalone?.isRestarting === true;
}

/** Suspends the restart policy of a standalone container that a client stops. */
async function suspendRestartPolicy({ standalone }: ContainerDeps, taskId: TaskId): Promise<void> {
  if (standalone.has(taskId)) await standalone.change(taskId, { stopped: true });
}

/** A `docker restart` that is still stopping the container will not start it again. */
function cancelRestart({ standalone }: ContainerDeps, taskId: TaskId): void {
  const container = standalone.task(taskId);
  if (container !== undefined) container.stopRequests += 1;
}

function keepStopped(deps: ContainerDeps, taskId: TaskId): Promise<void> {
  cancelRestart(deps, taskId);
  return suspendRestartPolicy(deps, taskId);
}

/** A standalone container's spec includes its image's signal. A task's does not. */
async function findStopSignal({ images }: ContainerDeps, container: LocalContainer) {
  const [{ spec, image } = container] = await withTaskImages([container], images.readConfig);
  return spec.process.stopSignal ?? normalizeSignal(image?.config.StopSignal ?? "") ?? "SIGTERM";
}

async function stopGracefully(
  deps: ContainerDeps,
  request: RouteRequest,
  container: LocalContainer,
  isTaskRestart = false,
): Promise<void> {
  const { taskId, spec } = container;
  const signal = requireSignal(request, await findStopSignal(deps, container));
  await suspendRestartPolicy(deps, taskId);
  const timeout = request.query.get("t");
  const graceMs = spec.process.stopGraceMs ?? STOP_GRACE_DEFAULT_MS;
  const seconds = Number(timeout ?? "");
  await deps.engine.signal(taskId, signal, isTaskRestart);
  // Docker: a negative timeout waits forever.
  const limitMs = timeout === null ? graceMs : seconds < 0 ? undefined : seconds * 1000;
  if (!(await waitForExit(deps, taskId, limitMs))) await forceKill(deps, request, taskId);
}

/** Kills until the container has exited. One that is still starting can outrun a single signal. */
async function forceKill(deps: ContainerDeps, { subject }: RouteRequest, taskId: TaskId) {
  for (let waitedMs = 0; waitedMs < REAP_WAIT_MS; waitedMs += KILL_RETRY_MS) {
    await deps.engine.signal(taskId, "SIGKILL");
    if (await waitForExit(deps, taskId, KILL_RETRY_MS)) return;
  }
  const cause = `it is still running ${REAP_WAIT_MS / 1000} s after SIGKILL`;
  const hint = "its node is overloaded or it is blocked on a disk";
  throw new ApiException(500, "running", `Cannot kill ${subject}: ${cause}: ${hint}\nTry again.`);
}

export async function removeContainer(deps: ContainerDeps, request: RouteRequest): Promise<Reply> {
  const container = await requireAfterStart(deps, request.subject);
  if (hasQueryFlag(request, "link")) {
    const message = "Cannot remove a link\nRecreate the container without it.";
    return errorReply(501, "unsupported", message);
  }
  const { taskId, serviceName } = container;
  const name = `/${containerName(container)}`;
  if (!hasProcess(container) && !isStandalone(container)) {
    const message =
      `Cannot remove container ${name}: it is in the task history of service ${serviceName}\n` +
      "Remove the service, or lower the limit with skein swarm update --task-history-limit.";
    return errorReply(409, "task-in-history", message);
  }
  if (isUp(container) && !hasQueryFlag(request, "force")) {
    const remedy = "stop the container before removing or force remove";
    const message = `cannot remove container "${name}": container is running: ${remedy}`;
    return errorReply(409, "running", message);
  }
  await keepStopped(deps, taskId);
  await forceKill(deps, request, taskId);
  const removed = await deps.standalone.remove(taskId, hasQueryFlag(request, "v"));
  // If no such standalone container is left, succeed: it was a task, or `--rm` removed it.
  if (deps.standalone.has(taskId)) orThrow(removed);
  return empty(204);
}

/**
 * Removes this node's standalone containers that have exited or never started. An ended task loses
 * only its writable layer, because its status and output are part of its service's history.
 */
export async function pruneContainers(deps: ContainerDeps, request: RouteRequest): Promise<Reply> {
  const matches = parsePruneFilter(request);
  const removed: string[] = [];
  let SpaceReclaimed = 0;
  for (const record of deps.standalone.records()) {
    const { taskId, task, createdAt } = record;
    if (shouldRestart(record) || !matches(task.process.labels, createdAt)) continue;
    if (record.status.state === "running") continue;
    const bytes = await measureDiskUsage(deps.engine.directory(taskId));
    if (!(await deps.standalone.remove(taskId, false)).ok) continue;
    removed.push(containerId(taskId));
    SpaceReclaimed += bytes;
  }

  for (const task of listEndedTasks(deps)) {
    const directory = deps.engine.directory(task.taskId);
    if (!matches(buildContainerLabels(task), task.createdAt) || !hasIdleLayer(directory)) continue;
    const bytes = await measureDiskUsage(locateWritableLayer(directory));

    // Meanwhile the task may have restarted in place, or `docker cp` may have begun to read it.
    const hasEnded = listEndedTasks(deps).some(({ taskId }) => taskId === task.taskId);
    if (!hasEnded || !hasIdleLayer(directory)) continue;
    await deleteWritableLayer(directory);
    removed.push(containerId(task.taskId));
    SpaceReclaimed += bytes;
  }
  return json({ ContainersDeleted: removed.length === 0 ? null : removed, SpaceReclaimed });
}

/** The disk space of a container's own files and output. Counts what `du` can read in time. */
function measureDiskUsage(directory: string): Promise<number> {
  const command = wrapInUserNamespace("du", ["-s", "-x", "-B1", directory]);
  return new Promise((resolve) => {
    execFile(...command, { timeout: HOST_TOOL_TIMEOUT_MS }, (_error, out) =>
      resolve(Number.parseInt(out, 10) || 0),
    );
  });
}

export async function renameContainer(
  deps: ContainerDeps,
  { query }: RouteRequest,
  { taskId }: LocalContainer,
): Promise<Reply> {
  const name = (query.get("name") ?? "").replace(/^\//, "");
  orThrow(await deps.standalone.change(taskId, { name }));
  return empty(204);
}

export async function updateContainer(
  deps: ContainerDeps,
  request: RouteRequest,
  { taskId }: LocalContainer,
): Promise<Reply> {
  const record = deps.standalone.record(taskId);
  const change = orThrow(parseUpdateRequest(await requireBody(request), record));
  orThrow(await deps.standalone.change(taskId, change));
  return json({ Warnings: [] });
}

export async function setContainerPaused(
  deps: ContainerDeps,
  { subject }: RouteRequest,
  isPaused: boolean,
): Promise<Reply> {
  const container = await requireAfterStart(deps, subject);
  const wasPaused = container.status.paused === true;
  const id = containerId(container.taskId);
  // These are Docker's messages and status codes, which differ between pause and unpause.
  if (!isPaused && !wasPaused)
    return errorReply(500, "not-paused", `Container ${id} is not paused`);
  if (!hasProcess(container))
    return errorReply(409, "not-running", `container ${id} is not running`);
  if (isPaused && wasPaused) return errorReply(409, "paused", `Container ${id} is already paused`);
  if (await deps.engine.pause(container.taskId, isPaused)) return empty(204);
  const verb = isPaused ? "pause" : "unpause";
  const reason = "it is exiting, or one of its processes cannot be stopped";
  return errorReply(500, "pause-failed", `Cannot ${verb} container ${id}: ${reason}`);
}

/** By the last segment of the path. */
const UNSUPPORTED: Readonly<Record<string, string>> = {
  rename: "a task's name is derived from its service, slot and id",
  update: "a task is immutable\nUse skein service update to replace it.",
  ws: "WebSockets are not supported; use POST /containers/{id}/attach",
};

/** The CLI's verb, where it differs from the last segment of the path. */
const VERBS: Readonly<Record<string, string>> = { ws: "attach to" };

export function rejectUnsupported(deps: ContainerDeps, { subject, route }: RouteRequest): Reply {
  requireContainer(deps, subject);
  const last = route.path.split("/").at(-1) ?? "";
  const reason = UNSUPPORTED[last] ?? "not supported for a process";
  return errorReply(501, "unsupported", `Cannot ${VERBS[last] ?? last} ${subject}: ${reason}`);
}

/** Returns true if the task exits within `limitMs`. An undefined limit waits forever. */
export async function waitForExit(
  deps: ContainerDeps,
  taskId: TaskId,
  limitMs: number | undefined,
): Promise<boolean> {
  const timeout = new AbortController();
  // Not `setTimeout`, which fires at once for delays over about 24 days.
  const timer =
    limitMs === undefined ? undefined : systemClock().after(limitMs, () => timeout.abort());
  const hasExited = (): true | undefined => {
    const now = getContainer(deps, taskId);
    return now === undefined || !hasProcess(now) || undefined;
  };
  const exited = await waitForTasks(deps, hasExited, timeout.signal);
  timer?.cancel();
  return exited === true;
}

function requireSignal({ query }: RouteRequest, fallback: string): SignalName {
  const wanted = query.get("signal") || fallback;
  const name = normalizeSignal(wanted);
  if (name === undefined) throw new ApiException(400, "bad-request", `Invalid signal: ${wanted}`);
  return name;
}
