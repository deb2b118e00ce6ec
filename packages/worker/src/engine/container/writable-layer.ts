/** The files that a container wrote outside its mounts. `directory` is that of its task. */
import { existsSync, promises as fs, readdirSync } from "node:fs";
import { join } from "node:path";
import { removeTree } from "@skein/common/system/fs/remove-tree";
import { CONTAINER_DIRECTORY } from "../task-files.ts";

/** `docker cp` mounts an ended container's layer in a directory with this prefix. */
export const COPY_SCRATCH_PREFIX = "copy-";
/** An empty file. It tells a deleted layer from that of a container that never started. */
const DELETED = "layer-deleted";

export function locateWritableLayer(directory: string): string {
  return join(directory, CONTAINER_DIRECTORY, "upper");
}

/** False while `docker cp` reads it: somebody may be saving its files. */
export function hasIdleLayer(directory: string): boolean {
  if (!existsSync(locateWritableLayer(directory))) return false;
  const names = readdirSync(join(directory, CONTAINER_DIRECTORY));
  return !names.some((name) => name.startsWith(COPY_SCRATCH_PREFIX));
}

export function isLayerDeleted(directory: string): boolean {
  return existsSync(join(directory, CONTAINER_DIRECTORY, DELETED));
}

/** The task's output and volumes stay. `notices` are further empty files to leave behind. */
export async function deleteWritableLayer(directory: string, ...notices: string[]): Promise<void> {
  const marks = [join(directory, CONTAINER_DIRECTORY, DELETED), ...notices];
  const mark = (): Promise<unknown> => Promise.allSettled(marks.map((at) => fs.writeFile(at, "")));

  // The first attempt survives a crash. On a disk without a free inode, only the second works.
  await mark();
  await removeTree(locateWritableLayer(directory));
  await mark();
}
