/**
 * Converts a merged and interpolated Compose tree into the parts of a stack. All unsupported keys
 * are refused together, each with its path. Keys without effect are reported.
 *
 * Source: Compose specification; version 3 of the older format is read as a part of it.
 */
import { fail, ok, type Result } from "@skein/common/result";
import { addServiceAliases } from "./aliases.ts";
import { findDependencyCycle } from "./depends-on.ts";
import { ComposeDiagnostics, ComposeField } from "./findings.ts";
import { convertAwaitedToJobs } from "./jobs.ts";
import type { StackNetwork } from "./networks.ts";
import { DEFAULT_STACK_NETWORK, readExternalKey, readStackNetwork } from "./networks.ts";
import { readKeyValueMap } from "./pairs.ts";
import { readStackService, type StackService } from "./service.ts";
import { COMPOSE_SERVICE_KEYS } from "./service-keys.ts";
import type { ComposeDiagnostic, YamlTree } from "./tree.ts";
import { readStackVolume } from "./volumes.ts";

export interface StackSecretOrConfig {
  readonly key: string;
  readonly kind: "configs" | "secrets";
  readonly external: boolean;
  /** The name given in the file. The default is `<stack>_<key>`. */
  readonly name: string | undefined;
  readonly labels: Readonly<Record<string, string>>;
  /** "golang": contents with placeholders, filled in for each task. */
  readonly templating?: string;
}

export interface ComposeStack {
  /** Sorted by key, so that the order in the file does not matter. */
  readonly services: readonly StackService[];
  readonly networks: readonly StackNetwork[];
  readonly files: readonly StackSecretOrConfig[];
  /** Keys that are accepted and have no effect. */
  readonly ignored: readonly ComposeDiagnostic[];
}

const KEYS = ["version", "name", "services", "networks", "volumes", "configs", "secrets"];
const FILE_KEYS = [
  "file",
  "content",
  "environment",
  "external",
  "name",
  "labels",
  "driver",
  "driver_opts",
  "template_driver",
];

export function readComposeStack(
  tree: YamlTree,
): Result<ComposeStack, readonly ComposeDiagnostic[]> {
  const findings = new ComposeDiagnostics();
  const top = new ComposeField(findings, "", tree);
  top.onlyKeys([...KEYS, "models"], "a Compose file");
  if (!top.at("models").isAbsent)
    top.at("models").reject(COMPOSE_SERVICE_KEYS["models"]?.note ?? "");
  const volumes = sortedEntries(top.at("volumes")).map(([key, field]) =>
    readStackVolume(key, field),
  );
  const services = addServiceAliases(
    top.at("services"),
    sortedEntries(top.at("services")).map(([key, field]) => readStackService(key, field, volumes)),
  );
  const networks = readNetworks(top.at("networks"), services);
  const files = [...readFiles(top.at("configs")), ...readFiles(top.at("secrets"))];
  if (services.length === 0) findings.reject("services", "no services are defined");
  checkNames(findings, services);
  checkReferences(findings, { services, networks, files });
  checkDependencies(findings, services);
  const ordered = dropDependencyCycles(findings, convertAwaitedToJobs(findings, services));
  if (findings.errors.length > 0) return fail(findings.errors);
  return ok({ services: ordered, networks, files, ignored: findings.ignored });
}

function sortedEntries(field: ComposeField): readonly (readonly [string, ComposeField])[] {
  return [...field.entries()].sort(([a], [b]) => (a < b ? -1 : Number(a > b)));
}

/** Adds the default network if a service uses it. */
function readNetworks(
  field: ComposeField,
  services: readonly StackService[],
): readonly StackNetwork[] {
  const named = sortedEntries(field).map(([key, network]) => readStackNetwork(key, network));
  const used = services.some((service) =>
    service.networks.some(({ network }) => network === DEFAULT_STACK_NETWORK),
  );
  if (!used || named.some(({ key }) => key === DEFAULT_STACK_NETWORK)) return named;
  const empty = new ComposeField(
    field.findings,
    `${field.path}.${DEFAULT_STACK_NETWORK}`,
    undefined,
  );
  return [...named, readStackNetwork(DEFAULT_STACK_NETWORK, empty)];
}

