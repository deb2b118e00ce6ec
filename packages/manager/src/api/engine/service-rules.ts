/**
 * Validates a ServiceSpec, with the messages and status codes of dockerd and Swarm. The checks run
 * in Swarm's order: those of the API layer before those of the cluster.
 */

import {
  badRequest,
  type Checked,
  formatRpcError,
  internalError,
  invalidArgument,
} from "@skein/common/api/api-error";
import { validateHealthcheck } from "@skein/common/api/container-health";
import { validateProcessSettings } from "@skein/common/api/container-process";
import { validateFieldSizes } from "@skein/common/api/store-bounds";
import { parseBundleReference } from "@skein/common/bundle/reference";
import { parseConstraint } from "@skein/common/model/constraint";
import { UPDATE_ORDERS } from "@skein/common/model/labels/table";
import type { ProcessSpec, TaskSpec } from "@skein/common/model/service";
import { readUlimit } from "@skein/common/model/ulimit";
import { SPEC_SHORT_TEXT_MAX } from "../../limits.ts";
import { isHostImage, isImageReference } from "./image.ts";
import { validateServiceLabels } from "./service-labels.ts";
import { validateServiceMode } from "./service-mode.ts";
import {
  FAILURE_ACTIONS,
  parseEnumValue,
  RESTART_CONDITIONS,
  ROLLBACK_ORDERS,
} from "./service-policies.ts";
import {
  type EngineContainerSpec,
  type EnginePort,
  type EngineServiceSpec,
  type EngineTaskSpec,
  type EngineUpdateConfig,
  serviceSpecShape,
} from "./service-shape.ts";
import { validateSingleton } from "./singleton-rules.ts";

type Invalid = Checked<never> | undefined;

/** The error, or undefined when the spec is valid. `verb` is for messages. */
export function validateServiceSpec(spec: EngineServiceSpec, verb: string): Invalid {
  const task = spec.TaskTemplate ?? {};
  const what = `Cannot ${verb} service ${spec.Name}`;
  const checks: readonly (() => Invalid)[] = [
    () => validateServiceLabels(spec, what),
    () => validateServiceMode(spec, what),
    () => validateRuntime(task),
    () => validateRestart(task),
    () => validateUpdate(spec.UpdateConfig, "update"),
    () => validateUpdate(spec.RollbackConfig, "rollback"),
    () => validateEndpointMode(spec),
    () => validateName(spec.Name ?? ""),
    () => validateResources(task),
    () => validateConstraints(task),
    () => validatePorts(spec.EndpointSpec?.Ports ?? []),
    () => validateContainer(task.ContainerSpec ?? {}, what),
    () => validatePids(task),
    () => validateGeneric(task, what),
    () => validateBlueGreen(spec, what),
    () => validateSingleton(spec, what),
    () => validateHealthcheck(task.ContainerSpec?.Healthcheck),
    () => validateFieldSizes(serviceSpecShape, spec, what),
  ];
  for (const check of checks) {
    const error = check();
    if (error !== undefined) return error;
  }
  return undefined;
}

function validateRuntime(task: EngineTaskSpec): Invalid {
  if (task.Runtime !== "container" && task.Runtime !== "plugin") {
    return badRequest("unsupported runtime");
  }
  if (task.Runtime === "container" && task.ContainerSpec === undefined) {
    return badRequest("mismatched Runtime and *Spec fields");
  }
  return undefined;
}

function validateRestart(task: EngineTaskSpec): Invalid {
  const { Condition, Delay = 0, Window = 0 } = task.RestartPolicy ?? {};
  if (Condition !== undefined && parseEnumValue(RESTART_CONDITIONS, Condition) === undefined) {
    return badRequest(`invalid RestartCondition: ${JSON.stringify(Condition)}`);
  }
  if (Delay < 0) return invalidArgument("TaskSpec: restart-delay cannot be negative");
  return Window < 0 ? invalidArgument("TaskSpec: restart-window cannot be negative") : undefined;
}

