/**
 * Command versions. The behaviour of `apply` for a released version is frozen. A cluster uses a
 * newer version only when all its managers support it (docs/internals/store.md).
 */

import { FEATURES, type Feature } from "@skein/common/model/features";
import { isExtendedMount, isProjectMount, type Mount } from "@skein/common/model/mount";
import type { NetworkSpec } from "@skein/common/model/network";
import type { ServiceSpec } from "@skein/common/model/service";
import type { RequestTally } from "@skein/common/model/trial";
import type { Command, CommandOf } from "./command.ts";

/** The highest command version that this binary supports. A release raises it at most once. */
export const COMMAND_VERSION = 19;
/**
 * The previous release's command version. A leader raises an older cluster to it before anything
 * else, so only `apply` knows of lower versions.
 */
export const COMMAND_VERSION_MIN = 18;
/** The version of the first entries that any log can hold. */
export const COMMAND_VERSION_FIRST = 1;

/**
 * Command kinds added after the first version, with the feature that added each. Older managers
 * cannot decode them, so they are neither proposed nor applied under an earlier version.
 */
const LATER_KINDS: Partial<Record<Command["kind"], Feature>> = {
  "change-images": "images",
  "end-release": "deploymentOutcomes",
  "hold-service": "heldChanges",
  "release-service": "heldChanges",
  "reinstate-tasks": "fallbacks",
  "set-attachments": "attachments",
  "report-backup": "backups",
  "report-deployment": "siteEvidence",
  "report-offsite": "volumeSets",
  "report-prefetch": "prefetch",
  "report-trial": "trials",
  "report-volumes": "volumes",
  "retire-volume": "volumes",
  "write-volume-sets": "volumeSets",
};

/** The settings of `set-trust` that later versions added, with the feature that added each. */
const LATER_SETTINGS = [
  ["heartbeatMs", "heartbeat"],
  ["publishAddresses", "publishAddresses"],
  ["subnetBits", "tuning"],
  ["snapshots", "tuning"],
] as const;

export type NewerSettings = Pick<CommandOf<"set-trust">, (typeof LATER_SETTINGS)[number][0]>;

/** The minimum cluster version for a change of these settings. */
function getSettingsCommandVersion(settings: NewerSettings): number {
  const used = LATER_SETTINGS.filter(([name]) => settings[name] !== undefined);
  return Math.max(COMMAND_VERSION_FIRST, ...used.map(([, feature]) => FEATURES[feature]));
}

type UsesField = (command: Command) => boolean;

function serviceField(isSet: (spec: ServiceSpec) => boolean): UsesField {
  return (command) => isServiceWrite(command) && isSet(command.spec);
}

function mountField(isSet: (mount: Mount) => boolean): UsesField {
  return serviceField(({ task }) => task.process.mounts?.some(isSet) === true);
}

function networkField(isSet: (spec: NetworkSpec) => boolean): UsesField {
  return (command) => command.kind === "create-network" && isSet(command.spec);
}

function isServiceWrite(
  command: Command,
): command is CommandOf<"create-service" | "update-service"> {
  return command.kind === "create-service" || command.kind === "update-service";
}

/** The service specs that a command stores, at once or as a held change. */
export function listWrittenSpecs(command: Command): readonly ServiceSpec[] {
  if (command.kind === "write-stack") return command.steps.flatMap(listWrittenSpecs);
  if (command.kind === "hold-service") return command.change?.spec ? [command.change.spec] : [];
  return isServiceWrite(command) ? [command.spec] : [];
}

/** The marks of a failure's rows come only with `rollback` or `superseded`. */
function usesSiteEvidence(command: Command): boolean {
  if (command.kind === "create-service") return command.dependsOn !== undefined;
  if (command.kind === "update-service") return command.joins !== undefined;
  if (command.kind === "end-release") {
    const { rollback, superseded, site, failure } = command;
    return (rollback ?? superseded ?? site ?? failure?.cause) !== undefined;
  }
  if (command.kind !== "write-stack") return false;

  const { baseline, revision, changes = [] } = command;
  const isMarked = changes.some((row) => row.wasFailing ?? row.isUntried);
  return isMarked || (baseline ?? revision?.started ?? revision?.rolledBackTo) !== undefined;
}

function usesRefusals(command: Command): boolean {
  const isRefused = ({ denied, missing }: RequestTally) => (denied ?? missing) !== undefined;
  if (command.kind === "report-trial")
    return Object.values(command.trial.evidence ?? {}).some(isRefused);
  if (command.kind === "write-stack") {
    const { entries = [] } = command.baseline ?? {};
    return entries.some(({ before, isPageProbed }) => isPageProbed ?? isRefused(before));
  }
  const site = command.kind === "report-deployment" ? command.observed.site : undefined;
  return (
    site !== undefined && [site.tried, ...site.entries.map(({ recent }) => recent)].some(isRefused)
  );
}

