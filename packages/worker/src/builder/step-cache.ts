/**
 * A node's build cache. `steps/KEY` holds a step's result, `layers/DIGEST` its files and their
 * archive, `mounts/ID` a cache mount, and `work/` the builds in progress.
 *
 * Invariants:
 *   C1. A layer is complete and synced before it is renamed into `layers`, and is renamed away
 *       before it is deleted. So a builder may be killed at any time.
 *   C2. A layer in `layers` never changes, so builds share it without a lock.
 *   C3. The cache is pruned only while no build runs. `ImageBuilder` enforces this.
 *   C4. A build touches an entry before it uses it, which keeps it from eviction (evict-cache.ts).
 */
import { spawn } from "node:child_process";
import { createHash } from "node:crypto";
import * as fs from "node:fs";
import { basename, dirname, join } from "node:path";
import { pipeline } from "node:stream/promises";
import type { BuildStepResult } from "@skein/common/dockerfile/stage-state";
import { OPAQUE_WHITEOUT, WHITEOUT_PREFIX } from "@skein/common/image/layer-rules";
import { decodeFileName, encodeFileName } from "@skein/common/system/fs/file-names";
import { tar } from "@skein/common/system/fs/tar";
import * as v from "valibot";
import { readToolOutput } from "./archives.ts";
import { gzipInParallel } from "./gzip.ts";
import type { BuildCachePruneReport } from "./protocol.ts";
import { type BuildWorkspace, runBuildTool } from "./workspace.ts";

const resultSchema = v.object({ created: v.string(), diffId: v.optional(v.string()) });

export class BuildCache {
  readonly #root: string;

  constructor(root: string) {
    this.#root = root;
    for (const name of ["steps", "layers", "mounts", "work"]) {
      fs.mkdirSync(join(root, name), { recursive: true });
    }
  }

