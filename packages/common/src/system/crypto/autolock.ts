/**
 * Autolock: a manager node's private files (node key, store keys) are encrypted on disk with the
 * cluster's unlock key. The unlock key is kept only in memory, in a file on a tmpfs, so processes
 * can restart without an operator. After a reboot, or after the node was stopped, the operator must
 * enter the key.
 *
 * Only the worker process changes the unlock key. Meanwhile the manager process may add or delete
 * a store key.
 *
 * Invariants:
 *   K1. An encrypted file is never written in plain text again unless autolock was turned off.
 *   K2. At every instant, even after a crash, each file can be decrypted with a key in memory, or
 *       with the cluster's unlock key from just before or after the change.
 *   K3. Every file ends up with the unlock key of `node.key`. A change rewrites `node.key` first
 *       and lists the files afterwards, and a writer checks `node.key` after its write.
 *   K4. A change brings back no deleted file. A deletion empties the file first, and a change looks
 *       at the file that it has replaced.
 */
import { createHash, randomBytes } from "node:crypto";
import {
  closeSync,
  existsSync,
  fstatSync,
  lstatSync,
  mkdirSync,
  openSync,
  readdirSync,
  readFileSync,
  rmSync,
  truncateSync,
} from "node:fs";
import { dirname, join } from "node:path";
import * as v from "valibot";
import { fail, ok, type Result } from "../../result.ts";
import { decodeWith, shortText, text } from "../../schema.ts";
import { base36 } from "../../trust/base36.ts";
import { replaceFile } from "../fs/replace-file.ts";
import { findTmpfsDirectory } from "../fs/tmpfs.ts";
import { type StoreKey, sealWithStoreKey, unsealWithStoreKey } from "./store-key.ts";

const lockedSchema = v.object({ locked: v.object({ key: shortText, box: text }) });
const PREFIX = "SWMKEY-1-";
const KEY_BYTES = 32;
const NODE_KEY = "node.key";
const PURPOSE = "identity file";
/**
 * Matches a node's private files. `ca.key` is left out, because it is deleted as soon as the store
 * has the CA's key.
 */
const PRIVATE = /^(node|store).*\.key(\.next)?$/;

/** Generates an unlock key in Docker's format. */
export function generateUnlockKey(): string {
  return PREFIX + randomBytes(KEY_BYTES).toString("base64").replaceAll("=", "");
}

/** Returns the plain text of a private file. Fails if the node is locked or the file is damaged. */
export function decryptKeyFile(directory: string, file: PrivateFile): Result<string, string> {
  const { name, content } = file;
  const locked = parseLocked(content);
  if (locked === undefined) return ok(content);
  const key = loadKeys(directory).find(({ id }) => id === locked.key);
  if (key === undefined) {
    // Since the file was read, the worker may have rewritten it and dropped the old key.
    const newer = privateFiles(directory).find((f) => f.name === name && f.content !== content);
    if (newer !== undefined) return decryptKeyFile(directory, newer);
    return fail("the node is locked; run skein swarm unlock");
  }
  const opened = decryptWith(key, content);
  return opened === undefined ? fail("the file is damaged or was modified") : ok(opened);
}

/** Writes a private file, encrypted if `node.key` is (K3). Throws if the node is locked. */
export function writeKeyFile(directory: string, name: string, plain: string): void {
  const path = join(directory, name);
  const id = readUnlockKeyId(directory);
  const key = loadKeys(directory).find((one) => one.id === id);
  const isLocked = id !== undefined && key === undefined;
  if (!isLocked) replaceFile(path, encryptWith(key, plain), `${path}.${process.pid}.new`);
  if (readUnlockKeyId(directory) !== id) writeKeyFile(directory, name, plain);
  else if (isLocked) throw new Error("the node is locked: its keys cannot be written");
}

/** Deletes a private file, also while the worker rewrites it (K4). */
export function removeKeyFile(directory: string, name: string): void {
  const path = join(directory, name);
  unlessMissing(() => truncateSync(path));
  rmSync(path, { force: true });
}

