/**
 * Builds a task's config.json (OCI runtime-spec) for `crun`. A container has its own processes,
 * files and hostname, and uses its task's network.
 */
import type { TaskPrivileges } from "@skein/common/model/privileges";
import type { ContainerUser } from "../engine/container/passwd.ts";
import { containsPath, listTmpfsOptions, type PlannedMount } from "../engine/mounts/mount-plan.ts";
import { buildSeccompProfile } from "./seccomp.ts";

export interface ContainerPlan {
  readonly argv: readonly string[];
  readonly env: Readonly<Record<string, string>>;
  readonly directory: string;
  readonly user: ContainerUser;
  /** False if the container has only one user id: a non-root worker without subordinate ids. */
  readonly isRoot: boolean;
  /** The node's, as in `process.arch`. */
  readonly architecture: string;
  /** With `hostUts`, the container shares the machine's UTS namespace. `hostname` is not set. */
  readonly rights: TaskPrivileges & { readonly hostUts?: true };
  readonly terminal: boolean;
  readonly readOnly: boolean;
  readonly hostname: string;
  readonly mounts: readonly PlannedMount[];
  readonly maskedPaths: readonly string[];
  readonly textFile: (at: number) => string;
  readonly isDirectory: (source: string) => boolean;
  readonly sysctls: Readonly<Record<string, string>>;
  /** Path of the network namespace. Undefined: the namespace in which `crun` starts. */
  readonly network: string | undefined;
  /** A mount of sysfs that was made in the container's network. Default: the node's. */
  readonly sysfs?: string;
}

/** Docker's defaults without MKNOD, since no device cgroup limits what a container could open. */
const CAPABILITIES = (
  "CHOWN DAC_OVERRIDE FSETID FOWNER NET_RAW SETGID SETUID SETFCAP SETPCAP NET_BIND_SERVICE " +
  "SYS_CHROOT KILL AUDIT_WRITE"
)
  .split(" ")
  .map((name) => `CAP_${name}`);

const READ_ONLY = "/proc/bus /proc/fs /proc/irq /proc/sys /proc/sysrq-trigger".split(" ");

/** `all` lists the capabilities that "ALL" stands for on this node. */
export function buildOciConfig(plan: ContainerPlan, all: readonly string[]): object {
  const { user, isRoot, network } = plan;
  const kinds = ["pid", "ipc", ...(plan.rights.hostUts ? [] : ["uts"]), "mount", "cgroup"].map(
    (type) => ({
      type,
    }),
  );
  const own = network === undefined ? [] : [{ type: "network", path: network }];
  // The only available user id is mapped to the id that the image wants.
  const isMapped = !isRoot && user.uid !== 0;
  const map = (id: number) => [{ containerID: id, hostID: 0, size: 1 }];
  return {
    ociVersion: "1.0.2",
    process: buildProcess(plan, all),
    root: { path: "rootfs", readonly: plan.readOnly },
    ...(plan.rights.hostUts ? {} : { hostname: plan.hostname }),
    mounts: [...systemMounts(plan), ...outermostFirst(plan)],
    linux: {
      namespaces: [...kinds, ...own, ...(isMapped ? [{ type: "user" }] : [])],
      ...(isMapped ? { uidMappings: map(user.uid), gidMappings: map(user.gid) } : {}),
      ...(Object.keys(plan.sysctls).length === 0 ? {} : { sysctl: plan.sysctls }),
      seccomp: buildSeccompProfile({
        hasManyIds: isRoot,
        capabilities: resolveCapabilities(plan.rights, all),
        architecture: plan.architecture,
        isUnconfined: plan.rights.unconfined === true,
      }),
      // A private root would cut every mount off from the node, whatever its own options say.
      ...(plan.mounts.some(isSlave) ? { rootfsPropagation: "rslave" } : {}),
      maskedPaths: plan.maskedPaths,
      readonlyPaths: READ_ONLY,
    },
  };
}

