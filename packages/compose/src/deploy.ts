/** `deploy`: how many tasks, where, with what resources, and how they are replaced. */
import { parseConstraint } from "@skein/common/model/constraint";
import { parseDecimal, parseNanoCpus } from "@skein/common/units";
import { DEPLOY_KEYS, listDeployKeys } from "./deploy-keys.ts";
import type { ComposeField, SpecFields } from "./findings.ts";
import { pairsToMap } from "./merge-rules.ts";
import { readKeyValueMap } from "./pairs.ts";
import { isMap, scalarText, type YamlTree } from "./tree.ts";

export interface ComposeDeploy {
  /** The service has no `deploy`, so it was written for Docker Compose. */
  readonly isAbsent: boolean;
  readonly mode: SpecFields;
  readonly labels: Readonly<Record<string, string>>;
  readonly endpointMode: string | undefined;
  readonly resources: SpecFields | undefined;
  readonly restart: SpecFields | undefined;
  readonly placement: SpecFields | undefined;
  readonly update: SpecFields | undefined;
  readonly rollback: SpecFields | undefined;
}

const MODES = ["replicated", "global", "replicated-job", "global-job"] as const;

/** Takes the whole service, because some older keys outside `deploy` set the same things. */
export function readComposeDeploy(service: ComposeField): ComposeDeploy {
  const field = service.at("deploy");
  field.onlyKeys(listDeployKeys(""), "deploy");
  return {
    // The command line adds a `deploy` for the placement of bind mounts.
    isAbsent: isDeployAbsent(field.tree) || field.at("x-generated").tree === true,
    mode: readMode(service),
    labels: readKeyValueMap(field.at("labels")),
    endpointMode: field.at("endpoint_mode").oneOf(["vip", "dnsrr"]),
    resources: readResources(service),
    restart: readRestart(service),
    placement: readPlacement(field.at("placement")),
    update: readUpdate(field.at("update_config"), [...ORDERS, "blue-green"]),
    rollback: readUpdate(field.at("rollback_config"), ORDERS),
  };
}

/** A `deploy` changes the restart policy, but adding `skein.keep-image` must restart nothing. */
export function isDeployAbsent(deploy: YamlTree | undefined): boolean {
  if (!isMap(deploy)) return !deploy;
  const labels = Object(pairsToMap(deploy["labels"] ?? {}));
  return Object.keys(deploy).length === 1 && Object.keys(labels).join() === "skein.keep-image";
}

function readMode(service: ComposeField): SpecFields {
  const deploy = service.at("deploy");
  const mode = deploy.at("mode").oneOf(MODES) ?? "replicated";
  const scale = service.at("scale").count();
  const replicas = deploy.at("replicas").count() ?? scale;
  if (mode === "global" || mode === "global-job") {
    if (replicas !== undefined) {
      deploy
        .at("replicas")
        .reject(`a ${mode} service runs one task on each node and cannot have replicas`);
    }
    return mode === "global" ? { Global: {} } : { GlobalJob: {} };
  }
  if (mode === "replicated") return { Replicated: { Replicas: replicas ?? 1 } };
  const tasks = replicas ?? 1;
  return { ReplicatedJob: { MaxConcurrent: tasks, TotalCompletions: tasks } };
}

function readResources(service: ComposeField): SpecFields | undefined {
  const field = service.at("deploy").at("resources");
  field.onlyKeys(listDeployKeys("resources"), "resources");
  const limits = {
    ...ifDefined("NanoCPUs", cpus(service.at("cpus"))),
    ...ifDefined("MemoryBytes", memory(service.at("mem_limit"))),
    ...ifDefined("Pids", pids(service.at("pids_limit"))),
    ...readAmounts(field.at("limits"), "limits"),
  };
  const reservations = {
    ...ifDefined("MemoryBytes", memory(service.at("mem_reservation"))),
    ...readAmounts(field.at("reservations"), "reservations"),
  };
  const both = {
    ...(Object.keys(limits).length === 0 ? {} : { Limits: limits }),
    ...(Object.keys(reservations).length === 0 ? {} : { Reservations: reservations }),
  };
  return Object.keys(both).length === 0 ? undefined : both;
}

function readAmounts(field: ComposeField, kind: "limits" | "reservations"): SpecFields {
  field.onlyKeys(listDeployKeys(`resources.${kind}`), "a set of resources");
  if (!field.at("devices").isAbsent) {
    field.at("devices").reject(DEPLOY_KEYS["resources.reservations.devices"]?.note ?? "");
  }
  const generic = field.at("generic_resources").list().flatMap(readGeneric);
  return {
    ...ifDefined("NanoCPUs", cpus(field.at("cpus"))),
    ...ifDefined("MemoryBytes", memory(field.at("memory"))),
    ...ifDefined("Pids", pids(field.at("pids"))),
    ...(generic.length === 0 ? {} : { GenericResources: generic }),
  };
}

