/**
 * Reads a container's writable layer in the builder process, for `diff`, `export` and `commit`.
 *
 * Invariants:
 *   W1. Only GNU tar reads the layer itself, which a running container may change. It opens each
 *       file relative to its directory and follows no link. All else reads tar's listing, or its
 *       private copy.
 */
import { spawn } from "node:child_process";
import { existsSync, rmdirSync, unlinkSync } from "node:fs";
import { join } from "node:path";
import { pipeline } from "node:stream/promises";
import { BuildError } from "@skein/common/dockerfile/build-error";
import { encodeFileName, listFileNames } from "@skein/common/system/fs/file-names";
import { removeDeviceNodes } from "../images/device-nodes.ts";
import { readToolOutput, waitForToolError } from "./archives.ts";
import { listChanges, listRuntimePaths } from "./layer-changes.ts";
import { listLayer } from "./layer-listing.ts";
import type { ContainerLayerJob, ContainerLayerResult } from "./protocol.ts";
import { isDirectoryAt } from "./rootfs.ts";
import type { BuildCache } from "./step-cache.ts";
import type { BuildWorkspace } from "./workspace.ts";

/** An export goes to stdout. */
export async function readContainerLayer(
  { action, upper, layers }: ContainerLayerJob,
  workspace: BuildWorkspace,
  cache: BuildCache,
): Promise<ContainerLayerResult> {
  // A container that never started has no layer.
  const source = existsSync(upper) ? upper : workspace.directory();
  if (action === "diff")
    return { changes: [...listChanges(await listLayer(source), workspace.overlay(layers))] };

  const own = workspace.directory();
  await copyLayer(source, own);
  if (action === "export") return exportTree(workspace.overlay([...layers, own])).then(() => ({}));
  for (const path of listRuntimePaths(await listLayer(own), workspace.overlay(layers))) {
    const remove = isDirectoryAt(join(own, path)) ? rmdirSync : unlinkSync;
    remove(join(own, path));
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
