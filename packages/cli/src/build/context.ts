/** Packs a directory into the archive that `POST /build` takes. File system errors are thrown. */

import * as fs from "node:fs";
import { join } from "node:path";
import { type Dockerignore, parseDockerignore } from "@skein/common/dockerfile/dockerignore";
import { BUILD_CONTEXT_BYTES_MAX } from "@skein/common/dockerfile/limits";
import { UPLOADED_DOCKERFILE_NAME, UPLOADED_STAMPS_NAME } from "@skein/common/dockerfile/request";
import { createTarStream } from "@skein/common/system/bundle/pack";
import { hashCacheKey } from "@skein/common/system/cache-key";
import { readBlocks, toBlocks } from "@skein/common/system/fs/blocks";
import { encodeFileName, listFileNames, readLinkTarget } from "@skein/common/system/fs/file-names";
import type { Pack } from "@skein/common/system/fs/tar";
import { addTarEntry } from "@skein/common/system/fs/tar-entry";
import { stampFile } from "../local/file-stamp.ts";
import { readTextFile } from "../read-text.ts";
import { generateNodeDockerfile, NODE_APP_IGNORE_PATTERNS } from "./node-app.ts";

export interface BuildContextSource {
  readonly directory: string;
  /** The path of the Dockerfile. */
  readonly file?: string | undefined;
  /** The text of the Dockerfile, instead of a file. */
  readonly inline?: string | undefined;
}

export interface BuildContext {
  readonly dockerfile: string;
  /** The directory has no Dockerfile, and is built as a Node.js app. */
  readonly isGenerated: boolean;
  readonly bytes: number;
  readonly entries: readonly Entry[];
  archive(): AsyncIterable<Uint8Array>;
}

interface Entry {
  readonly name: string;
  readonly stats: fs.Stats;
}

/** Up to this size, a stream costs more than the file's bytes. */
const SMALL_FILE_BYTES_MAX = 1024 * 1024;

/**
 * `kept` has the stamps of the files that the node has. Without it, the node keeps none. `isKey` is
 * called for each entry that is sent.
 */
export function readBuildContext(
  { directory, file, inline }: BuildContextSource,
  kept?: ReadonlySet<unknown>,
  isKey?: (name: string) => boolean,
): BuildContext {
  if (!fs.statSync(directory, { throwIfNoEntry: false })?.isDirectory()) {
    throw new Error(`${directory} is not a directory`);
  }
  const path = file ?? findDockerfile(directory);
  if (path !== undefined && !fs.existsSync(path)) throw new Error(`${path} does not exist`);
  const written = inline ?? readOptionalText(path);
  const dockerfile = written ?? generateNodeDockerfile(directory);
  const ignoreFiles = [
    `${path ?? join(directory, "Dockerfile")}.dockerignore`,
    join(directory, ".dockerignore"),
  ];
  const ignored = [
    ...(written === undefined ? NODE_APP_IGNORE_PATTERNS : []),
    readOptionalText(ignoreFiles.find(fs.existsSync)),
  ];
  const entries = [...listEntries(directory, "", parseDockerignore(ignored.join("\n")))];
  const bytes = entries.reduce((sum, { stats }) => sum + (stats.isFile() ? stats.size : 0), 0);
  if (bytes > BUILD_CONTEXT_BYTES_MAX) {
    const max = `${BUILD_CONTEXT_BYTES_MAX / 2 ** 30} GiB`;
    throw new Error(`${directory} is larger than ${max}\nExclude files with a .dockerignore.`);
  }
  const stamps = new Map<string, string>();
  const missing = entries.filter((entry) => {
    const plain = kept && stampFile(entry.name, entry.stats);
    const stamp = plain && hashCacheKey(plain);
    if (stamp) stamps.set(entry.name, stamp);
    if (kept?.has(stamp)) return false;
    // A key file is not kept, so every build finds it and warns.
    if (isKey?.(entry.name)) stamps.delete(entry.name);
    return true;
  });
  const archive = () =>
    toBlocks(
      createTarStream(async (pack) => {
        await addText(pack, UPLOADED_DOCKERFILE_NAME, dockerfile);
        await addEntries(pack, directory, missing);
        if (kept) await addText(pack, UPLOADED_STAMPS_NAME, JSON.stringify([...stamps]));
      }),
    );
  return { dockerfile, isGenerated: written === undefined, bytes, entries, archive };
}

function addText(pack: Pack, name: string, text: string): Promise<void> {
  return addTarEntry(pack, { name }, Buffer.from(text));
}

export function findDockerfile(directory: string): string | undefined {
  const usual = ["Dockerfile", "dockerfile", "Containerfile"].map((name) => join(directory, name));
  return usual.find(fs.existsSync);
}

/** Empty if the file is missing or unreadable, which the build itself reports. */
export function peekDockerfile({ directory, file, inline }: BuildContextSource): string {
  try {
    return inline ?? readOptionalText(file ?? findDockerfile(directory)) ?? "";
  } catch {
    return "";
  }
}

function readOptionalText(path: string | undefined): string | undefined {
  if (path === undefined) return undefined;
  const text = readTextFile(path);
  if (!text.ok) throw new Error(text.error);
  return text.value;
}

function* listEntries(root: string, parent: string, rules: Dockerignore): Iterable<Entry> {
  for (const child of listFileNames(join(root, parent))) {
    const name = join(parent, child);
    const isIncluded = !rules.ignores(name) && name !== UPLOADED_DOCKERFILE_NAME;
    const path = encodeFileName(join(root, name));
    const stats = fs.lstatSync(path);
    if (isIncluded && stats.isFile()) fs.accessSync(path, fs.constants.R_OK);
    if (isIncluded) yield { name, stats };
    if (stats.isDirectory() && (isIncluded || rules.mayKeepBelow(name)))
      yield* listEntries(root, name, rules);
  }
}

/** Sockets, pipes and devices are left out. */
async function addEntries(pack: Pack, root: string, entries: readonly Entry[]): Promise<void> {
  for (const { name, stats } of entries) {
    const path = join(root, name);
    const header = { name, mode: stats.mode & 0o7777, mtime: stats.mtime };
    if (stats.isDirectory()) await addTarEntry(pack, { ...header, type: "directory" });
    if (stats.isSymbolicLink())
      await addTarEntry(pack, { ...header, type: "symlink", linkname: readLinkTarget(path) });
    if (!stats.isFile()) continue;
    if (stats.size <= SMALL_FILE_BYTES_MAX) {
      await addTarEntry(pack, header, fs.readFileSync(encodeFileName(path)));
      continue;
    }
    // If a file grows meanwhile, as a log does, only its original length is sent.
    const content = readBlocks(encodeFileName(path), { end: stats.size - 1 });
    await addTarEntry(pack, { ...header, size: stats.size }, content);
  }
}