/** K4 */
function rewriteKeyFile(path: string, content: string): void {
  const replaced = unlessMissing(() => openSync(path, "r"));
  if (replaced === undefined) return;
  try {
    replaceFile(path, content);
    if (fstatSync(replaced).size === 0) rmSync(path, { force: true });
  } finally {
    closeSync(replaced);
  }
}

/** Whether the node cannot be used until someone gives the unlock key. */
export function isNodeLocked(directory: string): boolean {
  try {
    return privateFiles(directory).some((file) => !decryptKeyFile(directory, file).ok);
  } catch {
    return false; // Reading the identity reports the cause.
  }
}

/** Fails if the key is wrong, or if some files need another key as well (K2). */
export function unlockNode(directory: string, unlockKey: string): Result<undefined, string> {
  const key = parseUnlockKey(unlockKey);
  const files = privateFiles(directory);
  if (key === undefined || !files.some(({ content }) => decryptWith(key, content) !== undefined)) {
    return fail("invalid key provided");
  }
  remember(directory, [unlockKey, ...loadUnlockKeys(directory)]);
  const ids = [undefined, key.id, ...loadKeys(directory).map(({ id }) => id)];
  if (files.every(({ content }) => ids.includes(parseLocked(content)?.key))) return ok(undefined);
  return fail("a rotation was interrupted; also enter the unlock key from before or after it");
}

/**
 * Encrypts the private files with `unlockKey`, or decrypts them if it is undefined. Returns true if
 * a file changed, or the reason why the files cannot be locked.
 */
export function setAutolockKey(
  directory: string,
  unlockKey: string | undefined,
): Result<boolean, string> {
  const key = unlockKey === undefined ? undefined : parseUnlockKey(unlockKey);
  if (unlockKey !== undefined && key === undefined) return fail("the unlock key is damaged");
  const listOld = () =>
    privateFiles(directory).filter(({ content }) => parseLocked(content)?.key !== key?.id);
  const old = listOld();
  // If the tmpfs was cleaned, write the key again for processes that start later.
  const isThere = unlockKey === undefined || existsSync(memoryPath(directory) ?? "");
  const isRemembered = isThere && loadUnlockKeys(directory)[0] === unlockKey;
  if (old.length === 0 && isRemembered) return ok(false);
  const failure = old.map((file) => decryptKeyFile(directory, file)).find((opened) => !opened.ok);
  if (failure !== undefined) return failure;
  // K2: both keys stay in memory until every file has been rewritten.
  if (unlockKey !== undefined && !remember(directory, [unlockKey, ...loadUnlockKeys(directory)])) {
    return fail("this machine has no in-memory file system (/dev/shm, /run)");
  }
  for (let [file] = old; file !== undefined; [file] = listOld()) {
    const opened = decryptKeyFile(directory, file);
    if (!opened.ok) return opened;
    rewriteKeyFile(join(directory, file.name), encryptWith(key, opened.value));
  }
  if (unlockKey === undefined) forgetUnlockKey(directory);
  else remember(directory, [unlockKey]);
  return ok(old.length > 0);
}

/** Called when the node stops. With autolock, the next start needs the unlock key. */
export function forgetUnlockKey(directory: string): void {
  known.delete(directory);
  const path = memoryPath(directory);
  if (path !== undefined) rmSync(dirname(path), { recursive: true, force: true });
}

interface PrivateFile {
  readonly name: string;
  readonly content: string;
}

/** Lists `node.key` first. */
function privateFiles(directory: string): readonly PrivateFile[] {
  const names = existsSync(directory) ? readdirSync(directory).sort() : [];
  return names
    .filter((name) => PRIVATE.test(name))
    .map((name) => ({ name, content: readIfExists(join(directory, name)) }))
    .filter(({ content }) => content !== "");
}

