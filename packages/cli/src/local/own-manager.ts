/**
 * Decides which of a node's processes the launcher starts. It starts the founding managers. A node
 * that was promoted later has its manager started by its worker (see the worker's follow-role.ts).
 */

import { isMarkedRemoved } from "@skein/common/system/config/removal-mark";
import type { LocalClusterNode } from "./cluster-file.ts";
import { readNodeConfig } from "./create.ts";
import type { NodeProcessKind } from "./node-process.ts";
import { getNodeDirectory } from "./paths.ts";

/** Must match the worker's rule. Otherwise both would start a manager, or neither would. */
export function listNodeProcessKinds(
  stateDir: string,
  node: Pick<LocalClusterNode, "name">,
): readonly NodeProcessKind[] {
  const config = readNodeConfig(stateDir, node.name);
  if (!config.ok) return []; // The node is lost (lost-nodes.ts).

  const isFounder = config.value.role === "manager" && config.value.bootstrap !== undefined;
  const isRemoved = isMarkedRemoved(getNodeDirectory(stateDir, node.name));
  return isFounder && !isRemoved ? ["manager", "worker"] : ["worker"];
}
