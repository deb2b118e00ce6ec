/**
 * Unpacks one layer into a directory for overlayfs. GNU tar does the work in another process, so
 * the agent neither blocks nor grows. The manager has already checked every name (layer-rules.ts).
 */
import { promises as fs } from "node:fs";
import { basename, dirname, join, relative, resolve } from "node:path";
import { buffer } from "node:stream/consumers";
import { pipeline } from "node:stream/promises";
import { setImmediate as yieldToLoop } from "node:timers/promises";
import type { WritePriority } from "@skein/common/disk-policy";
import { OPAQUE_WHITEOUT, WHITEOUT_PREFIX } from "@skein/common/image/layer-rules";
import { NoRoomError, requireRoom } from "@skein/common/system/fs/disk-space";
import { removeTree } from "@skein/common/system/fs/remove-tree";
import { tar } from "@skein/common/system/fs/tar";
import { TAR_BLOCK_BYTES } from "@skein/common/system/fs/tar-entry";
import {
  decompressLayer,
  detectCompression,
  ZSTD_MISSING_MESSAGE,
} from "@skein/common/system/image/check-layer";
import { findHostTool } from "@skein/common/system/process/host-tool";
import { removeDeviceNodes } from "./device-nodes.ts";
import { LAYER_NOTES_MAX, type LayerNotes } from "./layer-patch.ts";
import {
  buildUntarOptions,
  isLayerDirectory,
  listToolErrors,
  packDirectory,
  runForPaths,
  runLayerTool,
  startLayerTool,
  statLayerFiles,
  toUnpackError,
} from "./layer-tools.ts";

/** How often free space is checked while a layer unpacks: a fast disk writes 200 MiB in it. */
const LAYER_SPACE_POLL_MS = 100;

/**
 * Under this umask, the directories that a layer implies but does not list get a mode that no image
 * has a use for. That tells them from the others without reading the archive again.
 */
const IMPLIED_UMASK = 0o054;

const MISSING_LINK = /Cannot hard link to .*: No such file or directory$/;
/** Only root can make devices, and they would be deleted anyway. */
const DENIED_DEVICE = /Cannot mknod: Operation not permitted/;

/** Skip /dev: the container mounts its own over it, and only root could create devices. */
const NO_DEVICES = ["--anchored", "--exclude=dev/*", "--exclude=./dev/*"];

/** Throws if the disk gets nearly full, or with tar's message if tar fails. */
export async function unpackLayer(
  archive: string,
  directory: string,
  priority: WritePriority = "normal",
): Promise<LayerNotes> {
  const options = [...buildUntarOptions(directory), ...NO_DEVICES, "--blocking-factor=128"];
  const source = [...(await decompression(archive)), "--file", archive];
  const extracted = extract([...options, ...source], directory, priority);
  const { lacksLinks } = await extracted.catch(async (error: unknown) => {
    if (!String(error).includes("Unexpected EOF")) throw error;
    // The last file lacks its padding. Start over, or tar would follow the links that it has made.
    await removeTree(directory);
    return extract([...options, "--file", "-"], directory, priority, withPadding(archive));
  });
  const { implied, whiteouts, devices } = await scanLayer(directory);
  const links = lacksLinks ? await findMissingLinks(archive, directory) : [];
  if (devices.length > 0) await removeDeviceNodes(directory);
  const { withWhiteouts, opaque } = await convertWhiteouts(directory, whiteouts);
  // The rename that follows marks the layer as complete, which must hold after a power loss.
  await runLayerTool("sync", ["-f", directory]);
  const list = (paths: readonly string[]) =>
    paths
      .toSorted((a, b) => a.length - b.length)
      .slice(0, LAYER_NOTES_MAX)
      .map((path) => resolve("/", relative(directory, path)));
  return {
    implied: list(implied),
    withWhiteouts: list(withWhiteouts),
    opaque: list(opaque),
    links,
  };
}

/** Also gives the implied directories the usual mode. */
async function scanLayer(directory: string) {
  const print = (kind: string) => ["-printf", `${kind}%p\\0`];
  const marked = ["-type", "d", "-perm", (0o777 & ~IMPLIED_UMASK).toString(8)];
  const found = await runLayerTool("find", [
    ...[directory, "-name", `${WHITEOUT_PREFIX}*`, "-prune", ...print("w")],
    ...["-o", "(", "-type", "b", "-o", "-type", "c", ")", ...print("d")],
    ...["-o", ...marked, ...print("i"), "-exec", "chmod", "755", "{}", "+"],
  ]);
  const list = (kind: string) =>
    found.split("\0").flatMap((line) => (line[0] === kind ? line.slice(1) : []));
  return { implied: list("i"), whiteouts: list("w"), devices: list("d") };
}

/** The hard links that tar could not make. Its messages quote names, so this reads the archive. */
async function findMissingLinks(archive: string, directory: string): Promise<LayerNotes["links"]> {
  const links = new Map<string, string>();
  const reader = tar.extract().on("entry", ({ type, name, linkname }, content, next) => {
    const target = resolve("/", linkname ?? "");
    if (type === "link") links.set(resolve("/", name), links.get(target) ?? target);
    content.on("end", () => next()).resume();
  });
  await pipeline(withPadding(archive), reader);
  const made = await statLayerFiles([...links.keys()].map((name) => join(directory, name)));
  const missing = [...links].filter(([name]) => !made.has(join(directory, name)));
  if (missing.length <= LAYER_NOTES_MAX) return missing;
  throw new Error(`a layer has more than ${LAYER_NOTES_MAX} hard links into lower layers`);
}