function readUnlockKeyId(directory: string): string | undefined {
  return parseLocked(readIfExists(join(directory, NODE_KEY)))?.key;
}

function readIfExists(path: string): string {
  return unlessMissing(() => readFileSync(path, "utf8")) ?? "";
}

/** Other errors are thrown: a file that a change of the key skipped could never be opened. */
function unlessMissing<Value>(access: () => Value): Value | undefined {
  try {
    return access();
  } catch (error) {
    if (Reflect.get(Object(error), "code") === "ENOENT") return undefined;
    throw error;
  }
}

function parseLocked(content: string): { readonly key: string; readonly box: string } | undefined {
  if (!content.startsWith('{"locked"')) return undefined;
  try {
    const decoded = decodeWith(lockedSchema, JSON.parse(content));
    return decoded.ok ? decoded.value.locked : undefined;
  } catch {
    return undefined;
  }
}

function encryptWith(key: StoreKey | undefined, plain: string): string {
  if (key === undefined) return plain;
  const { key: id, box } = sealWithStoreKey(key, PURPOSE, Buffer.from(plain));
  return `${JSON.stringify({ locked: { key: id, box: Buffer.from(box).toString("base64") } })}\n`;
}

function decryptWith(key: StoreKey, content: string): string | undefined {
  const locked = parseLocked(content);
  if (locked === undefined) return undefined;
  const box = new Uint8Array(Buffer.from(locked.box, "base64"));
  const opened = unsealWithStoreKey(key, PURPOSE, { key: locked.key, box });
  return opened.ok ? opened.value.toString("utf8") : undefined;
}

function parseUnlockKey(unlockKey: string): StoreKey | undefined {
  const key = Buffer.from(unlockKey.trim().slice(PREFIX.length), "base64");
  if (!unlockKey.trim().startsWith(PREFIX) || key.length !== KEY_BYTES) return undefined;
  return { id: base36(createHash("sha256").update(key).digest(), 10), key };
}

/** The keys this process has read, by directory. The tmpfs may be cleaned while it runs. */
const known = new Map<string, readonly string[]>();

/** Returns the unlock keys in memory, the current key first. */
function loadKeys(directory: string): readonly StoreKey[] {
  return loadUnlockKeys(directory).flatMap((encoded) => parseUnlockKey(encoded) ?? []);
}

function loadUnlockKeys(directory: string): readonly string[] {
  const path = memoryPath(directory) ?? "";
  if (!isPrivate(dirname(path))) return known.get(directory) ?? [];
  try {
    const texts = readFileSync(path, "utf8").split("\n").filter(Boolean);
    known.set(directory, texts);
    return texts;
  } catch {
    return known.get(directory) ?? [];
  }
}

function remember(directory: string, unlockKeys: readonly string[]): boolean {
  const path = memoryPath(directory);
  if (path === undefined) return false;
  mkdirSync(dirname(path), { recursive: true, mode: 0o700 });
  if (!isPrivate(dirname(path))) return false;
  replaceFile(path, `${[...new Set(unlockKeys)].join("\n")}\n`);
  known.set(directory, unlockKeys);
  return true;
}

/** The path of the key file on the tmpfs. Each node has its own directory. */
function memoryPath(directory: string): string | undefined {
  memory ??= findTmpfsDirectory(["/dev/shm", "/run", process.env["XDG_RUNTIME_DIR"]]);
  if (memory === undefined) return undefined;
  const name = createHash("sha256").update(directory).digest("hex").slice(0, 32);
  return join(memory, `skein-unlocked-${process.getuid?.()}-${name}`, "key");
}

let memory: string | undefined;

/** True if no other user can open it: an existing directory may be another user's trap. */
function isPrivate(directory: string): boolean {
  const found = lstatSync(directory, { throwIfNoEntry: false });
  if (found?.isDirectory() !== true) return false;
  return found.uid === process.getuid?.() && (found.mode & 0o077) === 0;
}
