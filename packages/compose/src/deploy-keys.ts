/**
 * The support for every key under a service's `deploy`. This table decides what is read and what is
 * refused, and generates docs/reference/compose.md.
 */
import type { ComposeKeySupport } from "./service-keys.ts";

const yes = (note = ""): ComposeKeySupport => ({ support: "yes", note });
const limited = (note: string): ComposeKeySupport => ({ support: "limited", note });
const no = (note: string): ComposeKeySupport => ({ support: "no", note });

const NEEDS_CGROUPS = "on nodes that can create cgroups";
const UPDATE = {
  parallelism: yes("0 means all at once; 1 by default"),
  delay: yes(),
  failure_action: yes("pause, continue, rollback"),
  monitor: yes(),
  max_failure_ratio: yes(),
  order: yes("stop-first, start-first; for updates also blue-green"),
} as const;

/** Indexed by the path under `deploy`. Keys that only contain other keys have no row. */
export const DEPLOY_KEYS: Readonly<Record<string, ComposeKeySupport>> = {
  mode: yes("replicated, global, replicated-job, global-job"),
  replicas: yes("for a job, the number of tasks that must complete; they run concurrently"),
  labels: yes("service labels; `skein.schedule` sets a job's schedule"),
  endpoint_mode: yes("vip, dnsrr"),
  "resources.limits.cpus": limited(NEEDS_CGROUPS),
  "resources.limits.memory": limited(NEEDS_CGROUPS),
  "resources.limits.pids": limited(NEEDS_CGROUPS),
  "resources.reservations.cpus": yes(),
  "resources.reservations.memory": yes(),
  "resources.reservations.generic_resources": yes("discrete_resource_spec"),
  "resources.reservations.devices": no("devices cannot be reserved; use generic_resources"),
  "restart_policy.condition": yes("none, on-failure, any"),
  "restart_policy.delay": yes("by default, exponential backoff after an immediate first restart"),
  "restart_policy.max_attempts": yes(),
  "restart_policy.window": yes(),
  "placement.constraints": yes(),
  "placement.preferences": yes("spread"),
  "placement.max_replicas_per_node": yes(),
  ...below("update_config", UPDATE),
  ...below("rollback_config", UPDATE),
};

function below(path: string, keys: Readonly<Record<string, ComposeKeySupport>>) {
  return Object.fromEntries(Object.entries(keys).map(([key, row]) => [`${path}.${key}`, row]));
}

/** The keys allowed at a path. "" means `deploy` itself. */
export function listDeployKeys(path: string): readonly string[] {
  const prefix = path === "" ? "" : `${path}.`;
  const under = Object.keys(DEPLOY_KEYS).filter((key) => key.startsWith(prefix));
  return [...new Set(under.map((key) => key.slice(prefix.length).split(".")[0] ?? ""))];
}
