/**
 * Docker features that Skein does not support yet. Each is rejected by name with a reason, never
 * ignored. There is one row per feature; delete the row when the feature is implemented.
 */
import { readProfileMode } from "@skein/common/api/container-privileges";
import { findUnsupportedLogOption } from "./log-driver.ts";
import type { EngineServiceSpec } from "./service-shape.ts";

interface Unsupported {
  /** What the user requested, with the CLI's flag. */
  readonly feature: string;
  readonly reason: string;
  readonly isUsed: (spec: EngineServiceSpec) => boolean;
  /** For a row that covers many features: names the one that was requested. */
  readonly name?: (spec: EngineServiceSpec) => string | undefined;
}

const TABLE: readonly Unsupported[] = [
  spec("plugin services", "plugins are not supported", (s) => s.TaskTemplate?.PluginSpec),
  spec(
    "network attachments",
    "a standalone container uses its node's own network",
    (s) => s.TaskTemplate?.NetworkAttachmentSpec,
  ),
  {
    ...spec(
      "log drivers and options other than those of json-file, local, none and syslog",
      "output is stored on the node and read with skein service logs (--log-driver, --log-opt)",
      (s) => findUnsupportedLogOption(s.TaskTemplate),
    ),
    name: (s) => findUnsupportedLogOption(s.TaskTemplate),
  },
  container(
    "credential specs (--credential-spec)",
    "they exist only on Windows",
    (c) => c?.Privileges?.CredentialSpec,
  ),
  container(
    "custom profiles of SELinux, seccomp and AppArmor",
    "a task can only keep the default profiles or turn them off",
    ({ Privileges: set } = {}) => [
      Object.entries(set?.SELinuxContext ?? {}).flatMap(([key, value]) =>
        key.toLowerCase() === "disable" ? [] : [value],
      ),
      unlessMode(set?.Seccomp, ["default", "unconfined"]),
      unlessMode(set?.AppArmor, ["default", "disabled"]),
    ],
  ),
  container(
    "isolation technologies (--isolation)",
    "only the default isolation is available",
    (c) => (c?.Isolation === "default" ? undefined : c?.Isolation),
  ),
  ports(
    "SCTP ports (--publish …/sctp)",
    "only TCP and UDP are forwarded",
    (port) => port.Protocol === "sctp",
  ),
  ports(
    "host-mode ports without a number (--publish mode=host)",
    "nodes do not report the port that they choose\nSpecify the published port.",
    (port) => port.PublishMode === "host" && (port.PublishedPort ?? 0) === 0,
  ),
];

/** For the documentation page that lists these features. */
export const UNSUPPORTED_FEATURES: readonly string[] = TABLE.map(({ feature }) => feature);

/** Returns the text after "Cannot create service web: ", or undefined if all is supported. */
export function findUnsupportedFeature(service: EngineServiceSpec): string | undefined {
  const row = TABLE.find((candidate) => candidate.isUsed(service));
  if (row === undefined) return undefined;
  return `${row.name?.(service) ?? row.feature}: not supported yet, ${row.reason}`;
}

function unlessMode(profile: unknown, supported: readonly unknown[]): unknown {
  return supported.includes(readProfileMode(profile)) ? undefined : profile;
}

type Pick = (spec: EngineServiceSpec) => unknown;

function spec(feature: string, reason: string, pick: Pick): Unsupported {
  return { feature, reason, isUsed: (service) => !isEmpty(pick(service), 0) };
}

function container(
  feature: string,
  reason: string,
  pick: (spec: NonNullable<EngineServiceSpec["TaskTemplate"]>["ContainerSpec"]) => unknown,
): Unsupported {
  return spec(feature, reason, (service) => pick(service.TaskTemplate?.ContainerSpec));
}

type Port = NonNullable<NonNullable<EngineServiceSpec["EndpointSpec"]>["Ports"]>[number];

function ports(feature: string, reason: string, test: (port: Port) => boolean): Unsupported {
  return { feature, reason, isUsed: (service) => (service.EndpointSpec?.Ports ?? []).some(test) };
}

/** Whether a value holds only zero values. Nesting deeper than any real field is not empty. */
function isEmpty(value: unknown, depth: number): boolean {
  if (value === undefined || value === null || value === false || value === "" || value === 0) {
    return true;
  }
  if (typeof value !== "object" || depth > 8) return false;
  return Object.values(value).every((item) => isEmpty(item, depth + 1));
}