/** The manager has checked that no file is cut off (check-layer.ts). */
async function* withPadding(archive: string): AsyncGenerator<Uint8Array> {
  let length = 0;
  for await (const chunk of decompressLayer(archive)) {
    length += chunk.length;
    yield chunk;
  }
  yield Buffer.alloc((-length & (TAR_BLOCK_BYTES - 1)) + 2 * TAR_BLOCK_BYTES);
}

/** A blob's size does not reveal the size of its files, so tar is stopped before the disk fills. */
async function extract(
  args: readonly string[],
  directory: string,
  priority: WritePriority,
  input: AsyncIterable<Uint8Array> | readonly Uint8Array[] = [],
): Promise<{ readonly lacksLinks: boolean }> {
  await fs.mkdir(directory, { recursive: true, mode: 0o755 });
  await fs.chmod(directory, 0o755);
  const running = startLayerTool("tar", args, IMPLIED_UMASK);
  const { stdin } = running.child;
  // If tar stops reading, its exit status gives the cause.
  if (stdin !== null) pipeline(input, stdin).catch(() => undefined);
  let diskError: unknown;
  const stop = (error: unknown): void => {
    diskError = error;
    running.child.kill("SIGKILL");
  };
  const poll = () => requireRoom(dirname(directory), { priority }).catch(stop);
  const watch = setInterval(poll, LAYER_SPACE_POLL_MS);
  let messages: readonly string[] = [];
  try {
    await running;
  } catch (error) {
    messages = listToolErrors(error).filter((line) => !line.includes("Removing leading"));
    const lines = messages.filter((line) => !DENIED_DEVICE.test(line) && !MISSING_LINK.test(line));
    const isHarmless = lines.length === 0 && messages.length > 0 && running.child.exitCode === 2;
    // tar can fill a small reserve between two checks.
    if (lines.some((line) => line.includes("No space left")))
      diskError ??= new NoRoomError(
        `the layer does not fit; free up space in ${dirname(directory)}`,
      );
    if (diskError !== undefined || !isHarmless) throw diskError ?? toUnpackError(error, lines);
  } finally {
    clearInterval(watch);
  }
  await requireRoom(dirname(directory), { priority });
  return { lacksLinks: messages.some((line) => MISSING_LINK.test(line)) };
}

async function decompression(archive: string): Promise<readonly string[]> {
  const compression = await detectCompression(archive);
  if (compression === "zstd" && findHostTool("zstd") === "") throw new Error(ZSTD_MISSING_MESSAGE);
  return compression === undefined ? [] : [`--${compression}`];
}

/** Converts the archive's whiteout files into the devices and attributes that overlayfs uses. */
async function convertWhiteouts(directory: string, whiteouts: readonly string[]) {
  if (whiteouts.length === 0) return { withWhiteouts: [], opaque: [] };
  const folders = [...new Set(whiteouts.map((path) => dirname(path)))];
  const hidden = new Set(whiteouts.map(hiddenBy));
  const stats = await statLayerFiles([...folders, ...hidden]);
  await runForPaths(folders, ["chmod", "u+rwx"]);
  await runForPaths(whiteouts, ["rm", "-rf"]);
  const pack = tar.pack();
  const archive = buffer(pack);
  // Skip paths that this layer contains. They already hide the lower ones, except directories.
  const deleted = [...hidden].filter((target) => !stats.has(target));
  for (const path of deleted) {
    pack.entry({ name: relative(directory, path), type: "character-device", mode: 0, ...ROOT });
    await yieldToLoop();
  }
  // Directories come last, with their own modes, and once: tar keeps the last entry's attributes.
  for (const [path, own] of stats) {
    if (!isLayerDirectory(own)) continue;
    packDirectory(pack, relative(directory, path), own, hidden.has(path) ? IS_OPAQUE : {});
  }
  pack.finalize();
  await runLayerTool("tar", [...buildUntarOptions(directory), "--file", "-"], await archive);
  const withWhiteouts = [...new Set(deleted.map((path) => dirname(path)))];
  return { withWhiteouts, opaque: [...hidden].filter((path) => stats.has(path)) };
}

/** Whether any of the directories hides those of lower layers. Node.js cannot read xattrs. */
export async function isAnyDirectoryOpaque(directories: readonly string[]): Promise<boolean> {
  if (directories.length === 0) return false;
  const options = ["--no-recursion", "--absolute-names", "--xattrs-include=user.overlay.opaque"];
  const archive = await runLayerTool("tar", ["-cf", "-", "--xattrs", ...options, ...directories]);
  return archive.includes(` ${OPAQUE_ATTRIBUTE}=y\n`);
}

/** Returns the path that a whiteout hides in lower layers. */
function hiddenBy(whiteout: string): string {
  const name = basename(whiteout);
  return name === OPAQUE_WHITEOUT
    ? dirname(whiteout)
    : join(dirname(whiteout), name.slice(WHITEOUT_PREFIX.length));
}

const ROOT = { uid: 0, gid: 0, devmajor: 0, devminor: 0 };
const OPAQUE_ATTRIBUTE = "SCHILY.xattr.user.overlay.opaque";
const IS_OPAQUE = { [OPAQUE_ATTRIBUTE]: "y" };
