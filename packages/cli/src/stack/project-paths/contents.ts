/**
 * Works out what must be sent for each path, and refuses what cannot be. `--bundle` and builds
 * share its checks and warnings, in which `key` is the path as the user wrote it.
 *
 * Invariants:
 *   P5. No byte of a key file is in a config, a bundle or a digest.
 *   P6. What is stored elsewhere is empty in the directory around it, and mounted at its place.
 */
import { createHash } from "node:crypto";
import { posix } from "node:path";
import { checkBundleEntries } from "@skein/common/bundle/archive-rules";
import { BUNDLE_BYTES_MAX } from "@skein/common/bundle/limits";
import { BUNDLE_PACKAGE_PATH } from "@skein/common/bundle/packages";
import { CONFIG_BYTES_MAX } from "../../limits.ts";
import { formatSize } from "../../output/text.ts";
import { type DecidedPath, type PathFacts, suggestKind } from "./decide.ts";
import type { PathEntry, PathScan, StampedEntry } from "./entries.ts";
import { countBytes } from "./guess.ts";
import {
  PATH_BUNDLE_BYTES_MAX,
  PATH_ENTRIES_MAX,
  PATH_KEY_FILES_MAX,
  PATH_SECRET_BYTES_MAX,
  PATH_VOLUME_BYTES_MAX,
} from "./limits.ts";
import { scanPath } from "./scan.ts";
import { findPrivateFiles, isPrivateFile } from "./site-files.ts";
import { findSubpath } from "./uses.ts";

export interface PlannedPath extends DecidedPath {
  /** The paths in this directory that are stored elsewhere (P6). */
  readonly inner: readonly DecidedPath[];
  /** Empty for a bind mount and a missing path. */
  readonly entries: readonly PathEntry[];
  /** Undefined if there is nothing to send, for a secret, and with a `problem`. */
  readonly digest: string | undefined;
  /** The virtual environments that its bundle leaves out. */
  readonly environments?: PathScan["environments"];
  /** Why the files cannot be sent, with the remedy. */
  readonly problem: string | undefined;
}

export function planPathContents(
  path: DecidedPath,
  all: readonly DecidedPath[],
  facts: Pick<PathFacts, "scan" | "uid">,
): PlannedPath {
  const { kind } = path.place;
  const inner = listInnerPaths(path, all);
  const nothing = { ...path, inner, entries: [], digest: undefined, problem: undefined };
  if (kind === "bind") return nothing;
  const emptied = inner.flatMap(({ source }) => findSubpath(path.source, source) ?? []);
  const scan = facts.scan(path.source, { emptied, isBundle: kind !== "volume" });
  const { entries, environments } = scan;
  const problem = kind === "volume" ? checkData(path, scan) : checkCode(path, scan);
  if (problem !== undefined) return { ...nothing, problem };
  const isSent = kind === "volume" ? hasData(entries, facts.uid) : kind !== "secret";
  const digest = isSent ? digestEntries(path, entries) : undefined;
  return { ...nothing, entries, environments, digest };
}

function listInnerPaths(path: DecidedPath, all: readonly DecidedPath[]): readonly DecidedPath[] {
  const isBelow = (outer: DecidedPath, { source }: DecidedPath): boolean =>
    findSubpath(outer.source, source) !== undefined;
  const isShownBy = ({ place }: DecidedPath, other: DecidedPath): boolean =>
    place.kind === other.place.kind && (place.kind === "bind" || place.name === other.place.name);
  const holders = all.filter(({ place }) => place.kind === "volume" || place.kind === "bind");
  return holders.filter((other) => {
    const outer = [path, ...holders.filter((each) => isBelow(path, each))].findLast((each) =>
      isBelow(each, other),
    );
    return outer !== undefined && isBelow(path, other) && !isShownBy(outer, other);
  });
}

/** An empty directory counts only if someone has set its owner or mode for the program. */
function hasData([root, other]: readonly PathEntry[], uid: number | undefined): boolean {
  if (root === undefined) return false;
  if (root.kind !== "directory" || other !== undefined) return true;
  return root.uid !== uid || (root.mode & 0o002) !== 0;
}

/** Leaves out owners and modes, which differ between checkouts. */
export function digestEntries({ place }: DecidedPath, entries: readonly PathEntry[]): string {
  const hash = createHash("sha256");
  for (const entry of entries) {
    const isSecret = entry.isKey && place.kind !== "volume";
    const fields = [entry.path, entry.kind, isExecutableFile(entry), isSecret ? "" : entry.detail];
    hash.update(JSON.stringify(fields));
  }
  return hash.digest("hex").slice(0, 16);
}

