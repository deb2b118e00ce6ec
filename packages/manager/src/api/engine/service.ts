/** Our service -> the Engine API's Service. */

import { withExactForceUpdate } from "@skein/common/api/force-update";
import { decodeGoStruct } from "@skein/common/api/go-decode";
import { parseGoJson } from "@skein/common/api/go-json";
import type {
  ApiHeldChange,
  ApiJobStatus,
  ApiPublishedPort,
  ApiService,
  ApiServiceStatus,
  ApiUpdateStatus,
} from "@skein/common/api/objects";
import { formatWallTime, toNanoseconds } from "@skein/common/api/time";
import { hasMessageCode } from "@skein/common/model/message-codes";
import type { NetworkAddress } from "@skein/common/model/network";
import type {
  HeldChange,
  JobStatus,
  PortSpec,
  Service,
  ServiceSpec,
  UpdateConfig,
  UpdateStatus,
} from "@skein/common/model/service";
import { findFailedTask } from "@skein/common/model/service";
import { findPortAddresses } from "../../leader/scheduler/joined-ports.ts";
import { hasIngressPort } from "../../store/ingress-address.ts";
import type { ClusterView } from "../../store/view.ts";
import { addressesWithPrefix, ingressNetworkId, withPrefixLength } from "./network.ts";
import {
  type EngineServiceSpec,
  type EngineUpdateConfig,
  serviceSpecShape,
} from "./service-shape.ts";

export interface ServiceTaskCounts {
  readonly running: number;
  readonly desired: number;
  /** Completed tasks of a job's run. */
  readonly completed: number;
}

export interface ServiceRenderOptions {
  /** Lists show the image as `host`; inspect keeps the reference as sent. */
  readonly listed: boolean;
  readonly insertDefaults: boolean;
  /** Adds `UpdateStatus.FailedTask`, which Docker does not have. */
  readonly codes?: boolean;
  readonly counts: ServiceTaskCounts | undefined;
  /** For the addresses of ports, and the prefix lengths of virtual addresses. */
  readonly view: ClusterView;
}

export function serviceToEngine(service: Service, view: ServiceRenderOptions): ApiService {
  const sent = serviceSpecToEngine(service.spec, view.listed);
  const spec = view.insertDefaults ? insertSpecDefaults(sent, service.spec) : sent;
  const { previousSpec: previous, updateStatus: update, ports } = service;
  const vips = [
    ...ingressVip(service, view.view),
    ...(service.vips ?? []).flatMap((vip) => virtualIps(vip, view.view)),
  ];
  return {
    ID: service.id,
    Version: { Index: service.version },
    CreatedAt: formatWallTime(service.createdAt),
    UpdatedAt: formatWallTime(service.updatedAt),
    Spec: spec,
    ...(previous === undefined ? {} : { PreviousSpec: serviceSpecToEngine(previous, view.listed) }),
    Endpoint: {
      Spec: ports.length === 0 && vips.length === 0 ? {} : (sent.EndpointSpec ?? {}),
      ...(ports.length === 0 ? {} : { Ports: listEndpointPorts(service, view.view) }),
      ...(vips.length === 0 ? {} : { VirtualIPs: vips }),
    },
    ...(update === undefined ? {} : { UpdateStatus: updateStatus(update, view.codes) }),
    ...(view.counts === undefined ? {} : { ServiceStatus: serviceStatus(view.counts) }),
    ...(service.job === undefined ? {} : { JobStatus: jobStatus(service.job) }),
    ...(service.held === undefined ? {} : { HeldChange: heldChange(service.held, view.listed) }),
  };
}

function heldChange({ spec, dependsOn, rejection }: HeldChange, listed: boolean): ApiHeldChange {
  return {
    ...(spec === undefined ? {} : { Spec: serviceSpecToEngine(spec, listed) }),
    DependsOn: dependsOn,
    ...(rejection === undefined ? {} : { Err: rejection }),
  };
}

/**
 * Returns the spec as the client sent it. If the stored text does not decode, as may happen when
 * another release of Skein wrote it, returns just the name and image.
 */
export function serviceSpecToEngine(spec: ServiceSpec, listed: boolean): EngineServiceSpec {
  const parsed = parseGoJson(spec.engine);
  const sent = parsed.ok ? withExactForceUpdate(parsed.value, spec.engine) : { Name: spec.name };
  const decoded = decodeGoStruct(serviceSpecShape, sent);
  const engine = decoded.ok ? decoded.value.value : { Name: spec.name };
  const { TaskTemplate: task = {} } = engine;
  if (!listed && task.ContainerSpec !== undefined) return engine;
  // `Spec.TaskTemplate.ContainerSpec` must never be missing: clients dereference it.
  const image = spec.task.process.image;
  const container = { Image: image, ...task.ContainerSpec };
  const shown = listed ? { ...container, Image: image } : container;
  return { ...engine, TaskTemplate: { ...task, ContainerSpec: shown } };
}

