/** Lists the entries of a directory that go into a bundle, in archive order. */
import { createHash } from "node:crypto";
import { type BigIntStats, promises as fs } from "node:fs";
import { join } from "node:path";
import type { Ignore } from "ignore";
import ignore from "ignore";
import { type BundleEntry, checkBundleEntries } from "../../bundle/archive-rules.ts";
import { BUNDLE_ENTRIES_MAX } from "../../bundle/limits.ts";
import { decodeText } from "../../decode-text.ts";
import { fail, ok, type Result } from "../../result.ts";
import { decodeFileName, encodeFileName, readLinkTarget } from "../fs/file-names.ts";

export const BUNDLE_IGNORE_FILE = ".skeinignore";

export interface BundleListing {
  readonly entries: readonly BundleEntry[];
  /** Sockets, devices and other special files, which a bundle cannot hold. */
  readonly leftOut: readonly string[];
  /** A fingerprint that changes whenever a listed entry changes. */
  readonly stamp: string;
}

/** Without `ignored`, lists everything. The error completes "Cannot …: ". */
export async function listBundleDirectory(
  root: string,
  ignored?: Ignore,
): Promise<Result<BundleListing, string>> {
  const walk = new Walk(root, ignored);
  const problem = await walk.into("");
  if (problem !== undefined) return fail(problem);
  const invalid = checkBundleEntries(walk.entries);
  if (invalid !== undefined) return fail(`${root}: ${invalid}`);
  return ok({ entries: walk.entries, leftOut: walk.leftOut, stamp: walk.stamp() });
}

/**
 * Returns the ignore rules: `.git`, plus the directory's `.skeinignore` in .gitignore syntax. An
 * unreadable ignore file is an error, because the files it excludes may be secret.
 */
export async function readBundleIgnoreFile(root: string): Promise<Result<Ignore, string>> {
  const path = join(root, BUNDLE_IGNORE_FILE);
  const bytes = await fs.readFile(path).catch((error: unknown) => {
    return String(Reflect.get(Object(error), "code"));
  });
  const always = ignore().add([".git", BUNDLE_IGNORE_FILE]);
  if (bytes === "ENOENT") return ok(always);
  if (typeof bytes === "string") return fail(`${path} cannot be read (${bytes})`);
  const text = decodeText(bytes);
  return text.ok ? ok(always.add(text.value)) : fail(`${path} ${text.error}`);
}

class Walk {
  readonly entries: BundleEntry[] = [];
  readonly leftOut: string[] = [];
  readonly #root: string;
  readonly #ignored: Ignore | undefined;
  readonly #stamp = createHash("sha256");

  constructor(root: string, ignored: Ignore | undefined) {
    this.#root = root;
    this.#ignored = ignored;
  }

  stamp(): string {
    return this.#stamp.digest("hex");
  }

  /** Walks depth first, with names sorted by code unit, which is the archive order. */
  async into(directory: string): Promise<string | undefined> {
    const names = (await fs.readdir(encodeFileName(join(this.#root, directory)), "buffer"))
      .map(decodeFileName)
      .sort();
    const paths = names.map((name) => (directory === "" ? name : `${directory}/${name}`));
    const stats = await Promise.all(
      paths.map((path) => fs.lstat(encodeFileName(join(this.#root, path)), { bigint: true })),
    );
    for (const [at, path] of paths.entries()) {
      const stat = stats[at];
      if (stat === undefined || this.#isIgnored(path, stat)) continue;
      if (this.entries.length > BUNDLE_ENTRIES_MAX) return `${this.#root} has too many files`;
      this.#stamp.update(`${path}\0${stat.mode} ${stat.size} ${stat.ctimeNs} ${stat.ino}\0`);
      this.#add(path, stat);
      const problem = stat.isDirectory() ? await this.into(path) : undefined;
      if (problem !== undefined) return problem;
    }
    return undefined;
  }

  #add(path: string, stat: BigIntStats): void {
    if (stat.isDirectory()) this.entries.push({ kind: "directory", path });
    else if (stat.isFile()) {
      const isExecutable = (Number(stat.mode) & 0o100) !== 0;
      this.entries.push({ kind: "file", path, bytes: Number(stat.size), isExecutable });
    } else if (stat.isSymbolicLink()) {
      const target = readLinkTarget(join(this.#root, path));
      this.entries.push({ kind: "link", path, target });
    } else this.leftOut.push(path);
  }

  #isIgnored(path: string, stat: BigIntStats): boolean {
    return this.#ignored?.ignores(stat.isDirectory() ? `${path}/` : path) ?? false;
  }
}
