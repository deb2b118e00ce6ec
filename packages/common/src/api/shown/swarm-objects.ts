/** What a read-only client sees of the swarm and its nodes, services, tasks and networks. */
import { mapOf, show } from "./rule.ts";

/** Traefik and Prometheus find their settings in labels. */
export const SHOWN_LABELS = mapOf("shown");
/** The options of a volume, a network or a log driver may hold passwords. */
export const EMPTIED_OPTIONS = mapOf("emptied");

const driver = { Name: "shown", Options: EMPTIED_OPTIONS } as const;
const index = show("Index");
const swarmObject = { ...show("ID CreatedAt UpdatedAt"), Version: index };
const platform = show("Architecture OS");
const tlsInfo = show("TrustRoot CertIssuerSubject CertIssuerPublicKey");

const resources = {
  ...show("NanoCPUs MemoryBytes Pids"),
  GenericResources: {
    NamedResourceSpec: show("Kind Value"),
    DiscreteResourceSpec: show("Kind Value"),
  },
};

export const SHOWN_SWARM = {
  ...swarmObject,
  ...show("RootRotationInProgress DefaultAddrPool SubnetSize DataPathPort"),
  Spec: {
    ...show("Name PublishAddresses"),
    Labels: SHOWN_LABELS,
    Orchestration: show("TaskHistoryRetentionLimit"),
    Raft: show(
      "SnapshotInterval KeepOldSnapshots LogEntriesForSlowFollowers ElectionTick HeartbeatTick",
    ),
    Dispatcher: show("HeartbeatPeriod"),
    CAConfig: show("NodeCertExpiry ForceRotate"),
    TaskDefaults: {},
    EncryptionConfig: show("AutoLockManagers"),
  },
  TLSInfo: tlsInfo,
  JoinTokens: { Worker: "emptied", Manager: "emptied" },
} as const;

export const SHOWN_NODE = {
  ...swarmObject,
  Spec: { ...show("Name Role Availability"), Labels: SHOWN_LABELS },
  Description: {
    Hostname: "shown",
    Platform: platform,
    Resources: resources,
    Engine: show("EngineVersion"),
    TLSInfo: tlsInfo,
  },
  Status: show("State Message Addr"),
  ManagerStatus: show("Leader Reachability Addr"),
} as const;

export const SHOWN_MOUNT = {
  ...show("Type Source Target ReadOnly Consistency"),
  BindOptions: show(
    "Propagation NonRecursive CreateMountpoint ReadOnlyNonRecursive ReadOnlyForceRecursive",
  ),
  VolumeOptions: { ...show("NoCopy Subpath"), Labels: SHOWN_LABELS, DriverConfig: driver },
  ImageOptions: show("Subpath"),
  TmpfsOptions: { ...show("SizeBytes Mode"), Options: "emptied" },
  ClusterOptions: {},
} as const;

export const SHOWN_HEALTHCHECK = {
  ...show("Interval Timeout StartPeriod StartInterval Retries"),
  Test: "emptied",
} as const;

export const SHOWN_ULIMIT = show("Name Hard Soft");

const fileTarget = show("Name UID GID Mode");

const containerSpec = {
  ...show(
    "Image Hostname Dir User Groups Init StopSignal StopGracePeriod TTY OpenStdin ReadOnly",
    "Hosts Isolation CapabilityAdd CapabilityDrop OomScoreAdj",
  ),
  Labels: SHOWN_LABELS,
  // Variables are filled into commands, as in `--requirepass ${PASSWORD}`.
  Command: "program",
  Args: "emptied",
  Env: "name",
  Privileges: {
    NoNewPrivileges: "shown",
    CredentialSpec: {},
    SELinuxContext: show("Disable User Role Type Level"),
    Seccomp: show("Mode"),
    AppArmor: show("Mode"),
  },
  Mounts: SHOWN_MOUNT,
  Healthcheck: SHOWN_HEALTHCHECK,
  DNSConfig: { ...show("Nameservers Search"), Options: "emptied" },
  Secrets: { ...show("SecretID SecretName"), File: fileTarget },
  Configs: { ...show("ConfigID ConfigName"), File: fileTarget, Runtime: {} },
  Sysctls: mapOf("shown"),
  Ulimits: SHOWN_ULIMIT,
} as const;

