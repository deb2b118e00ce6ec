/** The swarm's spec, as `swarm init` and `swarm update` send it. */

import { SNAPSHOT_SETTINGS_DEFAULT, type SnapshotSettings } from "../model/cluster.ts";
import { type PublishAddresses, parsePublishAddresses } from "../model/publish-addresses.ts";
import { ok } from "../result.ts";
import { badRequest, type Checked, invalidArgument, unsupported } from "./api-error.ts";
import { mergeClusterLabels } from "./cluster-labels.ts";
import {
  decodeGoStruct,
  type GoValue,
  goBool,
  goDuration,
  goList,
  goMap,
  goRaw,
  goString,
  goStruct,
  int64,
  uint64,
} from "./go-decode.ts";
import { validateFieldSizes } from "./store-bounds.ts";
import { toMilliseconds } from "./time.ts";

/** Shortest heartbeat period. With less, an ordinary pause of a process would mark a node down. */
const HEARTBEAT_MS_MIN = 500;
/** Longest heartbeat period. A silent node's tasks are replaced only after three periods. */
const HEARTBEAT_MS_MAX = 300_000;
/** Shortest lifetime of a node certificate, as in Docker. Nodes renew no earlier than half way. */
const CERTIFICATE_LIFE_MS_MIN = 60 * 60 * 1000;

export const swarmSpecShape = goStruct("Spec", {
  Name: [goString, "nonzero"],
  Labels: [goMap(goString), "nonzero"],
  Orchestration: [
    goStruct("OrchestrationConfig", { TaskHistoryRetentionLimit: [int64, "present"] }),
    "present",
  ],
  Raft: [
    goStruct("RaftConfig", {
      SnapshotInterval: [int64, "nonzero"],
      KeepOldSnapshots: [int64, "nonzero"],
      LogEntriesForSlowFollowers: [int64, "nonzero"],
      ElectionTick: [int64, "nonzero"],
      HeartbeatTick: [int64, "nonzero"],
    }),
    "nonzero",
  ],
  Dispatcher: [
    goStruct("DispatcherConfig", { HeartbeatPeriod: [goDuration, "nonzero"] }),
    "nonzero",
  ],
  CAConfig: [
    goStruct("CAConfig", {
      NodeCertExpiry: [goDuration, "nonzero"],
      ExternalCAs: [goRaw, "nonzero"],
      SigningCACert: [goString, "nonzero"],
      SigningCAKey: [goString, "nonzero"],
      ForceRotate: [uint64, "nonzero"],
    }),
    "present",
  ],
  TaskDefaults: [goStruct("TaskDefaults", { LogDriver: [goRaw, "nonzero"] }), "nonzero"],
  EncryptionConfig: [
    goStruct("EncryptionConfig", { AutoLockManagers: [goBool, "present"] }),
    "present",
  ],
  // Only Skein has this field. Docker's clients omit it, which leaves the setting as it is.
  PublishAddresses: [goList(goString), "nonzero"],
});

/** Raft's settings as shown by default. A client may send them back as it read them. */
export const FIXED_SWARM_SPEC = {
  Raft: {
    SnapshotInterval: SNAPSHOT_SETTINGS_DEFAULT.interval,
    KeepOldSnapshots: 0,
    LogEntriesForSlowFollowers: SNAPSHOT_SETTINGS_DEFAULT.trailingEntries,
    ElectionTick: 10,
    HeartbeatTick: 1,
  },
} as const;

export interface SwarmSettings {
  readonly labels: Readonly<Record<string, string>>;
  readonly taskHistoryLimit: number;
  /** The interval between a worker's heartbeats. */
  readonly heartbeatMs: number;
  readonly certificateLifeMs: number;
  /** A larger value than before requests a new root certificate. */
  readonly forceRotate: number;
  /** Whether managers need the unlock key after a restart of their machine. */
  readonly autolock: boolean;
  /** Where published ports listen. Absent if the cluster has no such setting. */
  readonly publishAddresses?: PublishAddresses | undefined;
  readonly snapshots?: SnapshotSettings | undefined;
  /** The prefix length of the subnets that the cluster chooses. Only `swarm init` sets it. */
  readonly subnetBits?: number;
}

