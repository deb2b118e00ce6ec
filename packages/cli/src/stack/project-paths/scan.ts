/** Reads what a path on this machine holds: for stacks, `--bundle`, `--watch` and builds. */
import { createHash } from "node:crypto";
import fs from "node:fs";
import { join, resolve } from "node:path";
import { BUNDLE_PACKAGE_PATH } from "@skein/common/bundle/packages";
import {
  BUNDLE_IGNORE_FILE,
  readBundleIgnoreFile,
} from "@skein/common/system/bundle/list-directory";
import {
  decodeLatin1Name,
  encodeFileName,
  readLinkTarget,
} from "@skein/common/system/fs/file-names";
import { isMap, mapAt, type YamlTree } from "@skein/compose/tree";
import { stampFile } from "../../local/file-stamp.ts";
import { CACHED_BYTES_MIN, readStampRecord, writeStampRecord } from "../../local/stamp-cache.ts";
import type { PathEntry, PathScan } from "./entries.ts";
import { listTrackedFiles } from "./git.ts";
import { countBytes, isKeyFile } from "./guess.ts";
import { PATH_ENTRIES_MAX, PATH_VOLUME_BYTES_MAX, SCANNED_FILE_BYTES_MAX } from "./limits.ts";

/** The scanned directory is one of the paths, but no entry of a bundle. */
const PATHS_MAX = PATH_ENTRIES_MAX + 1;

export interface ScanOptions {
  /** Subpaths that are listed as empty, because their files are stored elsewhere. */
  readonly emptied?: readonly string[];
  /** Leaves out `.git`, virtual environments and what `.skeinignore` names. */
  readonly isBundle?: boolean;
  /** Leaves out the installed packages. */
  readonly skipsPackages?: boolean;
  /** Reads only these subpaths, and hashes them whatever their size. */
  readonly only?: readonly string[];
  /** The caller compares no contents, and does not ask what Git tracks. */
  readonly skipsHash?: boolean;
  /** The files of the Compose file's own secrets, whatever their names. */
  readonly keyFiles?: ReadonlySet<unknown>;
}

export type PathScanner = typeof scanPath;

/** The scanner reads nothing until it is called, and nothing twice. */
export function createPathScanner(compose: YamlTree): PathScanner {
  const secrets = Object.values(mapAt(compose, "secrets"));
  const keyFiles = new Set(secrets.map((secret) => (isMap(secret) ? secret["file"] : undefined)));
  const scans = new Map<string, PathScan>();
  return (source, options) => {
    const id = JSON.stringify([source, options]);
    const scan = scans.get(id) ?? scanPath(source, { ...options, keyFiles });
    scans.set(id, scan);
    return scan;
  };
}

/** By stamp, the hashes of the files that are no keys. A hash that nobody needed is empty. */
type KnownFiles = ReadonlyMap<string | undefined, string>;

