/**
 * Converts the Engine API's ServiceSpec to ours. The client's spec is kept as text in `engine`, as
 * dockerd would write it back, and inspect returns that text. The cluster acts on the other fields.
 * Durations, sizes and ratios are converted here and nowhere else.
 *
 * Invariants:
 *   S1. The result passes `serviceSpecSchema`, so every replica can decode what is proposed.
 *   S2. Converting the JSON that inspect returns gives an equal spec: an update that changes
 *       nothing restarts nothing.
 */

import {
  badRequest,
  type Checked,
  invalidArgument,
  unsupported,
} from "@skein/common/api/api-error";
import { readHealthcheck } from "@skein/common/api/container-health";
import { readMountSettings, validateMountSettings } from "@skein/common/api/container-mounts";
import { readContainerOptions } from "@skein/common/api/container-options";
import { readPrivileges, validatePrivileges } from "@skein/common/api/container-privileges";
import { decodeGoStruct } from "@skein/common/api/go-decode";
import { formatGoJson } from "@skein/common/api/go-json";
import { toMilliseconds } from "@skein/common/api/time";
import { assert } from "@skein/common/assert";
import { findProjectSnapshot } from "@skein/common/bundle/project-snapshot";
import {
  type BundleReference,
  formatBundleReference,
  parseBundleReference,
} from "@skein/common/bundle/reference";
import { type NetworkId, networkId } from "@skein/common/ids";
import { formatPlatform, matchesPlatform } from "@skein/common/image/manifest";
import { parsePinnedImage } from "@skein/common/image/reference";
import type { Cluster } from "@skein/common/model/cluster";
import { listEngineLabelWarnings } from "@skein/common/model/constraint";
import { listDockerMountWarnings } from "@skein/common/model/docker-paths";
import { readLabel, readSetLabel, toStoredLabels } from "@skein/common/model/labels/read";
import type { NetworkAttachmentSpec } from "@skein/common/model/network";
import { isNetworkAlias } from "@skein/common/model/network-alias";
import { findUnsupportedEndpointOption } from "@skein/common/model/network-options";
import { readSecretVariables } from "@skein/common/model/secret-env";
import type { PortSpec, ServiceSpec, TaskSpec } from "@skein/common/model/service";
import { omitUndefined } from "@skein/common/omit-undefined";
import { ok } from "@skein/common/result";
import { UPDATE_DEFAULTS } from "../../leader/orchestrator/update-config.ts";
import { SERVICE_NETWORKS_MAX } from "../../limits.ts";
import type { ImagePin } from "../find-image.ts";
import { findSnapshotLabelError } from "../volumes/snapshot-rules.ts";
import { readForceUpdate } from "./force-update.ts";
import { applyHostNetwork } from "./host-network.ts";
import { HOST_IMAGE, isHostImage } from "./image.ts";
import { readLogDriver } from "./log-driver.ts";
import { applyDomainLabel } from "./service-domain.ts";
import { readTaskFiles, validateTaskFiles } from "./service-files.ts";
import { findIngressBypass } from "./service-labels.ts";
import { normalizeServiceMode, readServiceMode } from "./service-mode.ts";
import { pinMountedBundles } from "./service-mounts.ts";
import { readRestartPolicy, readUpdateConfig, type UpdateOrder } from "./service-policies.ts";
import { applyPortAddressLabel } from "./service-port-addresses.ts";
import { readGenericResources, readUlimits, validateServiceSpec } from "./service-rules.ts";
import {
  type EngineContainerSpec,
  type EnginePort,
  type EngineServiceSpec,
  type EngineTaskSpec,
  type EngineUpdateConfig,
  serviceSpecShape,
} from "./service-shape.ts";
import { expandSampleMounts, validateTemplates, withServiceLabels } from "./service-templates.ts";
import { findUnsupportedFeature } from "./service-unsupported.ts";

export interface ParsedServiceSpec {
  readonly spec: ServiceSpec;
  /** For the response's `Warnings`: unknown keys in the request, and mounts of Docker's paths. */
  readonly warnings: readonly string[];
}

/** The default user for a task in `directory`, if the usual user may not enter that directory. */
export type DefaultUserLookup = (directory: string) => string | undefined;

