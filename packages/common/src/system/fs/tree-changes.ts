/** Finds out whether anything in a tree has changed since some time. Every change sets a ctime. */
import { promises as fs } from "node:fs";
import { text } from "node:stream/consumers";
import { readMounts } from "../../mount-table.ts";
import { startBackground, waitForSuccess } from "../process/background.ts";
import { wrapInUserNamespace } from "../process/id-map.ts";

/**
 * The `statfs` types of ext4, XFS and Btrfs. They use this machine's clock, and set the ctime at
 * the first store through a new memory mapping. tmpfs and file servers do not.
 */
export const EXACT_CTIME_TYPES: ReadonlySet<number> = new Set([0xef53, 0x58465342, 0x9123683e]);

const SECOND_NS = 1_000_000_000n;

/**
 * `sinceNs` is the ctime of some file, since the kernel's timestamps lag behind the wall clock. A
 * change at that very time counts. Throws if it cannot tell. Only links in `path` are followed.
 */
export async function hasTreeChanged(
  path: string,
  sinceNs: bigint,
  signal: AbortSignal,
): Promise<boolean> {
  const root = await fs.realpath(path);
  const stats = await fs.stat(root);
  if (!stats.isFile() && !stats.isDirectory()) return false;

  const stepNs = await findTimestampStep(root);
  const fromNs = sinceNs - (sinceNs % stepNs);
  // A link that was replaced leads to other files than those that were mounted.
  if ((await fs.lstat(path, { bigint: true })).ctimeNs >= fromNs) return true;

  const beforeNs = fromNs - 1n;
  const time = `@${beforeNs / SECOND_NS}.${String(beforeNs % SECOND_NS).padStart(9, "0")}`;
  const command = wrapInUserNamespace("find", [root, "-newerct", time, "-print", "-quit"]);
  signal.throwIfAborted();
  const child = startBackground(command, { isUrgent: true, signal, killSignal: "SIGKILL" });
  const [found] = await Promise.all([text(child.stdout), waitForSuccess(child)]);
  return found !== "";
}

/** The coarsest of the file systems at and below `root`. With small inodes, ext4 counts seconds. */
async function findTimestampStep(root: string): Promise<bigint> {
  const below = readMounts(await fs.readFile("/proc/self/mountinfo", "utf8"))
    .map(({ target }) => target)
    .filter((target) => root === "/" || target.startsWith(`${root}/`));

  let stepNs = 1n;
  for (const path of [root, ...below]) {
    const { type } = await fs.statfs(path);
    if (!EXACT_CTIME_TYPES.has(type)) throw new Error(`the timestamps of ${path} may miss a write`);
    if ((await fs.stat(path, { bigint: true })).ctimeNs % SECOND_NS === 0n) stepNs = SECOND_NS;
  }
  return stepNs;
}
