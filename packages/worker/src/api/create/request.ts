/**
 * Converts a `docker run` request into a container spec. Unsupported settings are rejected by name.
 * Defaults that the Docker CLI always sends are ignored.
 */

import { posix } from "node:path";
import { badRequest, type Checked, unsupported } from "@skein/common/api/api-error";
import { readHealthcheck, validateHealthcheck } from "@skein/common/api/container-health";
import { readMountSettings, validateMountSettings } from "@skein/common/api/container-mounts";
import { readContainerOptions } from "@skein/common/api/container-options";
import { readPrivileges, validatePrivileges } from "@skein/common/api/container-privileges";
import { validateProcessSettings } from "@skein/common/api/container-process";
import type {
  EngineMount,
  EngineMountSettings,
  EnginePrivileges,
} from "@skein/common/api/container-shape";
import type { GoStruct } from "@skein/common/api/go-decode";
import { parseGoJson } from "@skein/common/api/go-json";
import {
  MOUNT_OPTIONS,
  PROPAGATION_OPTION,
  TMPFS_DEFAULTS,
  TMPFS_LISTED_OPTIONS,
} from "@skein/common/api/mount-options";
import type { LogDriver } from "@skein/common/model/log-driver";
import { getLogRetentionBytes } from "@skein/common/model/log-options";
import type { TaskSpec } from "@skein/common/model/service";
import { readUlimit } from "@skein/common/model/ulimit";
import { fail, ok, type Result } from "@skein/common/result";
import { runsOnHost } from "../../agent/run-spec.ts";
import {
  pickContainerResources,
  validateContainerResources,
} from "../../engine/limits/resources.ts";
import type { ContainerRecord, NewContainerRecord } from "../../standalone/store.ts";
import { decodeGoBody } from "../request-shapes.ts";
import { toCommandArgs } from "./image-defaults.ts";
import {
  type ContainerCreateRequest,
  containerCreateShape,
  containerUpdateShape,
  type HostConfigRequest,
  hostConfigShape,
} from "./shapes.ts";

/** The supported log drivers. The node stores the output itself. */
const LOGS = ["json-file", "local", "none"];
/** Docker's other drivers. A name that is neither, nor a plugin's, is a mistake. */
const OTHER_LOGS = "awslogs etwlogs fluentd gcplogs gelf journald splunk syslog".split(" ");
/** The only runtime, by the name of Docker's default, its own, and the one in `inspect`. */
const RUNTIMES = /^(runc|io\.containerd\.runc\.v2|crun|skein .*)$/;
/** Skein applies no AppArmor profile and no SELinux label, so turning them off changes nothing. */
const SECURITY_OPTIONS =
  /^(no-new-privileges([:=](true|false))?|(seccomp|apparmor)[:=]unconfined|label[:=]disable)$/;
const POLICIES = ["no", "always", "unless-stopped", "on-failure"];

export function parseCreateRequest(body: Buffer): Checked<ContainerCreateRequest> {
  const read = decodeGoBody(containerCreateShape, body);
  if (!read.ok) return read;
  if (read.value.Image === undefined) return badRequest("no image specified");
  const settings = lowerCaseFields(parseSettings(body).get("hostconfig"));
  const { Type: log = "local" } = read.value.HostConfig?.LogConfig ?? {};
  if (![...LOGS, ...OTHER_LOGS].includes(log) && !/[/:]/.test(log)) {
    return badRequest(`logger: no log driver named '${log}' is registered`);
  }
  const reason =
    findUnsupportedSetting(settings, lowerCaseKeys(hostConfigShape)) ??
    findUnsupportedValue(read.value) ??
    findUnsupportedNamespace(read.value);
  if (reason !== undefined) return unsupported(`Cannot create the container: ${reason}`);
  const { Hostname, HostConfig: { UTSMode, Sysctls = {} } = {} } = read.value;
  if (UTSMode !== "host") return read;
  if (Hostname !== undefined) return badRequest("conflicting options: hostname and the UTS mode");
  const sysctl = Object.keys(Sysctls).find((key) => /^kernel[./](host|domain)name$/.test(key));
  return sysctl ? badRequest(`conflicting options: sysctl ${sysctl} and the UTS mode`) : read;
}

