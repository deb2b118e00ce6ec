/**
 * Presents a task as a Docker container: its id, name, labels and state. Managers and workers both
 * derive these. The JSON shapes are in container-list.ts and container-inspect.ts.
 *
 * Invariants:
 *   C1. The container id depends only on the task id, so all nodes agree on it. It always differs
 *       from the task id, so `docker inspect` can tell the two apart.
 */

import type { NodeId, TaskId } from "../ids.ts";
import type { ImageConfig } from "../image/config.ts";
import type { AttachedNetwork } from "../model/network.ts";
import type { PortSpec, TaskSpec } from "../model/service.ts";
import { hasErrorCode, type TaskStatus, taskName } from "../model/task.ts";
import type { ContainerHealthReport, StandaloneContainerInfo } from "./container-standalone.ts";

export interface ContainerInfo {
  readonly taskId: TaskId;
  /** Empty for a standalone container. `serviceName` is then the container's own name. */
  readonly serviceId: string;
  readonly serviceName: string;
  readonly slot: number;
  /** The node of a global service's task. It takes the slot's place in names. */
  readonly pinnedTo?: NodeId;
  readonly nodeId: NodeId;
  readonly spec: TaskSpec;
  /** The user that a task without an image runs as, if its node has reported it. */
  readonly user?: string;
  readonly ports: readonly PortSpec[];
  readonly status: TaskStatus;
  /** The cluster has told the task to stop. It may still be draining. */
  readonly isStopping?: boolean;
  /** Wall milliseconds. */
  readonly createdAt: number;
  readonly startedAt?: number;
  readonly address?: string;
  /** A task's overlay networks. */
  readonly networks?: readonly AttachedNetwork[];
  /** Only the container's node knows it. */
  readonly health?: ContainerHealthReport;
  /** The size of its writable layer, if that was measured. */
  readonly layerBytes?: number | undefined;
  readonly standalone?: StandaloneContainerInfo;
  /** A task's image, once its configuration has been read. `argv` includes the image's defaults. */
  readonly image?: {
    readonly id: string;
    readonly argv: readonly string[];
    readonly config: ImageConfig["config"];
  };
}

/** Docker's names for container states. */
export type ContainerState = "created" | "running" | "exited";

/** Returns undefined if the task has no container. */
export function containerState(status: TaskStatus): ContainerState | undefined {
  switch (status.state) {
    case "preparing":
    case "ready":
      return "created";
    case "starting":
      // A task stays `starting` until its health check passes, but its container runs.
      return status.pid === undefined ? "created" : "running";
    case "running":
      return "running";
    case "complete":
    case "failed":
    case "shutdown":
      if (hasErrorCode(status, "start-failed")) return "created";
      // A task that was stopped before it started has no exit code and no container.
      return status.exitCode === undefined ? undefined : "exited";
    default:
      return undefined;
  }
}

/** The state that lists show, where a paused container is "paused" instead of "running". */
export function displayedContainerState(status: TaskStatus): ContainerState | "paused" | undefined {
  return status.paused === true ? "paused" : containerState(status);
}

/** Undefined without a health check. A manager has no report, and derives it from the status. */
export function getContainerHealth(
  container: ContainerInfo,
): ContainerHealthReport["Status"] | undefined {
  const { health, status, spec, image } = container;
  // Docker calls a container unhealthy once it has exited.
  if (health !== undefined)
    return containerState(status) === "exited" ? "unhealthy" : health.Status;
  if (isStandalone(container) || containerState(status) !== "running") return undefined;
  if (status.state === "starting") return "starting";
  if (status.unhealthy) return "unhealthy";
  const [kind = "NONE"] =
    spec.process.container?.health?.test ?? image?.config.Healthcheck?.Test ?? [];
  const isChecked = spec.process.health !== undefined || kind !== "NONE";
  return isChecked || status.message === "healthy" ? "healthy" : undefined;
}

/** True for a standalone container from `docker run`, which the cluster does not know. */
export function isStandalone({ serviceId }: Pick<ContainerInfo, "serviceId">): boolean {
  return serviceId === "";
}

/** "web.1.<task id>", as Docker names the containers of a task. */
export function containerName(container: ContainerInfo): string {
  if (isStandalone(container)) return container.serviceName;
  return `${taskName(container)}.${container.taskId}`;
}

/** Docker's labels of a task's container win over the user's of the same name. */
export function buildContainerLabels(container: ContainerInfo): Readonly<Record<string, string>> {
  if (isStandalone(container)) return container.spec.process.labels;
  return {
    ...container.spec.process.labels,
    "com.docker.swarm.node.id": container.nodeId,
    "com.docker.swarm.service.id": container.serviceId,
    "com.docker.swarm.service.name": container.serviceName,
    "com.docker.swarm.task": "",
    "com.docker.swarm.task.id": container.taskId,
    "com.docker.swarm.task.name": containerName(container),
  };
}

/** The command as it runs: entry point, then arguments. */
export function getContainerCommand(container: ContainerInfo): readonly string[] {
  return (
    container.image?.argv ?? [...container.spec.process.command, ...container.spec.process.args]
  );
}

/** Derives the container id from the task id (C1). */
export function containerId(task: TaskId): string {
  return deriveHexId(task);
}

/**
 * Derives 64 hex digits, like a Docker id, from two hashes of the text, remixed for each group of 8
 * digits (a lane). A lookup may compute this for every task, so it must be cheap.
 */
export function deriveHexId(text: string): string {
  const low = hash(text, LOW_SEED);
  const high = hash(text, GOLDEN);
  let id = "";
  for (let lane = 1; lane <= ID_LANES; lane += 1) id += hex(hashLane(low, high, lane));
  return id;
}

/**
 * Tests whether the container's id starts with `prefix`. The first 8 digits rule out almost all
 * tasks without building a string.
 */
export function hasContainerIdPrefix(task: TaskId, prefix: string): boolean {
  const digits = prefix.slice(0, LANE_DIGITS);
  if (!/^[0-9a-f]+$/.test(digits)) return false;
  const first = hashLane(hash(task, LOW_SEED), hash(task, GOLDEN), 1);
  const leading = first >>> (4 * (LANE_DIGITS - digits.length));
  if (leading !== Number.parseInt(digits, 16)) return false;
  return prefix.length === digits.length || containerId(task).startsWith(prefix);
}

const ID_LANES = 8;
const LANE_DIGITS = 8;
const LOW_SEED = 0x811c9dc5;
/** 2^32 divided by the golden ratio. Its multiples make hash seeds that are far apart. */
const GOLDEN = 0x9e3779b1;

function hashLane(low: number, high: number, lane: number): number {
  return finish((low + Math.imul(lane, GOLDEN)) ^ Math.imul(high, 2 * lane + 1));
}

function hex(value: number): string {
  return value.toString(16).padStart(LANE_DIGITS, "0");
}

/** FNV-1a over the characters. */
function hash(text: string, seed: number): number {
  let value = seed;
  for (let at = 0; at < text.length; at += 1) {
    value = Math.imul(value ^ text.charCodeAt(at), 0x01000193);
  }
  return value;
}

/** The finaliser of MurmurHash3: every output bit depends on every input bit. */
function finish(value: number): number {
  let mixed = Math.imul(value ^ (value >>> 16), 0x85ebca6b);
  mixed = Math.imul(mixed ^ (mixed >>> 13), 0xc2b2ae35);
  return (mixed ^ (mixed >>> 16)) >>> 0;
}

/** A placeholder image id for `host`. Clients split image ids at the colon and compare them. */
export const HOST_IMAGE_ID = `sha256:${"0".repeat(64)}`;
