/**
 * Converts one service of a Compose file into the Engine API's ServiceSpec, with the names and
 * labels that `docker stack deploy` would give it.
 *
 * Invariants:
 *   C1. Total: any tree gives a spec or findings that name the place.
 *   C2. Every key of the service is honoured, reported as ignored, or refused: none is swallowed.
 *   C3. The same file gives the same text of the spec, whatever the order of its maps.
 */
import { isContainerImage } from "@skein/common/image/reference";
import { normalizeSignal } from "@skein/common/model/signals";
import { expandSampleTemplate } from "@skein/common/model/template";
import { omitUndefined } from "@skein/common/omit-undefined";
import { checkAccessKey } from "./access-keys.ts";
import { readEntrypointAndCommand } from "./command.ts";
import { readDependsOn, type ServiceDependency } from "./depends-on.ts";
import { type ComposeDeploy, readComposeDeploy } from "./deploy.ts";
import { readFileReferences, type ServiceFileReference } from "./files.ts";
import type { ComposeField, SpecFields } from "./findings.ts";
import { readHealthcheck } from "./healthcheck.ts";
import { readComposeLogging } from "./logging.ts";
import { readComposeMounts } from "./mounts.ts";
import { readNetworkMode, readServiceNetworks, type ServiceNetworkReference } from "./networks.ts";
import { readKeyValueMap, readKeyValuePairs } from "./pairs.ts";
import { type ComposePort, readComposePorts } from "./ports.ts";
import { readComposePrivileges } from "./privileges.ts";
import { COMPOSE_SERVICE_KEYS } from "./service-keys.ts";
import { parseYamlBoolean } from "./tree.ts";
import type { StackVolume } from "./volumes.ts";

/** A parsed service. It still refers to networks, volumes and files by their keys in the file. */
export interface StackService {
  readonly key: string;
  readonly image: string;
  readonly container: SpecFields;
  readonly deploy: ComposeDeploy;
  readonly ports: readonly ComposePort[];
  readonly logDriver: SpecFields | undefined;
  readonly networks: readonly ServiceNetworkReference[];
  /** `network_mode: host`. It replaces `networks`, which then has only the default network. */
  readonly isOnHostNetwork: boolean;
  readonly configs: readonly ServiceFileReference[];
  readonly secrets: readonly ServiceFileReference[];
  readonly dependsOn: readonly ServiceDependency[];
  /** All volumes of the file. Mounts refer to them by key. */
  readonly volumes: readonly StackVolume[];
}

export function readStackService(
  key: string,
  field: ComposeField,
  volumes: readonly StackVolume[] = [],
): StackService {
  checkKeys(field);
  const image = field.at("image").text() ?? "";
  if (image === "") field.reject("has no image; use `image: host` for a program on the node");
  const deploy = readComposeDeploy(field);
  const ports = readComposePorts(field.at("ports"));
  if (deploy.endpointMode === "dnsrr" && ports.some((port) => port.PublishMode !== "host")) {
    field.at("ports").reject("endpoint_mode dnsrr allows only ports with mode: host");
  }
  return {
    key,
    image,
    container: readContainer(field, image),
    deploy,
    ports,
    logDriver: readComposeLogging(field.at("logging")),
    networks: readServiceNetworks(field.at("networks")),
    isOnHostNetwork: readNetworkMode(field),
    configs: readFileReferences(field.at("configs"), "configs"),
    secrets: readFileReferences(field.at("secrets"), "secrets"),
    dependsOn: readDependsOn(field.at("depends_on")),
    volumes,
  };
}

/** Refuses unknown and unsupported keys, and reports ignored ones (C2). */
function checkKeys(field: ComposeField): void {
  field.onlyKeys(Object.keys(COMPOSE_SERVICE_KEYS), "a service");
  if (!isNoOp(field, "build")) {
    field.at("build").reject("not supported by the API; build the image before you deploy");
  }
  // The command line has chosen the services by now; here only the form is checked.
  field.at("profiles").list();
  for (const key of Object.keys(field.map())) {
    const row = Object.hasOwn(COMPOSE_SERVICE_KEYS, key) ? COMPOSE_SERVICE_KEYS[key] : undefined;
    if (row === undefined || isNoOp(field, key)) continue;
    const restriction = checkAccessKey(key, field.at(key));
    if (restriction !== undefined) field.at(key).reject(restriction);
    else if (row.support === "no") field.at(key).reject(`not supported: ${row.note}`);
    else if (row.support === "ignored") field.findings.ignore(field.at(key).path, row.note);
  }
}

/** The keys for which 0 is a setting: the first CPU, and no swapping. */
const ZERO_IS_A_VALUE: readonly string[] = ["cpuset", "mem_swappiness"];

/** True if a key requests nothing, such as `privileged: false` or an empty list. */
function isNoOp(service: ComposeField, key: string): boolean {
  const { tree, isAbsent } = service.at(key);
  if (isAbsent || tree === "") return true;
  if (parseYamlBoolean(tree) === false) return !ZERO_IS_A_VALUE.includes(key);
  return typeof tree === "object" && tree !== null && Object.keys(tree).length === 0;
}

function readContainer(field: ComposeField, image: string): SpecFields {
  const environment = readKeyValuePairs(field.at("environment")).map(([name, value]) => {
    checkTemplate(field.at("environment").at(name), value);
    return `${name}=${value}`;
  });
  checkTemplate(field.at("hostname"), field.at("hostname").text() ?? "");
  const hasImage = isContainerImage(image);
  const mounts = readComposeMounts(field, hasImage);
  const parts: SpecFields = {
    Image: image,
    ...readEntrypointAndCommand(field, hasImage),
    ...(hasImage ? readImageKeys(field) : reportImageKeys(field)),
    Hostname: field.at("hostname").text(),
    Env: environment.length === 0 ? undefined : environment,
    Dir: field.at("working_dir").text(),
    User: field.at("user").text(),
    Labels: readKeyValueMap(field.at("labels")),
    TTY: field.at("tty").flag() === true ? true : undefined,
    OpenStdin: field.at("stdin_open").flag() === true ? true : undefined,
    StopSignal: readSignal(field.at("stop_signal")),
    StopGracePeriod: field.at("stop_grace_period").duration(),
    Healthcheck: readHealthcheck(field.at("healthcheck")),
    Mounts: mounts.length === 0 ? undefined : mounts,
    ...readComposePrivileges(field),
  };
  return omitUndefined(parts);
}

/** Reads the keys that work differently for a container image than for a host program. */
function readImageKeys(service: ComposeField): SpecFields {
  const directory = service.at("working_dir");
  if (typeof directory.tree === "string" && /^[^/]/.test(directory.tree)) {
    directory.reject(`must be an absolute path in the image, not ${directory.tree}`);
  }
  return { Init: service.at("init").flag() === true ? true : undefined };
}

function reportImageKeys(service: ComposeField): SpecFields {
  if (isNoOp(service, "init")) return {};
  service.findings.ignore(service.at("init").path, "orphaned children are reaped by the node");
  return {};
}

function readSignal(field: ComposeField): string | undefined {
  const signal = field.text();
  if (!signal || normalizeSignal(signal) !== undefined) return signal;
  return field.reject(`must be a signal such as SIGTERM, not ${signal}`);
}

/** Checks templates such as `{{.Task.Slot}}` early. A bad one would get every task rejected. */
function checkTemplate(field: ComposeField, text: string): void {
  const sample = expandSampleTemplate(text);
  if (!sample.ok) field.reject(sample.error);
}
