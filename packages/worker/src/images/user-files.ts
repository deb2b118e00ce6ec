/** Reads an image's /etc/passwd and /etc/group from its layers. No symlink leads out of them. */
import { promises as fs, type Stats } from "node:fs";
import { join } from "node:path";
import { PASSWD_FILE_BYTES_MAX, type PasswdFiles } from "../engine/container/passwd.ts";
import { resolveMountTargets } from "./mount-targets.ts";
import { isAnyDirectoryOpaque } from "./unpack-layer.ts";

/** `layers`: the highest first. */
export async function readPasswdFiles(layers: readonly string[]): Promise<PasswdFiles> {
  const read = async (path: string): Promise<string> =>
    readIn(layers, (await resolveMountTargets(layers, [path])).get(path) ?? path);
  const [passwd, group] = await Promise.all([read("/etc/passwd"), read("/etc/group")]);
  return { passwd, group };
}

async function readIn(layers: readonly string[], path: string): Promise<string> {
  const passed: string[] = [];
  for (const layer of layers) {
    const { directories, entry, isWhole } = await walk(layer, path);
    if (entry === undefined) {
      passed.push(...directories);
      continue;
    }
    const isReadable = isWhole && entry.isFile() && entry.size <= PASSWD_FILE_BYTES_MAX;
    // An opaque directory of a higher layer hides the file.
    if (!isReadable || (await isAnyDirectoryOpaque(passed))) return "";
    return fs.readFile(join(layer, path), "utf8");
  }
  return "";
}

/** Goes down the path in one layer, as far as it consists of directories. */
async function walk(layer: string, path: string) {
  const names = path.split("/").filter((name) => name !== "");
  const directories: string[] = [];
  let entry: Stats | undefined;
  for (const [at, name] of names.entries()) {
    const next = join(directories.at(-1) ?? layer, name);
    entry = await fs.lstat(next).catch(() => undefined);
    if (entry?.isDirectory() !== true)
      return { directories, entry, isWhole: at === names.length - 1 };
    directories.push(next);
  }
  return { directories, entry, isWhole: true };
}