/** Of a bundle, it reads only the files that have changed since an earlier scan. */
export function scanPath(source: string, rules: ScanOptions): PathScan {
  const entries: PathEntry[] = [];
  const { paths, unlisted, environments } = listPaths(source, rules);
  const root = resolve(source);
  const key = ["scan", root, rules.skipsHash === true];
  const known: KnownFiles = new Map(rules.isBundle ? readStampRecord<[string, string][]>(key) : []);
  const hasTooManyEntries = paths.length > PATHS_MAX;
  let isTruncated = hasTooManyEntries;
  let bytes = 0;
  for (const path of paths) {
    try {
      const entry = readPathEntry(root, path, rules, known);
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
  if (rules.isBundle) rememberFiles(key, entries, known, rules);

  const needsGit = rules.only === undefined && !rules.skipsHash;
  const tracked = needsGit ? listTrackedFiles(source, entries[0]?.kind === "file") : undefined;
  return {
    entries: [...entries, ...unlisted],
    isTruncated,
    hasTooManyEntries,
    tracked,
    environments,
  };
}

/** Writes the record only if that saves enough, so most edits leave it as it is. */
function rememberFiles(
  key: readonly unknown[],
  entries: readonly PathEntry[],
  known: KnownFiles,
  { skipsHash }: ScanOptions,
): void {
  const files = entries.filter(({ stamp, isKey }) => stamp !== undefined && !isKey);
  if (countBytes(files.filter(({ stamp }) => !known.has(stamp))) < CACHED_BYTES_MIN) return;
  writeStampRecord(
    key,
    files.map(({ stamp, detail }) => [stamp, skipsHash ? "" : detail]),
  );
}

/**
 * Reads only names, so too many files are refused quickly. `unlisted` has its failures. A bundle
 * also leaves out the patterns in `more`.
 */
export function listPaths(source: string, rules: ScanOptions, more: readonly string[] = []) {
  const paths = [...(rules.only ?? [])];
  const unlisted: PathEntry[] = [];
  const environments: string[] = [];
  let ignored: ReturnType<typeof readBundleIgnoreFile> | undefined;
  try {
    if (rules.isBundle) ignored = readBundleIgnoreFile(source, more);
  } catch (error) {
    unlisted.push(toUnreadable(BUNDLE_IGNORE_FILE, Object(error).code ?? Object(error).message));
  }
  // One that has a copy of Python, or whose link to it is ignored, can be sent as it is.
  const isEnvironment = (path: string): boolean =>
    fs.existsSync(`${source}/${path}/pyvenv.cfg`) &&
    ignored?.ignores(`${path}/bin/python`) === false &&
    !fs.lstatSync(join(source, path, "bin/python"), { throwIfNoEntry: false })?.isFile();
  const visit = (path: string, isDirectory: boolean): void => {
    if (paths.push(path) > PATHS_MAX || !isDirectory || rules.emptied?.includes(path)) return;
    try {
      const found = fs
        .readdirSync(encodeFileName(join(source, path)), {
          withFileTypes: true,
          encoding: "latin1",
        })
        .map((entry) => ({ entry, name: decodeLatin1Name(entry.name) }))
        .sort((a, b) => (a.name < b.name ? -1 : 1));
      for (const { entry, name } of found) {
        const inner = path === "" ? name : `${path}/${name}`;
        const hasFiles = entry.isDirectory();
        if (rules.skipsPackages && BUNDLE_PACKAGE_PATH.test(inner)) continue;
        if (ignored?.ignores(hasFiles ? `${inner}/` : inner)) continue;
        if (hasFiles && isEnvironment(inner)) environments.push(inner);
        else visit(inner, hasFiles);
      }
    } catch (error) {
      const { code } = Object(error);
      if (code !== "ENOTDIR") unlisted.push(toUnreadable(path, code));
    }
  };
  if (rules.only === undefined) visit("", true);
  return { paths, unlisted, environments };
}

export function readPathEntry(
  source: string,
  path: string,
  rules: ScanOptions = {},
  known?: KnownFiles,
): PathEntry {
  const encoded = encodeFileName(path === "" ? source : `${source}/${path}`);
  // A bind mount follows a link that is its source.
  const stats = path === "" ? fs.statSync(encoded) : fs.lstatSync(encoded);
  const { uid, gid, size, mtimeMs: modifiedMs } = stats;
  const mode = stats.mode & 0o7777;
  const empty = (kind: PathEntry["kind"], detail = ""): PathEntry => {
    return { path, kind, bytes: 0, mode, uid, gid, modifiedMs, isKey: false, detail };
  };
  if (stats.isDirectory()) return empty("directory");
  if (stats.isSymbolicLink()) return empty("link", readLinkTarget(join(source, path)));
  if (rules.emptied?.includes(path)) return empty("file");
  if (!stats.isFile()) return empty("special");

  const stamp = stampFile(path, stats);
  const cached = rules.keyFiles?.has(join(source, path)) ? undefined : known?.get(stamp);
  const { bytes, isKey, hash } =
    cached === undefined
      ? examineFile(join(source, path), size, rules)
      : { bytes: size, isKey: false, hash: cached };
  const detail = hash || `${size} ${modifiedMs}`;
  return { path, kind: "file", bytes, mode, uid, gid, modifiedMs, isKey, detail, stamp };
}

function examineFile(absolute: string, size: number, rules: ScanOptions) {
  const encoded = encodeFileName(absolute);
  const data = size > SCANNED_FILE_BYTES_MAX && !rules.only ? undefined : fs.readFileSync(encoded);
  if (data === undefined) fs.accessSync(encoded, fs.constants.R_OK);
  const text = data?.toString("latin1", 0, SCANNED_FILE_BYTES_MAX) ?? "";
  const isKey = rules.keyFiles?.has(absolute) || isKeyFile(absolute, text);
  // The fingerprint reaches the revision, where a hash would let a reader test guessed passwords.
  const hash =
    data === undefined || rules.skipsHash || (isKey && size > 0)
      ? ""
      : createHash("sha256").update(data).digest("hex");
  return { bytes: data?.length ?? size, isKey, hash };
}

function toUnreadable(path: string, detail: string): PathEntry {
  const unknown = { bytes: 0, mode: 0, uid: 0, gid: 0, modifiedMs: 0, isKey: false };
  return { ...unknown, path, kind: "unreadable", detail };
}