  layer(diffId: string, part: "" | "files" | "layer.tgz"): string {
    return join(this.#root, "layers", diffId.replace("sha256:", ""), part);
  }

  /** The directory of a cache mount. It may not exist yet. */
  mount(key: string): string {
    const entry = join(this.#root, "mounts", key);
    fs.mkdirSync(entry, { recursive: true });
    touch(entry);
    return join(entry, "files");
  }

  /** A record that is damaged, or whose layer is gone, is a miss. */
  find(key: string): BuildStepResult | undefined {
    const path = join(this.#root, "steps", key);
    try {
      const result = v.parse(resultSchema, JSON.parse(fs.readFileSync(path, "utf8")));
      if (result.diffId !== undefined) touch(this.layer(result.diffId, ""));
      touch(path);
      return result;
    } catch {
      return undefined;
    }
  }

  put(key: string, result: BuildStepResult): void {
    fs.writeFileSync(join(this.#root, "steps", key), JSON.stringify(result));
  }

  /** Moves `upper` into the cache as a layer. It must be unmounted. */
  async commit(upper: string, workspace: BuildWorkspace): Promise<BuildStepResult> {
    const created = new Date().toISOString();
    if (fs.readdirSync(upper).length === 0) return { created };
    const entry = workspace.directory();
    const diffId = await packLayer(upper, join(entry, "layer.tgz"));
    fs.renameSync(upper, join(entry, "files"));
    fs.writeFileSync(join(entry, "bytes"), String(measureBytes(entry)));
    runBuildTool(["sync", "-f", entry]); // C1
    try {
      fs.renameSync(entry, this.layer(diffId, ""));
    } catch (error) {
      if (!fs.existsSync(this.layer(diffId, ""))) throw error; // C2
      touch(this.layer(diffId, "")); // C4
    }
    return { created, diffId };
  }
}

/**
 * Keeps the latest entries up to `keepBytes`, and all that were used since `keepSinceMs`. It
 * creates nothing, so it works on a full disk: each entry in turn takes the name `work`.
 */
export function pruneBuildCache(
  root: string,
  keepBytes: number,
  keepSinceMs = Number.POSITIVE_INFINITY,
): BuildCachePruneReport {
  const removeWork = () => runBuildTool(["rm", "-rf", "work"], root);
  removeWork();

  const entries = ["steps", "layers", "mounts"]
    .map((kind) => join(root, kind))
    .filter((folder) => fs.existsSync(folder))
    .flatMap((folder) => fs.readdirSync(folder).map((name) => join(folder, name)))
    .map((path) => ({ path, stats: fs.statSync(path) }))
    .sort((a, b) => b.stats.mtimeMs - a.stats.mtimeMs);

  const pruned = { CachesDeleted: [] as string[], SpaceReclaimed: 0 };
  let total = 0;
  for (const { path, stats } of entries) {
    const bytes = stats.isFile() ? stats.blksize : measureBytes(path);
    total += bytes;
    if (total < keepBytes || stats.mtimeMs >= keepSinceMs) continue;

    if (stats.isFile()) fs.unlinkSync(path);
    else {
      fs.renameSync(path, join(root, "work")); // C1
      removeWork();
      pruned.CachesDeleted.push(basename(path).slice(0, 25));
    }
    pruned.SpaceReclaimed += bytes;
  }
  return pruned;
}

function touch(path: string): void {
  fs.utimesSync(path, new Date(), new Date());
}

function measureBytes(entry: string): number {
  const sizeFile = join(entry, "bytes");
  if (fs.existsSync(sizeFile)) return Number(fs.readFileSync(sizeFile, "utf8"));
  return Number.parseInt(runBuildTool(["du", "-s", "-B1", entry]), 10);
}

/** Archives what `find` selects. The list goes through a file, so a failing `find` is noticed. */
function streamArchive(upper: string, selection: string, flags: string) {
  const script =
    `find . -mindepth 1 \\( ${selection} \\) -printf '%P\\0' >"$0" && sort -z -o "$0" "$0" && ` +
    "exec tar -cf - -b 128 --format=posix --numeric-owner --no-recursion --null --xattrs " +
    `--pax-option=delete=atime,delete=ctime,delete=mtime ${flags} -T "$0"`;
  return readToolOutput(spawn("sh", ["-c", script, `${upper}.list`], { cwd: upper }));
}

/** Overlayfs marks deletions with devices and xattrs. Node.js cannot read xattrs, but tar can. */
async function findWhiteouts(upper: string): Promise<readonly string[]> {
  const marks: { readonly isDeleted: boolean; readonly isOpaque: boolean }[] = [];
  const reader = tar.extract();
  reader.on("entry", (header, content, next) => {
    const attributes = Object(Reflect.get(header, "pax"));
    const isOpaque = attributes["SCHILY.xattr.user.overlay.opaque"] === "y";
    marks.push({ isDeleted: header.type === "character-device", isOpaque });
    content.resume();
    next();
  });
  await pipeline(streamArchive(upper, "-type d -o -type c", ""), reader);
  // The archive has the order of the list. Only the list keeps names that are not UTF-8.
  const names = fs.readFileSync(`${upper}.list`, "latin1").split("\0");
  return marks.flatMap(({ isDeleted, isOpaque }, at) => {
    const path = join(upper, decodeFileName(Buffer.from(names[at] ?? "", "latin1")));
    if (isDeleted) return [join(dirname(path), WHITEOUT_PREFIX + basename(path))];
    return isOpaque ? [join(path, OPAQUE_WHITEOUT)] : [];
  });
}

/**
 * Packs an overlay's upper directory as a gzipped layer (OCI image-spec, layer.md). Returns the
 * digest of the uncompressed tar.
 */
async function packLayer(upper: string, file: string): Promise<string> {
  const whiteouts = await findWhiteouts(upper);
  for (const whiteout of whiteouts) fs.writeFileSync(encodeFileName(whiteout), "", { flag: "wx" });
  const hash = createHash("sha256");
  const attributes = "--xattrs-exclude='user.overlay.*' --xattrs-exclude=security.selinux";
  async function* hashed(): AsyncIterable<Uint8Array> {
    for await (const chunk of streamArchive(upper, "! -type c ! -type s", attributes)) {
      hash.update(chunk);
      yield chunk;
    }
  }
  await pipeline(gzipInParallel(hashed()), fs.createWriteStream(file));
  for (const whiteout of whiteouts) fs.unlinkSync(encodeFileName(whiteout));
  return `sha256:${hash.digest("hex")}`;
}
