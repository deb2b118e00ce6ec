/** What a read-only client sees of a node's engine, and of its containers, images and volumes. */
import { mapOf, show } from "./rule.ts";
import {
  EMPTIED_OPTIONS,
  SHOWN_HEALTHCHECK,
  SHOWN_LABELS,
  SHOWN_MOUNT,
  SHOWN_SWARM,
  SHOWN_ULIMIT,
} from "./swarm-objects.ts";

const build = show("ApiVersion MinAPIVersion GitCommit GoVersion Os Arch KernelVersion BuildTime");

export const SHOWN_VERSION = {
  ...build,
  Version: "shown",
  Platform: show("Name"),
  Components: { ...show("Name Version"), Details: { ...build, ...show("Experimental Node") } },
} as const;

export const SHOWN_INFO = {
  ...show(
    "ID Name Labels Containers ContainersRunning ContainersPaused ContainersStopped Images",
    "Driver DriverStatus MemoryLimit SwapLimit CpuCfsPeriod CpuCfsQuota CPUShares CPUSet",
    "PidsLimit IPv4Forwarding Debug NFd OomKillDisable NGoroutines NEventsListener SystemTime",
    "LoggingDriver CgroupDriver KernelVersion OperatingSystem OSVersion OSType Architecture",
    "IndexServerAddress NCPU MemTotal DockerRootDir NoProxy ExperimentalBuild ServerVersion",
    "LiveRestoreEnabled Isolation SecurityOptions Warnings",
  ),
  HttpProxy: "emptied",
  HttpsProxy: "emptied",
  RegistryConfig: {},
  GenericResources: {},
  Plugins: show("Volume Network Authorization Log"),
  Swarm: {
    ...show("NodeID NodeAddr LocalNodeState ControlAvailable Error Nodes Managers"),
    RemoteManagers: show("NodeID Addr"),
    Cluster: SHOWN_SWARM,
  },
} as const;

export const SHOWN_EVENT = {
  ...show("status id from Type Action scope time timeNano"),
  // A container's labels are among its attributes.
  Actor: { ID: "shown", Attributes: SHOWN_LABELS },
} as const;

/** Of a container or an image. */
const config = {
  ...show(
    "Hostname Domainname User AttachStdin AttachStdout AttachStderr Tty OpenStdin StdinOnce",
    "Image WorkingDir StopSignal StopTimeout MacAddress NetworkDisabled ArgsEscaped",
  ),
  Env: "name",
  Entrypoint: "program",
  Cmd: "emptied",
  Shell: "program",
  OnBuild: "emptied",
  Healthcheck: SHOWN_HEALTHCHECK,
  ExposedPorts: mapOf({}),
  Volumes: mapOf({}),
  Labels: SHOWN_LABELS,
} as const;

const portBindings = mapOf(show("HostIp HostPort"));

const hostConfig = {
  ...show(
    "AutoRemove Binds VolumeDriver VolumesFrom ReadonlyRootfs ContainerIDFile ConsoleSize Init",
    "NetworkMode PublishAllPorts Links Dns DnsOptions DnsSearch ExtraHosts Runtime Isolation",
    "Privileged CapAdd CapDrop GroupAdd SecurityOpt MaskedPaths ReadonlyPaths DeviceCgroupRules",
    "Cgroup CgroupParent CgroupnsMode IpcMode PidMode UTSMode UsernsMode ShmSize PidsLimit",
    "Memory MemorySwap MemoryReservation MemorySwappiness OomKillDisable OomScoreAdj",
    "NanoCpus CpuShares CpuPeriod CpuQuota CpuRealtimePeriod CpuRealtimeRuntime CpusetCpus",
    "CpusetMems CpuCount CpuPercent IOMaximumIOps IOMaximumBandwidth BlkioWeight",
    // These are always null.
    "BlkioWeightDevice BlkioDeviceReadBps BlkioDeviceWriteBps BlkioDeviceReadIOps",
    "BlkioDeviceWriteIOps Devices DeviceRequests",
  ),
  LogConfig: { Type: "shown", Config: EMPTIED_OPTIONS },
  PortBindings: portBindings,
  RestartPolicy: show("Name MaximumRetryCount"),
  Mounts: SHOWN_MOUNT,
  Tmpfs: mapOf("shown"),
  Sysctls: mapOf("shown"),
  Ulimits: SHOWN_ULIMIT,
} as const;

