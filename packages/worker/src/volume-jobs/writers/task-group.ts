/** Makes sure that one cgroup with a freezer has all processes of a task. */
import { existsSync, mkdirSync, readlinkSync } from "node:fs";
import { writeFile } from "node:fs/promises";
import { basename, join } from "node:path";
import { readProcLink, readProcText } from "@skein/common/system/process/proc-file";
import { listPids } from "@skein/common/system/process/process-stat";
import { type FreezerGroup, listFreezerGroups } from "../../engine/limits/freezer.ts";
import type { ProcessTrees, TaskProcessTree } from "../../engine/process/process-tree.ts";
import { describeSystemError } from "../../engine/process/resolve.ts";

/** Rounds of moving processes into the group: they may fork meanwhile. */
const GATHER_ROUNDS_MAX = 10;

/** `folder` is the engine's. A task of an earlier agent may be elsewhere, under its limits. */
export function openTaskGroup(tree: TaskProcessTree, folder: FreezerGroup): FreezerGroup {
  const own = listFreezerGroups(tree.taskId, tree.identity.pid).at(-1);
  if (own !== undefined) return own;
  const directory = join(folder.directory, tree.taskId);
  mkdirSync(directory, { recursive: true });
  return { version: folder.version, directory };
}

/**
 * Moves in the processes that are outside: a plain process's execs, and with version 1 the whole
 * task, at its first pause. Throws unless a scan finds none. Children inherit the group, so that
 * stays true for as long as no exec starts.
 */
export async function gatherTaskProcesses(
  trees: ProcessTrees,
  tree: TaskProcessTree,
  group: FreezerGroup,
): Promise<void> {
  let cause = "it keeps leaving";
  for (let round = 1; ; round += 1) {
    const members = (await trees.members(tree)).map(({ pid }) => pid);
    const isPlain = tree.container === undefined && trees.isAlive(tree);
    const all = new Set([...members, ...(isPlain ? listMountSharers(tree.identity.pid) : [])]);
    const outside = [...all].filter((pid) => isOutside(pid, group));
    if (outside.length === 0) return;
    if (round === GATHER_ROUNDS_MAX)
      throw new Error(`process ${outside[0]} cannot be moved into ${group.directory}: ${cause}`);
    for (const pid of outside) {
      try {
        await writeFile(join(group.directory, "cgroup.procs"), String(pid));
        trees.noteMove(pid);
      } catch (error) {
        cause = describeSystemError(error);
      }
    }
  }
}

/** Finds an exec that has overwritten its environment, and so has no mark of the task. */
function listMountSharers(wrapper: number): readonly number[] {
  const namespace = readProcLink(`/proc/${wrapper}/ns/mnt`);
  if (namespace === "" || namespace === readlinkSync("/proc/self/ns/mnt")) return [];
  return listPids().filter((pid) => readProcLink(`/proc/${pid}/ns/mnt`) === namespace);
}

function isOutside(pid: number, { version, directory }: FreezerGroup): boolean {
  const line = version === 2 ? /^0::(.*)/m : /^\d+:[^:]*\bfreezer\b[^:]*:(.*)/m;
  try {
    const [, path = ""] = line.exec(readProcText(`/proc/${pid}/cgroup`)) ?? [];
    return !path.split("/").includes(basename(directory));
  } catch {
    return existsSync(`/proc/${pid}`);
  }
}
