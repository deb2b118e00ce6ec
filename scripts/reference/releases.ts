/**
 * Every release, with its stored and wire formats and the features that depend on them. A row does
 * not change once it is released. `npm run set-version` adds the row of the next release.
 */

/** Format numbers, by the name of the constant that has the number in the source. */
export type Formats = Readonly<Record<string, number>>;

export interface Release {
  /** The version in package.json. */
  readonly version: string;
  /** Distinguishes the two releases that reported the same version. */
  readonly build?: number;
  /** The formats that this release added or raised. */
  readonly formats: Formats;
  /** What is available only once all managers run this release, in Markdown. */
  readonly features: readonly string[];
}

/** Oldest first. */
export const RELEASES: readonly Release[] = [
  {
    version: "0.1.0",
    build: 1,
    formats: {
      COMMAND_VERSION: 2,
      WAL_FORMAT_VERSION: 1,
      SNAPSHOT_FORMAT: 1,
      TASK_DATABASE_FORMAT: 1,
      SEALED_FILE_FORMAT: 1,
      BACKUP_FORMAT: 2,
      RESTORE_PLAN_FORMAT: 1,
      LINK_PROTOCOL_VERSION: 1,
      DISPATCH_VERSION: 1,
      GOSSIP_VERSION: 1,
    },
    features: ["IPv6 networks"],
  },
  {
    version: "0.1.0",
    build: 2,
    formats: { COMMAND_VERSION: 4, IMAGE_STORE_FORMAT: 1, RECORDING_FORMAT: 2, INCIDENT_FORMAT: 1 },
    features: [
      "Images and `Placement.Platforms`",
      "singletons",
      "`--ip-range` and `--aux-address`",
      "addresses on `ingress`, which existing services get at the switch",
      "`rslave` bind mounts, which existing services get at their next update, with new tasks",
    ],
  },
  {
    version: "0.2.0",
    formats: { COMMAND_VERSION: 7, STEP_FORMAT: 2 },
    features: [
      "[Keeping tasks that are suspect](../reference/failures.md), and the related changes to updates",
      "changing `--dispatcher-heartbeat`",
      "a `ForceUpdate` above 2^53 - 1",
      "domains",
      "alerts",
      "scheduled backups",
      "read-only certificates",
      "`skein service run`",
      "updates that wait for `depends_on`",
      "reserved nodes",
      "`--publish-addr`, `--snapshot-interval` and `--default-addr-pool-mask-length`",
      "standalone containers on overlay networks",
      "`--network host` and `seccomp=unconfined` for services",
      "volume options and the MTU option",
      "labels named `constructor` or `prototype`",
      "Docker's rules for `HOST`, `PORT` and the owners of secrets in new services",
      "a job's last success",
      "low disk space and failed machine checks in `skein status`",
      "a starting task's health check output",
      "a service's versions keep their numbers when its history drops old ones",
    ],
  },
  {
    version: "0.9.0",
    formats: {
      COMMAND_VERSION: 11,
      VOLUME_LOCKS_FORMAT: 1,
      OFFSITE_FORMAT: 1,
      VOLUME_PATCH_FORMAT: 1,
      VOLUME_INDEX_FORMAT: 1,
      STANDBY_FORMAT: 1,
    },
    features: [
      "Codes of task errors and warnings, stored beside their texts",
      "the table of volumes",
      "ports on a loopback address",
      "the paths beside a Compose file on a remote cluster",
      "a volume's `subpath`",
      "the tmpfs options `exec`, `uid` and `gid`",
      "internal networks on the loopback plane",
      "waiting for open requests before the stop signal",
      "holding a stack's changes for a running job",
      "no `HOST` and `PORT` for Docker's images in a stack",
      "snapshots of volumes",
      "off-site backups of volumes",
      "moving, promoting and restoring a volume through the leader",
      "the labels for prefixes, passwords, response headers and redirects",
      "domains for several ports",
      "the settings for proxies in front, the self-check and renewal",
    ],
  },
  {
    version: "0.14.6",
    formats: { COMMAND_VERSION: 15, STEP_FORMAT: 3 },
    features: [
      "A password for some of a service's paths",
      "backups of every volume without a label",
      "moving a standby that fails",
      "reports of an older disk, of lost backups and of data outside named volumes",
      "the defaults of new services",
      "the labels for request bodies and the proxy address",
      "dots in service names",
      "the stored reason of a failed update",
      "the balancing policy `prefer-local`",
    ],
  },
  {
    version: "0.15.0",
    formats: { COMMAND_VERSION: 16 },
    features: [
      "Trials of new versions",
      "the outcomes of revisions, and the automatic rollback of a failed deployment",
      "the eviction of images",
      "updates that wait for their images",
      "standbys that go with their volumes",
      "monitor periods that count from the entry into rotation",
      "reports of data that an ended task left behind",
    ],
  },
  {
    version: "0.16.0",
    formats: { COMMAND_VERSION: 17 },
    features: [
      "Deployments that are judged by their site",
      "automatic rollbacks past an untouched volume",
      "going forward again after an automatic rollback",
      "[changes by hand that join a deployment](../reference/deployments.md)",
      "a repeated `stack rollback` that joins the first",
      "the order of two deployments",
      "a rename that keeps its port during a migration",
    ],
  },
  { version: "0.17.0", formats: {}, features: [] },
];

/** The formats of the last of these releases. */
export function getFormats(releases: readonly Release[]): Formats {
  return Object.assign({}, ...releases.map(({ formats }) => formats));
}

/** Returns what is wrong with the table, given the package's version and the source's formats. */
export function checkReleases(
  releases: readonly Release[],
  version: string,
  formats: Formats,
): readonly string[] {
  const problems: string[] = [];
  const last = releases.at(-1)?.version;
  if (last !== version) problems.push(`the package is ${version}, but the last release is ${last}`);
  const listed = getFormats(releases);
  for (const name of Object.keys({ ...listed, ...formats })) {
    if (listed[name] === formats[name]) continue;
    const [now = "missing", then = "missing"] = [formats[name], listed[name]];
    problems.push(`${name} is ${now} in the source, but ${then} in ${last}`);
  }
  for (const [at, release] of releases.entries()) {
    const previous = releases[at - 1];
    if (previous !== undefined && !mayFollow(previous, release)) {
      problems.push(`the release after ${previous.version} needs a higher version`);
    }
  }
  return problems;
}

/** Returns what is wrong with the rows that follow the first `releasedCount`. */
export function checkUnreleased(
  releases: readonly Release[],
  releasedCount: number,
): readonly string[] {
  const [next, later] = releases.slice(releasedCount);
  if (next === undefined) return [];
  if (later !== undefined)
    return [`${later.version} follows ${next.version}, which is not released`];

  const { COMMAND_VERSION: released = 0 } = getFormats(releases.slice(0, releasedCount));
  const { COMMAND_VERSION: raised } = next.formats;
  if (raised === undefined || raised === released + 1) return [];
  return [`${next.version} may add only command version ${released + 1}`];
}

/** The only version that two releases share. */
const REUSED_VERSION = "0.1.0";

export function compareVersions(a: string, b: string): number {
  return a.localeCompare(b, "en", { numeric: true });
}

function mayFollow(previous: Release, next: Release): boolean {
  const order = compareVersions(next.version, previous.version);
  return order > 0 || (order === 0 && next.version === REUSED_VERSION);
}

export function findFormats(source: string): Formats {
  const constants = source.matchAll(/\bconst (\w+_(?:FORMAT|VERSION)) = (\d+)\b/g);
  return Object.fromEntries([...constants].map(([, name, value]) => [name, Number(value)]));
}