function readFiles(field: ComposeField): readonly StackSecretOrConfig[] {
  const kind = field.path === "configs" ? "configs" : "secrets";
  return sortedEntries(field).map(([key, file]) => {
    file.onlyKeys(FILE_KEYS, `an entry of ${kind}`);
    for (const driver of ["driver", "driver_opts"]) {
      if (!file.at(driver).isAbsent) file.at(driver).reject("drivers are not supported");
    }
    const templating = file.at("template_driver").text();
    if (templating !== undefined && templating !== "golang") {
      file.at("template_driver").reject("golang is the only template driver");
    }
    const { external, name } = readExternalKey(file);
    const sources = ["file", "content", "environment"].filter(
      (source) => !file.at(source).isAbsent,
    );
    if (external && sources.length > 0) file.reject("is external, so it cannot have contents");
    if (!external && sources.length !== 1) {
      file.reject("must have one of file, content, environment, or be external");
    }
    const labels = readKeyValueMap(file.at("labels"));
    const named = file.at("name").text() ?? name;
    const rest = templating === undefined ? {} : { templating };
    return { key, kind, external, name: named, labels, ...rest };
  });
}

function checkNames(findings: ComposeDiagnostics, services: readonly StackService[]): void {
  for (const { key } of services) {
    if (/^[a-zA-Z0-9][\w-]*(?:\.[\w-]+)*$/.test(key)) continue;
    findings.reject(
      `services.${key}`,
      "a name may contain only letters, digits, - and _, and dots between them",
    );
  }
}

/** The file must define every network, volume, config and secret that a service refers to. */
function checkReferences(findings: ComposeDiagnostics, stack: Omit<ComposeStack, "ignored">): void {
  const networks = new Set(stack.networks.map(({ key }) => key));
  const files = new Set(stack.files.map(({ kind, key }) => `${kind}/${key}`));
  for (const service of stack.services) {
    const path = `services.${service.key}`;
    for (const { network } of service.networks) {
      if (networks.has(network)) continue;
      findings.reject(`${path}.networks`, `${network} is not defined in the top-level networks`);
    }
    const volumes = new Set(service.volumes.map(({ key }) => key));
    for (const source of listVolumeKeys(service)) {
      if (volumes.has(source)) continue;
      findings.reject(`${path}.volumes`, `${source} is not defined in the top-level volumes`);
    }
    for (const kind of ["configs", "secrets"] as const) {
      for (const { source } of service[kind]) {
        if (files.has(`${kind}/${source}`)) continue;
        findings.reject(`${path}.${kind}`, `${source} is not defined in the top-level ${kind}`);
      }
    }
  }
}

export function listVolumeKeys({ container }: StackService): readonly string[] {
  // The cast is safe: `readMounts` built this value.
  const mounts = (container["Mounts"] ?? []) as readonly { Type: string; Source?: string }[];
  return mounts.flatMap(({ Type, Source }) => (Type === "volume" ? (Source ?? []) : []));
}

function checkDependencies(findings: ComposeDiagnostics, services: readonly StackService[]): void {
  const keys = new Set(services.map(({ key }) => key));
  for (const service of services) {
    for (const { service: other, condition, required } of service.dependsOn) {
      const path = `services.${service.key}.depends_on.${other}`;
      if (keys.has(other) || !required) continue;
      // Swarm ignores `depends_on`, so its files often name a service of another stack.
      if (condition === "service_started") findings.ignore(path, "no such service in the stack");
      else findings.reject(path, "no such service");
    }
  }
}

/**
 * Swarm ignores `depends_on`, so its files may have cycles. Without conditions they ask only for a
 * start order, and all services then start at once. A condition in a cycle can never be met.
 */
function dropDependencyCycles(
  findings: ComposeDiagnostics,
  services: readonly StackService[],
): readonly StackService[] {
  const findCycle = (list: readonly StackService[]): string | undefined =>
    findDependencyCycle(
      new Map(list.map(({ key, dependsOn }) => [key, dependsOn.map((row) => row.service)])),
    )?.join(" -> ");
  const cycle = findCycle(services);
  if (cycle === undefined) return services;
  const unordered = services.map((service) => ({
    ...service,
    dependsOn: service.dependsOn.filter(({ condition }) => condition !== "service_started"),
  }));
  const remaining = findCycle(unordered);
  if (remaining !== undefined) findings.reject("services", `dependency cycle: ${remaining}`);
  else findings.ignore("depends_on without a condition", `dependency cycle: ${cycle}`);
  return unordered;
}
