/**
 * Mounts the file systems of volumes with options. As in Docker, the users of a volume on one node
 * share one mount, which lasts until the last of them ends.
 *
 *   /run/skein-volumes/<store>-<volume>/data           the mount point
 *   /run/skein-volumes/<store>-<volume>/users/<user>   one empty file for each user
 *
 * Invariants:
 *   U1. Nothing is mounted below the state directory, and nothing here is removed recursively. So
 *       removing a volume, a node or a cluster cannot reach the mounted files.
 *   U2. The options reach mount(8) in a file of root, never as an argument, and no helper runs.
 */
import { execFile } from "node:child_process";
import { createHash } from "node:crypto";
import { lookup } from "node:dns/promises";
import { existsSync, promises as fs, readdirSync } from "node:fs";
import { join } from "node:path";
import { errorMessage } from "@skein/common/error-message";
import {
  buildVolumeFstab,
  findVolumeServer,
  maskMountPasswords,
  type VolumeOptions,
} from "@skein/common/model/volume-options";
import { fail, ok, type Result } from "@skein/common/result";
import { findHostTool } from "@skein/common/system/process/host-tool";

const ROOT = "/run/skein-volumes";
/** Timeout of mount and umount: a file server that does not respond must not block a task. */
const MOUNT_MS_MAX = 30_000;

/** Returns why this node may not mount a file system, or undefined if it may. */
export function checkVolumeMountSupport(): string | undefined {
  if (process.platform === "linux" && process.getuid?.() === 0) return undefined;
  return "only a node that runs as root on Linux may mount a file system; use o=bind instead";
}

function hash(text: string): string {
  return createHash("sha256").update(text).digest("hex").slice(0, 24);
}

export class VolumeMounts {
  readonly #prefix: string;
  /** The directories of the volumes that each user holds. */
  readonly #held = new Map<string, Set<string>>();
  /** The last operation on each directory, while one is in progress. */
  readonly #queues = new Map<string, Promise<unknown>>();

  /** `store` tells the nodes of one machine apart. Finds the users of a previous worker. */
  constructor(store: string) {
    this.#prefix = `${hash(store)}-`;
    for (const name of listDirectory(ROOT).filter((entry) => entry.startsWith(this.#prefix))) {
      const directory = join(ROOT, name);
      for (const user of listDirectory(join(directory, "users"))) this.#hold(user, directory);
    }
  }

  /** Returns the mount point. `key` names the volume. */
  async acquire(
    key: string,
    options: VolumeOptions,
    user: string,
  ): Promise<Result<string, string>> {
    const unsupported = checkVolumeMountSupport();
    if (unsupported !== undefined) return fail(unsupported);
    const directory = join(ROOT, this.#prefix + hash(key));
    const data = join(directory, "data");
    this.#hold(user, directory);
    return this.#enqueue(directory, async () => {
      for (const path of [data, join(directory, "users")]) {
        await fs.mkdir(path, { recursive: true, mode: 0o700 });
      }
      await fs.writeFile(join(directory, "users", user), "");
      const error = (await isMounted(data)) ? undefined : await mount(directory, options);
      return error === undefined ? ok(data) : fail(maskMountPasswords(error));
    });
  }

  /** Unmounts the volumes that only `user` held. Also call it after `acquire` has failed. */
  async release(user: string): Promise<void> {
    const directories = [...(this.#held.get(user) ?? [])];
    this.#held.delete(user);
    await Promise.all(directories.map((path) => this.#enqueue(path, () => leave(path, user))));
  }

  #hold(user: string, directory: string): void {
    this.#held.set(user, (this.#held.get(user) ?? new Set<string>()).add(directory));
  }

  #enqueue<T>(directory: string, work: () => Promise<T>): Promise<T> {
    const result = (this.#queues.get(directory) ?? Promise.resolve()).then(work);
    const forget = (): void => {
      if (this.#queues.get(directory) === settled) this.#queues.delete(directory);
    };
    const settled: Promise<void> = result.then(forget, forget);
    this.#queues.set(directory, settled);
    return result;
  }
}

function listDirectory(path: string): readonly string[] {
  try {
    return readdirSync(path);
  } catch {
    return []; // It is missing, or root's.
  }
}

/** Does not touch the mount point, which would hang with its file server. */
async function isMounted(path: string): Promise<boolean> {
  return (await fs.readFile("/proc/self/mountinfo", "utf8")).includes(` ${path} `);
}

/** Returns the reason for a failure. */
async function mount(directory: string, options: VolumeOptions): Promise<string | undefined> {
  const data = join(directory, "data");
  const server = findVolumeServer(options);
  const found =
    server === undefined
      ? undefined
      : await lookup(server, { verbatim: false }).catch((error: unknown) => errorMessage(error));
  if (typeof found === "string") return `cannot resolve the address of ${server}: ${found}`;
  const table = join(directory, "fstab");
  await fs.writeFile(table, buildVolumeFstab(options, data, found?.address), { mode: 0o600 });
  const error = await run("mount", ["-n", "-i", "--fstab", table, "--target", data]);
  await fs.rm(table);
  if (await isMounted(data)) return undefined;
  const { type = "", device = "" } = options;
  const known = (await fs.readFile("/proc/filesystems", "utf8")).includes(`\t${type}\n`);
  if (!known) return `the node's kernel has no file system ${type}`;
  // With `nofail`, mount succeeds although the device is missing.
  return `${device}: ${error?.replace(`mount: ${data}: `, "") ?? "no such device"}`;
}

async function leave(directory: string, user: string): Promise<void> {
  const data = join(directory, "data");
  const users = join(directory, "users");
  await fs.rm(join(users, user), { force: true });
  if (!existsSync(users) || listDirectory(users).length > 0) return;
  // Lazy, and without a look at the path, because the file server may be gone.
  const error = (await isMounted(data)) ? await run("umount", ["-nilc", data]) : undefined;
  if (error !== undefined) throw new Error(error);
  await fs.rm(join(directory, "fstab"), { force: true });
  for (const path of [data, users, directory]) await fs.rmdir(path);
}

/** Returns the first line of the error, if the tool fails. */
function run(tool: string, args: readonly string[]): Promise<string | undefined> {
  const limits = { timeout: MOUNT_MS_MAX, killSignal: "SIGKILL", env: {} } as const;
  return new Promise((done) => {
    execFile(findHostTool(tool) || tool, args, limits, (error, _out, stderr) => {
      if (error?.killed === true) done(`${tool} timed out after ${MOUNT_MS_MAX} ms`);
      else done(error === null ? undefined : stderr.trim().split("\n")[0] || error.message);
    });
  });
}
