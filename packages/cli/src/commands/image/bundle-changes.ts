/**
 * Finds what has changed in a directory since its last push, without reading the other files.
 *
 * Invariant:
 *   D1. A stamp is taken before its file is read. So if a file still has a recorded stamp, the
 *       recorded archive has its present contents.
 */
import type { BundleEntry } from "@skein/common/bundle/archive-rules";
import { type DeltaPart, encodeDelta } from "@skein/common/system/bundle/delta";
import { packEntries } from "@skein/common/system/bundle/pack";
import { measureEntry, TRAILER_BYTES } from "@skein/common/system/bundle/tar-header";
import type { ApiClient } from "../../api/client.ts";
import { textAt } from "../../api/json-path.ts";
import { tryCallRoute } from "../../api/typed-call.ts";
import { CACHED_BYTES_MIN, readStampRecord, writeStampRecord } from "../../local/stamp-cache.ts";
import type { StampedEntry } from "../../stack/project-paths/entries.ts";

/** An archive that a cluster has accepted. */
interface PushRecord {
  readonly digest: string;
  /** One for each entry, see `identifyEntry`. */
  readonly identities: readonly string[];
  /** The bytes of each entry in the archive. */
  readonly lengths: readonly number[];
}

/** Adjacent entries that must be sent, or a range of the base. */
type Run = BundleEntry[] | { readonly start: number; bytes: number };

export interface BundleChanges {
  /** The length of the whole archive. */
  readonly bytes: number;
  readonly changedBytes: number;
  /** The digest of the last push, if this one can use a part of it. */
  readonly base: string | undefined;
  /** Known only if nothing has changed. */
  readonly digest: string | undefined;
  packDelta(): AsyncIterable<Uint8Array>;
  /** Makes this version the base of the next push. */
  remember(digest: string): void;
}

/** Each cluster has a last push of its own. */
export async function findBundleChanges(
  api: ApiClient,
  {
    name,
    root,
    entries,
  }: Readonly<{ name: string; root: string; entries: readonly StampedEntry[] }>,
): Promise<BundleChanges> {
  const info = await tryCallRoute(api, "GET /info", {});
  const cluster = info.ok ? textAt(info.value, "Swarm", "Cluster", "ID") : "";
  const key = ["push", cluster, name, root];
  const last = readStampRecord<PushRecord>(key);
  const lengths = entries.map(measureEntry);
  const identities = entries.map(identifyEntry);
  const starts = indexRecord(last);

  const runs: Run[] = [];
  let bytes = 0;
  let keptBytes = 0;
  entries.forEach((entry, at) => {
    const start = starts.get(identities[at] ?? "");
    const length = lengths[at] ?? 0;
    extendRuns(runs, start === undefined ? [entry] : { start, bytes: length });
    bytes += length;
    if (start !== undefined) keptBytes += length;
  });

  const isUnchanged = keptBytes === bytes && last?.lengths.length === entries.length;
  return {
    bytes: bytes + TRAILER_BYTES,
    changedBytes: bytes - keptBytes,
    base: keptBytes > 0 ? last?.digest : undefined,
    digest: isUnchanged ? last.digest : undefined,
    packDelta: () => encodeDelta(packRuns(root, runs)),
    remember: (digest) => {
      if (bytes < CACHED_BYTES_MIN || (isUnchanged && digest === last.digest)) return;
      writeStampRecord(key, { digest, identities, lengths } satisfies PushRecord);
    },
  };
}

/** Entries with one identity have the same bytes in an archive. Empty if nothing proves that. */
function identifyEntry(entry: StampedEntry): string {
  if (entry.kind === "directory") return `d${entry.path}`;
  if (entry.kind === "link") return `l${entry.path}\0${entry.target}`;
  // The entry of a key file is empty, whatever the file holds.
  if (entry.bytes === 0) return `${entry.isExecutable ? "x" : "e"}${entry.path}`;
  return entry.stamp === undefined ? "" : `f${entry.path}\0${entry.stamp}`;
}

/** Where each identity begins in the archive. */
function indexRecord(record: PushRecord | undefined): ReadonlyMap<string, number> {
  const starts = new Map<string, number>();
  let start = 0;
  record?.identities.forEach((identity, at) => {
    if (identity !== "") starts.set(identity, start);
    start += record.lengths[at] ?? 0;
  });
  return starts;
}

function extendRuns(runs: Run[], next: Run): void {
  const last = runs.at(-1);
  if (Array.isArray(last) && Array.isArray(next)) last.push(...next);
  else if (last === undefined || Array.isArray(last) || Array.isArray(next)) runs.push(next);
  else if (last.start + last.bytes === next.start) last.bytes += next.bytes;
  else runs.push(next);
}

async function* packRuns(root: string, runs: readonly Run[]): AsyncIterable<DeltaPart> {
  for (const run of runs) {
    if (Array.isArray(run)) yield* packEntries(root, run);
    else yield run;
  }
  yield Buffer.alloc(TRAILER_BYTES);
}
