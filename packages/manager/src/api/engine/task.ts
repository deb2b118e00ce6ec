/** Our task -> the Engine API's Task. */

import { containerId } from "@skein/common/api/container";
import type {
  ApiContainerStatus,
  ApiTask,
  ApiTaskSpec,
  ApiTaskStatus,
} from "@skein/common/api/objects";
import { formatWallTime, toNanoseconds } from "@skein/common/api/time";
import type { TaskId } from "@skein/common/ids";
import type { Cluster } from "@skein/common/model/cluster";
import type { OverlayNetwork } from "@skein/common/model/network";
import type { HealthCheck, TaskSpec } from "@skein/common/model/service";
import { isRestartedLocally, type Task, type TaskStatus } from "@skein/common/model/task";
import { isTerminal, type TaskState } from "@skein/common/model/task-state";
import { getDisplayError } from "../../store/display-text.ts";
import type { ClusterView } from "../../store/view.ts";
import { describeUnreachableTask, type NodeLookup } from "../status/unreachable-tasks.ts";
import { forceUpdateToEngine } from "./force-update.ts";
import {
  addressesWithPrefix,
  ingressNetworkId,
  listAddressPools,
  withPrefixLength,
} from "./network.ts";
import { portToEngine } from "./service.ts";

export function taskToEngine(task: Task, view: TaskRenderContext): ApiTask {
  const nodeId = task.nodeId ?? task.pinnedTo;
  return {
    ID: task.id,
    Version: { Index: task.version },
    CreatedAt: formatWallTime(task.createdAt),
    UpdatedAt: formatWallTime(task.updatedAt),
    Labels: {},
    Spec: taskSpecToEngine(task.spec),
    ServiceID: task.serviceId,
    ...(task.pinnedTo !== undefined || task.slot === 0 ? {} : { Slot: task.slot }),
    ...(nodeId === undefined ? {} : { NodeID: nodeId }),
    Status: statusToEngine(task, view),
    DesiredState: desiredStateToEngine(task),
    ...attachments(task, view),
    ...(task.iteration === undefined
      ? {}
      : { JobIteration: task.iteration === 0 ? {} : { Index: task.iteration } }),
  };
}

/**
 * For `brief=1`, which only Skein's clients send. Every task repeats its spec and its networks'
 * labels, each of which can take a megabyte, so those are empty.
 */
export function taskToBrief(task: Task, view: TaskRenderContext): object {
  const shown = taskToEngine(task, view);
  const { errorCode: ErrCode } = task.status;
  const Status = ErrCode === undefined ? shown.Status : { ...shown.Status, ErrCode };
  return { ...shown, Spec: {}, NetworksAttachments: [], Status };
}

export type TaskRenderContext = Pick<ClusterView, "cluster" | "networks" | "services"> & NodeLookup;

/** Docker's desired state: `complete` for a job's task, `shutdown` for another that has ended. */
export function desiredStateToEngine({ desired, iteration, status }: Task): string {
  if (desired !== "running" && desired !== "ready") return desired;
  if (iteration !== undefined) return "complete";
  return isTerminal(status.state) ? "shutdown" : desired;
}