/** Expects the image's defaults to be merged into the request already (image-defaults.ts). */
export function buildContainerRecord(request: ContainerCreateRequest): Checked<NewContainerRecord> {
  const { HostConfig: host = {} } = request;
  const args = [request.Entrypoint, request.Cmd].flatMap(toCommandArgs);
  if (args.length === 0) return badRequest("no command specified");
  const reason = validateProcess(request, args);
  if (reason !== undefined) return badRequest(`Cannot create the container: ${reason}`);
  const restart = validateHealthcheck(request.Healthcheck) ?? parseRestartPolicy(host);
  if (!restart.ok) return restart;
  const options = translateHostConfig(request);
  const invalid = options.ok
    ? (validateMountSettings(options.value) ?? validatePrivileges(options.value))
    : options.error;
  if (!options.ok || invalid !== undefined) return badRequest(invalid ?? "");
  const task = buildTaskSpec(request, args, options.value);
  const resources = parseResources(host, task);
  if (!resources.ok) return resources;
  return ok({
    task,
    ...resources.value,
    ...(host.UTSMode === "host" && { hostUts: true }),
    tty: request.Tty === true,
    stdin: request.OpenStdin === true,
    autoRemove: host.AutoRemove === true,
    ...(restart.value.restart?.policy === "no" ? {} : restart.value),
  });
}

function validateProcess(request: ContainerCreateRequest, args: readonly string[]) {
  const { Ulimits = [], OomScoreAdj } = request.HostConfig ?? {};
  return validateProcessSettings({
    ...request,
    Args: args,
    Dir: request.WorkingDir,
    // Only an image's container reads its labels.
    Labels: runsOnHost(request.Image ?? "") ? {} : request.Labels,
    // An unlimited soft limit gives the hard one.
    Ulimits: Ulimits.map((limit) => (limit.Soft === -1 ? { ...limit, Soft: limit.Hard } : limit)),
    OomScoreAdj,
  });
}

/** Parses a `docker update` request into changes to the record. */
export function parseUpdateRequest(
  body: Buffer,
  record: ContainerRecord,
): Checked<Partial<ContainerRecord>> {
  const read = decodeGoBody(containerUpdateShape, body);
  if (!read.ok) return read;
  const reason = findUnsupportedSetting(parseSettings(body), lowerCaseKeys(containerUpdateShape));
  if (reason !== undefined) return unsupported(`Cannot update the container: ${reason}`);
  const { RestartPolicy, ...amounts } = read.value;
  const { Memory = 0, NanoCpus = 0, PidsLimit = 0 } = amounts;
  if (Math.min(Memory, NanoCpus, PidsLimit) < 0) {
    return unsupported("Cannot remove a limit\nSet a higher one, or recreate the container.");
  }
  const restart = parseRestartPolicy({ ...read.value, AutoRemove: record.autoRemove });
  if (!restart.ok) return restart;
  const task = { ...record.task, ...limits(amounts) };
  const resources = parseResources({ ...record.resources, ...amounts }, task);
  if (!resources.ok) return resources;
  return ok({
    ...restart.value,
    ...resources.value,
    task,
    hostConfig: {
      ...record.hostConfig,
      ...amounts,
      ...(restart.value.restart && { RestartPolicy }),
    },
  });
}

function parseResources(
  host: HostConfigRequest,
  task: TaskSpec,
): Checked<Pick<ContainerRecord, "resources">> {
  const resources = pickContainerResources(host);
  if (resources === undefined) return ok({});
  const invalid = validateContainerResources(resources, task);
  return invalid === undefined ? ok({ resources }) : badRequest(invalid);
}

function parseRestartPolicy({
  RestartPolicy,
  AutoRemove,
}: HostConfigRequest): Checked<Pick<ContainerRecord, "restart">> {
  const { Name: policy, MaximumRetryCount: triesMax = 0 } = RestartPolicy ?? {};
  if (policy === undefined) return ok({});
  if (!POLICIES.includes(policy) || triesMax < 0) {
    return badRequest(`invalid restart policy ${policy}:${triesMax}: use ${POLICIES.join(", ")}`);
  }
  if (policy === "no" || AutoRemove !== true) return ok({ restart: { policy, triesMax } });
  return badRequest("can't create 'AutoRemove' container with restart policy");
}

