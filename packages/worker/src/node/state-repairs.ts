/**
 * Repairs what releases before 0.15.0 left in a state directory and its caches. The file `repaired`
 * holds the number of the repairs that are done. Earlier releases ignore it.
 *
 * Invariants:
 *   P1. Each repair can be repeated from any point, and the number is stored after the last.
 *   P2. No repair deletes a bundle or a layer, or moves a bundle that a process runs from.
 */
import { randomUUID } from "node:crypto";
import fs from "node:fs";
import { dirname, join } from "node:path";
import { standaloneNodeId } from "@skein/common/api/standalone-id";
import { errorMessage } from "@skein/common/error-message";
import type { Log } from "@skein/common/io/log";
import { resolveBundleDirectory } from "@skein/common/system/bundle/cache-directory";
import { readNodeConfigFile } from "@skein/common/system/config/node-file";
import { replaceFile } from "@skein/common/system/fs/replace-file";
import { MOUNTED_BUNDLES } from "../engine/engine.ts";
import { removeDeviceNodes } from "../images/device-nodes.ts";
import { CONFIGS, LAYERS, NO_DEVICES, PRIVATE_CACHE_DIRECTORIES } from "../images/image-layers.ts";
import { TASKS_DIRECTORY } from "../logs/log-files.ts";

/** Raise it with a new repair. */
const REPAIRS_VERSION = 1;
const REPAIRED_FILE = "repaired";
const PRIVATE_STATE_DIRECTORIES = [TASKS_DIRECTORY, "containers", "volumes", "build", "images"];
/** A bundle, or a damaged or partial one. A task's copy is as new as the release that made it. */
const OLD_BUNDLE_NAME = /^[0-9a-f]{64}(?:\.(?:damaged|incoming)-.*)?$/;

const RUNS = new Map<string, Promise<void>>();

/**
 * Directories and bundles are closed before this returns. The search for device nodes takes longer,
 * so only the users of layers wait for it. If it fails, the next call tries again.
 */
export function repairStateDirectory(stateDir: string, log: Log): Promise<void> {
  const run = RUNS.get(stateDir) ?? repair(stateDir, log);
  RUNS.set(stateDir, run);
  run.catch(() => RUNS.delete(stateDir));
  return run;
}

async function repair(stateDir: string, log: Log): Promise<void> {
  const file = join(stateDir, REPAIRED_FILE);
  if (Number(readOrEmpty(() => fs.readFileSync(file, "utf8"))) >= REPAIRS_VERSION) return;

  let isComplete = true;
  const attempt = (path: string, step: (path: string) => void): void => {
    try {
      step(path);
    } catch (error) {
      isComplete = false;
      log.write("error", "cannot repair the state directory", { path, error: errorMessage(error) });
    }
  };
  const caches = listOwnCaches(stateDir);
  for (const directory of listPrivateDirectories(stateDir)) attempt(directory, closeDirectory);
  // Only Linux shows which bundles are in use.
  if (process.platform === "linux") for (const cache of caches) attempt(cache, closeBundles);

  await removeOldDeviceNodes(join(stateDir, "build"), NO_DEVICES);
  for (const cache of caches) await removeOldDeviceNodes(cache, join(CONFIGS, NO_DEVICES));
  if (isComplete) attempt(file, () => replaceFile(file, `${REPAIRS_VERSION}\n`)); // P1
}

/** Root has one for the containers outside a cluster, and one for its node. */
function listOwnCaches(stateDir: string): readonly string[] {
  const ids = [standaloneNodeId(stateDir), readNodeConfigFile(stateDir)?.nodeId];
  return [...new Set(ids.flatMap((id) => (id ? resolveBundleDirectory(stateDir, id) : [])))];
}

/** For root, these include the caches of nodes that no longer run, which nothing else would fix. */
function listPrivateDirectories(stateDir: string): readonly string[] {
  const own = resolveBundleDirectory(stateDir, standaloneNodeId(stateDir));
  const parent = dirname(own);
  const isShared = parent !== stateDir && fs.existsSync(parent);
  const caches = isShared ? fs.readdirSync(parent).map((name) => join(parent, name)) : [own];
  return [
    ...PRIVATE_STATE_DIRECTORIES.map((name) => join(stateDir, name)),
    ...caches.flatMap((cache) => PRIVATE_CACHE_DIRECTORIES.map((name) => join(cache, name))),
  ];
}

/** Its files have the owners and modes of their image, such as those of setuid programs. */
function closeDirectory(directory: string): void {
  try {
    fs.chmodSync(directory, 0o700);
  } catch (error) {
    if (!["ENOENT", "ENOTDIR"].includes(Reflect.get(Object(error), "code"))) throw error;
  }
}

/**
 * Moves the bundles that all users can read into the closed directory, where the cache finds them
 * without a manager. Mounts survive the move, and a link keeps their sources valid for the worker.
 */
function closeBundles(cache: string): void {
  const open = (fs.existsSync(cache) ? fs.readdirSync(cache) : []).filter(
    (name) => OLD_BUNDLE_NAME.test(name) && isOpenDirectory(join(cache, name)),
  );
  if (open.length === 0) return;

  const pids = fs.readdirSync("/proc").filter(Number);
  const inUse = pids.map((pid) => readOrEmpty(() => fs.readlinkSync(`/proc/${pid}/cwd`)));
  fs.mkdirSync(join(cache, MOUNTED_BUNDLES), { recursive: true, mode: 0o700 });
  // P2. A task's wrapper works in its bundle, or in a copy whose name starts like the bundle's.
  const unused = open.filter((name) => {
    const real = fs.realpathSync(join(cache, name));
    return !inUse.some((directory) => directory.startsWith(real));
  });
  for (const name of unused) {
    const path = join(cache, name);
    const wanted = join(cache, MOUNTED_BUNDLES, name);
    const moved = fs.existsSync(wanted) ? `${wanted}.${randomUUID()}` : wanted;
    // Only root may move a read-only directory.
    fs.chmodSync(path, 0o755);
    fs.renameSync(path, moved);
    fs.symlinkSync(moved, path);
  }
  if (unused.length < open.length) {
    throw new Error("all users can read a bundle that an old task runs from; reboot this machine");
  }
}

function isOpenDirectory(path: string): boolean {
  const stats = fs.lstatSync(path);
  return stats.isDirectory() && (stats.mode & fs.constants.S_IXOTH) !== 0;
}

/** Releases up to 0.16.0 wrote `marker` when they had done this. */
async function removeOldDeviceNodes(cache: string, marker: string): Promise<void> {
  if (!fs.existsSync(join(cache, marker))) await removeDeviceNodes(join(cache, LAYERS));
}

function readOrEmpty(read: () => string): string {
  try {
    return read();
  } catch {
    return "";
  }
}
