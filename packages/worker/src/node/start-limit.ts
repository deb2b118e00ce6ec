/** How many tasks this node may start at a time. */
import { readdirSync } from "node:fs";
import { dirname, join } from "node:path";
import { readNodeConfigFile } from "@skein/common/system/config/node-file";
import { computeConcurrentStartsMax } from "../engine/limits/cpu-capacity.ts";

/** The workers of a local cluster share a machine. Its managers run tasks only if it has none. */
export function createTaskStartLimit(stateDir: string, isLocal: boolean): () => number {
  const parent = dirname(stateDir);
  const nodes = isLocal
    ? readdirSync(parent).flatMap((name) => readNodeConfigFile(join(parent, name)) ?? [])
    : [];
  const sharing = nodes.filter(({ role }) => role === "worker").length || nodes.length || 1;
  return () => computeConcurrentStartsMax(sharing);
}