function findUnsupportedValue({
  HostConfig: host = {},
}: ContainerCreateRequest): string | undefined {
  const { Type: log = "local" } = host.LogConfig ?? {};
  if (!RUNTIMES.test(host.Runtime ?? "crun"))
    return `--runtime ${host.Runtime} is not supported: containers run with crun`;
  if ((host.VolumeDriver ?? "local") !== "local")
    return "--volume-driver is not supported: a volume is a directory of the node";
  return LOGS.includes(log) ? undefined : `--log-driver ${log}: use ${LOGS.join(", ")}`;
}

/** Accepts the modes that a container has anyway, and `--uts host`. */
function findUnsupportedNamespace(request: ContainerCreateRequest): string | undefined {
  const { CgroupnsMode, IpcMode, PidMode, UTSMode } = request.HostConfig ?? {};
  const isHost = runsOnHost(request.Image ?? "");
  const rows = [
    ["--cgroupns", CgroupnsMode, isHost ? "host" : "private"],
    ["--ipc", IpcMode, isHost ? "host" : "private"],
    ["--pid", PidMode, isHost ? "host" : undefined],
    ["--uts", UTSMode, "host"],
  ];
  const [flag, mode] = rows.find(([, sent, known]) => sent !== undefined && sent !== known) ?? [];
  return flag && `${flag} ${mode} is not supported: ${SHARED}`;
}

function lowerCaseKeys({ fields }: GoStruct): ReadonlySet<string> {
  return new Set(Object.keys(fields).map((key) => key.toLowerCase()));
}

function buildTaskSpec(
  request: ContainerCreateRequest,
  args: readonly string[],
  options: EngineMountSettings & EnginePrivileges,
): TaskSpec {
  const { HostConfig: host = {}, StopTimeout: seconds } = request;
  return {
    process: {
      image: request.Image ?? "",
      // `args` already includes the image's defaults, so they must not be added again.
      ...(runsOnHost(request.Image ?? "") ? { command: [], args } : { command: args, args: [] }),
      env: request.Env ?? [],
      labels: request.Labels ?? {},
      ...optional("directory", request.WorkingDir),
      ...optional("user", request.User),
      ...optional("hostname", request.Hostname),
      ...optional("stopSignal", request.StopSignal),
      ...optional("stopGraceMs", seconds === undefined ? undefined : Math.max(0, seconds) * 1000),
      ...optional("oomScoreAdj", host.OomScoreAdj),
      ...optional("ulimits", host.Ulimits?.map(readUlimit)),
      ...optional("health", readHealthcheck(request.Healthcheck)),
      ...readContainerOptions({ ...options, Image: request.Image, Init: host.Init }),
      ...readMountSettings(options),
      ...readPrivileges(options),
    },
    constraints: [],
    spread: [],
    forceUpdate: 0,
    ...limits(host),
    ...optional("log", toLogDriver(host)),
  };
}

function toLogDriver({ LogConfig = {} }: HostConfigRequest): LogDriver | undefined {
  const { Type, Config: options = {} } = LogConfig;
  if (Type === "none") return { name: "none", options: {} };
  if (getLogRetentionBytes(options) === undefined) return undefined;
  return { name: Type === "local" ? "local" : "json-file", options };
}

function limits({ Memory = 0, NanoCpus = 0, PidsLimit = 0 }: HostConfigRequest) {
  return {
    ...(Memory > 0 ? { limitMemoryBytes: Memory } : {}),
    ...(NanoCpus > 0 ? { limitNanoCpus: NanoCpus } : {}),
    ...(PidsLimit > 0 ? { limitPids: PidsLimit } : {}),
  };
}

function optional<Key extends string, Value>(key: Key, value: Value | undefined) {
  // The key is exactly `key`: TypeScript widens a computed key to string.
  return (value === undefined ? {} : { [key]: value }) as { readonly [K in Key]?: Value };
}

/** Every setting that was sent, known or not, by its lower-case name. */
function parseSettings(body: Buffer): ReadonlyMap<string, unknown> {
  const sent = parseGoJson(body.toString("utf8"));
  return lowerCaseFields(sent.ok ? sent.value : null);
}

function lowerCaseFields(value: unknown): ReadonlyMap<string, unknown> {
  const entries = typeof value === "object" && value !== null ? Object.entries(value) : [];
  return new Map(entries.map(([key, item]) => [key.toLowerCase(), item]));
}

