/** Opens the files of a container with an image, whether it runs, has ended or never started. */

import { spawn } from "node:child_process";
import { once } from "node:events";
import { closeSync, promises as fs, openSync } from "node:fs";
import { join, relative } from "node:path";
import { text } from "node:stream/consumers";
import { setTimeout as sleep } from "node:timers/promises";
import { containerState } from "@skein/common/api/container";
import { listVolumeRestrictions } from "@skein/common/model/volume-options";
import { ok } from "@skein/common/result";
import { decodeJson } from "@skein/common/schema";
import { removeTree } from "@skein/common/system/fs/remove-tree";
import { findHostTool } from "@skein/common/system/process/host-tool";
import { buildUnshareCommand } from "@skein/common/system/process/id-map";
import { CONTAINER_PID_FILE, ociMountsSchema } from "../../engine/container/container.ts";
import {
  ContainerFiles,
  type FileMount,
  OPEN_DIRECTORY_FLAGS,
} from "../../engine/container/container-files.ts";
import { COPY_SCRATCH_PREFIX } from "../../engine/container/writable-layer.ts";
import { containsPath } from "../../engine/mounts/mount-plan.ts";
import { CONTAINER_DIRECTORY } from "../../engine/task-files.ts";
import { OVERLAY_MOUNT, orderOverlayLayers } from "../../images/lower-layers.ts";
import { getMountOrigin } from "../../images/staged-mounts.ts";
import { HOST_TOOL_TIMEOUT_MS } from "../../limits.ts";
import type { ContainerDeps, LocalContainer } from "../deps.ts";

/** Mounts the layers and waits for stdin to close. An open descriptor then keeps the mount. */
const MOUNT = `mkdir -p -m 755 ../upper work rootfs &&
how=userxattr,nodev,lowerdir=$1,upperdir=../upper,workdir=work &&
${OVERLAY_MOUNT} -o "$how" overlay rootfs &&
echo mounted && read -r _`;

export async function withContainerFiles<T>(
  deps: ContainerDeps,
  container: LocalContainer,
  digest: string,
  use: (files: ContainerFiles) => Promise<T>,
): Promise<T> {
  const directory = join(deps.engine.directory(container.taskId), CONTAINER_DIRECTORY);
  let root = await openRunningRoot(deps, container, directory);
  let scratch: string | undefined;
  const user = `copy-${process.hrtime.bigint()}`;
  const releaseImage = deps.images.hold(() => [digest]);
  try {
    if (root === undefined) {
      await fs.mkdir(directory, { recursive: true });
      scratch = await fs.mkdtemp(join(directory, COPY_SCRATCH_PREFIX));
      root = await mountLayers(scratch, orderOverlayLayers(await deps.images.unpack(digest)));
    }
    const readOnly = container.spec.process.readOnly === true;
    const mounts = await listMounts(deps, container, { directory, user });
    return await use(new ContainerFiles({ source: `/proc/self/fd/${root}/.`, readOnly }, mounts));
  } finally {
    releaseImage();
    if (root !== undefined) closeSync(root);
    if (scratch !== undefined) await removeTree(scratch);
    await deps.volumes.release(user);
  }
}

/** Opens a running container's root, waiting for its mount. Undefined if it is not running. */
async function openRunningRoot(
  { worker }: ContainerDeps,
  { taskId }: LocalContainer,
  directory: string,
): Promise<number | undefined> {
  const isRunning = (): boolean => {
    const status = worker.task(taskId)?.status();
    return status !== undefined && containerState(status) === "running";
  };
  const until = performance.now() + HOST_TOOL_TIMEOUT_MS;
  while (isRunning()) {
    try {
      const pid = Number(await fs.readFile(join(directory, CONTAINER_PID_FILE), "utf8"));
      return openSync(
        `/proc/${pid}/root${await fs.realpath(directory)}/rootfs`,
        OPEN_DIRECTORY_FLAGS,
      );
    } catch (error) {
      if (performance.now() > until) throw error;
      await sleep(10);
    }
  }
  return undefined;
}

async function mountLayers(scratch: string, layers: readonly string[]): Promise<number> {
  for (const [at, layer] of layers.entries()) await fs.symlink(layer, join(scratch, String(at)));
  const lower = [...layers.keys()].join(":");
  const args = ["--mount", "--", "/bin/sh", "-c", MOUNT, "sh", lower];
  const holder = spawn(...buildUnshareCommand(findHostTool("unshare"), args), { cwd: scratch });
  try {
    await once(holder, "spawn");
    const output = await Promise.race([text(holder.stderr), once(holder.stdout, "data")]);
    if (typeof output === "string")
      throw new Error(`its layers cannot be mounted: ${output.trim()}`);
    return openSync(`/proc/${holder.pid}/cwd/rootfs`, OPEN_DIRECTORY_FLAGS);
  } finally {
    holder.stdin.destroy();
  }
}

/** The volumes and bind mounts in the spec, overridden by those of the container's last run. */
async function listMounts(
  { volumes }: ContainerDeps,
  { spec }: LocalContainer,
  { directory, user }: { readonly directory: string; readonly user: string },
): Promise<readonly FileMount[]> {
  const written = await fs.readFile(join(directory, "config.json"), "utf8").catch(() => "");
  const found = new Map<string, FileMount>();
  const add = async (target: string, path: string, readOnly: boolean, below = "") => {
    const source = path.startsWith("/") ? await fs.realpath(path).catch(() => "") : "";
    if (source === "") return;
    const real = await fs.realpath(join(source, below)).catch(() => join(source, below));
    if (!containsPath(source, real)) throw new Error(`subpath ${below} leads out of its volume`);
    found.set(target, { target, source, subpath: relative(source, real), readOnly });
  };
  for (const { kind, source, target, readOnly = false, subpath } of spec.process.mounts ?? []) {
    const volume = kind === "volume" ? await volumes.find(source) : undefined;
    const path = volume === undefined ? ok(source) : await volumes.acquire(volume, user);
    if (!path.ok) throw new Error(path.error);
    const isLocked = listVolumeRestrictions(volume?.options ?? {}).includes("ro");
    await add(target, path.value, readOnly || isLocked, subpath);
  }
  for (const { destination, source, options } of decodeJson(ociMountsSchema, written)?.mounts ??
    []) {
    if (/^\/(proc|sys|dev)(\/|$)/.test(destination)) continue;
    // A subpath has no origin, and so keeps its entry from the spec.
    const path = getMountOrigin(directory, source);
    await add(destination, path, options.includes("ro") || options.includes("rro"));
  }
  return [...found.values()];
}
