/** Skein's npm package as a tarball. */
import { buffer } from "node:stream/consumers";
import { promisify } from "node:util";
import { gunzip, gzip } from "node:zlib";
import { PACKAGE_BYTES_MAX } from "../../limits.ts";
import { tar } from "../fs/tar.ts";
import { buildPackage, choosePackageFileMode, type SkeinPackage } from "./program-package.ts";

/** Files in Skein's own package. */
const PACKAGE_FILES_MAX = 2000;
/** The top directory of an npm tarball. */
const TOP = "package/";

/** Reads the output of `npm pack` or `createPackageTarball`. Throws with a message for the user. */
export async function readPackageTarball(tarball: Buffer): Promise<SkeinPackage> {
  const plain = await promisify(gunzip)(tarball, { maxOutputLength: PACKAGE_BYTES_MAX }).catch(
    () => {
      throw new Error(`not a complete .tgz file of at most ${PACKAGE_BYTES_MAX} bytes`);
    },
  );
  const extract = tar.extract();
  extract.end(plain);
  const files = new Map<string, Buffer>();
  for await (const entry of extract) {
    const { name, type } = entry.header;
    const content = await buffer(entry);
    if (type === "directory") continue;
    const isInside = name.startsWith(TOP) && !name.split("/").includes("..");
    if (type !== "file" || !isInside) throw new Error(`${name} is not a plain file in ${TOP}`);
    files.set(name.slice(TOP.length), content);
    if (files.size > PACKAGE_FILES_MAX) throw new Error(`it has over ${PACKAGE_FILES_MAX} files`);
  }
  return buildPackage(files);
}

/** The same files give the same bytes. */
export async function createPackageTarball({ files }: SkeinPackage): Promise<Buffer> {
  const pack = tar.pack();
  // GNU tar warns about a timestamp of 0.
  const mtime = new Date("2000-01-01T00:00:00Z");
  for (const [path, content] of files) {
    pack.entry({ name: TOP + path, mode: choosePackageFileMode(content), mtime }, content);
  }
  pack.finalize();
  return promisify(gzip)(await buffer(pack));
}