export interface ServiceSpecContext {
  /** For messages: "create" or "update". */
  readonly verb: string;
  /** Name to use when the client sent none. */
  readonly defaultName: string;
  /** Working directory of tasks whose spec has none. */
  readonly defaultDirectory: string | undefined;
  readonly userIn?: DefaultUserLookup | undefined;
  readonly cluster?: Cluster | undefined;
  /** Resolves a network by name or id. */
  readonly network: (reference: string) => Checked<NetworkId>;
  /** Resolves a bundle reference to its current version. */
  readonly bundle: (reference: BundleReference) => Checked<BundleReference>;
  /** Resolves a container image to its current version. */
  readonly image: (reference: string) => Checked<ImagePin>;
}

export function readServiceSpec(
  body: unknown,
  context: ServiceSpecContext,
): Checked<ParsedServiceSpec> {
  const decoded = decodeGoStruct(serviceSpecShape, body);
  if (!decoded.ok) return badRequest(decoded.error);
  const engine = normalizeServiceSpec(decoded.value.value, context);
  const error = findSpecError(engine, context.verb);
  if (error !== undefined) return error;

  const mounted = pinMountedBundles(engine, context.bundle);
  const pinned = mounted.ok ? pinVersion(mounted.value, context) : mounted;
  if (!pinned.ok) return pinned;
  const named = resolveServiceNetworks(pinned.value, context.network);
  if (!named.ok) return named;
  const warnings = decoded.value.unknown.map((key) => `unknown field ${key} ignored`);
  const addressed = applyPortAddressLabel(toServiceSpec(named.value), context);
  if (!addressed.ok) return addressed;
  const plain = addressed.value;
  const { cluster } = context;
  const placed = named.value.isOnHost && cluster ? applyHostNetwork(plain, cluster) : ok(plain);
  if (!placed.ok) return placed;
  const routed = applyDomainLabel(placed.value, context);
  if (!routed.ok) return routed;
  const spec = withPlatforms(routed.value, engine, context);
  if (!spec.ok) return spec;
  const action = `${context.verb} service ${engine.Name}`;
  const variables = readSecretVariables(spec.value.task.process);
  if (!variables.ok) return badRequest(`Cannot ${action}: ${variables.error}`);
  const unfit = findIngressBypass(spec.value) ?? findSnapshotLabelError(spec.value);
  if (unfit) return badRequest(`Cannot ${action}: ${unfit}`);
  warnings.push(...listDockerMountWarnings(spec.value.name, spec.value.task.process.mounts ?? []));
  warnings.push(...listEngineLabelWarnings(spec.value.name, spec.value.task.constraints));
  return ok({ spec: spec.value, warnings });
}

/** The checks that need nothing but the spec. What is invalid comes before what is missing. */
function findSpecError(engine: EngineServiceSpec, verb: string): Checked<never> | undefined {
  const error = validateServiceSpec(engine, verb);
  if (error !== undefined) return error;

  const container = engine.TaskTemplate?.ContainerSpec ?? {};
  const invalid =
    validateTaskFiles(container) ??
    validateTemplates(container) ??
    validateMountSettings(expandSampleMounts(container), hasProject(container)) ??
    validatePrivileges(container);
  if (invalid !== undefined) return invalidArgument(invalid);

  const missing = findUnsupportedFeature(engine);
  if (missing !== undefined) {
    return unsupported(`Cannot ${verb} service ${engine.Name}: ${missing}`);
  }
  return undefined;
}

function hasProject({ Image = "", Dir }: EngineContainerSpec): boolean {
  return (
    (isHostImage(Image) ? findProjectSnapshot(Dir) : parseBundleReference(Image)) !== undefined
  );
}

/**
 * Pins a bundle or image name to its current version, as Docker's clients do with tags. What the
 * tasks run then changes only when the spec does.
 */
function pinVersion(
  engine: EngineServiceSpec,
  context: ServiceSpecContext,
): Checked<EngineServiceSpec> {
  const { TaskTemplate: task = {} } = engine;
  const image = task.ContainerSpec?.Image ?? "";
  if (isHostImage(image)) return ok(engine);
  const Image = pinned(image, context);
  if (!Image.ok) return Image;
  const container = { ...task.ContainerSpec, Image: Image.value };
  return ok({ ...engine, TaskTemplate: { ...task, ContainerSpec: container } });
}

