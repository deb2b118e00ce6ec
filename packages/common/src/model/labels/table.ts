/**
 * Every `skein.*` label. Validation, warnings, merging, the version gate and the reference page
 * come from this table. That page (docs/reference/labels.md) says what each label means.
 */

import { UPDATE_STANDBY_MS_MAX } from "../../limits.ts";
import { fail } from "../../result.ts";
import { parseSchedule, type Schedule } from "../../schedule.ts";
import { SHORT_TEXT_MAX } from "../../schema.ts";
import { parseBindLabel } from "../bind-label.ts";
import { parseDomainLabel } from "../domain.ts";
import { toStoredDuration } from "../duration-label.ts";
import { parseImagePruneDelay } from "../image-prune.ts";
import { parsePortAddressLabel } from "../port-address.ts";
import {
  parseSnapshotKeep,
  parseSnapshotSchedule,
  SNAPSHOT_KEEP_DEFAULT,
} from "../snapshot-labels.ts";
import {
  parseAcmeCa,
  parseAcmeDirectory,
  parseBackupCount,
  parseHealthPath,
  parseProxyProtocolPorts,
  parseTrustedProxies,
} from "./cluster-values.ts";
import { INGRESS_LABELS } from "./ingress.ts";
import type { LabelRow } from "./row.ts";
import {
  choice,
  durationBetween,
  type LabelParser,
  matching,
  oneOf,
  STORED_DURATION,
  SWITCH,
} from "./values.ts";

export const UPDATE_ORDERS = ["stop-first", "start-first", "blue-green"] as const;