/** Unlike a service's spec, a task's has no `Runtime` and shows the image's canonical name. */
export function taskSpecToEngine(spec: TaskSpec): ApiTaskSpec {
  const { process } = spec;
  return {
    ContainerSpec: {
      Image: process.image,
      ...(Object.keys(process.labels).length === 0 ? {} : { Labels: process.labels }),
      ...(process.command.length === 0 ? {} : { Command: process.command }),
      ...(process.args.length === 0 ? {} : { Args: process.args }),
      ...(process.hostname === undefined ? {} : { Hostname: process.hostname }),
      ...(process.env.length === 0 ? {} : { Env: process.env }),
      ...(process.directory === undefined ? {} : { Dir: process.directory }),
      ...(process.user === undefined ? {} : { User: process.user }),
      ...(process.tty === undefined ? {} : { TTY: true }),
      ...(process.stdin === undefined ? {} : { OpenStdin: true }),
      ...(process.stopSignal === undefined ? {} : { StopSignal: process.stopSignal }),
      ...(process.stopGraceMs === undefined
        ? {}
        : { StopGracePeriod: toNanoseconds(process.stopGraceMs) }),
      ...(process.health === undefined ? {} : { Healthcheck: healthcheck(process.health) }),
      Isolation: "default",
    },
    Resources: {
      Limits: {
        ...amounts(spec.limitNanoCpus, spec.limitMemoryBytes),
        ...(spec.limitPids === undefined ? {} : { Pids: spec.limitPids }),
      },
      Reservations: {
        ...amounts(spec.reservedNanoCpus, spec.reservedMemoryBytes),
        ...(spec.generic === undefined ? {} : { GenericResources: generic(spec.generic) }),
      },
    },
    ...(spec.restart === undefined ? {} : { RestartPolicy: restart(spec.restart) }),
    Placement: placement(spec),
    ...(spec.log === undefined
      ? {}
      : { LogDriver: { Name: spec.log.name, Options: spec.log.options } }),
    ...(spec.networks === undefined
      ? {}
      : {
          Networks: spec.networks.map(({ networkId, aliases }) => ({
            Target: networkId,
            ...(aliases.length === 0 ? {} : { Aliases: aliases }),
          })),
        }),
    ForceUpdate: forceUpdateToEngine(spec),
  };
}

function generic(counts: Readonly<Record<string, number>>): readonly object[] {
  return Object.entries(counts).map(([Kind, Value]) => ({ DiscreteResourceSpec: { Kind, Value } }));
}

function healthcheck(check: HealthCheck): object {
  return {
    Test: ["CMD", ...check.test],
    Interval: toNanoseconds(check.intervalMs),
    Timeout: toNanoseconds(check.timeoutMs),
    ...(check.startPeriodMs === 0 ? {} : { StartPeriod: toNanoseconds(check.startPeriodMs) }),
    ...(check.startIntervalMs === undefined
      ? {}
      : { StartInterval: toNanoseconds(check.startIntervalMs) }),
    Retries: check.retries,
  };
}

function amounts(nanoCpus: number | undefined, memoryBytes: number | undefined): object {
  return {
    ...(nanoCpus === undefined ? {} : { NanoCPUs: nanoCpus }),
    ...(memoryBytes === undefined ? {} : { MemoryBytes: memoryBytes }),
  };
}

function restart(policy: NonNullable<TaskSpec["restart"]>): object {
  return {
    Condition: policy.condition,
    ...(policy.delayMs === undefined ? {} : { Delay: toNanoseconds(policy.delayMs) }),
    MaxAttempts: policy.maxAttempts ?? 0,
    ...(policy.windowMs === undefined ? {} : { Window: toNanoseconds(policy.windowMs) }),
  };
}

function placement(spec: TaskSpec): object {
  return {
    ...(spec.constraints.length === 0 ? {} : { Constraints: spec.constraints }),
    ...(spec.platforms && {
      Platforms: spec.platforms
        .map((platform) => platform.split("/"))
        .map(([OS, Architecture]) => ({ Architecture, OS })),
    }),
    ...(spec.spread.length === 0
      ? {}
      : { Preferences: spec.spread.map((label) => ({ Spread: { SpreadDescriptor: label } })) }),
    ...(spec.maxReplicasPerNode === undefined ? {} : { MaxReplicas: spec.maxReplicasPerNode }),
  };
}

/**
 * During an update, a new task is shown as `starting` until it is in rotation (gets traffic).
 * Clients stop waiting at `running`, and would report success for an update that fails a moment
 * later.
 */
function stateToEngine(
  { status, desired, taskIndex, serviceId }: Task,
  view: TaskRenderContext,
): TaskState {
  const isUnserved = status.state === "running" && status.inRotation !== true;
  if (!isUnserved || desired !== "running") return status.state;
  const service = view.services.get(serviceId);
  const update = service?.updateStatus?.state;
  const isUpdating = update === "updating" || update === "rollback_started";
  return isUpdating && taskIndex === service?.taskIndex ? "starting" : status.state;
}

