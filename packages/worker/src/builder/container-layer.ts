/**
 * Reads a container's writable layer in the builder process, for `diff`, `export` and `commit`.
 *
 * Invariants:
 *   W1. Only GNU tar reads the layer itself, which a running container may change. It opens each
 *       file relative to its directory and follows no link. All else reads tar's private copy.
 */
import { spawn } from "node:child_process";
import { existsSync, rmdirSync, unlinkSync } from "node:fs";
import { dirname, join } from "node:path";
import { pipeline } from "node:stream/promises";
import { BuildError } from "@skein/common/dockerfile/build-error";
import { encodeFileName, listFileNames, readLinkTarget } from "@skein/common/system/fs/file-names";
import { removeDeviceNodes } from "../images/device-nodes.ts";
import { readToolOutput, waitForToolError } from "./archives.ts";
import type { ContainerLayerJob, ContainerLayerResult, FileChange } from "./protocol.ts";
import { isDirectoryAt, lstatIfExists } from "./rootfs.ts";
import type { BuildCache } from "./step-cache.ts";
import type { BuildWorkspace } from "./workspace.ts";

/** What the node creates in every container, mostly as mount points. Docker hides the same. */
const RUNTIME_FILES = ".dockerenv etc/hosts etc/hostname etc/resolv.conf etc/mtab".split(" ");
const RUNTIME_DIRECTORIES = ["dev", "proc", "sys", "etc"];

const CHANGE_KINDS = { modified: 0, added: 1, deleted: 2 } as const;

/** An export goes to stdout. */
export async function readContainerLayer(
  { action, upper, layers }: ContainerLayerJob,
  workspace: BuildWorkspace,
  cache: BuildCache,
): Promise<ContainerLayerResult> {
  const own = workspace.directory();
  // A container that never started has no layer.
  if (existsSync(upper)) await copyLayer(upper, own);
  if (action === "export") return exportTree(workspace.overlay([...layers, own])).then(() => ({}));
  const image = workspace.overlay(layers);
  removeRuntimeFiles(own, image);
  if (action === "diff") {
    const merged = workspace.overlay([...layers, own]);
    return { changes: [...listChanges({ own, image, merged }, "/", true)] };
  }
  const { diffId } = await cache.commit(own, workspace);
  return diffId === undefined ? {} : { layer: { diffId, file: cache.layer(diffId, "layer.tgz") } };
}

/** W1. The copy keeps whiteouts and the attribute that marks a directory as opaque. */
async function copyLayer(from: string, to: string): Promise<void> {
  const flags = ["--numeric-owner", "--xattrs", "--xattrs-include=*"];
  // The status 1 means that a file changed while it was read.
  const read = 'tar --format=posix --sparse "$@" -cf - . || [ $? = 1 ]';
  const reader = spawn("sh", ["-c", read, "sh", ...flags], { cwd: from });
  const extract = ["--xattrs-exclude=security.selinux", "--delay-directory-restore", "-xpf", "-"];
  const writer = spawn("tar", [...flags, ...extract], { cwd: to });
  const ended = Promise.all([waitForToolError(writer), waitForToolError(reader)]);
  // If either stops early, its exit status gives the cause.
  await pipeline(reader.stdout, writer.stdin).catch(() => undefined);
  const failure = (await ended).find((text) => text !== undefined);
  if (failure !== undefined) throw new BuildError(failure);
  await removeDeviceNodes(to);
}

async function exportTree(root: string): Promise<void> {
  const attributes = ["--xattrs", "--xattrs-include=security.capability"];
  const format = ["--format=posix", "--pax-option=delete=atime,delete=ctime", "--numeric-owner"];
  const args = ["-cf", "-", ...format, ...attributes, "--sort=name", "--null", "-T", "-"];
  // Naming each top-level file avoids a leading "./", which Docker's archives lack.
  const names = listFileNames(root).map((name) => Buffer.from(encodeFileName(`${name}\0`)));
  const child = spawn("tar", args, { cwd: root });
  child.stdin.on("error", () => undefined).end(Buffer.concat(names));
  await pipeline(readToolOutput(child), process.stdout, { end: false });
}

/** Removes only what is still as the node made it. */
function removeRuntimeFiles(own: string, image: string): void {
  for (const name of RUNTIME_FILES) {
    const path = join(own, name);
    const stats = isDirectoryAt(dirname(path)) ? lstatIfExists(path) : undefined;
    const isMtab = stats?.isSymbolicLink() === true && readLinkTarget(path) === "/proc/mounts";
    if (isMtab || (stats?.isFile() === true && stats.size === 0)) unlinkSync(path);
  }
  for (const name of RUNTIME_DIRECTORIES) {
    const stats = lstatIfExists(join(own, name));
    if (stats?.isDirectory() !== true || listFileNames(join(own, name)).length > 0) continue;
    const { mode, uid, gid } = lstatIfExists(join(image, name)) ?? stats;
    if (mode === stats.mode && uid === stats.uid && gid === stats.gid) rmdirSync(join(own, name));
  }
}

interface Trees {
  /** The copy of the writable layer. */
  readonly own: string;
  readonly image: string;
  readonly merged: string;
}

/** `isInImage`: `directory` is one in the image too, so no link is on the way to it. */
function* listChanges(trees: Trees, directory: string, isInImage: boolean): Generator<FileChange> {
  const list = (tree: string) => listFileNames(join(tree, directory));
  const present = new Set(list(trees.merged));
  for (const name of isInImage ? list(trees.image) : []) {
    if (!present.has(name)) yield { Path: join(directory, name), Kind: CHANGE_KINDS.deleted };
  }
  for (const name of list(trees.own).filter((one) => present.has(one))) {
    const path = join(directory, name);
    const before = isInImage ? lstatIfExists(join(trees.image, path)) : undefined;
    yield { Path: path, Kind: before === undefined ? CHANGE_KINDS.added : CHANGE_KINDS.modified };
    if (isDirectoryAt(join(trees.own, path)))
      yield* listChanges(trees, path, before?.isDirectory() === true);
  }
}
