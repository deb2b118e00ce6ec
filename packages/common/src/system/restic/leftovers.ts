/** Removes what a crash left of restic's sessions. In 0.9.0, they held keys and passwords. */
import { existsSync, lstatSync, readdirSync } from "node:fs";
import { join } from "node:path";
import type { Log } from "../../io/log.ts";
import { removeTree } from "../fs/remove-tree.ts";
import { readProcessStartTime } from "../process/process-stat.ts";

/** Call it while no session uses `scratch`. One that begins after the call is not touched. */
export async function removeResticSessions(scratch: string, log?: Log): Promise<void> {
  try {
    const names = existsSync(scratch) ? readdirSync(scratch) : [];
    await Promise.all(names.map((name) => removeTree(join(scratch, name))));
  } catch (error) {
    log?.write("error", "cannot remove restic's files", { error: String(error) });
  }
}

/** Removes this user's sessions whose process has ended. Others may use `scratch` meanwhile. */
export async function removeAbandonedSessions(scratch: string): Promise<void> {
  for (const name of existsSync(scratch) ? readdirSync(scratch) : []) {
    const pid = /^skein-restic-(\d+)-/.exec(name)?.[1];
    if (pid === undefined || readProcessStartTime(Number(pid)) !== undefined) continue;
    const path = join(scratch, name);
    if (lstatSync(path).uid === process.getuid?.()) await removeTree(path);
  }
}