function statusToEngine(task: Task, view: TaskRenderContext): ApiTaskStatus {
  const { status, ports } = task;
  const held = status.state === "running" ? ports.filter(({ mode }) => mode === "host") : [];
  const paused = status.paused && "paused, health checks suspended; resume with docker unpause";
  // A warning is shown as the error, because `service ps` has no other column for it.
  const problem =
    getDisplayError(status) ?? describeUnreachableTask(view, task) ?? paused ?? status.warning;
  const shown = problem ?? (isRestartedLocally(status) ? status.message : undefined);
  const known = status.pid !== undefined || status.exitCode !== undefined;
  return {
    Timestamp: formatWallTime(status.at),
    State: stateToEngine(task, view),
    Message: status.message,
    ...(shown === undefined ? {} : { Err: shown }),
    ...(known ? { ContainerStatus: containerStatus(task.id, status) } : {}),
    PortStatus: held.length === 0 ? {} : { Ports: held.map(portToEngine) },
  };
}

function containerStatus(task: TaskId, status: TaskStatus): ApiContainerStatus {
  return {
    ContainerID: containerId(task),
    PID: status.pid ?? 0,
    ExitCode: status.exitCode ?? 0,
  };
}

function attachments(task: Task, { cluster, networks }: TaskRenderContext): object {
  if (task.address === undefined || cluster === undefined || task.spec.hostNetwork) return {};
  const own = (task.networks ?? []).flatMap(({ networkId, address }) => {
    const network = networks.get(networkId);
    return network === undefined ? [] : [ownAttachment(address, network)];
  });
  // As in Swarm, `ingress` is listed for published ports. Prometheus scrapes every listed address.
  const isOnIngress = own.length === 0 || task.ports.some(({ mode }) => mode === "ingress");
  return { NetworksAttachments: isOnIngress ? [attachment(task.address, cluster), ...own] : own };
}

function ownAttachment(address: string, network: OverlayNetwork): object {
  const { spec } = network;
  return {
    Network: {
      ID: network.id,
      Version: { Index: network.version },
      CreatedAt: formatWallTime(network.createdAt),
      UpdatedAt: formatWallTime(network.updatedAt),
      Spec: {
        Name: spec.name,
        Labels: spec.labels,
        DriverConfiguration: { Name: "overlay" },
        ...(network.subnet6 === undefined ? {} : { IPv6Enabled: true }),
        ...(spec.attachable ? { Attachable: true } : {}),
        Scope: "swarm",
      },
      DriverState: {
        Name: "overlay",
        Options: { "com.docker.network.driver.overlay.vxlanid_list": `${network.vni}` },
      },
      IPAMOptions: {
        Driver: { Name: "default" },
        // SwarmKit's form of a pool has another name for the range, and no reserved addresses.
        Configs: listAddressPools(network).map(({ Subnet, Gateway, IPRange: Range }) => {
          return { Subnet, ...(Range === undefined ? {} : { Range }), Gateway };
        }),
      },
    },
    Addresses: addressesWithPrefix(network, address),
  };
}

/** The task's ingress attachment. Traefik and Prometheus expect a prefix length on the address. */
function attachment(address: string, cluster: Cluster): object {
  return {
    Network: {
      ID: ingressNetworkId(cluster),
      Version: { Index: cluster.version },
      CreatedAt: formatWallTime(cluster.createdAt),
      UpdatedAt: formatWallTime(cluster.createdAt),
      Spec: { Name: "ingress", Labels: {}, Ingress: true, Scope: "swarm" },
      DriverState: { Name: "overlay" },
      IPAMOptions: { Driver: { Name: "default" }, Configs: [{ Subnet: cluster.taskPool }] },
    },
    Addresses: [withPrefixLength(address, cluster.taskPool)],
  };
}