function usesLostWrites(command: Command): boolean {
  if (command.kind !== "write-volume-sets") return false;
  return command.sets.some(
    ({ row }) => row?.operation?.isOwnerSilent ?? row?.retired.some((copy) => copy.hasLostWrites),
  );
}

function usesTypedResults(command: Command): boolean {
  if (command.kind === "fill-slots") return command.items.some((item) => "drainedNode" in item);
  if (command.kind !== "end-release") return false;
  return command.failure?.undo?.some(({ isRemoved }) => isRemoved) === true;
}

/** Fields added after the first version, with the feature that added each, in any order. */
const LATER_FIELDS: readonly [Feature, UsesField][] = [
  ["ipv6", networkField(({ ipv6 }) => ipv6 === true)],
  ["addresses", networkField(({ range, reserved }) => Boolean(range ?? reserved))],
  ["driverOptions", networkField(({ mtu }) => mtu !== undefined)],
  ["slaveMounts", mountField(({ slave }) => slave === true)],
  ["driverOptions", mountField(({ options }) => options !== undefined)],
  [
    "mountSources",
    (command) =>
      listWrittenSpecs(command).some(({ task }) => task.process.mounts?.some(isExtendedMount)),
  ],
  [
    "projectMounts",
    (command) =>
      listWrittenSpecs(command).some(({ task }) => task.process.mounts?.some(isProjectMount)),
  ],
  ["images", serviceField(({ task }) => task.platforms !== undefined)],
  ["forceUpdateHigh", serviceField(({ task }) => task.forceUpdateHigh !== undefined)],
  ["domain", serviceField(({ domain }) => domain !== undefined)],
  [
    "domainPorts",
    (command) => listWrittenSpecs(command).some(({ domain }) => domain?.otherTargets),
  ],
  [
    "portAddress",
    serviceField(({ ports }) => ports.some(({ hostAddress }) => hostAddress !== undefined)),
  ],
  ["deploymentOutcomes", (command) => command.kind === "write-stack" && "changes" in command],
  ["deploymentOutcomes", (command) => command.kind === "update-service" && "undoes" in command],
  ["siteEvidence", usesSiteEvidence],
  ["refusals", usesRefusals],
  [
    "requestTotals",
    (command) => command.kind === "report-deployment" && "total" in (command.observed.site ?? {}),
  ],
  ["partialRollbacks", (command) => command.kind === "end-release" && "restored" in command],
  ["lostWrites", usesLostWrites],
  ["typedResults", usesTypedResults],
  ["timeZones", (command) => command.kind === "run-job" && "previous" in command],
  ["wrongClocks", (command) => command.kind === "run-job" && "isSetBack" in command],
  [
    "ignoredMajority",
    (command) => command.kind === "set-update-status" && "ignoresMajority" in command.status,
  ],
  ["eviction", (command) => command.kind === "change-images" && command.change.action === "evict"],
  ["eviction", (command) => command.kind === "change-images" && "isTransient" in command.change],
  ["hostNetwork", serviceField(({ task }) => task.hostNetwork === true)],
  ["unconfined", serviceField(({ task }) => task.process.rights?.unconfined === true)],
  ["heldChanges", (command) => isServiceWrite(command) && command.run !== undefined],
  [
    "fallbacks",
    (command) => command.kind === "fill-slots" && command.items.some((item) => item.keepsFallback),
  ],
  ["trials", (command) => command.kind === "update-service" && command.trialMs !== undefined],
  ["trials", (command) => command.kind === "hold-service" && command.change?.trialMs !== undefined],
  [
    "trials",
    (command) => command.kind === "fill-slots" && command.items.some((item) => item.keepsVersion),
  ],
  [
    "readOnlyClients",
    (command) => command.kind === "add-client" && command.client.readOnly === true,
  ],
];

/** The minimum cluster version that a command needs: the highest of its kind, fields and steps. */
export function requiredCommandVersion(command: Command): number {
  const kind = LATER_KINDS[command.kind];
  let version: number = kind ? FEATURES[kind] : COMMAND_VERSION_FIRST;
  for (const [feature, isUsedBy] of LATER_FIELDS) {
    if (isUsedBy(command)) version = Math.max(version, FEATURES[feature]);
  }
  if (command.kind === "set-trust") return Math.max(version, getSettingsCommandVersion(command));
  if (command.kind !== "write-stack") return version;
  return Math.max(version, ...command.steps.map(requiredCommandVersion));
}