function validateUpdate(config: EngineUpdateConfig | undefined, kind: string): Invalid {
  if (config === undefined) return undefined;
  const { FailureAction: action, Order: order, Delay = 0, Monitor = 0 } = config;
  if (parseEnumValue(FAILURE_ACTIONS, action) === undefined) {
    return badRequest(`unrecognized ${kind} failure action ${action}`);
  }
  const orders: readonly string[] = kind === "update" ? UPDATE_ORDERS : ROLLBACK_ORDERS;
  if (parseEnumValue(orders, order) === undefined) {
    return badRequest(`unrecognized ${kind} order ${order}`);
  }
  if (Delay < 0) return invalidArgument(`TaskSpec: ${kind}-delay cannot be negative`);
  if (Monitor < 0) return invalidArgument(`TaskSpec: ${kind}-monitor cannot be negative`);
  const ratio = config.MaxFailureRatio ?? 0;
  if (ratio >= 0 && ratio <= 1) return undefined;
  return invalidArgument(
    `TaskSpec: ${kind}-maxfailureratio cannot be less than 0 or bigger than 1`,
  );
}

/** Blue-green runs two sets of tasks at once, and they cannot share a host-mode port. */
function validateBlueGreen(spec: EngineServiceSpec, what: string): Invalid {
  const order = spec.Labels?.["skein.update.order"] ?? spec.UpdateConfig?.Order;
  const ports = spec.EndpointSpec?.Ports ?? [];
  if (order !== "blue-green" || ports.every((port) => port.PublishMode !== "host")) {
    return undefined;
  }
  return badRequest(
    `${what}: a blue-green update runs old and new tasks, which cannot share a port published ` +
      "with mode=host\nPublish with mode=ingress, or use the update order stop-first.",
  );
}

function validateEndpointMode(spec: EngineServiceSpec): Invalid {
  const { Mode: mode = "vip", Ports: ports = [] } = spec.EndpointSpec ?? {};
  if (mode !== "vip" && mode !== "dnsrr") {
    return badRequest(`invalid resolution mode: ${JSON.stringify(mode)}`);
  }
  if (mode === "vip" || ports.every((port) => port.PublishMode === "host")) return undefined;
  return invalidArgument(
    "EndpointSpec: port published with ingress mode can't be used with dnsrr mode",
  );
}

function validateName(name: string): Invalid {
  // Swarm allows no dots, but Compose does.
  if (!/^[a-zA-Z0-9](?:[-_.a-zA-Z0-9]*[a-zA-Z0-9])?$/.test(name) || name.includes("..")) {
    return invalidArgument("name must be valid as a DNS name component");
  }
  // Swarm's limit: task names and DNS names are derived from this name.
  return name.length > 63 ? invalidArgument("name must be 63 characters or fewer") : undefined;
}

function validateResources(task: EngineTaskSpec): Invalid {
  for (const amounts of [task.Resources?.Limits, task.Resources?.Reservations]) {
    const { NanoCPUs: cpus = 0, MemoryBytes: memory = 0 } = amounts ?? {};
    if (cpus !== 0 && cpus < 1e6) {
      const value = formatGo(cpus / 1e9);
      return invalidArgument(`invalid cpu value ${value}: Must be at least 0.001`);
    }
    if (memory !== 0 && memory < 4 * 1024 * 1024) {
      return invalidArgument(`invalid memory value ${memory}: Must be at least 4MiB`);
    }
  }
  return undefined;
}

/** A float as Go's %g prints it: "1e-06", not "0.000001". */
function formatGo(value: number): string {
  if (value === 0 || Math.abs(value) >= 1e-4) return String(value);
  return value.toExponential().replace(/e-(\d)$/, "e-0$1");
}

/** Errors use Docker's text for its two operators, ours for `in`, `not in`, `exists` and `||`. */
function validateConstraints(task: EngineTaskSpec): Invalid {
  for (const constraint of task.Placement?.Constraints ?? []) {
    const parsed = parseConstraint(constraint);
    if (parsed.ok) continue;
    return internalError(formatRpcError("Unknown", parsed.error));
  }
  return undefined;
}

