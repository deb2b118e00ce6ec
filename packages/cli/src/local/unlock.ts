/** Unlocks locked managers for `skein up`, with the key in SKEIN_UNLOCK_KEY. */
import { join } from "node:path";
import { isNodeLocked, unlockNode } from "@skein/common/system/crypto/autolock";
import type { ClusterFile } from "./cluster-file.ts";
import { getNodeDirectory } from "./paths.ts";

/** Returns undefined if every node can start, or else an error message. */
export function unlockNodes(stateDir: string, { nodes }: ClusterFile): string | undefined {
  const identities = nodes.map(({ name }) => join(getNodeDirectory(stateDir, name), "identity"));
  const locked = identities.filter(isNodeLocked);
  if (locked.length === 0) return undefined;
  const key = process.env["SKEIN_UNLOCK_KEY"];
  if (key === undefined) return "its managers are locked\nSet SKEIN_UNLOCK_KEY to the unlock key.";
  const failure = locked.map((directory) => unlockNode(directory, key)).find(({ ok }) => !ok);
  if (failure?.ok !== false) return undefined;
  return `SKEIN_UNLOCK_KEY does not unlock its managers: ${failure.error}`;
}
