/** Tests whether a file system reports each write in the file's ctime, as a capture assumes. */
import { spawn } from "node:child_process";
import * as fs from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { errorMessage } from "@skein/common/error-message";
import { EXACT_CTIME_TYPES } from "@skein/common/system/fs/tree-changes";
import { withHandle } from "./handles.ts";

/** The longest wait for the next timestamp. Some file systems count in seconds. */
const TICK_MS_MAX = 2500;

/** The numbers of `mmap` and `read`. */
const SYSTEM_CALLS: Readonly<Record<string, readonly string[]>> = {
  x64: ["9", "0"],
  arm64: ["222", "63"],
};
/** Node.js cannot map a file. This stores each byte of its input through a shared mapping. */
const MAPPER = `my ($map, $read, $path) = @ARGV;
open(my $file, "+<", $path) or exit 1;
my $at = syscall(0 + $map, 0, 4096, 3, 1, fileno($file), 0);
syswrite(STDOUT, ".") while syscall(0 + $read, 0, $at, 1) == 1;`;

/** The ctime that a change gets now. It has the file system's own clock and precision. */
export function readFileSystemTime(directory: string): number {
  return withHandle(fs.openSync(join(directory, "clock"), "w", 0o600), (fd) => {
    fs.fchmodSync(fd, 0o600);
    return fs.fstatSync(fd).ctimeMs;
  });
}

/** Returns why ctimes in this directory's file system cannot be trusted, if so. */
export async function findTimestampFault(directory: string): Promise<string | undefined> {
  const path = join(directory, "probe");
  let fd: number | undefined;
  try {
    fs.writeFileSync(path, Buffer.alloc(4096, 1), { mode: 0o600 });
    fd = fs.openSync(path, "r");
    const write = async (): Promise<void> => fs.writeFileSync(path, "x", { flag: "r+" });
    if (!(await changesTime(directory, fd, write))) return "its timestamps do not show each write";
    // Perl may be missing.
    const passes =
      (await testMapping(directory, path, fd)) ??
      EXACT_CTIME_TYPES.has(fs.statfsSync(directory).type);
    return passes ? undefined : "its timestamps may not show writes through a memory mapping";
  } catch (error) {
    return `its timestamps could not be tested: ${errorMessage(error)}`;
  } finally {
    if (fd !== undefined) fs.closeSync(fd);
  }
}

/** Undefined if the test cannot run here. */
async function testMapping(directory: string, path: string, fd: number) {
  const calls = SYSTEM_CALLS[process.arch];
  if (calls === undefined) return undefined;
  const perl = spawn("perl", ["-e", MAPPER, ...calls, path], { stdio: ["pipe", "pipe", "ignore"] });
  perl.on("error", () => undefined);
  perl.stdin.on("error", () => undefined);
  const answers = perl.stdout[Symbol.asyncIterator]();
  const store = async (): Promise<boolean> => {
    perl.stdin.write("y");
    return (await answers.next()).done !== true;
  };
  try {
    // The first store makes the page writable. Only the flush makes the second one fault.
    return (await store()) ? await changesTime(directory, fd, store) : undefined;
  } finally {
    perl.stdin.end();
  }
}

async function changesTime(directory: string, fd: number, write: () => Promise<unknown>) {
  fs.fdatasyncSync(fd);
  const before = fs.fstatSync(fd).ctimeMs;
  for (let waitedMs = 0; readFileSystemTime(directory) <= before; waitedMs += 5) {
    if (waitedMs > TICK_MS_MAX) return false;
    await sleep(5);
  }
  const now = readFileSystemTime(directory);
  await write();
  return fs.fstatSync(fd).ctimeMs >= now;
}