const UNITS: Readonly<Record<string, number>> = { "": 1, b: 1, k: 2 ** 10, m: 2 ** 20, g: 2 ** 30 };

/** The error names an option that is invalid or unsupported. */
function translateHostConfig(
  request: ContainerCreateRequest,
): Result<EngineMountSettings & EnginePrivileges, string> {
  const { HostConfig: host = {}, Volumes = {} } = request;
  const mounts: EngineMount[] = [...(host.Mounts ?? [])];
  if (mounts.some(({ Type }) => Type === "image")) {
    return fail("--mount type=image is not supported: only a service can mount a bundle");
  }
  for (const bind of host.Binds ?? []) {
    const mount = parseBind(bind);
    if (!mount.ok) return mount;
    mounts.push(mount.value);
  }
  for (const [target, options] of Object.entries(host.Tmpfs ?? {})) {
    const mount = parseTmpfs(target, options);
    if (!mount.ok) return mount;
    mounts.push(mount.value);
  }
  if (host.ShmSize !== undefined) {
    const TmpfsOptions = { SizeBytes: host.ShmSize, Mode: 0o1777 };
    mounts.push({ Type: "tmpfs", Target: "/dev/shm", TmpfsOptions });
  }
  // `Volumes` may list targets that another mount already covers. Skip those.
  const filled = new Set(mounts.map(({ Target = "" }) => posix.resolve("/", Target)));
  const unnamed = Object.keys(Volumes).filter((target) => !filled.has(posix.resolve("/", target)));
  mounts.unshift(...unnamed.map((Target) => ({ Type: "volume", Target })));
  const unknown = host.SecurityOpt?.find((option) => !SECURITY_OPTIONS.test(option));
  if (unknown !== undefined) {
    // The CLI sends a seccomp profile's whole text.
    const name = unknown.replace(/^(seccomp[:=]).*/s, "$1PROFILE");
    const known = "no-new-privileges, seccomp=unconfined, apparmor=unconfined or label=disable";
    return fail(`--security-opt ${name} is not supported\nUse ${known}.`);
  }
  return ok({ ...toDnsOptions(host), ...toPrivileges(host), Mounts: mounts });
}

function toDnsOptions(host: HostConfigRequest): EngineMountSettings {
  const { Dns: Nameservers = [], DnsSearch: Search = [], DnsOptions: Options = [] } = host;
  return {
    ReadOnly: host.ReadonlyRootfs === true,
    Hosts: (host.ExtraHosts ?? []).map((entry) => entry.replace(/^([^:=]*)[:=](.*)$/, "$2 $1")),
    DNSConfig: { Nameservers, Search, Options },
  };
}

function toPrivileges(host: HostConfigRequest): EnginePrivileges {
  const findLast = (name: string) => host.SecurityOpt?.findLast((one) => one.startsWith(name));
  return {
    Groups: host.GroupAdd ?? [],
    CapabilityAdd: host.CapAdd ?? [],
    CapabilityDrop: host.CapDrop ?? [],
    Privileges: {
      NoNewPrivileges: findLast("no-new-privileges")?.endsWith("false") === false,
      ...(findLast("seccomp") !== undefined && { Seccomp: { Mode: "unconfined" } }),
    },
    Sysctls: host.Sysctls ?? {},
  };
}

/** "/srv:/data:ro", "volume:/data" */
function parseBind(bind: string): Result<EngineMount, string> {
  const [source = "", target = "", options = "", ...rest] = bind.split(":");
  if (target === "" || rest.length > 0) return fail(`invalid volume specification: '${bind}'`);
  const Type = source.startsWith("/") ? "bind" : "volume";
  const flags = options.split(",").filter((flag) => flag !== "");
  const Propagation = flags.find((flag) => PROPAGATION_OPTION.test(flag));
  const unknown = flags.find((flag) => flag !== Propagation && !MOUNT_OPTIONS.includes(flag));
  if (unknown !== undefined) return fail(`-v …:${unknown} is not supported\nUse --mount.`);
  return ok({
    Type,
    Source: source,
    Target: target,
    ReadOnly: flags.includes("ro"),
    ...(Type === "volume" && flags.includes("nocopy") && { VolumeOptions: { NoCopy: true } }),
    ...(Type === "bind" && Propagation !== undefined && { BindOptions: { Propagation } }),
  });
}

