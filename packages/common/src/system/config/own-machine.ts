/** The machine on which this process runs its node. */
import { statSync } from "node:fs";
import os from "node:os";
import type { NodeConfig } from "../../model/node-config.ts";
import type { NodeMachine } from "../../wire/identity-messages.ts";
import { readBootId } from "../process/boot-id.ts";
import { HAS_PROCFS } from "../process/ps.ts";
import { readNodeConfigFile } from "./node-file.ts";

/** The boot id and network namespace, which are equal for nodes that share a loopback. */
export function readHostKey(): string {
  if (!HAS_PROCFS) return os.hostname();
  return `${readBootId()}:${statSync("/proc/self/ns/net").ino}`;
}

/**
 * Rereads the address each time, so that the worker and the manager of a node name the same
 * machine, even if only one of them has restarted since the address changed.
 */
export function followOwnMachine(stateDir: string, config: NodeConfig): () => NodeMachine {
  const hostKey = readHostKey();
  return () => {
    const { address, controlPort } = readNodeConfigFile(stateDir) ?? config;
    return { hostKey, address: `${address}:${controlPort}` };
  };
}
