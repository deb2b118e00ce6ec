/**
 * Keeps the files of a context's last build, so that `skein build` sends only those that changed.
 * Each is a hard link named `STAMP.DIGEST`. The client makes the stamp, and the builder the digest.
 *
 * Invariants:
 *   K1. A file is synced before it gets such a name, and no step writes to a context.
 *   K2. A build fails if a file is neither sent nor kept.
 */
import * as fs from "node:fs";
import { dirname, extname, join } from "node:path";
import { BuildError } from "@skein/common/dockerfile/build-error";
import { UPLOADED_STAMPS_NAME } from "@skein/common/dockerfile/request";
import { encodeFileName } from "@skein/common/system/fs/file-names";
import * as v from "valibot";
import { digestFile, FILE_DIGESTS, lstatIfExists, resolveInRoot } from "./rootfs.ts";
import { runBuildTool } from "./workspace.ts";

const stampsSchema = v.array(v.tuple([v.string(), v.pipe(v.string(), v.hexadecimal())]));

/** Adds the files that the client left out to `context`, and keeps its files in `store`. */
export async function syncContextFiles(context: string, store: string): Promise<void> {
  const list = resolveInRoot(context, UPLOADED_STAMPS_NAME);
  const stamps = v.parse(stampsSchema, JSON.parse(fs.readFileSync(list, "utf8")));
  fs.rmSync(list);
  fs.mkdirSync(store, { recursive: true });
  runBuildTool(["sync", "-f", store]); // K1
  const unused = new Map(fs.readdirSync(store).map((name) => [name.split(".")[0], name]));
  for (const [name, stamp] of stamps) {
    const path = resolveInRoot(context, name);
    const isSent = lstatIfExists(path)?.isFile();
    const kept = isSent ? `${stamp}.${digestFile(path)}` : unused.get(stamp);
    if (kept === undefined) throw new BuildError(`${name} is no longer cached\nBuild again.`); // K2
    unused.delete(stamp);
    FILE_DIGESTS.set(path, extname(kept).slice(1));
    const file = encodeFileName(path);
    if (isSent) {
      // Another build may have kept it. After any other failure, the client sends it again.
      await fs.promises.link(file, join(store, kept)).catch(() => undefined);
      continue;
    }
    // COPY keeps the times of directories, so the link must not change them.
    const parent = encodeFileName(dirname(path));
    const { mtime } = fs.statSync(parent);
    fs.linkSync(join(store, kept), file);
    fs.utimesSync(parent, mtime, mtime);
  }
  for (const name of unused.values()) fs.rmSync(join(store, name), { force: true });
}
