/**
 * The shell script that sets up a container's root and then execs `crun`. It runs as the
 * container's root user, in its own mount namespace. Its arguments are the container's directory
 * and the command.
 */

import { buildTerminalGuardScript } from "../engine/container/terminal-guard.ts";
import { FILL_FUNCTION } from "../engine/mounts/fill-script.ts";
import { shellQuote } from "../engine/shell-quote.ts";
import { OVERLAY_MOUNT } from "./lower-layers.ts";

export interface ContainerStartPlan {
  /** The file to which the script writes its pid. */
  readonly pidFile: string;
  /** Lines that mount sources on private paths (staged-mounts.ts). */
  readonly staging: readonly string[];
  /** Volumes that get the image's files at `target` if they are empty. `root` holds `source`. */
  readonly volumes: readonly Readonly<Record<"source" | "target" | "root", string>>[];
  /** The owners of tmpfs mounts, which the user namespace must map. */
  readonly ids: readonly { readonly kind: "uid" | "gid"; readonly id: number }[];
  /** Files whose owner the worker could not change itself. `owner` is in `chown` syntax. */
  readonly owners: readonly { readonly path: string; readonly owner: string }[];
  /** The container's output goes to files, not to a terminal or /dev/null. */
  readonly isLogged: boolean;
  /** The state directory of `crun`, if it must be in memory. */
  readonly memoryState: string | undefined;
  /** Only with a terminal: the file to which `crun` writes the program's pid. */
  readonly programPidFile: string | undefined;
}

/** `crun` refuses hybrid cgroups. The task's limits are already set, so we hide version 2. */
const MOUNT = `cd "$1" || exit 126
shift
umask 022
[ ! -d /sys/fs/cgroup/unified ] || mount -n -t tmpfs none /sys/fs/cgroup/unified
lower=$(ls layers | sort -n | sed 's,^,layers/,' | paste -s -d : -)
how=userxattr,nodev,volatile,lowerdir=$lower,upperdir=upper,workdir=work
${OVERLAY_MOUNT} -o "$how" overlay rootfs || exit 126
chmod 700 work/work`;

/** The directory, beside `rootfs`, in which the script mounts the container's /sys. */
export const CONTAINER_SYSFS_DIRECTORY = "sys";

/**
 * A new sysfs shows the interfaces of the container's network. The kernel refuses one to a user in
 * the node's network, and where parts of the node's /sys are covered.
 */
const SYSFS = `mount -n -t sysfs -o ro,nosuid,nodev,noexec sysfs sys 2>/dev/null ||
  mount -n --rbind /sys sys || exit 126`;

/** Docker's link. If /etc is a link itself, it may lead out of the image. */
const MTAB = `[ -L rootfs/etc ] || [ -L rootfs/etc/mtab ] || {
  [ -e rootfs/etc ] || mkdir rootfs/etc
  ln -sfT /proc/mounts rootfs/etc/mtab
} 2>/dev/null`;

/** KIND ID. The kernel would only say "invalid argument". */
const MAPPED = `mapped() {
  while read -r first _ count; do
    [ "$2" -lt "$first" ] || [ "$2" -ge $((first + count)) ] || return 0
  done <"/proc/self/$1_map"
  echo "cannot mount a tmpfs with $1=$2: the worker's user has no such id in /etc/sub$1" >&2
  return 1
}`;

/**
 * Programs reopen /dev/stdout, as any user, which would truncate a file. So they get pipes. On a
 * full disk `cat` is restarted: output is lost, but the program gets no SIGPIPE. The copiers start
 * in a subshell because `crun` waits for all its children.
 */
const PIPES = `mkfifo -m 666 out err || exit 126
(
  until cat; do sleep 0.1; done <out 2>/dev/null &
  until cat; do sleep 0.1; done <err >&2 2>/dev/null &
)
exec >out 2>err`;

/**
 * `crun` copies the configuration into its state directory. `crun exec` runs in this mount
 * namespace too, so it finds the state.
 */
function mountState(directory: string): string {
  return `mkdir ${directory} && mount -n -t tmpfs -o mode=700 none ${directory} || exit 126`;
}

export function buildContainerStartScript(plan: ContainerStartPlan): string {
  const { pidFile, staging, volumes, ids, owners, isLogged, programPidFile } = plan;
  return [
    MOUNT,
    SYSFS,
    MTAB,
    ...(plan.memoryState === undefined ? [] : [mountState(plan.memoryState)]),
    ...(ids.length === 0 ? [] : [MAPPED]),
    ...ids.map(({ kind, id }) => `mapped ${kind} ${id} || exit 126`),
    ...owners.map(({ path, owner }) => `chown ${owner} ${shellQuote(path)} || exit 126`),
    ...staging,
    ...(volumes.length === 0 ? [] : [FILL_FUNCTION]),
    ...volumes.map(
      ({ source, target, root }) =>
        `fill ${[source, target, root].map(shellQuote).join(" ")} || exit 126`,
    ),
    ...(isLogged ? [PIPES] : []),
    ...(programPidFile === undefined ? [] : [buildTerminalGuardScript(shellQuote(programPidFile))]),
    `echo $$ >${pidFile}`,
    'exec "$@"',
  ].join("\n");
}