function checkData(path: DecidedPath, scan: PathScan): string | undefined {
  if (!scan.isTruncated) return checkEntries(path.key, scan.entries);
  const size = `${formatSize(PATH_VOLUME_BYTES_MAX)} or ${PATH_ENTRIES_MAX} files`;
  return `${path.key} has more than ${size}, the most that fills a volume\n${suggestCopy(path)}`;
}

function suggestCopy({ source }: DecidedPath): string {
  return `Copy it to ${source} on a node, where it then stays a bind mount.`;
}

function checkCode(path: DecidedPath, scan: PathScan): string | undefined {
  const { key, place } = path;
  const [root] = scan.entries;
  const instead = (kind: DecidedPath["place"]["kind"]): string =>
    `To send it as a ${kind}, ${suggestKind(path, kind)}.`;
  if (root === undefined) {
    return `${key} is sent as a ${place.kind}, and does not exist\nCreate it, or remove the mount.`;
  }
  const unreadable = checkEntries(key, scan.entries);
  if (unreadable !== undefined) return unreadable;
  if (root.kind === "directory" && place.kind !== "bundle") {
    return `${key} is a directory, and cannot be a ${place.kind}\n${instead("bundle")}`;
  }
  if (root.isKey && place.kind !== "secret") {
    return `${key} is a key file, and a ${place.kind} is not encrypted\n${instead("secret")}`;
  }
  const bytesMax = { config: CONFIG_BYTES_MAX, secret: PATH_SECRET_BYTES_MAX }[String(place.kind)];
  if (scan.isTruncated || countBytes(scan.entries) > (bytesMax ?? PATH_BUNDLE_BYTES_MAX)) {
    const excess = describeExcess(key, place.kind, scan, bytesMax ?? PATH_BUNDLE_BYTES_MAX);
    const other = place.kind === "config" ? "bundle" : "volume";
    // A volume is filled with no more entries than a bundle.
    return `${excess}\n${scan.hasTooManyEntries ? suggestIgnoreFile(key) : instead(other)}`;
  }
  const invalid = root.kind === "directory" ? checkBundle(key, scan.entries) : undefined;
  return invalid && `${invalid}\n${suggestIgnoreFile(key)} ${instead("volume")}`;
}

/** Names the limit that a path exceeds. */
function describeExcess(key: string, kind: string, scan: PathScan, bytesMax: number): string {
  const limit = scan.hasTooManyEntries
    ? `${PATH_ENTRIES_MAX} files, directories and links`
    : formatSize(bytesMax);
  return `${key} is too large for a ${kind}, which holds ${limit}`;
}

function checkEntries(key: string, entries: readonly PathEntry[]): string | undefined {
  const entry = entries.find(({ kind }) => kind === "special" || kind === "unreadable");
  if (entry === undefined) return undefined;
  const name = nameEntry(key, entry.path);
  if (entry.kind === "unreadable") {
    const remedy = entry.detail === "EACCES" ? "\nDeploy as a user who can read it." : "";
    return `${name} cannot be read (${entry.detail})${remedy}`;
  }
  const remedy =
    entry.path === ""
      ? "Use its absolute path on the nodes."
      : "Stop the program that uses the directory, and remove that file if it remains.";
  return `${name} is a socket, pipe or device, which cannot be sent\n${remedy}`;
}

function checkBundle(key: string, entries: readonly PathEntry[]): string | undefined {
  const keys = entries.filter(isSecretEntry);
  if (keys.length > PATH_KEY_FILES_MAX) {
    return `${key} has more than ${PATH_KEY_FILES_MAX} key files`;
  }
  const large = keys.find(({ bytes }) => bytes > PATH_SECRET_BYTES_MAX);
  if (large !== undefined)
    return `${nameEntry(key, large.path)} is a key file too large for a secret`;
  const odd = keys.find(({ path }) => /\p{Surrogate}/u.test(path));
  if (odd !== undefined)
    return `${nameEntry(key, odd.path)} is a key file, so its name must be UTF-8`;
  const invalid = checkBundleEntries(toBundleEntries(entries, ""));
  return invalid && `${key}: ${invalid}`;
}

/** An empty file has nothing to hide, and a secret cannot be empty. */
export function isSecretEntry({ isKey, bytes }: PathEntry): boolean {
  return isKey && bytes > 0;
}

/** Key files are empty (P5). A single file is the only entry of its bundle, named `fileName`. */
export function toBundleEntries(
  entries: readonly PathEntry[],
  fileName: string,
): readonly StampedEntry[] {
  return entries.flatMap((entry): StampedEntry | readonly [] => {
    const { kind, path, detail, isKey, bytes, stamp } = entry;
    if (kind === "directory") return path === "" ? [] : { kind, path };
    if (kind === "link") return { kind, path, target: detail };
    return {
      kind: "file",
      path: path || posix.basename(fileName),
      bytes: isKey ? 0 : bytes,
      isExecutable: isExecutableFile(entry),
      stamp,
    };
  });
}

