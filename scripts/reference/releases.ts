/**
 * Every release, with its stored and wire formats. They do not change once it is released.
 * `npm run set-version` adds the row of the next release.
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
  /** What works only once all managers run this release, in Markdown. Last row only. */
  readonly features?: readonly string[];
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
  },
  {
    version: "0.1.0",
    build: 2,
    formats: { COMMAND_VERSION: 4, IMAGE_STORE_FORMAT: 1, RECORDING_FORMAT: 2, INCIDENT_FORMAT: 1 },
  },
  { version: "0.2.0", formats: { COMMAND_VERSION: 7, STEP_FORMAT: 2 } },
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
  },
  { version: "0.14.6", formats: { COMMAND_VERSION: 15, STEP_FORMAT: 3 } },
  { version: "0.15.0", formats: { COMMAND_VERSION: 16 } },
  { version: "0.16.0", formats: { COMMAND_VERSION: 17 } },
  {
    version: "0.17.0",
    formats: { COMMAND_VERSION: 18, REPAIRS_VERSION: 1 },
    features: [
      "An update of a node keeps its labels `skein.volume.*`",
      "The history records a partial rollback",
      "A secret can be a variable, and only upgraded nodes run such a task",
      "A job remembers the times that it has not handled",
      "A deployment fails if it " +
        "[refuses requests](../reference/deployments.md#a-version-that-refuses-requests), " +
        "which only upgraded nodes count",
      "A deployment counts the requests of its whole run",
      "A network can take the subnet of a removed one",
      "A schedule can name a time zone",
      "A service can have its own error page, which only upgraded nodes show",
    ],
  },
  {
    version: "0.18.0",
    formats: { COMMAND_VERSION: 19 },
    features: ["A rollback's results and a drain's replacements are recorded in fields"],
  },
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