function buildProcess(plan: ContainerPlan, all: readonly string[]): object {
  const { user, isRoot, rights } = plan;
  const bounding = resolveCapabilities(rights, all);
  const has = user.uid === 0 ? bounding : [];
  return {
    terminal: plan.terminal,
    user: {
      uid: user.uid,
      gid: user.gid,
      // With its own group among them, a setgid program cannot drop that group.
      ...(isRoot ? { additionalGids: [...new Set([user.gid, ...user.groups])] } : {}),
    },
    args: plan.argv,
    env: Object.entries(plan.env).map(([name, value]) => `${name}=${value}`),
    cwd: plan.directory,
    capabilities: { bounding, effective: has, permitted: has },
    noNewPrivileges: rights.locked === true,
  };
}

/** Follows Docker: an added capability wins over a dropped one, unless "ALL" is added. */
export function resolveCapabilities(
  { add = [], drop = [] }: TaskPrivileges,
  all: readonly string[],
): readonly string[] {
  if (add.includes("ALL")) return all.filter((name) => !drop.includes(name));
  const defaults = drop.includes("ALL") ? [] : CAPABILITIES.filter((name) => !drop.includes(name));
  return [...new Set([...defaults, ...add])];
}

const SAFE = ["nosuid", "noexec", "nodev"];

function systemMounts({ isRoot, sysfs = "/sys" }: ContainerPlan): readonly object[] {
  const mount = (destination: string, type: string, options: readonly string[]): object => {
    return { destination, type, source: type, options };
  };
  // Group 5 is "tty". It exists only if the container has more than one id.
  const tty = isRoot ? ["gid=5"] : [];
  return [
    mount("/proc", "proc", SAFE),
    mount("/dev", "tmpfs", ["nosuid", "strictatime", "mode=755", "size=65536k"]),
    mount("/dev/pts", "devpts", [
      ...["nosuid", "noexec", "newinstance", "ptmxmode=0666", "mode=0620"],
      ...tty,
    ]),
    mount("/dev/shm", "tmpfs", [...SAFE, "mode=1777", "size=65536k"]),
    mount("/dev/mqueue", "mqueue", SAFE),
    // Without "rro" the mounts below stay writable, and the machine's cgroups are among them.
    {
      destination: "/sys",
      type: "none",
      source: sysfs,
      options: ["rbind", "rprivate", ...SAFE, "ro", "rro"],
    },
    // In a cgroup namespace, the container's own groups are the roots of this mount.
    mount("/sys/fs/cgroup", "cgroup", [...SAFE, "ro", "rro"]),
  ];
}

/** A mount at /data would hide an earlier one at /data/cache. */
function outermostFirst(plan: ContainerPlan): readonly object[] {
  const depth = ({ target }: PlannedMount): number => target.split("/").length;
  return [...plan.mounts.entries()]
    .toSorted(([, a], [, b]) => depth(a) - depth(b))
    .map(([at, mount]) => toMount(mount, at, plan));
}

function toMount(mount: PlannedMount, at: number, plan: ContainerPlan): object {
  const { target: destination } = mount;
  const lock = mount.readOnly === true ? ["ro"] : [];
  if (mount.kind === "tmpfs") {
    const options = [...listTmpfsOptions(mount), ...lock];
    return { destination, type: "tmpfs", source: "tmpfs", options };
  }
  const source = mount.kind === "text" ? plan.textFile(at) : mount.source;
  const isAlone = mount.kind === "text" || mount.alone === true;
  const options = [isAlone ? "bind" : "rbind", isSlave(mount) ? "rslave" : "rprivate", ...lock];
  if (mount.kind === "bind") options.push(...(mount.restrictions ?? []));
  return { destination, type: "none", source, options: [...options, ...noDevices(source, plan)] };
}

/** A container opens the node's devices only through a bind mount of /dev or of a path in it. */
function noDevices(source: string, { isDirectory }: ContainerPlan): readonly string[] {
  if (containsPath("/dev", source) && !containsPath("/dev/shm", source)) return [];
  // "rnodev" covers the mounts below, as in a bind of /. crun 1.8 refuses it for a file.
  return isDirectory(source) ? ["nodev", "rnodev"] : ["nodev"];
}

function isSlave(mount: PlannedMount): boolean {
  return mount.kind === "bind" && mount.slave === true;
}
