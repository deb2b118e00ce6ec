/**
 * The file `ca.key`, beside the identity of each initial manager. It holds the CA's key from the
 * creation of the cluster until the store has a sealed copy. Then every manager deletes its file.
 */

import { readFileSync, rmSync } from "node:fs";
import { join } from "node:path";
import type { SwarmSettings } from "../../api/swarm-spec.ts";
import { replaceFile } from "../fs/replace-file.ts";
import type { RootCa } from "./certificates.ts";

const FILE = "ca.key";

/** The CA plus the cluster's initial settings. */
export type CaBootstrap = RootCa & Partial<SwarmSettings>;

export function writeCaBootstrap(directory: string, seed: CaBootstrap): void {
  replaceFile(join(directory, FILE), `${JSON.stringify(seed)}\n`);
}

/** Returns undefined if the store already has the key, or if this manager joined later. */
export function readCaBootstrap(directory: string): CaBootstrap | undefined {
  try {
    // The function above wrote this file. A damaged file is treated as missing.
    return JSON.parse(readFileSync(join(directory, FILE), "utf8")) as CaBootstrap;
  } catch {
    return undefined;
  }
}

export function removeCaBootstrap(directory: string): void {
  rmSync(join(directory, FILE), { force: true });
}
