/** A disk that a test can fill. Needs root. */
import { spawnSync } from "node:child_process";
import { closeSync, openSync, writeSync } from "node:fs";

/** Mounts a tmpfs over the directory, keeping its files. Returns false if that fails. */
export function mountSmallDisk(directory: string, megabytes = 40): boolean {
  const script = `cp -a "$0" "$0.copy"
    mount -t tmpfs -o size=${megabytes}m none "$0" || { rm -r "$0.copy"; exit 1; }
    cp -a "$0.copy/." "$0/"; rm -r "$0.copy"`;
  return spawnSync("sh", ["-c", script, directory]).status === 0;
}

/** Appends to the file until the disk is full. */
export function fill(path: string): void {
  const file = openSync(path, "a");
  for (let size = 1024 * 1024; size >= 512; ) {
    try {
      writeSync(file, Buffer.alloc(size));
    } catch {
      size /= 2;
    }
  }
  closeSync(file);
}
