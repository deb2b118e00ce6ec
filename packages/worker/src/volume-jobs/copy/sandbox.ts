/**
 * Runs the copy process with a root of its own, which has only its directories, the system's
 * programs and libraries, and its own /proc. This is the second defence: handles.ts already follows
 * no link. So a node that cannot make the namespaces runs the process without them.
 */
import { execFile } from "node:child_process";
import { existsSync } from "node:fs";
import { dirname, resolve } from "node:path";
import {
  buildUnshareCommand,
  canMapMultipleUids,
  wrapInUserNamespace,
} from "@skein/common/system/process/id-map";

export interface VisiblePath {
  readonly path: string;
  readonly access: "ro" | "rw";
}

type Command = [program: string, args: string[]];

const SYSTEM_PATHS = [
  ...["bin", "sbin", "lib", "lib64"].flatMap((name) => [`/${name}`, `/usr/${name}`]),
  "/etc/ld.so.cache",
  "/nix/store",
  // Debian's Node.js reads some of its built-in modules from here.
  "/usr/share/nodejs",
];

/** Longest wait for the test of the sandbox. */
const PROBE_TIMEOUT_MS = 60_000;

/** ACCESS PATH ... -- COMMAND. The new root is built on /sys, where no data directory can be. */
const SCRIPT = `set -e
mount -n -t tmpfs -o mode=755 skein /sys
while [ "$1" != -- ]; do
  if [ -e "/sys$2" ]; then :
  elif [ -d "$2" ]; then mkdir -p "/sys$2"
  else mkdir -p "/sys\${2%/*}"; : >"/sys$2"; fi
  mount -n --rbind "$2" "/sys$2"
  [ "$1" = rw ] || mount -n -o remount,bind,ro "/sys$2"
  shift 2
done
shift
cd /sys
mkdir proc .old
mount -n -t proc -o ro,nosuid,nodev,noexec proc proc
pivot_root . .old
cd /
umount -n -l /.old
exec "$@"`;

/** tar's messages are matched, and variables such as TAR_OPTIONS must not reach it. */
export function getCopyEnvironment(): NodeJS.ProcessEnv {
  const { PATH, LD_LIBRARY_PATH } = process.env;
  return { PATH: `${PATH ?? ""}:/usr/sbin:/usr/bin:/sbin:/bin`, LD_LIBRARY_PATH, LC_ALL: "C" };
}

let isKnownToWork = false;

/** Returns the command that runs Node.js with `args`, and with access to containers' files. */
export async function confineNode(
  args: readonly string[],
  visible: readonly VisiblePath[],
): Promise<Command> {
  isKnownToWork ||= canMapMultipleUids() && (await probe());
  return isKnownToWork
    ? buildSandboxCommand(visible, [process.execPath, ...args])
    : wrapInUserNamespace(process.execPath, args);
}

function probe(): Promise<boolean> {
  // With --version, Node.js would exit before it loads what it needs.
  const script = '"$0" -e 0 && tar --version && cp --version && sync --version';
  const command = buildSandboxCommand([], ["sh", "-c", script, process.execPath]);
  const options = { env: getCopyEnvironment(), timeout: PROBE_TIMEOUT_MS };
  return new Promise((done) => execFile(...command, options, (error) => done(error === null)));
}

function buildSandboxCommand(visible: readonly VisiblePath[], command: readonly string[]): Command {
  const node = [process.execPath, resolve(dirname(process.execPath), "../lib")];
  const system = [...new Set([...SYSTEM_PATHS, ...node])].filter((path) => existsSync(path));
  return buildUnshareCommand("unshare", [
    ...["--mount", "--pid", "--fork", "--kill-child", "--", "sh", "-c", SCRIPT, "sh"],
    ...system.flatMap((path) => ["ro", path]),
    ...["rw", "/dev/null"],
    ...visible.flatMap(({ access, path }) => [access, path]),
    ...["--", ...command],
  ]);
}
