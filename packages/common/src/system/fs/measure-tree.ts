/** Measures what the deletion of a tree would free. */
import { lstatSync } from "node:fs";
import { text } from "node:stream/consumers";
import type { DiskAmount } from "../../disk-policy.ts";
import { startBackground, waitForSuccess } from "../process/background.ts";
import { wrapInUserNamespace } from "../process/id-map.ts";

/** Long enough for millions of files. */
const MEASURE_MS_MAX = 600_000;
/** BusyBox's `du` cannot count inodes. */
const SCRIPT = 'du -skx "$0" | cut -f1; find "$0" -xdev | wc -l';

/** `path` is absolute. It may be missing, or a file. */
export async function measureTree(path: string): Promise<DiskAmount> {
  const stats = lstatSync(path, { throwIfNoEntry: false });
  if (stats === undefined) return { bytes: 0, files: 0 };
  if (!stats.isDirectory()) return { bytes: stats.blocks * 512, files: 1 };

  const command = wrapInUserNamespace("/bin/sh", ["-c", SCRIPT, path]);
  const child = startBackground(command, { isUrgent: true, timeout: MEASURE_MS_MAX });
  const [output] = await Promise.all([text(child.stdout), waitForSuccess(child)]);
  const [, kibibytes = 0, files = 0] = /^(\d+)\s+(\d+)/.exec(output) ?? [];
  return { bytes: Number(kibibytes) * 1024, files: Number(files) };
}