/** Reads the settings in a spec. Omitted settings keep their value. */
export function readSwarmSpec(body: unknown, current: SwarmSettings): Checked<SwarmSettings> {
  const decoded = decodeGoStruct(swarmSpecShape, body);
  if (!decoded.ok) return badRequest(decoded.error);
  const spec = decoded.value.value;
  if ((spec.Name ?? "default") !== "default") {
    return badRequest('invalid Name "default": swarm spec must be named "default"');
  }
  const large = validateFieldSizes(swarmSpecShape, spec, "Cannot use these swarm settings");
  if (large !== undefined) return large;

  const ca = readCaSettings(spec.CAConfig, current);
  if (!ca.ok) return ca;
  const limit = spec.Orchestration?.TaskHistoryRetentionLimit;
  if (limit !== undefined && limit < 0) {
    return invalidArgument("TaskHistoryRetentionLimit must not be negative");
  }
  const heartbeat = readHeartbeatMs(spec.Dispatcher, current.heartbeatMs);
  if (!heartbeat.ok) return heartbeat;
  const addresses = spec.PublishAddresses && parsePublishAddresses(spec.PublishAddresses);
  if (addresses?.ok === false) return invalidArgument(`invalid --publish-addr: ${addresses.error}`);
  const labels = mergeClusterLabels(current.labels, spec.Labels);
  if (!labels.ok) return labels;
  const publishAddresses = addresses?.value ?? current.publishAddresses;
  const snapshots = readSnapshotSettings(spec.Raft, current.snapshots);
  if (!snapshots.ok) return snapshots;
  return ok({
    ...snapshots.value,
    ...(publishAddresses && { publishAddresses }),
    heartbeatMs: heartbeat.value,
    labels: labels.value,
    taskHistoryLimit: limit ?? current.taskHistoryLimit,
    ...ca.value,
    autolock: spec.EncryptionConfig?.AutoLockManagers ?? current.autolock,
  });
}

function readCaSettings(
  ca: GoValue<typeof swarmSpecShape>["CAConfig"],
  current: SwarmSettings,
): Checked<Pick<SwarmSettings, "certificateLifeMs" | "forceRotate">> {
  const hasOwnRoot = [ca?.SigningCACert, ca?.SigningCAKey].some((pem) => (pem ?? "") !== "");
  const hasExternalSigner = Array.isArray(ca?.ExternalCAs) && ca.ExternalCAs.length > 0;
  if (hasOwnRoot || hasExternalSigner) {
    return unsupported(
      "Cannot use that certificate authority: external CAs are not supported\n" +
        "Run: skein swarm ca --rotate",
    );
  }

  const lifeMs = ca?.NodeCertExpiry;
  const certificateLifeMs =
    lifeMs === undefined ? current.certificateLifeMs : toMilliseconds(lifeMs);
  if (lifeMs !== undefined && certificateLifeMs < CERTIFICATE_LIFE_MS_MIN) {
    return invalidArgument("minimum certificate expiry time is: 1h0m0s");
  }
  const forceRotate = Math.max(current.forceRotate, ca?.ForceRotate ?? 0);
  return ok({ certificateLifeMs, forceRotate });
}

function readHeartbeatMs(
  dispatcher: GoValue<typeof swarmSpecShape>["Dispatcher"],
  currentMs: number,
): Checked<number> {
  // The docker CLI sends a period only if the user gave one, or if it read one from the cluster.
  const period = dispatcher?.HeartbeatPeriod;
  const heartbeatMs = period === undefined ? currentMs : toMilliseconds(period);
  if (heartbeatMs < HEARTBEAT_MS_MIN || heartbeatMs > HEARTBEAT_MS_MAX) {
    const range = `from ${HEARTBEAT_MS_MIN}ms to ${HEARTBEAT_MS_MAX / 60_000}m`;
    return invalidArgument(
      `HeartbeatPeriod is out of range: --dispatcher-heartbeat must be ${range}`,
    );
  }
  return ok(heartbeatMs);
}

function readSnapshotSettings(
  { SnapshotInterval, LogEntriesForSlowFollowers }: GoValue<typeof swarmSpecShape>["Raft"] = {},
  current = SNAPSHOT_SETTINGS_DEFAULT,
): Checked<Pick<SwarmSettings, "snapshots">> {
  if ((SnapshotInterval ?? LogEntriesForSlowFollowers) === undefined) return ok({});
  const interval = SnapshotInterval ?? current.interval;
  const trailingEntries = LogEntriesForSlowFollowers ?? current.trailingEntries;
  if ([interval, trailingEntries].every((value) => Number.isSafeInteger(value) && value > 0)) {
    return ok({ snapshots: { interval, trailingEntries } });
  }
  return invalidArgument("SnapshotInterval and LogEntriesForSlowFollowers must be positive");
}

/**
 * Rejects fixed settings for a new cluster. An update accepts and ignores them, for compatibility.
 */
export function validateFixedSettings(body: unknown): Checked<never> | undefined {
  const decoded = decodeGoStruct(swarmSpecShape, body);
  const fixed = decoded.ok ? findFixedSetting(decoded.value.value) : undefined;
  return fixed === undefined ? undefined : unsupported(`Cannot set ${fixed}`);
}

function findFixedSetting(spec: GoValue<typeof swarmSpecShape>): string | undefined {
  const { KeepOldSnapshots, ElectionTick, HeartbeatTick } = FIXED_SWARM_SPEC.Raft;
  const sent = new Map(Object.entries(spec.Raft ?? {}));
  for (const [name, value] of Object.entries({ KeepOldSnapshots, ElectionTick, HeartbeatTick })) {
    if ((sent.get(name) ?? value) !== value)
      return `Raft's ${name}: the value is fixed at ${value}\nRemove the setting.`;
  }
  if (Object.keys(spec.TaskDefaults?.LogDriver ?? {}).length === 0) return undefined;
  return "a default log driver: not supported\nSet --log-driver on each service.";
}
