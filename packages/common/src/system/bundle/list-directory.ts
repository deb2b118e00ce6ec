/** Lists an unpacked bundle in archive order, and reads what a new bundle leaves out. */
import { createHash } from "node:crypto";
import fs from "node:fs";
import { join } from "node:path";
import ignore from "ignore";
import { BundleArchiveValidator, type BundleEntry } from "../../bundle/archive-rules.ts";
import { decodeText } from "../../decode-text.ts";
import { fail, ok, type Result } from "../../result.ts";
import { encodeFileName, listFileNames, readLinkTarget } from "../fs/file-names.ts";

export const BUNDLE_IGNORE_FILE = ".skeinignore";
/** Starts the name of a directory with the logs of a failed test. */
export const EVIDENCE_PREFIX = "skein-evidence-";

export interface BundleListing {
  readonly entries: readonly BundleEntry[];
  /** Changes whenever an entry does, or another appears. */
  readonly stamp: string;
}

/** Skips sockets, pipes and devices. The error completes "Cannot …: ". */
export function listBundleDirectory(
  root: string,
  entriesMax = Infinity,
): Result<BundleListing, string> {
  const entries: BundleEntry[] = [];
  const stamp = new DirectoryStamp(root);
  const rules = new BundleArchiveValidator();

  // Depth first, with names sorted by code unit, which is the archive order.
  const walk = (prefix: string): string | undefined => {
    const names = listFileNames(`${root}/${prefix}`);
    if (entries.length + names.length > entriesMax) return `it has over ${entriesMax} entries`;
    for (const name of names) {
      const path = prefix + name;
      const stats = fs.lstatSync(encodeFileName(`${root}/${path}`));
      const entry = toEntry(root, path, stats);
      if (entry === undefined) continue;
      entries.push(entry);
      stamp.add(stats);
      const problem =
        rules.add(entry) ?? (entry.kind === "directory" ? walk(`${path}/`) : undefined);
      if (problem !== undefined) return problem;
    }
    return undefined;
  };

  const problem = walk("") ?? rules.end();
  return problem ? fail(`${root}: ${problem}`) : ok({ entries, stamp: stamp.finish() });
}

/** The stamp of a listing with these paths, in half its time. Throws if one of them is gone. */
export function stampBundlePaths(root: string, paths: readonly string[]): string {
  const stamp = new DirectoryStamp(root);
  for (const path of paths) stamp.add(fs.lstatSync(encodeFileName(`${root}/${path}`)));
  return stamp.finish();
}

/**
 * A directory's ctime shows a change of its names. The top's also changes with its ACL and its own
 * name, so its names count instead.
 */
class DirectoryStamp {
  readonly #names: string;
  readonly #numbers: number[] = [];

  constructor(root: string) {
    this.#names = JSON.stringify(listFileNames(root));
  }

  add({ ino, mode, size, ctimeMs }: fs.Stats): void {
    this.#numbers.push(ino, mode, size, ctimeMs);
  }

  finish(): string {
    const numbers = new Float64Array(this.#numbers);
    return createHash("sha256").update(this.#names).update(numbers).digest("hex");
  }
}

function toEntry(root: string, path: string, stats: fs.Stats): BundleEntry | undefined {
  if (stats.isFile()) {
    const isExecutable = (stats.mode & 0o100) !== 0;
    return { kind: "file", path, bytes: stats.size, isExecutable };
  }
  if (stats.isDirectory()) return { kind: "directory", path };
  if (!stats.isSymbolicLink()) return undefined;
  return { kind: "link", path, target: readLinkTarget(join(root, path)) };
}

export interface IgnoreRules {
  /** The path of a directory ends with a slash. */
  ignores(path: string): boolean;
}

/** What every bundle leaves out has one of these in its path. */
const ALWAYS_IGNORED = /\.git|\.skeinignore|skein-evidence-/i;

/**
 * Returns the ignore rules: `.git`, saved evidence, the directory's `.skeinignore` (as a
 * .gitignore), and `more`. Throws if that file is unreadable, because it may exclude secret files.
 */
export function readBundleIgnoreFile(root: string, more: readonly string[]): IgnoreRules {
  const path = join(root, BUNDLE_IGNORE_FILE);
  const text = fs.existsSync(path) ? decodeText(fs.readFileSync(path)) : ok("");
  if (!text.ok) throw new Error(`it ${text.error}`);
  const always = [".git", BUNDLE_IGNORE_FILE, `${EVIDENCE_PREFIX}*/`];
  const rules = ignore().add(always).add(text.value).add(more);
  if (text.value !== "" || more.length > 0) return rules;
  // The library takes longer for a path than the kernel does to look at its file.
  return { ignores: (inner) => ALWAYS_IGNORED.test(inner) && rules.ignores(inner) };
}
