/** Reads what a path on this machine holds. */
import { createHash } from "node:crypto";
import fs from "node:fs";
import { join } from "node:path";
import { isMap, mapAt, type YamlTree } from "@skein/common/compose/tree";
import { readBundleIgnoreFile } from "@skein/common/system/bundle/list-directory";
import { decodeFileName, encodeFileName, readLinkTarget } from "@skein/common/system/fs/file-names";
import type { PathEntry, PathScan } from "./entries.ts";
import { listTrackedFiles } from "./git.ts";
import { isKeyFile } from "./guess.ts";
import { PATH_ENTRIES_MAX, PATH_VOLUME_BYTES_MAX, SCANNED_FILE_BYTES_MAX } from "./limits.ts";

export interface ScanOptions {
  /** Subpaths that are listed as empty, because their files are stored elsewhere. */
  readonly emptied: readonly string[];
  /** Leaves out `.git` and what `.skeinignore` names. */
  readonly isBundle: boolean;
  /** Reads only these subpaths, and hashes them whatever their size. */
  readonly only?: readonly string[];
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
  return (source, options) => {
    const id = JSON.stringify([source, options]);
    const ignored = options.isBundle ? rules.get(source) : undefined;
    const isIgnored = (path: string): boolean =>
      ignored?.ok === true && ignored.value.ignores(path);
    const scan = scans.get(id) ?? scanPath(source, { ...options, isIgnored, keyFiles });
    scans.set(id, scan);
    const [root] = scan.entries;
    if (ignored?.ok !== false || root?.kind !== "directory") return scan;
    // The files that an unreadable ignore file names may be secret.
    return { ...scan, entries: [...scan.entries, toUnreadable(".skeinignore", ignored.error)] };
  };
}

interface ScanRules extends ScanOptions {
  readonly isIgnored: (path: string) => boolean;
  /** The files of the Compose file's own secrets, whatever their names. */
  readonly keyFiles: ReadonlySet<unknown>;
}

function scanPath(source: string, rules: ScanRules): PathScan {
  const entries: PathEntry[] = [];
  const unlisted: PathEntry[] = [];
  const paths = rules.only ?? listPaths(source, rules, unlisted);
  let isTruncated = paths.length > PATH_ENTRIES_MAX;
  let bytes = 0;
  for (const path of paths) {
    try {
      const entry = readEntry(source, path, rules);
      entries.push(entry);
      bytes += entry.bytes;
    } catch (error) {
      const entry = toUnreadable(path, Object(error).code);
      if (path === "" && entry.detail === "ENOENT") return { entries, isTruncated };
      entries.push(entry);
    }
    isTruncated ||= bytes > PATH_VOLUME_BYTES_MAX;
    if (isTruncated) break;
  }
  const tracked = rules.only ? undefined : listTrackedFiles(source, entries[0]?.kind === "file");
  return { entries: [...entries, ...unlisted], isTruncated, tracked };
}

/** Reads only names, so too many files are refused quickly. Adds its failures to `unlisted`. */
function listPaths(source: string, rules: ScanRules, unlisted: PathEntry[]): readonly string[] {
  const paths: string[] = [];
  const visit = (path: string, isDirectory: boolean): void => {
    if (paths.push(path) > PATH_ENTRIES_MAX || !isDirectory || rules.emptied.includes(path)) return;
    try {
      const found = fs
        .readdirSync(encodeFileName(join(source, path)), {
          withFileTypes: true,
          encoding: "buffer",
        })
        .map((entry) => ({ entry, name: decodeFileName(entry.name) }))
        .sort((a, b) => (a.name < b.name ? -1 : 1));
      for (const { entry, name } of found) {
        const inner = join(path, name);
        if (!rules.isIgnored(entry.isDirectory() ? `${inner}/` : inner)) {
          visit(inner, entry.isDirectory());
        }
      }
    } catch (error) {
      const { code } = Object(error);
      if (code !== "ENOTDIR") unlisted.push(toUnreadable(path, code));
    }
  };
  visit("", true);
  return paths;
}

function readEntry(source: string, path: string, rules: ScanRules): PathEntry {
  const absolute = join(source, path);
  const encoded = encodeFileName(absolute);
  // A bind mount follows a link that is its source.
  const stats = path === "" ? fs.statSync(encoded) : fs.lstatSync(encoded);
  const { uid, gid, size, mtimeMs: modifiedMs } = stats;
  const plain = { path, mode: stats.mode & 0o7777, uid, gid, modifiedMs };
  const empty = { ...plain, bytes: 0, isKey: false, detail: "" };
  if (stats.isDirectory()) return { ...empty, kind: "directory" };
  if (stats.isSymbolicLink()) return { ...empty, kind: "link", detail: readLinkTarget(absolute) };
  if (rules.emptied.includes(path)) return { ...empty, kind: "file" };
  if (!stats.isFile()) return { ...empty, kind: "special" };
  fs.accessSync(encoded, fs.constants.R_OK);
  const data = size > SCANNED_FILE_BYTES_MAX && !rules.only ? undefined : fs.readFileSync(encoded);
  const text = data?.toString("latin1", 0, SCANNED_FILE_BYTES_MAX) ?? "";
  const isKey = rules.keyFiles.has(absolute) || isKeyFile(absolute, text);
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
