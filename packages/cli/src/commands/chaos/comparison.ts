/** Compares the acknowledged writes with each replica's list of IDs. Pure. */
import type { Result } from "@skein/common/result";
import { formatList } from "@skein/dashboard/model/format";

/** How often a list has each ID of the run. */
export type ListedIds = ReadonlyMap<string, number>;

/** One run of the list. */
export interface Listing {
  /** Undefined for the balanced URL, and if the run could not be kept on one replica. */
  readonly replica: string | undefined;
  /** The error continues a sentence that begins with "the list". */
  readonly ids: Result<ListedIds, string>;
}

/** One run of the list during a fault. */
export interface Read {
  readonly replica: string | undefined;
  readonly startedAt: number;
  readonly endedAt: number;
  readonly error?: string;
  /** The IDs that it lacked, although they were acknowledged before it began. */
  readonly missing: readonly string[];
}

/** What a fault did to the data. It repeats no finding of an earlier comparison. */
export interface WriteCheck {
  /** The writes that were acknowledged since the previous comparison. */
  readonly acknowledged: number;
  /** No replica lists them. Oldest first. They may still arrive until the run ends. */
  readonly lost: readonly string[];
  /** How many of the lost IDs were acknowledged before this fault. */
  readonly lostEarlier: number;
  /** They were missing in an earlier comparison, and are now listed. */
  readonly late: readonly string[];
  /** The replicas without some IDs that another replica may have. */
  readonly lacking: readonly { readonly replica?: string; readonly ids: readonly string[] }[];
  readonly duplicated: readonly string[];
  /** How many lists lacked an ID during the fault, other than a lost one. */
  readonly stale: readonly { readonly replica?: string; readonly reads: number }[];
  /** The replicas that gave no list. */
  readonly unchecked: readonly string[];
  /** Why not all could be compared. */
  readonly error?: string;
}

export interface WriteHistory {
  /** In the order of their acknowledgement. */
  readonly acknowledged: readonly string[];
  /** How many of them are older than the current fault. */
  readonly earlier: number;
  /** The comparisons so far. */
  readonly checks: readonly WriteCheck[];
  /** Since the previous comparison. */
  readonly reads: readonly Read[];
  /** Those that the list is run for. Empty if it has only the balanced URL. */
  readonly replicas: readonly string[];
  /** This many lists may fail. It is a count, because a failover makes another one the standby. */
  readonly standbys: number;
}

/**
 * Finds the run's IDs anywhere, so that lines, tables and JSON all work. An ID is `prefix` and a
 * number, and the prefix has no character that a pattern acts on.
 */
export function countListedIds(prefix: string, output: string): ListedIds {
  const counts = new Map<string, number>();
  for (const [id] of output.matchAll(new RegExp(`${prefix}\\d+`, "g"))) {
    counts.set(id, (counts.get(id) ?? 0) + 1);
  }
  return counts;
}

/** An unacknowledged write may be present or absent, but not present twice. */
export function compareWrites(history: WriteHistory, listings: readonly Listing[]): WriteCheck {
  const { acknowledged, earlier, replicas } = history;
  const before = mergeWriteChecks(history.checks);
  const lists = listings.flatMap(({ replica, ids }) => (ids.ok ? { replica, ids: ids.value } : []));
  const error = findListError(listings, history.standbys);
  const isListed = (id: string): boolean => lists.some(({ ids }) => ids.has(id));

  // A replica whose list has failed may have the ID.
  const gone = error === undefined ? acknowledged.filter((id) => !isListed(id)) : [];
  const awaited = listAwaitedIds(history.checks);
  const late = awaited.filter(isListed);
  const lost = subtract(gone, awaited);
  const absent = [...subtract(awaited, late), ...lost];
  const expected = subtract(acknowledged, absent);
  const lacking = lists.flatMap(({ replica, ids }) => {
    const known = before.lacking.find((each) => each.replica === replica)?.ids ?? [];
    return { ...nameReplica(replica), ids: subtract(expected, known).filter((id) => !ids.has(id)) };
  });
  const repeated = lists.flatMap(({ ids }) => [...ids].flatMap(([id, n]) => (n > 1 ? id : [])));

  return {
    acknowledged: acknowledged.length - before.acknowledged,
    lost,
    lostEarlier: subtract(lost, acknowledged.slice(earlier)).length,
    late,
    lacking: mergeLacking(lacking),
    duplicated: subtract([...new Set(repeated)], before.duplicated),
    stale: findStaleReads(history.reads, new Set(lost)),
    unchecked: replicas.filter((name) => lists.every(({ replica }) => replica !== name)),
    ...(error !== undefined && { error }),
  };
}

/** Returns the IDs that have gone missing, and have not arrived since. */
export function listAwaitedIds(checks: readonly WriteCheck[]): readonly string[] {
  const awaited = new Set<string>();
  for (const { lost, late } of checks) {
    for (const id of late) awaited.delete(id);
    for (const id of lost) awaited.add(id);
  }
  return [...awaited];
}

/**
 * Leaves of a fault's missing IDs those in `lost`. The others have arrived, so the reads that
 * lacked them were stale.
 */
