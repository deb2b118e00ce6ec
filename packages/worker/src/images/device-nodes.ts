/**
 * Keeps device nodes out of a container's root file system. No device cgroup limits what a
 * container may open, and `crun` clears `nodev` when it binds the root. So a device node in any
 * layer would open that device of the machine.
 */
import { execFile } from "node:child_process";
import { existsSync, promises as fs } from "node:fs";
import { promisify } from "node:util";

/** Size of the list of whiteouts (deleted names) in one layer. */
export const WHITEOUT_LIST_BYTES_MAX = 64 * 1024 * 1024;

/** Deletes all device nodes below `directory`, except the whiteouts of overlayfs (device 0:0). */
export async function removeDeviceNodes(directory: string): Promise<void> {
  // Only root can create a device node.
  if (process.getuid?.() !== 0 || !existsSync(directory)) return;
  const types = ["(", "-type", "b", "-o", "-type", "c", ")"];
  const args = [`${directory}/`, "-ignore_readdir_race", ...types, "-print0"];
  // Names need not be UTF-8. Latin-1 preserves their bytes.
  const options = { encoding: "latin1", maxBuffer: WHITEOUT_LIST_BYTES_MAX } as const;
  const { stdout } = await promisify(execFile)("find", args, options);
  for (const name of stdout.split("\0").slice(0, -1)) {
    const path = Buffer.from(name, "latin1");
    if ((await fs.lstat(path)).rdev !== 0) await fs.unlink(path);
  }
}