function listEndpointPorts({ spec, ports }: Service, view: ClusterView): ApiPublishedPort[] {
  const listAddresses = findPortAddresses(view, spec);
  return ports.map((port) => {
    const Addresses = listAddresses(port);
    return Addresses === undefined ? portToEngine(port) : { ...portToEngine(port), Addresses };
  });
}

export function portToEngine(port: PortSpec): ApiPublishedPort {
  return {
    ...(port.name === undefined ? {} : { Name: port.name }),
    Protocol: port.protocol,
    TargetPort: port.targetPort,
    ...(port.publishedPort === 0 ? {} : { PublishedPort: port.publishedPort }),
    PublishMode: port.mode,
    ...(port.hostAddress === undefined ? {} : { HostIP: port.hostAddress }),
  };
}

/** Docker lists it first, and only while the service has an ingress port. */
function ingressVip(
  service: Service,
  { cluster }: Pick<ClusterView, "cluster">,
): readonly object[] {
  const { ingressAddress: address } = service;
  if (address === undefined || cluster === undefined || !hasIngressPort(service)) return [];
  return [
    { NetworkID: ingressNetworkId(cluster), Addr: withPrefixLength(address, cluster.taskPool) },
  ];
}

function virtualIps(
  { networkId, address }: NetworkAddress,
  { networks }: Pick<ClusterView, "networks">,
): readonly object[] {
  const network = networks.get(networkId);
  const addresses = network === undefined ? [] : addressesWithPrefix(network, address);
  return addresses.map((Addr) => ({ NetworkID: networkId, Addr }));
}

function updateStatus(status: UpdateStatus, hasCodes = false): ApiUpdateStatus {
  const failed = findFailedTask(status);
  const FailedTask = hasCodes ? failed : undefined;
  return {
    State: status.state,
    StartedAt: formatWallTime(status.startedAt),
    ...(status.completedAt === undefined
      ? {}
      : { CompletedAt: formatWallTime(status.completedAt) }),
    Message:
      failed && (status.cause ?? hasMessageCode({ message: status.reason }, "missed-deadline"))
        ? `${status.message}: ${status.reason}`
        : status.message,
    ...(FailedTask === undefined ? {} : { FailedTask }),
  };
}

function jobStatus(job: JobStatus): ApiJobStatus {
  const { iteration, startedAt } = job;
  return {
    JobIteration: iteration === 0 ? {} : { Index: iteration },
    ...(startedAt === undefined ? {} : { LastExecution: formatWallTime(startedAt) }),
  };
}

function serviceStatus(counts: ServiceTaskCounts): ApiServiceStatus {
  return {
    RunningTasks: counts.running,
    DesiredTasks: counts.desired,
    CompletedTasks: counts.completed,
  };
}

/** Implements `insertDefaults=true`: fills omitted fields with the values that are in effect. */
export function insertSpecDefaults(
  spec: EngineServiceSpec,
  stored?: ServiceSpec,
): EngineServiceSpec {
  const task = spec.TaskTemplate ?? {};
  const { Mode: endpointMode = "vip", ...endpoint } = spec.EndpointSpec ?? {};
  return {
    ...spec,
    TaskTemplate: {
      ...task,
      ContainerSpec: {
        ...task.ContainerSpec,
        StopGracePeriod: task.ContainerSpec?.StopGracePeriod ?? toNanoseconds(10_000),
        DNSConfig: task.ContainerSpec?.DNSConfig ?? {},
      },
      Resources: { Limits: {}, Reservations: {}, ...task.Resources },
      RestartPolicy: {
        Condition: "any",
        Delay: toNanoseconds(5000),
        MaxAttempts: 0,
        ...task.RestartPolicy,
      },
    },
    UpdateConfig: insertUpdateDefaults(spec.UpdateConfig, stored?.update),
    RollbackConfig: insertUpdateDefaults(spec.RollbackConfig, stored?.rollback),
    EndpointSpec: { Mode: endpointMode, ...endpoint },
  };
}

/** The default order depends on the service (default-order.ts). */
function insertUpdateDefaults(
  sent?: EngineUpdateConfig,
  stored?: UpdateConfig,
): EngineUpdateConfig {
  const order = stored?.order === "start-first" ? stored.order : "stop-first";
  return { ...UPDATE_DEFAULTS, ...sent, Order: sent?.Order || order };
}

const UPDATE_DEFAULTS = {
  Parallelism: 1,
  FailureAction: "pause",
  Monitor: toNanoseconds(5000),
  MaxFailureRatio: 0,
} as const;
