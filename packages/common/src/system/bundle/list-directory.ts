/** Lists an unpacked bundle in archive order, and reads what a new bundle leaves out. */
import { createHash } from "node:crypto";
import fs from "node:fs";
import { join } from "node:path";
import ignore, { type Ignore } from "ignore";
import { BundleArchiveValidator, type BundleEntry } from "../../bundle/archive-rules.ts";
import { decodeText } from "../../decode-text.ts";
import { fail, ok, type Result } from "../../result.ts";
import { encodeFileName, listFileNames, readLinkTarget } from "../fs/file-names.ts";

export const BUNDLE_IGNORE_FILE = ".skeinignore";
/** Starts the name of a directory with the logs of a failed test. */
export const EVIDENCE_PREFIX = "skein-evidence-";

export interface BundleListing {
  readonly entries: readonly BundleEntry[];
  /** Changes whenever an entry does. */
  readonly stamp: string;
}

/** Skips sockets, pipes and devices. The error completes "Cannot …: ". */
export function listBundleDirectory(
  root: string,
  entriesMax = Infinity,
): Result<BundleListing, string> {
  const entries: BundleEntry[] = [];
  const stamp = createHash("sha256");
  const rules = new BundleArchiveValidator();

  // Depth first, with names sorted by code unit, which is the archive order.
  const walk = (prefix: string): string | undefined => {
    const names = listFileNames(`${root}/${prefix}`);
    if (entries.length + names.length > entriesMax) return `it has over ${entriesMax} entries`;
    let stamps = "";
    for (const name of names) {
      const path = prefix + name;
      const stats = fs.lstatSync(encodeFileName(`${root}/${path}`), { bigint: true });
      stamps += `${path}\0${stats.mode} ${stats.size} ${stats.ctimeNs} ${stats.ino}\0`;
      const entry = toEntry(root, path, stats);
      if (entry === undefined) continue;
      entries.push(entry);
      const problem =
        rules.add(entry) ?? (entry.kind === "directory" ? walk(`${path}/`) : undefined);
      if (problem !== undefined) return problem;
    }
    stamp.update(stamps);
    return undefined;
  };

  const problem = walk("") ?? rules.end();
  return problem ? fail(`${root}: ${problem}`) : ok({ entries, stamp: stamp.digest("hex") });
}

function toEntry(root: string, path: string, stats: fs.BigIntStats): BundleEntry | undefined {
  if (stats.isFile()) {
    const isExecutable = (Number(stats.mode) & 0o100) !== 0;
    return { kind: "file", path, bytes: Number(stats.size), isExecutable };
  }
  if (stats.isDirectory()) return { kind: "directory", path };
  if (!stats.isSymbolicLink()) return undefined;
  return { kind: "link", path, target: readLinkTarget(join(root, path)) };
}

/**
 * Returns the ignore rules: `.git`, saved evidence, the directory's `.skeinignore` (as a
 * .gitignore), and `more`. Throws if that file is unreadable, because it may exclude secret files.
 */
export function readBundleIgnoreFile(root: string, more: readonly string[]): Ignore {
  const path = join(root, BUNDLE_IGNORE_FILE);
  const text = fs.existsSync(path) ? decodeText(fs.readFileSync(path)) : ok("");
  if (!text.ok) throw new Error(`it ${text.error}`);
  const always = [".git", BUNDLE_IGNORE_FILE, `${EVIDENCE_PREFIX}*/`];
  return ignore().add(always).add(text.value).add(more);
}