const addresses = show(
  "EndpointID MacAddress Gateway IPAddress IPPrefixLen",
  "IPv6Gateway GlobalIPv6Address GlobalIPv6PrefixLen",
);

const networkSettings = {
  ...addresses,
  ...show(
    "Bridge SandboxID SandboxKey HairpinMode LinkLocalIPv6Address LinkLocalIPv6PrefixLen",
    "SecondaryIPAddresses SecondaryIPv6Addresses",
  ),
  Ports: portBindings,
  Networks: mapOf({
    ...addresses,
    ...show("NetworkID Links Aliases DNSNames GwPriority"),
    IPAMConfig: show("IPv4Address IPv6Address LinkLocalIPs"),
    DriverOpts: EMPTIED_OPTIONS,
  }),
};

const mountPoint = show("Type Name Driver Source Destination Mode RW Propagation");
const graphDriver = { Name: "shown", Data: EMPTIED_OPTIONS } as const;

export const SHOWN_CONTAINER_SUMMARY = {
  ...show("Id Names Image ImageID Created SizeRw SizeRootFs State Status"),
  Command: "program",
  Ports: show("IP PrivatePort PublicPort Type"),
  Labels: SHOWN_LABELS,
  HostConfig: show("NetworkMode"),
  NetworkSettings: networkSettings,
  Mounts: mountPoint,
} as const;

export const SHOWN_CONTAINER = {
  ...show(
    "Id Name Created Image ResolvConfPath HostnamePath HostsPath LogPath RestartCount Driver",
    "Platform MountLabel ProcessLabel AppArmorProfile ExecIDs SizeRw SizeRootFs",
  ),
  Path: "program",
  Args: "emptied",
  // The node answers with its own error and health log, which the leader has not masked.
  State: {
    ...show("Status Running Paused Restarting OOMKilled Dead Pid ExitCode StartedAt FinishedAt"),
    Error: "emptied",
    Health: {
      ...show("Status FailingStreak"),
      Log: { ...show("Start End ExitCode"), Output: "emptied" },
    },
  },
  HostConfig: hostConfig,
  GraphDriver: graphDriver,
  Mounts: mountPoint,
  Config: config,
  NetworkSettings: networkSettings,
} as const;

const cpuStats = {
  ...show("system_cpu_usage online_cpus"),
  cpu_usage: show("total_usage usage_in_kernelmode usage_in_usermode"),
  throttling_data: show("periods throttled_periods throttled_time"),
};

export const SHOWN_CONTAINER_STATS = {
  ...show("id name read preread num_procs"),
  pids_stats: show("current"),
  blkio_stats: mapOf(show("major minor op value")),
  storage_stats: {},
  cpu_stats: cpuStats,
  precpu_stats: cpuStats,
  memory_stats: { ...show("usage limit"), stats: {} },
  networks: mapOf(
    show("rx_bytes rx_packets rx_errors rx_dropped tx_bytes tx_packets tx_errors tx_dropped"),
  ),
};

export const SHOWN_IMAGE_SUMMARY = {
  ...show("Id ParentId RepoTags RepoDigests Created Containers Size SharedSize VirtualSize"),
  Labels: SHOWN_LABELS,
};

export const SHOWN_IMAGE = {
  ...show("Id Parent RepoTags RepoDigests Comment Created Author Architecture Os Size"),
  Config: config,
  GraphDriver: graphDriver,
  RootFS: show("Type Layers"),
  Metadata: show("LastTagTime"),
  Descriptor: { ...show("mediaType digest size"), layer: show("diffId bytes entries") },
};

export const SHOWN_VOLUME = {
  ...show("Name Driver Mountpoint CreatedAt Scope"),
  Labels: SHOWN_LABELS,
  Options: EMPTIED_OPTIONS,
  UsageData: show("RefCount Size"),
};

export const SHOWN_DISK_USAGE = {
  ...show("LayersSize BuilderSize"),
  Images: SHOWN_IMAGE_SUMMARY,
  Containers: SHOWN_CONTAINER_SUMMARY,
  Volumes: SHOWN_VOLUME,
  BuildCache: show("ID Type Description InUse Shared Size CreatedAt LastUsedAt UsageCount"),
};
