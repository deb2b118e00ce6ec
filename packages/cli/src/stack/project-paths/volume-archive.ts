/** Packs the paths of a volume as the archive that `skein volume restore` sends. */
import { createReadStream } from "node:fs";
import { posix } from "node:path";
import { pipeline } from "node:stream/promises";
import { createTarStream } from "@skein/common/system/bundle/pack";
import type { PlannedPath } from "./contents.ts";
import type { PathEntry } from "./entries.ts";

interface ArchiveEntry {
  readonly entry: PathEntry;
  readonly source: string;
}

/** Keeps owners, modes and times. The stream fails if a file's size has changed since the scan. */
export function packVolumePaths(
  parts: readonly PlannedPath[],
  labels: Readonly<Record<string, string>>,
): AsyncIterable<Uint8Array> {
  const createdAt = Date.now();
  return createTarStream(async (pack) => {
    const append = (header: Parameters<typeof pack.entry>[0], data = "") =>
      new Promise<void>((resolve, reject) => {
        pack.entry(header, data, (error) => (error ? reject(error) : resolve()));
      });
    for (const [name, { entry, source }] of listArchiveEntries(parts, createdAt)) {
      const { kind, mode, uid, gid, bytes, detail } = entry;
      const header = { name, mode, uid, gid, mtime: new Date(entry.modifiedMs) };
      if (kind === "directory") await append({ ...header, type: "directory" });
      else if (kind === "link") await append({ ...header, type: "symlink", linkname: detail });
      else if (bytes === 0) await append(header);
      else await pipeline(readWhole(source, bytes), pack.entry({ ...header, size: bytes }));
    }
    // It comes last, because a node takes an archive that has it for complete.
    await append({ name: "volume.json", mode: 0o600 }, JSON.stringify({ createdAt, labels }));
  });
}

/** A file that grows or shrinks ends the stream with the reason. */
async function* readWhole(source: string, bytes: number): AsyncIterable<Uint8Array> {
  let count = 0;
  for await (const chunk of createReadStream(source)) {
    count += chunk.length;
    if (count > bytes) break;
    yield chunk;
  }
  if (count !== bytes) throw new Error(`${source} changed while it was read; stop its writer`);
}

/** Adds the directories that do not exist here, as Compose would create them. */
function listArchiveEntries(
  parts: readonly PlannedPath[],
  modifiedMs: number,
): ReadonlyMap<string, ArchiveEntry> {
  const entries = new Map<string, ArchiveEntry>();
  const owner = { uid: 0, gid: 0, mode: 0o755, modifiedMs };
  const empty = { ...owner, path: "", bytes: 0, isKey: false, detail: "" };
  const addDirectory = (name: string): void => {
    if (name === "." || entries.has(name)) return;
    addDirectory(posix.dirname(name));
    entries.set(name, { entry: { ...empty, kind: "directory" }, source: "" });
  };
  for (const { place, source, entries: own } of parts) {
    const root = posix.join("_data", place.subpath ?? "");
    addDirectory(own.length === 0 ? root : posix.dirname(root));
    for (const entry of own) {
      entries.set(posix.join(root, entry.path), { entry, source: posix.join(source, entry.path) });
    }
  }
  return entries;
}