function parseTmpfs(target: string, options: string): Result<EngineMount, string> {
  const TmpfsOptions: { SizeBytes?: number; Mode?: number; Options?: string[][] } = {};
  for (const option of options.split(",").filter((flag) => flag !== "")) {
    const [, size, unit = ""] = /^size=(\d+)([bkmg]?)$/i.exec(option) ?? [];
    const [, mode] = /^mode=([0-7]+)$/.exec(option) ?? [];
    if (size !== undefined)
      TmpfsOptions.SizeBytes = Number(size) * (UNITS[unit.toLowerCase()] ?? 1);
    else if (mode !== undefined) TmpfsOptions.Mode = Number.parseInt(mode, 8);
    else if (TMPFS_LISTED_OPTIONS.includes(option.replace(/=.*/, ""))) {
      TmpfsOptions.Options = [...(TmpfsOptions.Options ?? []), option.split("=")];
    } else if (!["ro", ...TMPFS_DEFAULTS].includes(option)) {
      const known = "size, mode, ro, exec, uid and gid";
      return fail(`--tmpfs …:${option} is not supported: only ${known} are`);
    }
  }
  const ReadOnly = options.split(",").includes("ro");
  return ok({ Type: "tmpfs", Target: target, ReadOnly, TmpfsOptions });
}

const DEVICES = "a process opens the node's devices with its user's permissions";
const CPU = "use --cpus";
const DISKS = "disk I/O cannot be limited";
const SHARED = "an image has its own, and host shares the node's";
const WINDOWS = "it is a Windows setting";

const UNSUPPORTED: Readonly<Record<string, readonly [flag: string, reason: string]>> = {
  storageopt: ["--storage-opt", "its files have no quota"],
  privileged: ["--privileged", "use --user or --cap-add"],
  devices: ["--device", DEVICES],
  devicerequests: ["--gpus", DEVICES],
  devicecgrouprules: ["--device-cgroup-rule", DEVICES],
  usernsmode: ["--userns", SHARED],
  cgroupparent: ["--cgroup-parent", "the node's worker manages its own"],
  cpurealtimeperiod: ["--cpu-rt-period", CPU],
  cpurealtimeruntime: ["--cpu-rt-runtime", CPU],
  memoryswappiness: ["--memory-swappiness", "set it when the container is created"],
  kernelmemory: ["--kernel-memory", "use --memory"],
  oomkilldisable: ["--oom-kill-disable", "--oom-score-adj -1000 is similar"],
  blkioweight: ["--blkio-weight", DISKS],
  blkioweightdevice: ["--blkio-weight-device", DISKS],
  blkiodevicereadbps: ["--device-read-bps", DISKS],
  blkiodevicewritebps: ["--device-write-bps", DISKS],
  blkiodevicereadiops: ["--device-read-iops", DISKS],
  blkiodevicewriteiops: ["--device-write-iops", DISKS],
  cpucount: ["--cpu-count", WINDOWS],
  cpupercent: ["--cpu-percent", WINDOWS],
  iomaximumiops: ["--io-maxiops", WINDOWS],
  iomaximumbandwidth: ["--io-maxbandwidth", WINDOWS],
};

/** Ignored settings: the CLI handles them itself, or sends them as meaningless defaults. */
const IGNORED: ReadonlySet<string> = new Set([
  ...["containeridfile", "consolesize", "annotations", "init", "isolation", "cgroup"],
  ...["maskedpaths", "readonlypaths"],
]);

/** Describes the first requested setting that is unsupported. `read` holds the supported keys. */
function findUnsupportedSetting(
  host: ReadonlyMap<string, unknown>,
  read: ReadonlySet<string>,
): string | undefined {
  for (const [key, value] of host) {
    if (read.has(key) || IGNORED.has(key) || isUnset(value)) continue;
    const [flag, reason] = UNSUPPORTED[key] ?? [key, "unknown setting"];
    return `${flag} is not supported: ${reason}`;
  }
  return undefined;
}

function isUnset(value: unknown): boolean {
  // The CLI sends -1 for "use the node's default".
  const isDefault = [undefined, null, false, "", 0, -1].some((unset) => unset === value);
  return isDefault || (typeof value === "object" && Object.keys(value ?? {}).length === 0);
}
