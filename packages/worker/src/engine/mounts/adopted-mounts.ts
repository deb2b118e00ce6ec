/** Adds `nodev` and `nosuid` to the mounts of a task that an earlier release started without. */
import { execFile } from "node:child_process";
import { existsSync, promises as fs } from "node:fs";
import { promisify } from "node:util";
import { findHostTool } from "@skein/common/system/process/host-tool";
import { HOST_TOOL_TIMEOUT_MS } from "../../limits.ts";
import { isContainerTask, readContainerPid } from "../container/container.ts";
import { findUnsafeMounts } from "./unsafe-mounts.ts";

/** `mount` is the node's own program, and with these options it runs no helper of the container. */
const OPTIONS = ["--no-mtab", "--internal-only", "--no-canonicalize"];

/** One task at a time: an agent may adopt hundreds at once, and each mount takes a process. */
let last: Promise<unknown> = Promise.resolve();

/** `directory` is the task's directory. Tries all mounts, then throws the first error. */
export function restrictAdoptedMounts(directory: string, wrapper: number): Promise<void> {
  const done = last
    .then(() => restrict(directory, wrapper))
    .catch((error: NodeJS.ErrnoException) => {
      if (error.code !== "ENOENT" || existsSync(`/proc/${wrapper}`)) throw error;
    });
  last = done.catch(() => undefined);
  return done;
}

async function restrict(directory: string, wrapper: number): Promise<void> {
  if (process.getuid?.() !== 0) return;
  const isInside = isContainerTask(directory);
  const pid = isInside ? readContainerPid(directory) : wrapper;
  if (pid === undefined) return;
  const read = (of: number | string) => fs.readFile(`/proc/${of}/mountinfo`, "utf8");
  const namespace = `/proc/${pid}/ns/mnt`;
  if ((await fs.readlink(namespace)) === (await fs.readlink("/proc/self/ns/mnt"))) return;
  const errors: unknown[] = [];
  for (const { target, options } of findUnsafeMounts(
    await read(pid),
    await read("self"),
    isInside,
  )) {
    const args = [...OPTIONS, "--namespace", namespace, "-o", `remount,bind,${options}`];
    const limits = { env: {}, timeout: HOST_TOOL_TIMEOUT_MS };
    await promisify(execFile)(findHostTool("mount"), [...args, "none", target], limits).catch(
      (error) => errors.push(error),
    );
  }
  if (errors.length > 0) throw errors[0];
}
