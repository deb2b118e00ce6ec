/** Reads `node.json` at run time. The worker process changes it, and the manager rereads it. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { type NodeConfig, nodeConfigSchema } from "../../model/node-config.ts";
import { decodeWith } from "../../schema.ts";
import { replaceFile } from "../fs/replace-file.ts";

/** Returns undefined if the file is missing or damaged. Process startup reports those errors. */
export function readNodeConfigFile(stateDir: string): NodeConfig | undefined {
  try {
    const text = readFileSync(join(stateDir, "node.json"), "utf8");
    const config = decodeWith(nodeConfigSchema, JSON.parse(text));
    return config.ok ? config.value : undefined;
  } catch {
    return undefined;
  }
}

/** Adds to the managers that a new Raft member asks. Writes only if one is new. */
export function addKnownManagers(stateDir: string, addresses: readonly string[]): void {
  const config = readNodeConfigFile(stateDir);
  if (config === undefined || addresses.every((each) => config.managers.includes(each))) return;

  const next = { ...config, managers: [...new Set([...config.managers, ...addresses])] };
  const path = join(stateDir, "node.json");
  // Both processes of a node may write at once, so each uses its own temporary file.
  replaceFile(path, `${JSON.stringify(next, null, 2)}\n`, `${path}.${process.pid}`);
}
