/**
 * The disk of a server: a plain directory, or a file system that a power cut can damage.
 *
 * In a directory, a power cut keeps every write. The file system is ext4 on a loop device, and
 * loses the writes that were not synced: the cut shuts it down without flushing its journal
 * (`FS_IOC_SHUTDOWN`). First it checks that the open directory is the root of the disk's own
 * device. The disk is mounted only in private namespaces, so the kernel frees the device when the
 * test's processes have ended.
 */
import { type ChildProcess, execFile, spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import {
  closeSync,
  existsSync,
  fstatSync,
  mkdirSync,
  mkdtempSync,
  openSync,
  readdirSync,
  readFileSync,
  realpathSync,
  rmSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { basename, join } from "node:path";
import { promisify } from "node:util";
import { must } from "@skein/common/assert";
import { until } from "./wait.ts";

const exec = promisify(execFile);
const DEADLINE_MS = 120_000;
/** The image is sparse. It is this large so that no node finds its disk nearly full. */
const IMAGE_SIZE = "16G";
const ROOT_INODE = 2n;
const LOOP_MAJOR = 7n;
/** In the `stat` file of a block device. */
const FLUSHES_FIELD = 15;
/**
 * Nothing reaches the disk unasked: the journal has no timer to speak of, and ext4 does not rescue
 * a program that renames a file before it has synced it.
 */
const MOUNT_OPTIONS = "loop,commit=3600,noauto_da_alloc,noinit_itable";
/** It ends when its input closes, so also when the test is killed. */
const HOLD_MOUNT = `mount -t ext4 -o "$2" "$0" "$1"; cd "$1"; echo mounted; read -r _`;
/** FS_IOC_SHUTDOWN with FS_SHUTDOWN_FLAGS_NOLOGFLUSH, on the standard input. */
const SHUT_DOWN = 'my $flags = pack("L", 2); ioctl(STDIN, 0x8004587d, $flags) or die "$!\\n"';

export interface ServerDisk {
  /** Unique on this machine. */
  readonly name: string;
  /** Where the test finds the disk's files. It may change at `remount`. */
  readonly path: string;
  /**
   * The command prefix that runs a program with the disk as its working directory. It may enter a
   * mount namespace, so it comes before the server's own `unshare --mount`.
   */
  readonly enter: readonly string[];
  /** Drops what was not synced, if this disk can. Call it before the server's processes end. */
  cut(): void;
  /** Call it after the server's processes have ended. Without a cut, it keeps every write. */
  remount(): Promise<void>;
  remove(): Promise<void>;
}

/** It shares the machine's page cache, so a cut loses nothing. */
export class DirectoryDisk implements ServerDisk {
  readonly path = createDirectory();
  readonly name = basename(this.path);
  readonly enter = ["env", `--chdir=${this.path}`];

  cut(): void {}

  async remount(): Promise<void> {}

  async remove(): Promise<void> {
    rmSync(this.path, { recursive: true, force: true, maxRetries: 10 });
  }
}

/**
 * An ext4 file system on its own loop device. It is mounted only in the namespace of one process,
 * and in those of the server. The kernel frees the mount and the device when these have ended.
 */
export class LoopDisk implements ServerDisk {
  readonly #directory = createDirectory();
  readonly #mountPoint = join(this.#directory, "mount");
  readonly image = join(this.#directory, "image");
  readonly name = basename(this.#directory);
  #holder: { readonly process: ChildProcess; readonly closed: Promise<unknown> } | undefined;

  #device = "";

  readonly #options: string;

  private constructor(options: string) {
    this.#options = options;
  }

  /**
   * A flush syncs the image on the machine's busy disk, which no cut touches. So a disk without
   * `flushes` loses the same writes and is faster, but `countFlushes` stands still. With 0
   * `inodes`, their number follows the size.
   */
  static async create({ flushes = true, size = IMAGE_SIZE, inodes = 0 } = {}): Promise<LoopDisk> {
    const disk = new LoopDisk(flushes ? MOUNT_OPTIONS : `${MOUNT_OPTIONS},nobarrier`);
    try {
      mkdirSync(disk.#mountPoint);
      const lazy = "lazy_itable_init=1,lazy_journal_init=1";
      await exec("mkfs.ext4", ["-q", "-E", lazy, "-N", String(inodes), disk.image, size]);
      await disk.#mount();
    } catch (error) {
      await disk.remove();
      throw error;
    }
    return disk;
  }

  get path(): string {
    return `/proc/${this.#holderPid}/cwd`;
  }

  get enter(): readonly string[] {
    // A server that outlived a killed test would keep the device.
    const endWithTest = ["setpriv", "--pdeathsig", "KILL"];
    return ["nsenter", `--target=${this.#holderPid}`, "--mount", "--wd", ...endWithTest];
  }

  get #holderPid(): number {
    const pid = this.#holder?.process.pid;
    if (pid === undefined) throw new Error(`${this.name} is not mounted`);
    return pid;
  }

  /** How often the file system has flushed the device's cache, as a sync does. */
  countFlushes(): number {
    const fields = readFileSync(join(this.#device, "stat"), "utf8").trim().split(/ +/);
    return Number(fields[FLUSHES_FIELD]);
  }

  /** From now on every write and every sync fails, until `remount`. */
  cut(): void {
    const descriptor = openSync(this.path, "r");
    try {
      // On any other file system, the ioctl would take down the machine that runs the test.
      checkIsRootOfImage(descriptor, this.image);
      const result = spawnSync("perl", ["-e", SHUT_DOWN], { stdio: [descriptor, "pipe", "pipe"] });
      if (result.status !== 0) {
        throw new Error(`cannot cut ${this.name}: ${result.error ?? result.stderr}`);
      }
    } finally {
      closeSync(descriptor);
    }
  }

  async remount(): Promise<void> {
    await this.#unmount();
    await this.#mount();
  }

  async remove(): Promise<void> {
    try {
      await this.#unmount();
    } finally {
      rmSync(this.#directory, { recursive: true, force: true });
    }
  }

  async #mount(): Promise<void> {
    const args = ["--mount", "sh", "-ec", HOLD_MOUNT, this.image, this.#mountPoint, this.#options];
    const child = spawn("unshare", args);
    const closed = once(child, "close");
    this.#holder = { process: child, closed };
    let errors = "";
    child.stderr.on("data", (chunk) => {
      errors += chunk;
    });
    const isMounted = await Promise.race([once(child.stdout, "data"), closed.then(() => false)]);
    if (isMounted) {
      this.#device = must(findLoopDevice(this.image), "the loop device");
      return;
    }
    this.#holder = undefined;
    throw new Error(`cannot mount ${this.image}: ${errors}`);
  }

  async #unmount(): Promise<void> {
    const holder = this.#holder;
    this.#holder = undefined;
    holder?.process.kill("SIGKILL");
    await holder?.closed;
    // While the device exists, `mount` would reuse it, and with it the file system that was cut.
    await until(DEADLINE_MS, `${this.image} has no loop device`, () => !hasLoopDevice(this.image));
  }
}

/** Throws unless `descriptor` is the root of a file system on a loop device of `image`. */
export function checkIsRootOfImage(descriptor: number, image: string): void {
  const stats = fstatSync(descriptor, { bigint: true });
  const major = (stats.dev >> 8n) & 0xfffn;
  const minor = (stats.dev & 0xffn) | ((stats.dev >> 12n) & 0xfff00n);
  if (major !== LOOP_MAJOR) throw new Error("the directory is not on a loop device");
  if (readBackingFile(`/sys/dev/block/${major}:${minor}`) !== image) {
    throw new Error(`the directory is not on the loop device of ${image}`);
  }
  if (!stats.isDirectory() || stats.ino !== ROOT_INODE) {
    throw new Error("the directory is not the root of its file system");
  }
}

export function hasLoopDevice(image: string): boolean {
  return findLoopDevice(image) !== undefined;
}

function findLoopDevice(image: string): string | undefined {
  const devices = readdirSync("/sys/block").map((name) => `/sys/block/${name}`);
  return devices.find((device) => readBackingFile(device) === image);
}

/** A container may have neither loop devices nor the right to mount them. */
export function canUseLoopDisks(): boolean {
  const works = (program: string, ...args: string[]) => spawnSync(program, args).status === 0;
  return existsSync("/dev/loop-control") && works("losetup", "--find") && works("mkfs.ext4", "-V");
}

function readBackingFile(device: string): string | undefined {
  try {
    return readFileSync(join(device, "loop", "backing_file"), "utf8").trimEnd();
  } catch {
    return undefined; // It is another kind of device, or a loop device without a file.
  }
}

function createDirectory(): string {
  return realpathSync(mkdtempSync(join(tmpdir(), "skein-server-")));
}
