/**
 * `Config` and `HostConfig` of a container in `docker inspect`. As in Docker, a task's values are
 * merged with its image's. Secrets are files, so none of their values is here.
 */

import { isContainerImage } from "../image/reference.ts";
import type { Mount } from "../model/mount.ts";
import type { ProcessSpec, TaskSpec } from "../model/service.ts";
import { ULIMIT_UNLIMITED } from "../model/ulimit.ts";
import { SKEIN_VERSION } from "./api-version.ts";
import { buildContainerLabels, type ContainerInfo, containerId } from "./container.ts";
import { NANOSECONDS_PER_MS } from "./container-health.ts";
import { formatTmpfsSettings } from "./mount-options.ts";

export function buildContainerConfig(container: ContainerInfo): object {
  const { spec, taskId } = container;
  const { process } = spec;
  const image = container.image?.config;
  const exposed = listExposedPorts(container).map((key) => [key, {}] as const);
  const hostname = isContainerImage(process.image) ? containerId(taskId).slice(0, 12) : "";
  // A custom entrypoint drops the image's arguments.
  const imageArgs = process.command.length === 0 ? image?.Cmd : undefined;
  const stopSignal = process.stopSignal ?? image?.StopSignal;
  const health = buildHealthcheck(container);
  return {
    Hostname: process.hostname || hostname,
    Domainname: "",
    User: container.user ?? process.user ?? image?.User ?? "",
    AttachStdin: false,
    AttachStdout: false,
    AttachStderr: false,
    ...(exposed.length === 0 ? {} : { ExposedPorts: Object.fromEntries(exposed) }),
    Tty: process.tty === true,
    OpenStdin: process.stdin === true,
    StdinOnce: false,
    Env: mergeEnv(process.env, image?.Env ?? []),
    Cmd: orNull(process.args) ?? orNull(imageArgs),
    ...(health && { Healthcheck: health }),
    Image: process.image,
    Volumes: image?.Volumes ?? null,
    WorkingDir: process.directory ?? image?.WorkingDir ?? "",
    Entrypoint: orNull(process.command) ?? orNull(image?.Entrypoint),
    OnBuild: null,
    Labels: { ...image?.Labels, ...buildContainerLabels(container) },
    ...(stopSignal && { StopSignal: stopSignal }),
    ...(process.stopGraceMs === undefined
      ? {}
      : { StopTimeout: Math.ceil(process.stopGraceMs / 1000) }),
  };
}

/** Keys like "80/tcp". */
export function listExposedPorts({ image, ports }: ContainerInfo): readonly string[] {
  return [
    ...Object.keys(image?.config.ExposedPorts ?? {}),
    ...ports.map((port) => `${port.targetPort}/${port.protocol}`),
  ];
}

function orNull<Item>(list: readonly Item[] | undefined): readonly Item[] | null {
  return list === undefined || list.length === 0 ? null : list;
}

function mergeEnv(own: readonly string[], inherited: readonly string[]): readonly string[] {
  const toName = (line: string): string => line.replace(/=.*/s, "");
  const names = new Set(own.map(toName));
  return [...own, ...inherited.filter((line) => !names.has(toName(line)))];
}

function buildHealthcheck({ spec: { process }, image }: ContainerInfo): object | undefined {
  const inherited = process.health === undefined ? image?.config.Healthcheck : undefined;
  const own = process.health ?? process.container?.health ?? {};
  const Test = own.test === undefined ? inherited?.Test : toHealthTest(own.test);
  if (Test === undefined) return undefined;
  const toNanoseconds = (ms: number | undefined) => ms && ms * NANOSECONDS_PER_MS;
  const numbers = {
    Interval: toNanoseconds(own.intervalMs) ?? inherited?.Interval,
    Timeout: toNanoseconds(own.timeoutMs) ?? inherited?.Timeout,
    StartPeriod: toNanoseconds(own.startPeriodMs) ?? inherited?.StartPeriod,
    StartInterval: toNanoseconds(own.startIntervalMs) ?? inherited?.StartInterval,
    Retries: own.retries ?? inherited?.Retries,
  };
  return { Test, ...Object.fromEntries(Object.entries(numbers).filter(([, value]) => value)) };
}

function toHealthTest(argv: readonly string[]): readonly string[] {
  if (argv.length === 0) return ["NONE"];
  const isShell = argv.length === 3 && argv[0] === "/bin/sh" && argv[1] === "-c";
  return isShell ? ["CMD-SHELL", ...argv.slice(2)] : ["CMD", ...argv];
}

export function buildContainerHostConfig({ spec, standalone }: ContainerInfo): object {
  return {
    ...NO_HOST_CONFIG,
    NetworkMode: getTaskNetworkMode(spec),
    ...(isContainerImage(spec.process.image) && OWN_NAMESPACES),
    // A standalone container shows these as its client sent them.
    ...(standalone === undefined && buildProcessSettings(spec.process)),
    LogConfig: { Type: spec.log?.name ?? "json-file", Config: spec.log?.options ?? {} },
    NanoCpus: spec.limitNanoCpus ?? 0,
    Memory: spec.limitMemoryBytes ?? 0,
    MemorySwap: 2 * (spec.limitMemoryBytes ?? 0),
    MemoryReservation: spec.reservedMemoryBytes ?? 0,
    PidsLimit: spec.limitPids ?? null,
  };
}