function validatePorts(ports: readonly EnginePort[]): Invalid {
  const taken = new Set<string>();
  for (const port of ports) {
    const { TargetPort: target = 0, PublishedPort: published = 0, Protocol: protocol } = port;
    if (!["tcp", "udp", "sctp"].includes(protocol ?? "")) {
      return badRequest(`invalid protocol value ${JSON.stringify(protocol)}`);
    }
    if (port.PublishMode !== "ingress" && port.PublishMode !== "host") {
      return badRequest(`invalid publish mode ${JSON.stringify(port.PublishMode)}`);
    }
    if (target < 1 || target > 65_535 || published > 65_535) {
      const value = published > 65_535 ? published : target;
      return invalidArgument(`EndpointSpec: port ${value} is not between 1 and 65535`);
    }
    const key = `${published}/${protocol}`;
    if (published !== 0 && taken.has(key)) {
      return invalidArgument("EndpointSpec: duplicate published ports provided");
    }
    taken.add(key);
  }
  return undefined;
}

function validateContainer(container: EngineContainerSpec, what: string): Invalid {
  const { Image: image = "", StopGracePeriod: grace = 0 } = container;
  if (image === "") return invalidArgument("ContainerSpec: image reference must be provided");
  if (!isImageReference(image)) {
    return invalidArgument(`ContainerSpec: ${JSON.stringify(image)} is not a valid repository/tag`);
  }
  if (grace < 0) return invalidArgument("ContainerSpec: stop-grace-period cannot be negative");
  const isBundle = parseBundleReference(image) !== undefined;
  if (isBundle && container.Dir !== undefined) return badRequest(`${what}: ${DIRECTORY_REASON}`);
  // Only the image `host` and bundles need a command. A container image has its own.
  if (!isHostImage(image) && !isBundle) return validateProcess(container, what);
  const command = [...(container.Command ?? []), ...(container.Args ?? [])];
  if (command[0] === undefined || command[0] === "") {
    return badRequest(
      `${what}: no command to run\nAdd one after the image name, ` +
        "as in skein service create --name web host node server.js",
    );
  }
  return validateProcess(container, what);
}

const DIRECTORY_REASON =
  "a bundle's tasks run in the bundle's directory\nRemove --workdir, or set it to an empty string.";

/** Rejects texts too long for the store, and what no container may have. */
function validateProcess(container: EngineContainerSpec, what: string): Invalid {
  const { User = "", Hostname = "" } = container;
  const short = { user: User, hostname: Hostname, "stop signal": container.StopSignal ?? "" };
  for (const [name, value] of Object.entries(short)) {
    if (value.length > SPEC_SHORT_TEXT_MAX) {
      return badRequest(`${what}: its ${name} is longer than ${SPEC_SHORT_TEXT_MAX} characters`);
    }
  }
  const reason = validateProcessSettings(container);
  return reason === undefined ? undefined : badRequest(`${what}: ${reason}`);
}

type Ulimits = NonNullable<EngineContainerSpec["Ulimits"]>;
type Amounts = NonNullable<NonNullable<EngineTaskSpec["Resources"]>["Reservations"]>;
type GenericResources = NonNullable<Amounts["GenericResources"]>;

function validatePids({ Resources }: EngineTaskSpec): Invalid {
  const { Pids = 0 } = Resources?.Limits ?? {};
  return Pids < 0 ? invalidArgument("invalid pids value: must not be negative") : undefined;
}

function validateGeneric({ Resources }: EngineTaskSpec, what: string): Checked<never> | undefined {
  if ((Resources?.Limits?.GenericResources ?? []).length > 0) {
    return badRequest(`${what}: generic resources can be reserved but not limited`);
  }
  for (const resource of Resources?.Reservations?.GenericResources ?? []) {
    const { Kind = "", Value = 0 } = resource.DiscreteResourceSpec ?? {};
    if (Kind !== "" && Value > 0 && Value <= 1_000_000) continue;
    return badRequest(`${what}: a generic resource must be a count, such as gpu=2`);
  }
  return undefined;
}

export function readUlimits(ulimits: Ulimits): Pick<ProcessSpec, "ulimits"> {
  return ulimits.length === 0 ? {} : { ulimits: ulimits.map(readUlimit) };
}

export function readGenericResources(resources: GenericResources): Pick<TaskSpec, "generic"> {
  if (resources.length === 0) return {};
  const counts = new Map<string, number>();
  for (const { DiscreteResourceSpec: discrete } of resources) {
    const { Kind = "", Value = 0 } = discrete ?? {};
    counts.set(Kind, (counts.get(Kind) ?? 0) + Value);
  }
  return { generic: Object.fromEntries(counts) };
}