function pinned(image: string, context: ServiceSpecContext): Checked<string> {
  const named = parseBundleReference(image);
  if (named !== undefined) {
    const found = context.bundle(named);
    return found.ok ? ok(formatBundleReference(found.value)) : found;
  }
  const found = context.image(image);
  return found.ok ? ok(found.value.image) : found;
}

/** Limits tasks to the platforms that the client requests and that the image is stored for. */
function withPlatforms(
  spec: ServiceSpec,
  engine: EngineServiceSpec,
  context: ServiceSpecContext,
): Checked<ServiceSpec> {
  const requested = (engine.TaskTemplate?.Placement?.Platforms ?? []).map(
    ({ OS = "", Architecture = "" }) => formatPlatform({ os: OS, architecture: Architecture }),
  );
  const { image } = spec.task.process;
  const pin = parsePinnedImage(image) === undefined ? undefined : context.image(image);
  const fits = (platform: string) =>
    requested.length === 0 || requested.some((wanted) => matchesPlatform(wanted, platform));
  const platforms = pin?.ok ? pin.value.platforms.filter(fits) : requested;
  if (platforms.length > 0) return ok({ ...spec, task: { ...spec.task, platforms } });
  if (requested.length === 0) return ok(spec);
  const reason = `its image is not stored for ${requested.join(", ")}\nPull it with --platform.`;
  return badRequest(`Cannot ${context.verb} service ${spec.name}: ${reason}`);
}

function taskImage(image: string): string {
  return isHostImage(image) ? HOST_IMAGE : image;
}

/** `engine` is already validated, so any missing field is optional. */
function toServiceSpec({ engine, attachments, isOnHost }: SpecWithNetworks): ServiceSpec {
  const { UpdateConfig: update, RollbackConfig: rollback } = engine;
  const container = withServiceLabels(engine);
  const onHost = isOnHost && { Labels: { ...container?.Labels, "skein.network": "host" } };
  const labels = toStoredLabels(engine.Labels, "service");
  return {
    name: engine.Name ?? "",
    labels,
    task: {
      ...toTaskSpec({ ...engine.TaskTemplate, ContainerSpec: { ...container, ...onHost } }),
      ...(labels["skein.placement.strategy"] === "binpack" && { strategy: "binpack" }),
      ...(attachments === undefined ? {} : { networks: attachments }),
    },
    mode: readServiceMode(engine),
    ...readUpdate(update, readLabel(labels, "skein.update.order")),
    ...(rollback === undefined ? {} : { rollback: readUpdateConfig(rollback) }),
    ...omitUndefined({
      updateDeadlineMs: readSetLabel(labels, "skein.update.deadline"),
      standbyMs: readSetLabel(labels, "skein.update.standby"),
    }),
    endpointMode: engine.EndpointSpec?.Mode === "dnsrr" ? "dnsrr" : "vip",
    ports: (engine.EndpointSpec?.Ports ?? []).map(toPort),
    engine: formatGoJson(engine),
  };
}

/**
 * The label `skein.update.order` works without an UpdateConfig. The other update settings then have
 * Swarm's defaults.
 */
function readUpdate(
  config: EngineUpdateConfig | undefined,
  order: UpdateOrder | undefined,
): Pick<ServiceSpec, "update"> {
  if (order === undefined) return config === undefined ? {} : { update: readUpdateConfig(config) };
  const settings = config === undefined ? UPDATE_DEFAULTS : readUpdateConfig(config);
  return { update: { ...settings, order } };
}

function toTaskSpec(task: EngineTaskSpec): TaskSpec {
  const { Limits: limits, Reservations: reservations } = task.Resources ?? {};
  const { RestartPolicy: restart, Placement: placement } = task;
  const log = readLogDriver(task);
  return {
    process: toProcess(task.ContainerSpec ?? {}),
    ...(restart === undefined ? {} : { restart: readRestartPolicy(restart) }),
    constraints: placement?.Constraints ?? [],
    spread: (placement?.Preferences ?? []).map((row) => row.Spread?.SpreadDescriptor ?? ""),
    ...positive("maxReplicasPerNode", placement?.MaxReplicas),
    ...positive("reservedNanoCpus", reservations?.NanoCPUs),
    ...positive("reservedMemoryBytes", reservations?.MemoryBytes),
    ...positive("limitNanoCpus", limits?.NanoCPUs),
    ...positive("limitMemoryBytes", limits?.MemoryBytes),
    ...positive("limitPids", limits?.Pids),
    ...readGenericResources(reservations?.GenericResources ?? []),
    ...readForceUpdate(task.ForceUpdate),
    ...(log === undefined ? {} : { log }),
  };
}

