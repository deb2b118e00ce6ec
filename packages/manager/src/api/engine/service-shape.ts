/**
 * The Engine API's ServiceSpec as data (API 1.50, field for field, in dockerd's order). `raw`
 * leaves a field undescribed. Most such fields are refused unless empty (`service-refusals.ts`).
 */

import { healthShape } from "@skein/common/api/container-health";
import { dnsShape, mountShape, ulimitShape } from "@skein/common/api/container-shape";
import type { GoValue } from "@skein/common/api/go-decode";
import {
  float32,
  goBool,
  goDuration,
  goList,
  goString,
  int64,
  map,
  raw,
  shortString,
  struct,
  uint32,
  uint64,
  wideUint64,
} from "@skein/common/api/go-decode";
import { driverShape } from "./templating.ts";

const fileTarget = struct("FileTarget", {
  Name: [shortString, "always"],
  UID: [shortString, "always"],
  GID: [shortString, "always"],
  Mode: [uint32, "always"],
});

const secretReference = struct("SecretReference", {
  File: [fileTarget, "present"],
  SecretID: [shortString, "always"],
  SecretName: [shortString, "always"],
});

const configReference = struct("ConfigReference", {
  File: [fileTarget, "present"],
  Runtime: [raw, "present"],
  ConfigID: [shortString, "always"],
  ConfigName: [shortString, "always"],
});

const containerSpec = struct("ContainerSpec", {
  Image: [shortString, "nonzero"],
  Labels: [map(goString), "nonzero"],
  Command: [goList(goString), "nonzero"],
  Args: [goList(goString), "nonzero"],
  Hostname: [goString, "nonzero"],
  Env: [goList(goString), "nonzero"],
  Dir: [goString, "nonzero"],
  User: [goString, "nonzero"],
  Groups: [goList(goString), "nonzero"],
  Privileges: [
    struct("Privileges", {
      CredentialSpec: [raw, "present"],
      SELinuxContext: [raw, "present"],
      Seccomp: [raw, "present"],
      AppArmor: [raw, "present"],
      NoNewPrivileges: [goBool, "nonzero"],
    }),
    "present",
  ],
  Init: [goBool, "present"],
  StopSignal: [goString, "nonzero"],
  TTY: [goBool, "nonzero"],
  OpenStdin: [goBool, "nonzero"],
  ReadOnly: [goBool, "nonzero"],
  Mounts: [goList(mountShape), "nonzero"],
  StopGracePeriod: [goDuration, "present"],
  Healthcheck: [healthShape, "present"],
  Hosts: [goList(goString), "nonzero"],
  DNSConfig: [dnsShape, "present"],
  Secrets: [goList(secretReference), "nonzero"],
  Configs: [goList(configReference), "nonzero"],
  Isolation: [goString, "nonzero"],
  Sysctls: [map(goString), "nonzero"],
  CapabilityAdd: [goList(goString), "nonzero"],
  CapabilityDrop: [goList(goString), "nonzero"],
  Ulimits: [goList(ulimitShape), "nonzero"],
  OomScoreAdj: [int64, "nonzero"],
});

const genericResource = struct("GenericResource", {
  NamedResourceSpec: [
    struct("NamedGenericResource", { Kind: [goString, "nonzero"], Value: [goString, "nonzero"] }),
    "present",
  ],
  DiscreteResourceSpec: [
    struct("DiscreteGenericResource", { Kind: [goString, "nonzero"], Value: [int64, "nonzero"] }),
    "present",
  ],
});

const amounts = struct("Resources", {
  NanoCPUs: [int64, "nonzero"],
  MemoryBytes: [int64, "nonzero"],
  Pids: [int64, "nonzero"],
  GenericResources: [goList(genericResource), "nonzero"],
});

const resources = struct("ResourceRequirements", {
  Limits: [amounts, "present"],
  Reservations: [amounts, "present"],
});