const attachedNetwork = { ...show("Target Aliases"), DriverOpts: EMPTIED_OPTIONS };

const taskSpec = {
  ...show("ForceUpdate Runtime"),
  ContainerSpec: containerSpec,
  PluginSpec: {},
  NetworkAttachmentSpec: {},
  Resources: { Limits: resources, Reservations: resources },
  RestartPolicy: show("Condition Delay MaxAttempts Window"),
  Placement: {
    ...show("Constraints MaxReplicas"),
    Preferences: { Spread: show("SpreadDescriptor") },
    Platforms: platform,
  },
  Networks: attachedNetwork,
  LogDriver: driver,
};

export const SHOWN_PORT = show(
  "Name Protocol TargetPort PublishedPort PublishMode HostIP Addresses",
);

const endpointSpec = { Mode: "shown", Ports: SHOWN_PORT } as const;
const updateConfig = show("Parallelism Delay FailureAction Monitor MaxFailureRatio Order");

const serviceSpec = {
  Name: "shown",
  Labels: SHOWN_LABELS,
  TaskTemplate: taskSpec,
  Mode: {
    Replicated: show("Replicas"),
    Global: {},
    ReplicatedJob: show("MaxConcurrent TotalCompletions"),
    GlobalJob: {},
  },
  UpdateConfig: updateConfig,
  RollbackConfig: updateConfig,
  Networks: attachedNetwork,
  EndpointSpec: endpointSpec,
} as const;

export const SHOWN_SERVICE = {
  ...swarmObject,
  Spec: serviceSpec,
  PreviousSpec: serviceSpec,
  Endpoint: { Spec: endpointSpec, Ports: SHOWN_PORT, VirtualIPs: show("NetworkID Addr") },
  UpdateStatus: show("State StartedAt CompletedAt Message FailedTask"),
  ServiceStatus: show("RunningTasks DesiredTasks CompletedTasks"),
  JobStatus: { LastExecution: "shown", JobIteration: index },
  HeldChange: { ...show("DependsOn Err"), Spec: serviceSpec },
} as const;

export const SHOWN_TASK = {
  ...swarmObject,
  ...show("ServiceID Slot NodeID DesiredState"),
  Labels: SHOWN_LABELS,
  Spec: taskSpec,
  Status: {
    // The leader has masked `Err`.
    ...show("Timestamp State Message Err ErrCode"),
    ContainerStatus: show("ContainerID PID ExitCode"),
    PortStatus: { Ports: SHOWN_PORT },
  },
  NetworksAttachments: {
    Addresses: "shown",
    Network: {
      ...swarmObject,
      Spec: {
        ...show("Name IPv6Enabled Attachable Ingress Scope"),
        Labels: SHOWN_LABELS,
        DriverConfiguration: driver,
      },
      DriverState: driver,
      IPAMOptions: { Driver: driver, Configs: show("Subnet Range Gateway") },
    },
  },
  JobIteration: index,
} as const;

export const SHOWN_CONFIG = {
  ...swarmObject,
  Spec: { Name: "shown", Labels: SHOWN_LABELS, Templating: driver, Data: "emptied" },
} as const;

export const SHOWN_NETWORK = {
  ...show("Name Id Created Scope Driver EnableIPv4 EnableIPv6 Internal Attachable Ingress"),
  IPAM: { Driver: "shown", Options: EMPTIED_OPTIONS, Config: show("Subnet IPRange Gateway") },
  ConfigFrom: show("Network"),
  ConfigOnly: "shown",
  Containers: mapOf(show("Name EndpointID MacAddress IPv4Address IPv6Address")),
  Options: EMPTIED_OPTIONS,
  Labels: SHOWN_LABELS,
  Services: mapOf({
    ...show("VIP Ports LocalLBIndex"),
    Tasks: { ...show("Name EndpointID EndpointIP"), Info: { "Host ID": "shown" } },
  }),
} as const;