function toProcess(container: EngineContainerSpec): TaskSpec["process"] {
  const { Dir, User, Hostname, StopSignal, StopGracePeriod, OomScoreAdj } = container;
  const health = readHealthcheck(container.Healthcheck);
  return {
    image: taskImage(container.Image ?? ""),
    command: container.Command ?? [],
    args: container.Args ?? [],
    env: container.Env ?? [],
    ...(Dir === undefined ? {} : { directory: Dir }),
    ...(User === undefined ? {} : { user: User }),
    labels: container.Labels ?? {},
    ...(Hostname === undefined ? {} : { hostname: Hostname }),
    ...(StopSignal === undefined ? {} : { stopSignal: StopSignal }),
    ...(StopGracePeriod === undefined ? {} : { stopGraceMs: toMilliseconds(StopGracePeriod) }),
    ...readUlimits(container.Ulimits ?? []),
    ...(OomScoreAdj === undefined || OomScoreAdj === 0 ? {} : { oomScoreAdj: OomScoreAdj }),
    ...(health === undefined ? {} : { health }),
    ...(container.TTY === true ? { tty: true } : {}),
    ...(container.OpenStdin === true ? { stdin: true } : {}),
    ...readTaskFiles(container),
    ...readMountSettings(container),
    ...readContainerOptions(container),
    ...readPrivileges(container),
  };
}

function toPort(port: EnginePort): PortSpec {
  return {
    ...(port.Name === undefined ? {} : { name: port.Name }),
    protocol: port.Protocol === "udp" ? "udp" : "tcp",
    targetPort: port.TargetPort ?? 0,
    publishedPort: port.PublishedPort ?? 0,
    mode: port.PublishMode === "host" ? "host" : "ingress",
  };
}

/** Docker uses zero for unset. Our model omits the field instead. */
function positive<Name extends string>(
  name: Name,
  value: number | undefined,
): { readonly [Key in Name]?: number } {
  // The cast is needed because TypeScript widens a computed key to an index signature.
  return (value === undefined || value <= 0 ? {} : { [name]: value }) as {
    readonly [Key in Name]?: number;
  };
}

/**
 * Fills in exactly what dockerd fills in before it stores a spec, because clients (Ansible,
 * docker-py) compare what they read back with what they sent. `insertSpecDefaults` adds more.
 */
export function normalizeServiceSpec(
  spec: EngineServiceSpec,
  context: ServiceSpecContext,
): EngineServiceSpec {
  const filled = fill(spec, context);
  // Decode again to put the added fields in the struct's order, so that a round trip gives the same
  // text.
  const ordered = decodeGoStruct(serviceSpecShape, filled);
  assert(ordered.ok, `a normalized spec does not decode: ${ordered.ok || ordered.error}`);
  return ordered.value.value;
}

function fill(spec: EngineServiceSpec, context: ServiceSpecContext): EngineServiceSpec {
  const task = spec.TaskTemplate ?? {};
  const { UpdateConfig: update, RollbackConfig: rollback, EndpointSpec: endpoint } = spec;
  return {
    ...spec,
    Name: spec.Name === undefined || spec.Name === "" ? context.defaultName : spec.Name,
    Labels: spec.Labels ?? {},
    TaskTemplate: {
      ...task,
      ...(task.ContainerSpec === undefined
        ? {}
        : { ContainerSpec: containerSpec(task.ContainerSpec, context) }),
      ForceUpdate: task.ForceUpdate ?? 0,
      Runtime: task.Runtime ?? "container",
    },
    Mode: normalizeServiceMode(spec.Mode ?? {}),
    ...(update === undefined ? {} : { UpdateConfig: updateConfig(update) }),
    ...(rollback === undefined ? {} : { RollbackConfig: updateConfig(rollback) }),
    ...(endpoint === undefined
      ? {}
      : {
          EndpointSpec: {
            Mode: endpoint.Mode ?? "vip",
            ...(endpoint.Ports === undefined ? {} : { Ports: endpoint.Ports.map(port) }),
          },
        }),
  };
}

type Container = NonNullable<NonNullable<EngineServiceSpec["TaskTemplate"]>["ContainerSpec"]>;

