/**
 * Remembers the mount points that have held data, each as a file in the state directory's
 * `disks`. Only the path counts: devices change their numbers, and a restored disk its UUID. An
 * operator deletes the file to accept that the data has moved.
 *
 * Invariant M1: nothing uses a path at or below such a mount point while nothing is mounted there.
 */
import { createHash } from "node:crypto";
import fs from "node:fs";
import { basename, dirname, join } from "node:path";
import { DISK_CHECK, type MachineFault } from "@skein/common/model/machine-fault";
import { readMounts } from "@skein/common/mount-table";
import { SHORT_TEXT_MAX } from "@skein/common/schema";
import { replaceFile, syncDirectory } from "@skein/common/system/fs/replace-file";
import { readProcOrEmpty } from "@skein/common/system/process/proc-file";
import { containsPath } from "../mounts/mount-plan.ts";

/** A scan of a thousand volumes reads the mount table again only after this long. */
const MOUNT_TABLE_MS = 100;

export class DataDisks {
  readonly #directory: string;
  /** The mount points that something has needed in vain. */
  readonly #awaited = new Set<string>();
  #table: { readonly points: ReadonlySet<string>; readonly at: number } | undefined;

  constructor(stateDir: string) {
    this.#directory = join(stateDir, "disks");
  }

  /**
   * M1. Returns the reason to wait. Otherwise it remembers the mount point that holds the path, and
   * throws if it cannot. The path must have no symbolic links.
   */
  check(path: string): string | undefined {
    const parents = listParents(path);
    const missing = parents.find((point) => this.#isMissing(point));
    if (missing !== undefined) {
      this.#awaited.add(missing);
      const record = this.#locate(missing);
      return `waiting for the disk at ${missing}; if its data has moved, run: rm ${record}`;
    }
    const holder = parents.find((point) => this.isMounted(point));
    if (holder !== undefined && !fs.existsSync(this.#locate(holder))) this.#remember(holder);
    return undefined;
  }

  /** Like `check`, for any path. It does not block on a file server that has stopped. */
  async resolveAndCheck(path: string): Promise<string | undefined> {
    const real = await resolveLinks(path);
    // Resolving the path may have triggered an automount.
    this.#table = undefined;
    return this.check(real);
  }

  /** For a path that is deleted for good. */
  forget(point: string): void {
    fs.rmSync(this.#locate(point), { force: true });
  }

  faults(): readonly MachineFault[] {
    for (const point of this.#awaited) if (!this.#isMissing(point)) this.#awaited.delete(point);
    return [...this.#awaited].map((point) => ({
      check: DISK_CHECK,
      problem: `tasks wait for their data, because nothing is mounted at ${point}`.slice(
        0,
        SHORT_TEXT_MAX,
      ),
      remedy: `Mount the disk. If the data has moved, run on that node: rm ${this.#locate(point)}`,
    }));
  }

  /** The records share a disk with the state directory, so that disk needs none. */
  #remember(point: string): void {
    const stateDir = fs.realpathSync(dirname(this.#directory));
    if (point === "/" || containsPath(point, stateDir)) return;
    fs.mkdirSync(this.#directory, { recursive: true, mode: 0o700 });
    replaceFile(this.#locate(point), `${point}\n`);
    syncDirectory(stateDir);
  }

  #isMissing(point: string): boolean {
    return !this.isMounted(point) && fs.existsSync(this.#locate(point));
  }

  isMounted(point: string): boolean {
    const at = performance.now();
    if (this.#table === undefined || at - this.#table.at > MOUNT_TABLE_MS) {
      const mounts = readMounts(readProcOrEmpty("/proc/self/mountinfo", "utf8"));
      this.#table = { points: new Set(mounts.map(({ target }) => target)), at };
    }
    return this.#table.points.has(point);
  }

  /** A digest, because a path may be too long for a name, and must be quoted in a command. */
  #locate(point: string): string {
    return join(this.#directory, createHash("sha256").update(point).digest("hex").slice(0, 16));
  }
}

/** The path itself comes first, and the root last. */
function listParents(path: string): readonly string[] {
  return dirname(path) === path ? [path] : [path, ...listParents(dirname(path))];
}

/** Also resolves a path that does not exist, as one on a disk that is not mounted. */
async function resolveLinks(path: string): Promise<string> {
  return fs.promises
    .realpath(path)
    .catch(async () => join(await resolveLinks(dirname(path)), basename(path)));
}
