/** The location of a node's unpacked bundles. */
import { spawnSync } from "node:child_process";
import { accessSync, chmodSync, constants, existsSync, lstatSync, rmSync } from "node:fs";
import { join } from "node:path";
import type { NodeId } from "../../ids.ts";
import { encodeFileName, listFileNames } from "../fs/file-names.ts";
import { hasSubordinateIds, wrapInUserNamespace } from "../process/id-map.ts";

const SHARED = "/var/cache";

/**
 * Bundles are normally in the state directory, which only its owner can read. A root worker may run
 * tasks as other users, who must reach their program, so it uses the machine's cache.
 */
export function resolveBundleDirectory(stateDir: string, nodeId: NodeId): string {
  if (process.getuid?.() !== 0) return join(stateDir, "bundles");
  try {
    accessSync(SHARED, constants.W_OK);
    return join(SHARED, "skein", nodeId);
  } catch {
    return join(stateDir, "bundles");
  }
}

/** Removes a read-only tree of bundles, for when no worker is left to do that. */
export function removeTreeSync(directory: string): void {
  try {
    makeWritable(directory);
    rmSync(directory, { recursive: true, force: true });
  } catch {
    // The directory is missing, or a container gave files in it to other users.
    if (existsSync(directory) && hasSubordinateIds()) {
      spawnSync(...wrapInUserNamespace("rm", ["-rf", "--", directory]));
    }
  }
}

function makeWritable(directory: string): void {
  const path = encodeFileName(directory);
  if (!lstatSync(path).isDirectory()) return;
  chmodSync(path, 0o700);
  for (const name of listFileNames(directory)) makeWritable(join(directory, name));
}