function readGeneric(field: ComposeField): readonly SpecFields[] {
  field.onlyKeys(["discrete_resource_spec"], "a generic resource");
  const spec = field.at("discrete_resource_spec");
  spec.onlyKeys(["kind", "value"], "a discrete resource");
  const kind = spec.at("kind").text();
  const value = spec.at("value").count();
  if (kind === undefined || value === undefined) {
    spec.reject("must have a kind and a value");
    return [];
  }
  return [{ DiscreteResourceSpec: { Kind: kind, Value: value } }];
}

/** -1 is no limit. */
function pids(field: ComposeField): number | undefined {
  return scalarText(field.tree) === "-1" ? undefined : field.count();
}

/** Swarm's smallest memory amount. A smaller number usually means a forgotten unit. */
const MEMORY_BYTES_MIN = 4 * 1024 * 1024;

function memory(field: ComposeField): number | undefined {
  const bytes = field.size();
  if (!bytes || bytes >= MEMORY_BYTES_MIN) return bytes;
  return field.reject(`must be at least 4M, not ${bytes} bytes`);
}

function cpus(field: ComposeField): number | undefined {
  const written = field.text();
  if (written === undefined) return undefined;
  return (
    parseNanoCpus(written) ?? field.reject(`must be a number of CPUs such as 0.5, not ${written}`)
  );
}

/** The older `restart` key applies only if there is no `restart_policy`. */
function readRestart(service: ComposeField): SpecFields | undefined {
  const field = service.at("deploy").at("restart_policy");
  if (field.isAbsent) return readOldRestart(service.at("restart"));
  field.onlyKeys(listDeployKeys("restart_policy"), "a restart policy");
  return {
    ...ifDefined("Condition", field.at("condition").oneOf(["none", "on-failure", "any"])),
    ...ifDefined("Delay", field.at("delay").duration()),
    ...ifDefined("MaxAttempts", field.at("max_attempts").count()),
    ...ifDefined("Window", field.at("window").duration()),
  };
}

function readOldRestart(field: ComposeField): SpecFields | undefined {
  if (field.isAbsent || field.tree === "") return undefined;
  // YAML 1.1 parsers read `no` as false. Ours does not, but files are written for both.
  const written = field.tree === false ? "no" : field.text();
  const [, retries] = /^on-failure:(\d+)$/.exec(written ?? "") ?? [];
  if (retries !== undefined) return { Condition: "on-failure", MaxAttempts: Number(retries) };
  if (written === "no") return { Condition: "none" };
  if (written === "on-failure") return { Condition: "on-failure" };
  if (written === "always" || written === "unless-stopped") return { Condition: "any" };
  return field.reject("must be no, on-failure, on-failure:N, always or unless-stopped");
}

function readPlacement(field: ComposeField): SpecFields | undefined {
  if (field.isAbsent) return undefined;
  field.onlyKeys(listDeployKeys("placement"), "placement");
  const spread = field
    .at("preferences")
    .list()
    .flatMap((item) => {
      item.onlyKeys(["spread"], "a placement preference");
      return item.at("spread").text() ?? [];
    });
  return {
    ...ifDefined("Constraints", nonEmpty(field.at("constraints").checkedTexts(validateConstraint))),
    ...ifDefined(
      "Preferences",
      nonEmpty(spread.map((label) => ({ Spread: { SpreadDescriptor: label } }))),
    ),
    ...ifDefined("MaxReplicas", field.at("max_replicas_per_node").count()),
  };
}

function validateConstraint(text: string): string | undefined {
  const parsed = parseConstraint(text);
  return parsed.ok ? undefined : `${parsed.error}; expected a constraint such as node.role==worker`;
}

const ORDERS = ["stop-first", "start-first"];
function readUpdate(field: ComposeField, orders: readonly string[]): SpecFields | undefined {
  if (field.isAbsent) return undefined;
  field.onlyKeys(listDeployKeys("update_config"), "an update configuration");
  return {
    Parallelism: field.at("parallelism").count() ?? 1,
    ...ifDefined("Delay", field.at("delay").duration()),
    ...ifDefined(
      "FailureAction",
      field.at("failure_action").oneOf(["pause", "continue", "rollback"]),
    ),
    ...ifDefined("Monitor", field.at("monitor").duration()),
    ...ifDefined("MaxFailureRatio", ratio(field.at("max_failure_ratio"))),
    ...ifDefined("Order", field.at("order").oneOf(orders)),
  };
}

function ratio(field: ComposeField): number | undefined {
  const written = field.text();
  if (written === undefined) return undefined;
  const value = parseDecimal(written) ?? 2;
  return value <= 1 ? value : field.reject(`must be a number from 0 to 1, not ${written}`);
}

function nonEmpty<Item>(items: readonly Item[]): readonly Item[] | undefined {
  return items.length === 0 ? undefined : items;
}

function ifDefined(key: string, value: unknown): SpecFields {
  return value === undefined ? {} : { [key]: value };
}