export function isExecutableFile({ kind, mode }: PathEntry): boolean {
  return kind === "file" && (mode & 0o100) !== 0;
}

function nameEntry(key: string, path: string): string {
  return path === "" ? key : `${key.replace(/\/$/, "")}/${path}`;
}

function suggestIgnoreFile(key: string, file = ".skeinignore"): string {
  return `List what is not needed in ${nameEntry(key, file)}.`;
}

export function suggestSecret(key: string, ignoreFile?: string): string {
  return `${suggestIgnoreFile(key, ignoreFile)} Use skein secret create and --secret instead.`;
}

/** Key files that a warning names. */
const NAMED_KEY_FILES_MAX = 5;

/** For key files that do not travel as secrets. */
export function warnOfKeyFiles(key: string, entries: readonly PathEntry[], remedy: string) {
  const names = entries
    .filter((entry) => isSecretEntry(entry) && !/\.env\.(?:example|sample)$/.test(entry.path))
    // Installed packages bring keys for their tests, which are none of the user's secrets.
    .filter(({ path }) => !BUNDLE_PACKAGE_PATH.test(path))
    .map(({ path }) => nameEntry(key, path))
    .sort((a, b) => a.split("/").length - b.split("/").length);
  const more = names.splice(NAMED_KEY_FILES_MAX).length;
  const all = `${names.join(", ")}${more > 0 ? ` and ${more} more` : ""}`;
  return all ? [`Warning: ${all} may hold secrets, and will be stored unencrypted\n${remedy}`] : [];
}

export function warnOfEnvironments(key: string, environments: readonly string[] = []) {
  return environments.map(
    (path) =>
      `Warning: ${nameEntry(key, path)} is left out: a virtual environment works only here\n` +
      "To send packages, use pip install --target vendor, and set PYTHONPATH=vendor. " +
      suggestIgnoreFile(key),
  );
}

/** Data files. A page or a picture is often named after what it is about. */
const DATA_FILE_NAME = /\.(?:json|ya?ml|toml|ini|conf|txt|csv)$|(?:^|\/)[^./]+$/;

/** Names what a site leaves out, and what it serves although the name suggests secrets. */
function describeSite(
  key: string,
  left: ReadonlyMap<string, string>,
  served: readonly PathEntry[],
): readonly string[] {
  const lines = [...left].map(([path, reason]) => `\n  ${nameEntry(key, path)} (${reason})`);
  const doubtful = served
    .filter(({ path }) => DATA_FILE_NAME.test(path) && !`/${path}`.includes("/."))
    .filter(isSecretEntry)
    .map(({ path }) => nameEntry(key, path))
    .join(", ");
  const warning = `Warning: ${doubtful} may hold secrets, and will be served to every visitor`;
  return [
    ...(lines.length > 0 ? [`The site leaves out:${lines.join("")}`] : []),
    ...(doubtful === "" ? [] : [`${warning}\n${suggestIgnoreFile(key)}`]),
  ];
}

/**
 * Lists the files of `--bundle`, or throws why they cannot be sent. Unlike a stack, it sends key
 * files as they are, because a program may read them from its bundle. A static site has none.
 */
export function listBundleFiles(
  key: string,
  warn: (text: string) => void,
  isSite = false,
): readonly StampedEntry[] {
  const root = posix.resolve(key);
  const scan = scanPath(root, { isBundle: true, skipsHash: true });
  const left = findPrivateFiles(root, isSite && !scan.isTruncated ? scan.entries : []);
  const entries = scan.entries.filter(({ path }) => !isSite || !isPrivateFile(left, path));
  const sent = entries.flatMap((entry) => {
    if (entry.kind !== "special") return entry.isKey ? { ...entry, isKey: false } : entry;
    warn(`Skipping ${entry.path}: not a file, directory or link`);
    return [];
  });
  const problem = scan.isTruncated
    ? describeExcess(key, "bundle", scan, BUNDLE_BYTES_MAX)
    : (checkEntries(key, sent) ?? checkBundle(key, sent));
  if (problem !== undefined) throw new Error(`${problem}\n${suggestIgnoreFile(key)}`);
  warnOfEnvironments(key, scan.environments).forEach(warn);
  if (isSite) describeSite(key, left, entries).forEach(warn);
  else warnOfKeyFiles(key, entries, suggestSecret(key)).forEach(warn);
  return toBundleEntries(sent, "");
}
