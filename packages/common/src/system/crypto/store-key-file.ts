/**
 * A manager node's store keys, one file each: the current key and, for a while, the previous key.
 * The files are encrypted if the cluster uses autolock (autolock.ts).
 */
import { mkdirSync, readdirSync, readFileSync, rmSync } from "node:fs";
import { join } from "node:path";
import { decryptKeyFile, removeKeyFile, writeKeyFile } from "./autolock.ts";
import { type StoreKey, storeKeyFromJson, storeKeyToJson } from "./store-key.ts";

/** `store.key` is the name on nodes created before key rotation existed. */
const FILE = /^store(-\w+)?\.key$/;

/** Returns no keys if this node is not a manager or is locked. */
export function readStoreKeys(directory: string): readonly StoreKey[] {
  return readKeyFiles(directory).map(({ key }) => key);
}

export function writeStoreKey(directory: string, key: StoreKey): void {
  mkdirSync(directory, { recursive: true, mode: 0o700 });
  writeKeyFile(directory, `store-${key.id}.key`, `${JSON.stringify(storeKeyToJson(key))}\n`);
}

export function removeStoreKey(directory: string, id: string): void {
  for (const { name, key } of readKeyFiles(directory)) {
    if (key.id === id) removeKeyFile(directory, name);
  }
}

/** Deletes all store keys, for a node that is no longer a manager. */
export function removeStoreKeys(directory: string): void {
  for (const name of listKeyFiles(directory)) rmSync(join(directory, name), { force: true });
}

function readKeyFiles(
  directory: string,
): readonly { readonly name: string; readonly key: StoreKey }[] {
  return listKeyFiles(directory).flatMap((name) => {
    try {
      const content = readFileSync(join(directory, name), "utf8");
      const text = decryptKeyFile(directory, { name, content });
      const key = text.ok ? storeKeyFromJson(JSON.parse(text.value)) : text;
      return key.ok ? [{ name, key: key.value }] : [];
    } catch {
      return [];
    }
  });
}

function listKeyFiles(directory: string): readonly string[] {
  try {
    return readdirSync(directory).filter((name) => FILE.test(name));
  } catch {
    return [];
  }
}