const restartPolicy = struct("RestartPolicy", {
  Condition: [goString, "nonzero"],
  Delay: [goDuration, "present"],
  MaxAttempts: [uint64, "present"],
  Window: [goDuration, "present"],
});

const placement = struct("Placement", {
  Constraints: [goList(goString), "nonzero"],
  Preferences: [
    goList(
      struct("PlacementPreference", {
        Spread: [struct("SpreadOver", { SpreadDescriptor: [goString, "always"] }), "present"],
      }),
    ),
    "nonzero",
  ],
  MaxReplicas: [uint64, "nonzero"],
  Platforms: [
    goList(struct("Platform", { Architecture: [goString, "nonzero"], OS: [goString, "nonzero"] })),
    "nonzero",
  ],
});

const network = struct("NetworkAttachmentConfig", {
  Target: [goString, "nonzero"],
  Aliases: [goList(goString), "nonzero"],
  DriverOpts: [map(goString), "nonzero"],
});

const taskSpec = struct("TaskSpec", {
  ContainerSpec: [containerSpec, "present"],
  PluginSpec: [raw, "present"],
  NetworkAttachmentSpec: [raw, "present"],
  Resources: [resources, "present"],
  RestartPolicy: [restartPolicy, "present"],
  Placement: [placement, "present"],
  Networks: [goList(network), "nonzero"],
  LogDriver: [raw, "present"],
  ForceUpdate: [wideUint64, "always"],
  Runtime: [goString, "nonzero"],
});

const updateConfig = struct("UpdateConfig", {
  Parallelism: [uint64, "always"],
  Delay: [goDuration, "nonzero"],
  FailureAction: [goString, "nonzero"],
  Monitor: [goDuration, "nonzero"],
  MaxFailureRatio: [float32, "always"],
  Order: [goString, "always"],
});

const portConfig = struct("PortConfig", {
  Name: [shortString, "nonzero"],
  Protocol: [goString, "nonzero"],
  TargetPort: [uint32, "nonzero"],
  PublishedPort: [uint32, "nonzero"],
  PublishMode: [goString, "nonzero"],
});

const mode = struct("ServiceMode", {
  Replicated: [struct("ReplicatedService", { Replicas: [uint64, "present"] }), "present"],
  Global: [struct("GlobalService", {}), "present"],
  ReplicatedJob: [
    struct("ReplicatedJob", {
      MaxConcurrent: [uint64, "present"],
      TotalCompletions: [uint64, "present"],
    }),
    "present",
  ],
  GlobalJob: [struct("GlobalJob", {}), "present"],
});

export const serviceSpecShape = struct("ServiceSpec", {
  Name: [goString, "always"],
  Labels: [map(goString), "always"],
  TaskTemplate: [taskSpec, "always"],
  Mode: [mode, "always"],
  UpdateConfig: [updateConfig, "present"],
  RollbackConfig: [updateConfig, "present"],
  /** Older clients put networks here; docker-py still reads it back. */
  Networks: [goList(network), "nonzero"],
  EndpointSpec: [
    struct("EndpointSpec", { Mode: [goString, "nonzero"], Ports: [goList(portConfig), "nonzero"] }),
    "present",
  ],
});

export type EngineServiceSpec = GoValue<typeof serviceSpecShape>;
export type EngineTaskSpec = GoValue<typeof taskSpec>;
export type EngineContainerSpec = GoValue<typeof containerSpec>;
export type EngineRestartPolicy = GoValue<typeof restartPolicy>;
export type EngineUpdateConfig = GoValue<typeof updateConfig>;
export type EnginePort = GoValue<typeof portConfig>;

export const nodeSpecShape = struct("NodeSpec", {
  Name: [shortString, "nonzero"],
  Labels: [map(goString), "always"],
  Role: [goString, "nonzero"],
  Availability: [goString, "nonzero"],
});

export const configSpecShape = struct("ConfigSpec", {
  Name: [goString, "always"],
  Labels: [map(goString), "always"],
  /** Base64. */
  Data: [goString, "nonzero"],
  Templating: [driverShape, "present"],
});
