/**
 * The main objects of the Engine API as JSON. Managers write them, and clients read them.
 * The npm package ships this file as declarations, so it holds types only and imports nothing.
 * Durations are nanoseconds. Times are RFC 3339 text.
 */

export type ApiLabels = Readonly<Record<string, string>>;

export interface ApiObject {
  readonly ID: string;
  /** An update names the version that it read, and is rejected if there is a newer one. */
  readonly Version: { readonly Index: number };
  readonly CreatedAt: string;
  readonly UpdatedAt: string;
}

export interface ApiNode extends ApiObject {
  readonly Spec: {
    readonly Name?: string;
    readonly Labels: ApiLabels;
    readonly Role: "manager" | "worker";
    readonly Availability: "active" | "pause" | "drain";
  };
  readonly Description: {
    readonly Hostname: string;
    readonly Platform: { readonly Architecture: string; readonly OS: string };
    readonly Resources: ApiResources;
    readonly Engine: { readonly EngineVersion: string };
    readonly TLSInfo: ApiTlsInfo;
  };
  readonly Status: { readonly State: string; readonly Message?: string; readonly Addr: string };
  readonly ManagerStatus?: ApiManagerStatus;
}

export interface ApiTlsInfo {
  readonly TrustRoot?: string;
  readonly CertIssuerSubject?: string;
  readonly CertIssuerPublicKey?: string;
}

export interface ApiManagerStatus {
  readonly Leader?: boolean;
  readonly Reachability: "unknown" | "reachable" | "unreachable";
  readonly Addr: string;
}

export interface ApiService extends ApiObject {
  readonly Spec: ApiServiceSpec;
  readonly PreviousSpec?: ApiServiceSpec;
  readonly Endpoint: {
    readonly Spec: ApiEndpointSpec;
    readonly Ports?: readonly ApiPublishedPort[];
    readonly VirtualIPs?: readonly { readonly NetworkID?: string; readonly Addr?: string }[];
  };
  readonly UpdateStatus?: ApiUpdateStatus;
  /** Only in lists that request it with `status=true`. */
  readonly ServiceStatus?: ApiServiceStatus;
  readonly JobStatus?: ApiJobStatus;
  /** Our extension: a change from a stack deployment that waits for other services. */
  readonly HeldChange?: ApiHeldChange;
}

export interface ApiHeldChange {
  /** Absent if the service is to be removed. */
  readonly Spec?: ApiServiceSpec;
  readonly DependsOn: string;
  /** Why the change was rejected when its turn came. */
  readonly Err?: string;
}

export interface ApiUpdateStatus {
  readonly State: string;
  readonly StartedAt: string;
  readonly CompletedAt?: string;
  readonly Message: string;
  /** Only with `codes=1`: the task whose failure paused the update or started its rollback. */
  readonly FailedTask?: string;
}

export interface ApiServiceStatus {
  readonly RunningTasks: number;
  readonly DesiredTasks: number;
  readonly CompletedTasks: number;
}

export interface ApiJobStatus {
  readonly JobIteration: { readonly Index?: number };
  readonly LastExecution?: string;
}

export interface ApiTask extends ApiObject {
  readonly Labels: ApiLabels;
  readonly Spec: ApiTaskSpec;
  readonly ServiceID: string;
  /** Absent for tasks of global services. */
  readonly Slot?: number;
  readonly NodeID?: string;
  readonly Status: ApiTaskStatus;
  readonly DesiredState: string;
  readonly NetworksAttachments?: readonly {
    readonly Network: ApiObject & { readonly Spec: { readonly Name: string } };
    readonly Addresses: readonly string[];
  }[];
  readonly JobIteration?: { readonly Index?: number };
}

export interface ApiTaskStatus {
  readonly Timestamp: string;
  readonly State: string;
  readonly Message: string;
  readonly Err?: string;
  /** Only with `brief=1`: the code of `Err`, if it has one. */
  readonly ErrCode?: string;
  readonly ContainerStatus?: ApiContainerStatus;
  readonly PortStatus: { readonly Ports?: readonly ApiPublishedPort[] };
}

export interface ApiContainerStatus {
  readonly ContainerID: string;
  readonly PID: number;
  readonly ExitCode: number;
}

export interface ApiServiceSpec {
  readonly Name?: string;
  readonly Labels?: ApiLabels;
  readonly TaskTemplate?: ApiTaskSpec;
  readonly Mode?: {
    readonly Replicated?: { readonly Replicas?: number };
    readonly Global?: object;
    readonly ReplicatedJob?: {
      readonly MaxConcurrent?: number;
      readonly TotalCompletions?: number;
    };
    readonly GlobalJob?: object;
  };
  readonly UpdateConfig?: ApiUpdateConfig;
  readonly RollbackConfig?: ApiUpdateConfig;
  readonly EndpointSpec?: ApiEndpointSpec;
}

export interface ApiTaskSpec {
  readonly ContainerSpec?: ApiContainerSpec;
  readonly Resources?: { readonly Limits?: ApiResources; readonly Reservations?: ApiResources };
  readonly RestartPolicy?: {
    readonly Condition?: string;
    readonly Delay?: number;
    readonly MaxAttempts?: number;
    readonly Window?: number;
  };
  readonly Placement?: {
    readonly Constraints?: readonly string[];
    readonly Preferences?: readonly object[];
    readonly MaxReplicas?: number;
  };
  readonly Networks?: readonly { readonly Target?: string; readonly Aliases?: readonly string[] }[];
  readonly LogDriver?: unknown;
  /** A higher number replaces every task. */
  /** A bigint only if the value is above 2^53 and was read with `withExactForceUpdate`. */
  readonly ForceUpdate?: number | bigint;
}

export interface ApiContainerSpec {
  /** `host` runs a program that is installed on the node. */
  readonly Image?: string;
  readonly Labels?: ApiLabels;
  readonly Command?: readonly string[];
  readonly Args?: readonly string[];
  readonly Hostname?: string;
  /** Each is `NAME=value`. */
  readonly Env?: readonly string[];
  readonly Dir?: string;
  readonly User?: string;
  readonly ReadOnly?: boolean;
  readonly StopSignal?: string;
  readonly StopGracePeriod?: number;
  readonly Isolation?: string;
  readonly Healthcheck?: object;
  readonly Mounts?: readonly object[];
  readonly Secrets?: readonly object[];
  readonly Configs?: readonly object[];
}

export interface ApiResources {
  readonly NanoCPUs?: number;
  readonly MemoryBytes?: number;
  readonly Pids?: number;
  readonly GenericResources?: readonly object[];
}

export interface ApiUpdateConfig {
  readonly Parallelism?: number;
  readonly Delay?: number;
  readonly FailureAction?: string;
  readonly Monitor?: number;
  readonly MaxFailureRatio?: number;
  readonly Order?: string;
}

export interface ApiEndpointSpec {
  readonly Mode?: string;
  readonly Ports?: readonly ApiPublishedPort[];
}

export interface ApiPublishedPort {
  readonly Name?: string;
  readonly Protocol?: string;
  readonly TargetPort?: number;
  readonly PublishedPort?: number;
  /** The one loopback address at which the port answers. Docker does not have it. */
  readonly HostIP?: string;
  /**
   * Where a port without `HostIP` answers, in a local cluster that other machines have joined:
   * 127.0.0.1, and then the addresses of the machines that open it. Docker does not have it.
   */
  readonly Addresses?: readonly string[];
  readonly PublishMode?: string;
}
