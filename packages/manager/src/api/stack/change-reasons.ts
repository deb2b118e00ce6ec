/**
 * Says why a deployment changes a service. The reasons end up in the logs of CI jobs, and any
 * setting may hold a password. So they show no values, except images and numbers of replicas.
 */
import type { SpecChange } from "@skein/common/api/skein-responses";
import { listChangedItems, nameChange } from "@skein/common/api/spec-changes";
import { shortDigest } from "@skein/common/image/catalog";
import type { Service, ServiceSpec } from "@skein/common/model/service";
import { STACK_IMAGE_LABEL } from "@skein/compose/engine-spec";
import { isDeepEqual } from "../../store/compare.ts";
import { diffServiceSpecs } from "../history/service-history.ts";

/** The Compose keys that are not the Engine API's field in snake case. */
const COMPOSE_KEYS: Readonly<Record<string, string>> = {
  Args: "command",
  Command: "entrypoint",
  Dir: "working_dir",
  DNSConfig: "dns",
  Hosts: "extra_hosts",
  LogDriver: "logging",
};

const ITEM_NOUNS: Readonly<Record<string, string>> = {
  Env: "variable",
  Secrets: "secret",
  Configs: "config",
  Mounts: "mount",
};

/** For a service that the deployment writes. */
export function listChangeReasons(found: Service, spec: ServiceSpec): readonly string[] {
  if (isDeepEqual(found.spec, spec)) {
    return [found.held ? "its held change is discarded" : "its last run failed"];
  }

  const changes = diffServiceSpecs(found.spec.engine, spec.engine);
  const reasons = changes
    .filter(({ path }) => changes.length === 1 || path !== `Labels.${STACK_IMAGE_LABEL}`)
    .flatMap(describeChange);
  return reasons.length > 0 ? [...new Set(reasons)] : ["its defaults or platforms changed"];
}

function describeChange(change: SpecChange): readonly string[] {
  const { path, before, after } = change;
  const [field = "", ...rest] = path
    .replace(/^TaskTemplate\.(ContainerSpec\.)?|^EndpointSpec\.(?=Ports)/, "")
    .split(".");
  if (field === "Image" && before && after) {
    return [describeImage(JSON.parse(before), JSON.parse(after))];
  }
  if (field === "Labels") return [`label ${rest.join(".")} ${nameChange(before, after)}`];
  if (rest[1] === "Replicas") return [`replicas changed from ${before} to ${after}`];

  const noun = ITEM_NOUNS[field];
  const items = noun ? listChangedItems(change).map((item) => `${noun} ${item}`) : [];
  const key = COMPOSE_KEYS[field] ?? field.replaceAll(/(?<=[a-z])(?=[A-Z])/g, "_").toLowerCase();
  return items.length > 0 ? items : [`${key} changed`];
}

function describeImage(before: string, after: string): string {
  const [oldName, oldDigest = ""] = before.split("@");
  const [name, digest = ""] = after.split("@");
  return name === oldName
    ? `image ${name} moved from ${shortDigest(oldDigest)} to ${shortDigest(digest)}`
    : `image changed from ${oldName} to ${name}`;
}
