/** Lists an unpacked bundle in archive order, and reads what a new bundle leaves out. */
import { createHash } from "node:crypto";
import fs from "node:fs";
import { join } from "node:path";
import ignore, { type Ignore } from "ignore";
import { type BundleEntry, checkBundleEntries } from "../../bundle/archive-rules.ts";
import { BUNDLE_ENTRIES_MAX } from "../../bundle/limits.ts";
import { decodeText } from "../../decode-text.ts";
import { fail, ok } from "../../result.ts";
import { decodeFileName, encodeFileName, readLinkTarget } from "../fs/file-names.ts";

export const BUNDLE_IGNORE_FILE = ".skeinignore";

/**
 * Skips sockets, pipes and devices. `stamp` changes whenever an entry does. The error completes
 * "Cannot …: ".
 */
export async function listBundleDirectory(root: string) {
  const entries: BundleEntry[] = [];
  const stamp = createHash("sha256");
  const locate = (path: string) => encodeFileName(join(root, path));
  // Depth first, with names sorted by code unit, which is the archive order.
  const walk = async (directory: string): Promise<void> => {
    const names = (await fs.promises.readdir(locate(directory), "buffer")).map(decodeFileName);
    const found = names.sort().map(async (name) => {
      const path = join(directory, name);
      return { path, stat: await fs.promises.lstat(locate(path), { bigint: true }) };
    });
    for (const { path, stat } of await Promise.all(found)) {
      if (entries.length > BUNDLE_ENTRIES_MAX) return;
      stamp.update(`${path}\0${stat.mode} ${stat.size} ${stat.ctimeNs} ${stat.ino}\0`);
      if (stat.isDirectory()) {
        entries.push({ kind: "directory", path });
        await walk(path);
      } else if (stat.isFile()) {
        const isExecutable = (Number(stat.mode) & 0o100) !== 0;
        entries.push({ kind: "file", path, bytes: Number(stat.size), isExecutable });
      } else if (stat.isSymbolicLink()) {
        entries.push({ kind: "link", path, target: readLinkTarget(join(root, path)) });
      }
    }
  };
  await walk("");
  const invalid = checkBundleEntries(entries);
  return invalid ? fail(`${root}: ${invalid}`) : ok({ entries, stamp: stamp.digest("hex") });
}

/**
 * Returns the ignore rules: `.git`, the directory's `.skeinignore` (as a .gitignore), and `more`.
 * Throws if that file is unreadable, because the files it excludes may be secret.
 */
export function readBundleIgnoreFile(root: string, more: readonly string[]): Ignore {
  const path = join(root, BUNDLE_IGNORE_FILE);
  const text = fs.existsSync(path) ? decodeText(fs.readFileSync(path)) : ok("");
  if (!text.ok) throw new Error(`it ${text.error}`);
  return ignore().add([".git", BUNDLE_IGNORE_FILE]).add(text.value).add(more);
}
