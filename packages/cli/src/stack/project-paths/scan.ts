/** Reads what a path on this machine holds. */
import { createHash } from "node:crypto";
import fs from "node:fs";
import { join } from "node:path";
import { isMap, mapAt, type YamlTree } from "@skein/common/compose/tree";
import { readBundleIgnoreFile } from "@skein/common/system/bundle/list-directory";
import type { PathEntry, PathScan } from "./entries.ts";
import { isKeyFile } from "./guess.ts";
import { PATH_ENTRIES_MAX, PATH_VOLUME_BYTES_MAX, SCANNED_FILE_BYTES_MAX } from "./limits.ts";

export interface ScanOptions {
  /** Subpaths that are listed as empty, because their files are stored elsewhere. */
  readonly emptied: readonly string[];
  /** Leaves out `.git` and what `.skeinignore` names. */
  readonly isBundle: boolean;
}

export type PathScanner = (source: string, options: ScanOptions) => PathScan;

/** The scanner reads nothing until it is called, and nothing twice. */
export async function createPathScanner(
  sources: readonly string[],
  compose: YamlTree,
): Promise<PathScanner> {
  const secrets = Object.values(mapAt(compose, "secrets"));
  const keyFiles = new Set(secrets.map((secret) => (isMap(secret) ? secret["file"] : undefined)));
  const rules = new Map(
    await Promise.all(sources.map(async (at) => [at, await readBundleIgnoreFile(at)] as const)),
  );
  const scans = new Map<string, PathScan>();
  return (source, { emptied, isBundle }) => {
    const id = JSON.stringify([source, emptied, isBundle]);
    const ignored = isBundle ? rules.get(source) : undefined;
    const isIgnored = (path: string): boolean =>
      ignored?.ok === true && ignored.value.ignores(path);
    const scan =
      scans.get(id) ?? scanPath(source, { emptied: new Set(emptied), isIgnored, keyFiles });
    scans.set(id, scan);
    const [root] = scan.entries;
    if (ignored?.ok !== false || root?.kind !== "directory") return scan;
    // The files that an unreadable ignore file names may be secret.
    return { ...scan, entries: [...scan.entries, toUnreadable(".skeinignore", ignored.error)] };
  };
}

interface ScanRules {
  readonly emptied: ReadonlySet<string>;
  readonly isIgnored: (path: string) => boolean;
  /** The files of the Compose file's own secrets, whatever their names. */
  readonly keyFiles: ReadonlySet<unknown>;
}

function scanPath(source: string, { emptied, isIgnored, keyFiles }: ScanRules): PathScan {
  const entries: PathEntry[] = [];
  const pending = [""];
  let bytes = 0;
  for (let path = pending.pop(); path !== undefined; path = pending.pop()) {
    if (entries.length > PATH_ENTRIES_MAX) return { entries, isTruncated: true };
    const absolute = join(source, path);
    try {
      // A bind mount follows a link that is its source.
      const stats = path === "" ? fs.statSync(absolute) : fs.lstatSync(absolute);
      if (path !== "" && isIgnored(stats.isDirectory() ? `${path}/` : path)) continue;
      const isEmptied = emptied.has(path);
      const names = stats.isDirectory() && !isEmptied ? fs.readdirSync(absolute) : [];
      const entry = readEntry(absolute, stats, { path, isEmptied, isKey: keyFiles.has(absolute) });
      entries.push(entry);
      bytes += entry.bytes;
      if (bytes > PATH_VOLUME_BYTES_MAX) return { entries, isTruncated: true };
      for (const name of names.sort().reverse()) pending.push(join(path, name));
    } catch (error) {
      const code = String(Reflect.get(Object(error), "code"));
      if (path !== "" || code !== "ENOENT") entries.push(toUnreadable(path, code));
    }
  }
  return { entries, isTruncated: false };
}

function readEntry(
  absolute: string,
  stats: fs.Stats,
  known: { readonly path: string; readonly isEmptied: boolean; readonly isKey: boolean },
): PathEntry {
  const { path, isEmptied } = known;
  const { uid, gid, size, mtimeMs: modifiedMs } = stats;
  const plain = { path, mode: stats.mode & 0o7777, uid, gid, modifiedMs };
  const empty = { ...plain, bytes: 0, isKey: false, detail: "" };
  if (stats.isDirectory()) return { ...empty, kind: "directory" };
  if (stats.isSymbolicLink()) return { ...empty, kind: "link", detail: fs.readlinkSync(absolute) };
  if (isEmptied) return { ...empty, kind: "file" };
  if (!stats.isFile()) return { ...empty, kind: "special" };
  fs.accessSync(absolute, fs.constants.R_OK);
  const data = size > SCANNED_FILE_BYTES_MAX ? undefined : fs.readFileSync(absolute);
  const isKey = known.isKey || isKeyFile(absolute, data?.toString("latin1") ?? "");
  // The fingerprint reaches the revision, where a hash would let a reader test guessed passwords.
  const detail =
    data === undefined || (isKey && size > 0)
      ? `${size} ${modifiedMs}`
      : createHash("sha256").update(data).digest("hex");
  return { ...plain, kind: "file", bytes: data?.length ?? size, isKey, detail };
}

function toUnreadable(path: string, detail: string): PathEntry {
  const unknown = { bytes: 0, mode: 0, uid: 0, gid: 0, modifiedMs: 0, isKey: false };
  return { ...unknown, path, kind: "unreadable", detail };
}