function containerSpec(container: Container, context: ServiceSpecContext): Container {
  const { defaultDirectory: directory, userIn } = context;
  const isolated = { ...container, Isolation: container.Isolation ?? "default" };
  // A bundle or image has its own working directory. Drop the default directory, which was filled
  // in if the service used the image `host` before.
  if (!isHostImage(container.Image ?? "")) {
    const { Dir, ...rest } = isolated;
    return Dir === undefined || Dir === directory ? rest : isolated;
  }
  const { Dir = directory, User = Dir === undefined ? undefined : userIn?.(Dir) } = container;
  return {
    ...isolated,
    ...(Dir === undefined ? {} : { Dir }),
    ...(User === undefined ? {} : { User }),
  };
}

function updateConfig(config: EngineUpdateConfig): EngineUpdateConfig {
  return {
    ...config,
    FailureAction: config.FailureAction ?? "pause",
    Order: config.Order === undefined || config.Order === "" ? "stop-first" : config.Order,
  };
}

function port(sent: EnginePort): EnginePort {
  return {
    ...(sent.Name === undefined ? {} : { Name: sent.Name }),
    Protocol: sent.Protocol ?? "tcp",
    ...(sent.TargetPort === undefined ? {} : { TargetPort: sent.TargetPort }),
    ...(sent.PublishedPort === undefined ? {} : { PublishedPort: sent.PublishedPort }),
    PublishMode: sent.PublishMode ?? "ingress",
  };
}

/** What the network `host` resolves to. The store has no such network. */
export const HOST_NETWORK = networkId("host");
/** What the network `bridge` resolves to. It asks for outbound access, which a task has anyway. */
export const BRIDGE_NETWORK = networkId("bridge");

export interface SpecWithNetworks {
  /** The service's tasks use their node's network. */
  readonly isOnHost?: true;
  /** The spec with ids instead of names, and with its networks moved under `TaskTemplate`. */
  readonly engine: EngineServiceSpec;
  /** Absent if the service requests no network. */
  readonly attachments?: readonly NetworkAttachmentSpec[];
}

/** Resolves the network names in a service's spec to ids, as dockerd stores them. */
function resolveServiceNetworks(
  engine: EngineServiceSpec,
  resolve: (reference: string) => Checked<NetworkId>,
): Checked<SpecWithNetworks> {
  const task = engine.TaskTemplate ?? {};
  const sent = task.Networks ?? engine.Networks ?? [];
  if (sent.length === 0) return ok({ engine });
  if (sent.length > SERVICE_NETWORKS_MAX) {
    return badRequest(`${sent.length} networks exceed the limit of ${SERVICE_NETWORKS_MAX}`);
  }
  const attachments: NetworkAttachmentSpec[] = [];
  for (const { Target: target = "", Aliases: aliases = [], DriverOpts: options } of sent) {
    const option = findUnsupportedEndpointOption(options);
    if (option !== undefined) {
      return unsupported(
        `Cannot attach service ${engine.Name} to network ${target}: ` +
          `driver-opt ${option} is not supported`,
      );
    }
    const found = resolve(target);
    if (!found.ok) return found;
    if (found.value === HOST_NETWORK) {
      if (sent.length === 1) return ok({ engine, isOnHost: true });
      return invalidArgument("network host must be a service's only network");
    }
    if (attachments.some(({ networkId }) => networkId === found.value)) {
      return invalidArgument(`network ${target} is specified twice`);
    }
    const bad = aliases.find((alias) => !isNetworkAlias(alias));
    if (bad !== undefined) return invalidArgument(`invalid network alias ${JSON.stringify(bad)}`);
    attachments.push({ networkId: found.value, aliases });
  }
  const named = sent.map((network, at) => {
    const id = attachments[at]?.networkId ?? "";
    return id === BRIDGE_NETWORK ? network : { ...network, Target: id };
  });
  const { Networks: _moved, ...rest } = engine;
  const moved = { ...rest, TaskTemplate: { ...task, Networks: named } };
  // Decode again to put the fields in the struct's order, wherever the client had them.
  const ordered = decodeGoStruct(serviceSpecShape, moved);
  assert(ordered.ok, "a spec with named networks decodes");
  const overlays = attachments.filter(({ networkId }) => networkId !== BRIDGE_NETWORK);
  return ok({ engine: ordered.value.value, ...(overlays.length > 0 && { attachments: overlays }) });
}