/** A name that ends in a dot is a prefix. */
export const LABELS = {
  ...INGRESS_LABELS,
  "skein.domain": {
    on: "service",
    parse: parseDomainLabel,
    off: "",
    needs: "domain",
    protects: "TLS",
    isList: true,
  },
  // Every release refuses an unknown label below `skein.placement`. An older manager would ignore
  // one of another name, and publish the port on all addresses.
  "skein.placement.ports": {
    on: "service",
    parse: parsePortAddressLabel,
    off: "",
    needs: "portAddress",
    protects: "loopback ports",
    isList: true,
  },
  "skein.half-close-timeout": { on: "service", ...STORED_DURATION, default: "2s" },
  "skein.drain-timeout": { on: "service", ...STORED_DURATION, awaits: "drainTimeout" },

  "skein.update.order": { on: "service", parse: oneOf(...UPDATE_ORDERS) },
  "skein.update.standby": {
    on: "service",
    parse: durationBetween("0s", `${UPDATE_STANDBY_MS_MAX / 3_600_000}h`),
    store: toStoredDuration,
    default: "10m",
  },
  "skein.update.deadline": { on: "service", ...STORED_DURATION, default: "5m" },
  "skein.update.volumes": { on: "service", ...choice("exclusive", "shared") },

  "skein.schedule": { on: "service", parse: cronUpTo(SHORT_TEXT_MAX), isSchedule: true },
  "skein.schedule.missed": { on: "service", ...choice("latest", "skip") },
  "skein.schedule.overlap": { on: "service", ...choice("skip", "replace") },
  "skein.job.on-change": { on: "service", ...choice("wait", "replace") },
  // Docker's CLI sends `MaxAttempts: 0` by itself, so that value cannot ask for no limit.
  "skein.job.retries": { on: "service", ...choice("limited", "unlimited") },
  "skein.one-off": { on: "service" },
  "skein.depends_on": { on: "service" },
  // Not below `skein.update`, where older managers refuse what they do not know.
  "skein.keep-image": { on: "service", ...SWITCH },
  // The command line reads it from the Compose file.
  "skein.paths": { on: "service", alsoOn: "container" },

  "skein.placement.strategy": { on: "service", ...choice("spread", "binpack") },
  "skein.placement.volumes": {
    on: "service",
    ...choice("stay", "failover"),
    off: "failover",
    protects: "placement",
  },
  // `apply` calls this parser too.
  "skein.placement.binds": {
    on: "service",
    parse: parseBindLabel,
    needs: "binds",
    protects: "placement",
    isList: true,
  },
  "skein.placement.wait": { on: "service", ...STORED_DURATION },
  "skein.placement.drain": { on: "service", parse: oneOf("move", "wait"), awaits: "volumeSets" },
  // Not below `skein.placement`, where older managers refuse what they do not know.
  "skein.stay-local": { on: "service", parse: oneOf("true", "false") },
  "skein.singleton": {
    on: "service",
    ...SWITCH,
    off: "false",
    needs: "singleton",
    protects: "singleton",
  },
  // A shorter lease would not outlast an election. A replacement may have to wait for all of it.
  "skein.singleton.lease": {
    on: "service",
    parse: durationBetween("2s", "1h"),
    default: "15s",
    protects: "singleton",
    partOf: "skein.singleton",
  },

  // `apply` must not read these: a manager before 0.9.0 may have stored any text.
  "skein.snapshot.schedule": {
    on: "service",
    parse: parseSnapshotSchedule,
    isSchedule: true,
    awaits: "volumeSets",
    protects: "snapshots",
  },
  // Freezing and thawing alone can take tens of milliseconds. Ten minutes read about 400 GiB.
  "skein.snapshot.max-pause": {
    on: "service",
    parse: durationBetween("100ms", "10m"),
    default: "2s",
    awaits: "volumeSets",
    protects: "snapshots",
  },
  "skein.snapshot.keep": {
    on: "service",
    parse: parseSnapshotKeep,
    default: SNAPSHOT_KEEP_DEFAULT,
    awaits: "volumeSets",
    protects: "snapshots",
  },
  "skein.backup.uncovered": {
    on: "service",
    parse: matching(/^(ignore|\/[^,]*(, *\/[^,]*)*)$/, "ignore, or paths with commas between"),
    isLenient: true,
  },

  "skein.network": { on: "container", parse: oneOf("own", "local", "host"), isLenient: true },
  // Nothing reads it, but services of 0.16.0 may have it.
  "skein.network.automatic": { on: "container" },
  // Only a local cluster's nodes read it: elsewhere the same directories hold other programs.
  "skein.local-path": { on: "container" },
  "skein.writable": { on: "container", ...SWITCH, isLenient: true },
  "skein.dotenv": { on: "container", ...SWITCH, isLenient: true },
  "skein.listen-env": { on: "container", parse: oneOf("auto", "always", "never") },
  // secret-env.ts checks it against the service's secrets and variables.
  "skein.secret-env.": { on: "container", needs: "secretEnv" },

  "skein.generic.": { on: "node" },
  "skein.containers": { on: "node", parse: oneOf("local"), isLenient: true },
  "skein.reserved": { on: "node", ...SWITCH, isLenient: true, awaits: "reservedNodes" },
  "skein.volume.": { on: "node" },

  "skein.name": { on: "cluster" },
  "skein.rehearsal": { on: "cluster", ...SWITCH, isLenient: true },
  "skein.rehearsal.outbound": { on: "cluster", ...SWITCH, isLenient: true },
  "skein.images.prune-after": {
    on: "cluster",
    parse: parseImagePruneDelay,
    store: toStoredDuration,
    default: "off",
  },
  "skein.acme.directory": { on: "cluster", parse: parseAcmeDirectory, flag: "--acme-directory" },
  "skein.acme.ca": { on: "cluster", parse: parseAcmeCa, flag: "--acme-ca" },
  "skein.acme.email": {
    on: "cluster",
    parse: matching(/^[\w.+'-]{1,64}@[a-z0-9.-]{1,253}$/i, "one address, such as ops@shop.example"),
    flag: "--acme-email",
  },
  "skein.acme.self-check": {
    on: "cluster",
    ...choice("advise", "require"),
    needs: "acmeModes",
    flag: "--acme-self-check",
  },
  "skein.ingress.trusted-proxies": {
    on: "cluster",
    parse: parseTrustedProxies,
    needs: "ingressSettings",
    flag: "--trusted-proxies",
  },
  "skein.ingress.proxy-protocol": {
    on: "cluster",
    parse: parseProxyProtocolPorts,
    needs: "ingressSettings",
    flag: "--proxy-protocol",
  },
  "skein.ingress.health-path": {
    on: "cluster",
    parse: parseHealthPath,
    needs: "ingressSettings",
    flag: "--health-path",
  },
  // `swarm leave` waits 30 s for this and for the tasks to stop.
  "skein.ingress.shutdown-delay": {
    on: "cluster",
    parse: durationBetween("0s", "20s"),
    default: "5s",
    needs: "ingressSettings",
    flag: "--shutdown-delay",
  },
  "skein.ingress.idle-timeout": {
    on: "cluster",
    parse: durationBetween("1s", "24h"),
    default: "60s",
    needs: "ingressSettings",
    flag: "--idle-timeout",
  },
  "skein.ingress.error-pages": {
    on: "cluster",
    ...choice("plain", "detailed"),
    needs: "ingressSettings",
    flag: "--error-pages",
  },
  // The schedule and the directory together must fit into the `settings` of a backup's report.
  "skein.backup.schedule": {
    on: "cluster",
    parse: cronUpTo(400),
    isSchedule: true,
    off: "off",
    needs: "backups",
  },
  "skein.backup.directory": {
    on: "cluster",
    parse: matching(/^\/\P{Cc}{0,399}$/u, "an absolute path of at most 400 characters"),
    off: "",
    needs: "backups",
  },
  "skein.backup.keep": { on: "cluster", parse: parseBackupCount, default: "7", needs: "backups" },
  "skein.backup.offsite": {
    on: "cluster",
    parse: parseSchedule,
    isSchedule: true,
    off: "off",
    needs: "volumeSets",
  },
  "skein.backup.coverage": { on: "cluster", parse: oneOf("all", "labeled"), needs: "backupChecks" },
  "skein.backup.offsite-request": { on: "cluster" },
  "skein.backup.restored-from": { on: "cluster" },

  "skein.acme.": { on: "secret" },
  "skein.plane": { on: "network" },
  "skein.task": { on: "log line" },
  "skein.range": { on: "log line" },
  "skein.notice": { on: "log line" },
} as const satisfies Record<string, LabelRow>;

export type LabelName = keyof typeof LABELS;

export type ProtectionLabel = {
  [Name in LabelName]: (typeof LABELS)[Name] extends { protects: string } ? Name : never;
}[LabelName];

function cronUpTo(lengthMax: number): LabelParser<Schedule> {
  return (text) =>
    text.length > lengthMax
      ? fail(`it is longer than ${lengthMax} characters`)
      : parseSchedule(text);
}
