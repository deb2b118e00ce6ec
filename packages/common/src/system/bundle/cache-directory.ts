/** The location of a node's unpacked bundles. */
import { accessSync, constants } from "node:fs";
import { join } from "node:path";
import type { NodeId } from "../../ids.ts";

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
