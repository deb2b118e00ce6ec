/** Packs and extracts a container's files as tar, without running any program of the image. */
import fs from "node:fs";
import { posix } from "node:path";
import type { Readable, Writable } from "node:stream";
import { pipeline } from "node:stream/promises";
import { setImmediate as yieldToLoop } from "node:timers/promises";
import { promisify } from "node:util";
import { readBlocks, toBlocks } from "@skein/common/system/fs/blocks";
import { type Pack, tar } from "@skein/common/system/fs/tar";
import {
  type ContainerFiles,
  OPEN_DIRECTORY_FLAGS,
} from "../../engine/container/container-files.ts";

type Header = Parameters<Pack["entry"]>[0];

const append = promisify(fs.appendFile);
const { O_RDONLY, O_NOFOLLOW, O_NONBLOCK } = fs.constants;
/** Drops setuid and setgid, because the file may end up in a directory of the node. */
const MODE_BITS = 0o1777;
/** A file up to this size is read or written at once. A trip to the thread pool would cost more. */
const SMALL_FILE_BYTES_MAX = 64 * 1024;

/** `name` is what `path` is called in the archive. */
export async function packContainerFiles(
  files: ContainerFiles,
  path: string,
  name: string,
  out: Writable,
): Promise<void> {
  const pack = tar.pack();
  files
    .keepOpen(() => addTree(files, path, name, pack))
    .then(
      () => pack.finalize(),
      (error: Error) => pack.destroy(error),
    );
  await pipeline(pack, toBlocks, out);
}

async function addTree(
  files: ContainerFiles,
  path: string,
  name: string,
  pack: Pack,
): Promise<void> {
  const stats = files.stat(path);
  if (stats === undefined) return;
  const { uid, gid, mtime, size } = stats;
  const header = { name, uid, gid, mtime, mode: stats.mode & 0o7777 };
  if (stats.isSymbolicLink()) {
    const linkname = files.at(path, (real) => fs.readlinkSync(real));
    await addWhole(pack, { ...header, type: "symlink", linkname });
  } else if (stats.isDirectory()) {
    await addWhole(pack, { ...header, name: `${name}/`, type: "directory" });
    const children = inDirectory(files, path, (fd) => fs.opendirSync(`/proc/self/fd/${fd}`));
    for await (const { name: child } of children) {
      await addTree(files, posix.join(path, child), `${name}/${child}`, pack);
    }
  } else if (stats.isFile() && size <= SMALL_FILE_BYTES_MAX) {
    await addWhole(pack, header, size === 0 ? "" : readSmallFile(files, path, size));
  } else if (stats.isFile()) {
    const fd = openFile(files, path);
    const entry = pack.entry({ ...header, size }).on("error", () => undefined);
    await pipeline(readBlocks("", { fd, start: 0, end: size - 1 }), entry);
  }
}

function openFile(files: ContainerFiles, path: string): number {
  const fd = files.at(path, (real) => fs.openSync(real, O_RDONLY | O_NOFOLLOW | O_NONBLOCK));
  if (fs.fstatSync(fd).isFile()) return fd;
  fs.closeSync(fd);
  throw new Error(`${path} changed during the copy`);
}

function readSmallFile(files: ContainerFiles, path: string, bytesMax: number): Buffer {
  const fd = openFile(files, path);
  try {
    const content = Buffer.allocUnsafe(bytesMax);
    return content.subarray(0, fs.readSync(fd, content));
  } finally {
    fs.closeSync(fd);
  }
}

/** Resolves in a later turn of the event loop, so that a long copy delays no heartbeat. */
function addWhole(pack: Pack, header: Header, content: Buffer | string = ""): Promise<void> {
  return new Promise((resolve, reject) => {
    pack.entry(header, content, () => setImmediate(resolve)).on("error", reject);
  });
}

/** Throws at the first entry that cannot be written. Earlier entries stay. */
export function extractContainerFiles(
  files: ContainerFiles,
  directory: string,
  archive: Readable,
): Promise<void> {
  return files.keepOpen(() => extractEntries(files, directory, archive));
}