export function confirmLosses(
  check: WriteCheck,
  reads: readonly Read[],
  lost: ReadonlySet<string>,
): WriteCheck {
  const own = new Set(check.lost.filter((id) => lost.has(id)));
  return {
    ...check,
    lost: [...own],
    lostEarlier: check.lost.slice(0, check.lostEarlier).filter((id) => own.has(id)).length,
    stale: findStaleReads(reads, own),
  };
}

function findListError(listings: readonly Listing[], standbys: number): string | undefined {
  const errors = listings.flatMap(({ replica, ids }) =>
    ids.ok ? [] : `the list${replica === undefined ? "" : ` of ${replica}`} ${ids.error}`,
  );
  return errors.length > standbys ? errors[0] : undefined;
}

function findStaleReads(reads: readonly Read[], lost: ReadonlySet<string>): WriteCheck["stale"] {
  const stale = reads.filter(({ missing }) => missing.some((id) => !lost.has(id)));
  return mergeStale(stale.map(({ replica }) => ({ ...nameReplica(replica), reads: 1 })));
}

export function buildFailedCheck(history: WriteHistory, error: string): WriteCheck {
  const before = mergeWriteChecks(history.checks);
  return {
    ...mergeWriteChecks([]),
    acknowledged: history.acknowledged.length - before.acknowledged,
    stale: findStaleReads(history.reads, new Set()),
    error,
  };
}

export function mergeWriteChecks(checks: readonly WriteCheck[]): WriteCheck {
  const error = checks.findLast((check) => check.error !== undefined)?.error;
  return {
    acknowledged: checks.reduce((sum, check) => sum + check.acknowledged, 0),
    lost: checks.flatMap(({ lost }) => lost),
    lostEarlier: checks.reduce((sum, check) => sum + check.lostEarlier, 0),
    late: checks.flatMap(({ late }) => late),
    lacking: mergeLacking(checks.flatMap(({ lacking }) => lacking)),
    duplicated: checks.flatMap(({ duplicated }) => duplicated),
    stale: mergeStale(checks.flatMap(({ stale }) => stale)),
    unchecked: [...new Set(checks.flatMap(({ unchecked }) => unchecked))].sort(),
    ...(error !== undefined && { error }),
  };
}

function mergeLacking(all: WriteCheck["lacking"]): WriteCheck["lacking"] {
  return groupByReplica(all.filter(({ ids }) => ids.length > 0)).map(([replica, own]) => ({
    ...nameReplica(replica),
    ids: [...new Set(own.flatMap(({ ids }) => ids))],
  }));
}

function mergeStale(all: WriteCheck["stale"]): WriteCheck["stale"] {
  return groupByReplica(all).map(([replica, own]) => ({
    ...nameReplica(replica),
    reads: own.reduce((sum, { reads }) => sum + reads, 0),
  }));
}

function groupByReplica<T extends { readonly replica?: string }>(items: readonly T[]) {
  const names = [...new Set(items.map(({ replica }) => replica))].sort();
  return names.map((name) => [name, items.filter(({ replica }) => replica === name)] as const);
}

function nameReplica(replica: string | undefined): { readonly replica?: string } {
  return replica === undefined ? {} : { replica };
}

function subtract(ids: readonly string[], others: readonly string[]): readonly string[] {
  const excluded = new Set(others);
  return ids.filter((id) => !excluded.has(id));
}

export function countStaleReads({ stale }: WriteCheck): number {
  return stale.reduce((sum, { reads }) => sum + reads, 0);
}

/** Begins a sentence, such as "db.2 lacks". */
export function describeLacking({ lacking }: WriteCheck): string {
  const names = lacking.map(({ replica = "a replica" }) => replica);
  return `${formatList(names)} ${names.length === 1 ? "lacks" : "lack"}`;
}

/** Only `kept` passes. A comparison without an acknowledged write proves nothing. */
export function classifyWrites(check: WriteCheck): "kept" | "lost" | "lacking" | "not-checked" {
  if (check.lost.length > 0) return "lost";
  if (check.lacking.length > 0) return "lacking";
  return check.error === undefined && check.acknowledged > 0 ? "kept" : "not-checked";
}

/** Says why the write and the list, tried without a fault, could prove nothing with one. */
export function findBaselineFlaw(check: WriteCheck): string | undefined {
  const { acknowledged, lost, lacking, duplicated, error } = check;
  if (error !== undefined) return `${error}\nThe list must succeed, and give the stored IDs.`;
  if (lost.length === acknowledged) {
    return (
      `the list has none of the ${acknowledged} acknowledged IDs\n` +
      "The write must store its ID, which a command gets as $SKEIN_ID: use single quotes around " +
      "the command. The list must give the stored IDs."
    );
  }

  const short = lost.length > 0 ? { replica: undefined, ids: lost } : lacking[0];
  if (short) {
    const list = short.replica === undefined ? "the list" : `the list of ${short.replica}`;
    return (
      `${list} lacks ${short.ids.length} of ${acknowledged} acknowledged IDs, such as ` +
      `${short.ids[0]}\n` +
      "It must give all IDs at once. If each replica keeps its own data, give them one database."
    );
  }
  if (duplicated.length === 0) return undefined;
  return `the list has ${duplicated[0]} more than once\nIt must give each stored ID once.`;
}
