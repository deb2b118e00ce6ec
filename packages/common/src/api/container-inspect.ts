/**
 * The response to GET /containers/{id}/json. Fields that do not apply to a plain process get
 * Docker's values for "none", because clients read them without checking.
 */

import { hasErrorCode } from "../model/task.ts";
import {
  type ContainerInfo,
  containerId,
  containerName,
  containerState,
  getContainerCommand,
  getContainerHealth,
  HOST_IMAGE_ID,
} from "./container.ts";
import {
  buildContainerConfig,
  buildContainerHostConfig,
  listExposedPorts,
} from "./container-config.ts";
import {
  getContainerNetworks,
  listContainerMountPoints,
  listedContainerState,
} from "./container-list.ts";
import { buildStandalonePortMap, getEndpointAddresses } from "./container-standalone.ts";
import { formatWallTime, GO_ZERO_TIME } from "./time.ts";

export interface ContainerInspectContext {
  readonly networkId: string;
  /** The path of the output file, or "" if only the task's node knows it. */
  readonly logPath: string;
  /** The directories of the mounted volumes, by name, if this is the task's node. */
  readonly volumePaths?: ReadonlyMap<string, string>;
  /** Programs started by `exec` that still run. */
  readonly execIds: readonly string[];
  readonly withSize: boolean;
}

export function inspectContainer(
  container: ContainerInfo,
  context: ContainerInspectContext,
): object {
  const [path = "", ...args] = getContainerCommand(container);
  return {
    Id: containerId(container.taskId),
    Created: formatWallTime(container.createdAt),
    Path: path,
    Args: args,
    State: buildState(container),
    Image: (container.standalone ?? container).image?.id ?? HOST_IMAGE_ID,
    ResolvConfPath: "",
    HostnamePath: "",
    HostsPath: "",
    LogPath: context.logPath,
    Name: `/${containerName(container)}`,
    RestartCount: container.standalone?.restarts ?? 0,
    Driver: "host",
    Platform: "linux",
    MountLabel: "",
    ProcessLabel: "",
    AppArmorProfile: "",
    ExecIDs: context.execIds.length === 0 ? null : context.execIds,
    HostConfig: { ...buildContainerHostConfig(container), ...container.standalone?.hostConfig },
    GraphDriver: { Data: null, Name: "host" },
    ...(context.withSize ? { SizeRw: container.layerBytes ?? 0, SizeRootFs: 0 } : {}),
    Mounts: listContainerMountPoints(container, context.volumePaths),
    Config: { ...buildContainerConfig(container), ...container.standalone?.config },
    NetworkSettings: networkSettings(container, context),
  };
}

function buildState(container: ContainerInfo): object {
  const { status, standalone } = container;
  const state = containerState(status);
  const health = getContainerHealth(container);
  const started = container.startedAt ?? (state === "running" ? status.at : undefined);
  return {
    Status: listedContainerState(container) ?? "created",
    Running: state === "running",
    Paused: status.paused === true,
    Restarting: standalone?.isRestarting === true,
    OOMKilled: status.outOfMemory ?? hasErrorCode(status, "out-of-memory"),
    Dead: false,
    Pid: state === "running" ? (status.pid ?? 0) : 0,
    ExitCode: status.exitCode ?? 0,
    // An exit code is no error of the container, although it fails a task.
    Error: hasErrorCode(status, "non-zero-exit") ? "" : (status.error ?? ""),
    StartedAt: started === undefined ? GO_ZERO_TIME : formatWallTime(started),
    FinishedAt: state === "exited" ? formatWallTime(status.at) : GO_ZERO_TIME,
    ...(health && { Health: { FailingStreak: 0, Log: [], ...container.health, Status: health } }),
  };
}

function networkSettings(container: ContainerInfo, context: ContainerInspectContext): object {
  const ports = listExposedPorts(container).map((key) => [key, null] as const);
  const bridge = container.standalone?.endpoints.find(({ name }) => name === "bridge");
  return {
    Bridge: "",
    SandboxID: "",
    SandboxKey: "",
    Ports:
      container.standalone === undefined
        ? Object.fromEntries(ports)
        : buildStandalonePortMap(container.standalone),
    HairpinMode: false,
    LinkLocalIPv6Address: "",
    LinkLocalIPv6PrefixLen: 0,
    SecondaryIPAddresses: null,
    SecondaryIPv6Addresses: null,
    EndpointID: "",
    Gateway: "",
    GlobalIPv6Address: "",
    GlobalIPv6PrefixLen: 0,
    IPAddress: "",
    IPPrefixLen: 0,
    IPv6Gateway: "",
    MacAddress: "",
    ...(bridge && getEndpointAddresses(bridge)),
    Networks: getContainerNetworks(container, context.networkId),
  };
}