async function extractEntries(
  files: ContainerFiles,
  directory: string,
  archive: Readable,
): Promise<void> {
  const extract = tar.extract();
  archive.on("error", (error) => extract.destroy(error)).pipe(extract);
  // The directory of the previous entry, by its name and without links.
  let parent: { readonly named: string; readonly resolved: string } | undefined;
  for await (const entry of extract) {
    // Small entries never wait, and would delay heartbeats.
    await yieldToLoop();
    const { header } = entry;
    const wanted = joinEntryPath(directory, header.name);
    const named = posix.dirname(wanted);
    if (parent?.named !== named) {
      parent = { named, resolved: files.resolve(named) };
      makeDirectories(files, parent.resolved);
    }

    const path = posix.join(parent.resolved, posix.basename(wanted));
    // The entry may replace a link on the way to its own directory.
    if (parent.resolved !== named) parent = undefined;
    if (header.type === "file") {
      await writeFile(files, path, header, entry);
      continue;
    }
    if (header.type === "directory") makeDirectory(files, path, header);
    else makeLink(files, path, header, directory);
    entry.resume();
  }
}

function joinEntryPath(directory: string, name: string): string {
  if (name.length > 4096 || name.split("/").includes(".."))
    throw new Error(`the archive has an invalid path: ${name.slice(0, 200)}`);
  return posix.join(directory, name);
}

function writeAt<T>(files: ContainerFiles, path: string, write: (real: string) => T): T {
  if (files.findMount(path).readOnly) throw new Error(`${path} is marked read-only`);
  return files.at(path, write);
}

function makeDirectories(files: ContainerFiles, path: string): void {
  if (files.stat(path) !== undefined || path === "/") return;
  makeDirectories(files, posix.dirname(path));
  makeDirectory(files, path, { name: path, mode: 0o755 });
}

/** A directory that exists keeps its owner and mode, and so does a link to one. */
function makeDirectory(files: ContainerFiles, path: string, header: Header): void {
  if (files.stat(files.resolve(path))?.isDirectory() === true) return;
  writeAt(files, path, (real) => fs.mkdirSync(real, 0o700));
  inDirectory(files, path, (fd) =>
    setAttributes(fd, { ...header, mode: (header.mode ?? 0) | 0o700 }),
  );
}

function makeLink(files: ContainerFiles, path: string, header: Header, directory: string): void {
  const { type, name } = header;
  const target = header.linkname ?? "";
  if (type !== "symlink" && type !== "link")
    throw new Error(`${name} is a ${type}: only files, directories and links are copied`);
  removeExisting(files, path);
  writeAt(files, path, (real) => {
    if (type === "symlink") fs.symlinkSync(target, real);
    else
      writeAt(files, files.resolveParent(joinEntryPath(directory, target)), (first) =>
        fs.linkSync(first, real),
      );
  });
}

async function writeFile(
  files: ContainerFiles,
  path: string,
  header: Header,
  content: AsyncIterable<Uint8Array>,
): Promise<void> {
  removeExisting(files, path);
  const fd = writeAt(files, path, (real) => fs.openSync(real, "wx", 0o600));
  try {
    const isSmall = (header.size ?? 0) <= SMALL_FILE_BYTES_MAX;
    if (isSmall) for await (const chunk of content) fs.writeFileSync(fd, chunk);
    else for await (const block of toBlocks(content, { reuse: true })) await append(fd, block);
    setAttributes(fd, header);
  } finally {
    fs.closeSync(fd);
  }
}

function removeExisting(files: ContainerFiles, path: string): void {
  if (files.findMount(path).target === path)
    throw new Error(`${path} is mounted: change its source`);
  const existing = files.stat(path);
  if (existing?.isDirectory() === true) throw new Error(`${path} is a directory: remove it first`);
  if (existing !== undefined) writeAt(files, path, (real) => fs.unlinkSync(real));
}

function setAttributes(fd: number, { uid = 0, gid = 0, mode = 0o644, mtime }: Header): void {
  // On a rootless node, the worker's own files already belong to root inside the container.
  if (process.getuid?.() === 0) fs.fchownSync(fd, uid, gid);
  fs.fchmodSync(fd, mode & MODE_BITS);
  if (mtime !== undefined) fs.futimesSync(fd, mtime, mtime);
}

function inDirectory<T>(files: ContainerFiles, path: string, use: (fd: number) => T): T {
  const fd = files.at(path, (real) => fs.openSync(real, OPEN_DIRECTORY_FLAGS));
  try {
    return use(fd);
  } finally {
    fs.closeSync(fd);
  }
}