export function getTaskNetworkMode({ hostNetwork }: TaskSpec): string {
  return hostNetwork ? "host" : "ingress";
}

function buildProcessSettings(process: ProcessSpec): object {
  const { rights = {}, dns, ulimits = [], sysctls } = process;
  const toAmount = (value: number): number => (value === ULIMIT_UNLIMITED ? -1 : value);
  return {
    CapAdd: orNull(rights.add),
    CapDrop: orNull(rights.drop),
    GroupAdd: orNull(rights.groups),
    SecurityOpt: orNull([
      ...(rights.unconfined === true ? ["seccomp=unconfined"] : []),
      ...(rights.locked === true ? ["no-new-privileges"] : []),
    ]),
    Dns: orNull(dns?.servers),
    DnsOptions: orNull(dns?.options),
    DnsSearch: orNull(dns?.search),
    // Swarm's "10.0.0.1 db" is Docker's "db:10.0.0.1".
    ExtraHosts: orNull(
      process.hosts?.flatMap((line) => {
        const [address, ...names] = line.trim().split(/\s+/);
        return names.map((name) => `${name}:${address}`);
      }),
    ),
    OomScoreAdj: process.oomScoreAdj ?? 0,
    ReadonlyRootfs: process.readOnly === true,
    Ulimits: orNull(
      ulimits.map(({ name, soft, hard }) => ({
        Name: name,
        Hard: toAmount(hard),
        Soft: toAmount(soft),
      })),
    ),
    ...(sysctls && { Sysctls: sysctls }),
    ...(process.container?.init && { Init: true }),
    ...(process.mounts && { Mounts: process.mounts.map(toEngineMount) }),
  };
}

function toEngineMount(mount: Mount): object {
  const { kind, source, target, readOnly, labels, options, sizeBytes, mode, alone } = mount;
  const propagation = (mount.slave && "rslave") || (mount.private && "rprivate");
  const bind = {
    ...(propagation && { Propagation: propagation }),
    ...(alone && { NonRecursive: true }),
  };
  const subpath = mount.subpath && { Subpath: mount.subpath };
  const volume = {
    ...(kind === "volume" && subpath),
    ...(labels && { Labels: labels }),
    ...(options && { DriverConfig: { Name: "local", Options: options } }),
  };
  const Options = formatTmpfsSettings(mount);
  const tmpfs = {
    ...(sizeBytes && { SizeBytes: sizeBytes }),
    ...(mode && { Mode: mode }),
    ...(Options.length > 0 && { Options }),
  };
  const groups = { BindOptions: bind, VolumeOptions: volume, TmpfsOptions: tmpfs };
  return {
    Type: kind,
    ...(source && { Source: source }),
    Target: target,
    ...(readOnly && { ReadOnly: true }),
    ...Object.fromEntries(Object.entries(groups).filter(([, set]) => Object.keys(set).length > 0)),
    ...(kind === "image" && subpath && { ImageOptions: subpath }),
  };
}

/** Docker's values for a container that shares nothing. A plain process has `host` for each. */
const OWN_NAMESPACES = {
  CgroupnsMode: "private",
  IpcMode: "private",
  PidMode: "",
  UTSMode: "",
  ShmSize: 64 * 1024 * 1024,
} as const;

const NO_HOST_CONFIG = {
  Binds: null,
  ContainerIDFile: "",
  PortBindings: {},
  RestartPolicy: { Name: "", MaximumRetryCount: 0 },
  AutoRemove: false,
  VolumeDriver: "",
  VolumesFrom: null,
  ConsoleSize: [0, 0],
  CapAdd: null,
  CapDrop: null,
  CgroupnsMode: "host",
  Dns: null,
  DnsOptions: null,
  DnsSearch: null,
  ExtraHosts: null,
  GroupAdd: null,
  IpcMode: "host",
  Cgroup: "",
  Links: null,
  OomScoreAdj: 0,
  PidMode: "host",
  Privileged: false,
  PublishAllPorts: false,
  ReadonlyRootfs: false,
  SecurityOpt: null,
  UTSMode: "host",
  UsernsMode: "",
  ShmSize: 0,
  Runtime: `skein ${SKEIN_VERSION}`,
  Isolation: "default",
  CpuShares: 0,
  CgroupParent: "",
  BlkioWeight: 0,
  BlkioWeightDevice: null,
  BlkioDeviceReadBps: null,
  BlkioDeviceWriteBps: null,
  BlkioDeviceReadIOps: null,
  BlkioDeviceWriteIOps: null,
  CpuPeriod: 0,
  CpuQuota: 0,
  CpuRealtimePeriod: 0,
  CpuRealtimeRuntime: 0,
  CpusetCpus: "",
  CpusetMems: "",
  Devices: null,
  DeviceCgroupRules: null,
  DeviceRequests: null,
  MemorySwappiness: null,
  OomKillDisable: false,
  PidsLimit: null,
  Ulimits: null,
  CpuCount: 0,
  CpuPercent: 0,
  IOMaximumIOps: 0,
  IOMaximumBandwidth: 0,
  MaskedPaths: null,
  ReadonlyPaths: null,
} as const;
