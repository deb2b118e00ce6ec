/**
 * Tries what tasks need, the way that tasks do it. Nodes and `skein doctor` run the same probes.
 * Each returns the fault, or undefined if the attempt worked or showed nothing. In that case it
 * calls `unchecked`. None changes the machine.
 */
import { existsSync } from "node:fs";
import { mkdtemp, rm, statfs } from "node:fs/promises";
import { createServer } from "node:net";
import { dirname, join } from "node:path";
import type { MachineFault } from "../../model/machine-fault.ts";
import {
  explainCgroups,
  explainClock,
  explainCrun,
  explainLowPorts,
  explainMissingPrograms,
  explainNamespaces,
  explainNetwork,
  explainOverlay,
  explainSubordinateIds,
  explainUnchecked,
  type OnUnchecked,
} from "../../preflight/findings.ts";
import { createFault, isWsl, suggestInstall } from "../../preflight/host.ts";
import { probeCgroupSupport } from "../process/cgroups.ts";
import { findHostTool } from "../process/host-tool.ts";
import { canMapMultipleUids } from "../process/id-map.ts";
import { hasSystemd, isSystemdLingerEnabled } from "../process/systemd.ts";
import { readHostFacts, readOptionalFile } from "./read-host.ts";
import { runProbe, runProbeSync } from "./run-probe.ts";

type Probed = MachineFault | undefined;

function isRoot(): boolean {
  return process.getuid?.() === 0;
}

/** The arguments of `unshare` that run a script as the root of new namespaces. */
function unshareArgs(kinds: readonly string[], script: string): readonly string[] {
  const user = isRoot() ? [] : ["--user", "--map-root-user"];
  return [...user, ...kinds, "--", "/bin/sh", "-c", script];
}

const MOUNT_NAMESPACE = ["--mount", "--propagation", "slave"];

/** Creates a mount namespace, mounts in it, enters it, and becomes the own user again. */
export function probeNamespaces(): Probed {
  if (process.platform !== "linux") {
    return createFault("namespaces", "namespaces need Linux", "Use a node that runs Linux.");
  }
  const [unshare, nsenter] = [findHostTool("unshare"), findHostTool("nsenter")];
  if (unshare === "" || nsenter === "") {
    return explainMissingPrograms(readHostFacts(), "namespaces", ["unshare"]);
  }
  const ids = `--map-user=${process.getuid?.()} --map-group=${process.getgid?.()}`;
  const last = isRoot() ? "true" : `"$1" --user ${ids} -- true`;
  const script = `mount -n --rbind /usr /usr && "$0" --mount=/proc/self/ns/mnt -- ${last}`;
  const args = [...unshareArgs(MOUNT_NAMESPACE, script), nsenter, unshare];
  const { status, error } = runProbeSync(unshare, args);
  return status === 0 ? undefined : explainNamespaces(readHostFacts(), error);
}

export function probeCrun(): Probed {
  const crun = findHostTool("crun");
  if (crun === "") return explainCrun(readHostFacts(), undefined);
  // Newer versions fail if they cannot create their run directory, so they get one that exists.
  const { status, output, error } = runProbeSync(crun, ["--root", "/", "--version"]);
  return explainCrun(readHostFacts(), status === 0 ? output : `${output}\n${error}`);
}

export function probeNetworkTools(): Probed {
  const missing = (["ip", "nft"] as const).filter((name) => findHostTool(name) === "");
  if (missing.length === 0) return undefined;
  return explainMissingPrograms(readHostFacts(), "nftables", missing);
}

/** The kernel plane reads the list of connections from the file, or else from the program. */
export function probeConntrack(): Probed {
  if (existsSync("/proc/net/nf_conntrack") || findHostTool("conntrack") !== "") return undefined;
  const problem = "without conntrack, idle clients of a task that died are not disconnected";
  return createFault("conntrack", problem, suggestInstall(readHostFacts(), ["conntrack"]));
}

/** What the network of every container needs of the kernel. */
const NETWORK_SCRIPT = `ip link add one type veth peer name two &&
ip link add tunnel type vxlan external dstport 1 &&
nft 'add table ip probe
add chain ip probe source { type nat hook postrouting priority 100; }
add rule ip probe source ct state new masquerade'`;

/** Call it only if `probeNamespaces` and `probeNetworkTools` have passed. */
export async function probeNetwork(unchecked?: OnUnchecked): Promise<Probed> {
  const { status, error } = await runProbe("unshare", unshareArgs(["--net"], NETWORK_SCRIPT));
  if (status === undefined) unchecked?.(explainUnchecked("the network of containers", error));
  return status === 0 || status === undefined ? undefined : explainNetwork(readHostFacts(), error);
}

/** Mounts with the options of a container's root. The kernel may fall back to read-only. */
const OVERLAY_SCRIPT = `cd "$0" && mkdir lower upper work root || exit 0
how=userxattr,nodev,volatile,lowerdir=lower,upperdir=upper,workdir=work
mount -n -t overlay -o $how overlay root && touch root/file
status=$?
chmod -R u+rwx work
exit $status`;

/** `stateDir` need not exist yet. Call it only if `probeNamespaces` has passed. */
export async function probeOverlay(stateDir: string, unchecked?: OnUnchecked): Promise<Probed> {
  let parent = stateDir;
  while (!existsSync(parent) && parent !== dirname(parent)) parent = dirname(parent);
  const scratch = await mkdtemp(join(parent, ".skein-probe-")).catch(() => undefined);
  const skip = (reason: string): undefined =>
    void unchecked?.(explainUnchecked("overlayfs", reason));
  if (scratch === undefined) return skip(`cannot write to ${parent}`);
  try {
    const args = [...unshareArgs(MOUNT_NAMESPACE, OVERLAY_SCRIPT), scratch];
    const { status, error } = await runProbe("unshare", args);
    if (status === 0) return undefined;
    // A full disk is reported by other means.
    if (status === undefined || /No space left|quota/.test(error)) return skip(error);
    return explainOverlay(readHostFacts(), {
      directory: stateDir,
      fileSystem: (await statfs(scratch)).type,
      isInKernel: /\toverlay$/m.test(readOptionalFile("/proc/filesystems")),
      error: error.replace(`${scratch}/root: `, ""),
    });
  } finally {
    await rm(scratch, { recursive: true, force: true }).catch(() => undefined);
  }
}

/** Call it only if `probeNamespaces` has passed. */
export function probeSubordinateIds(): Probed {
  return canMapMultipleUids() ? undefined : explainSingleId();
}

/** Why this user's containers get only one id. */
export function explainSingleId(): MachineFault {
  return explainSubordinateIds(readHostFacts(), {
    hasNewuidmap: findHostTool("newuidmap") !== "",
    files: [readOptionalFile("/etc/subuid"), readOptionalFile("/etc/subgid")],
  });
}

const CGROUP_ROOT = "/sys/fs/cgroup";
const LIMITS = ["cpu", "memory", "pids"] as const;

/** `failed` has the error for each controller that a node could not use. Without it, predicts. */
export function probeCgroups(failed?: Readonly<Record<string, string>>): Probed {
  if (failed !== undefined && Object.keys(failed).length === 0) return undefined;
  const isUnified = existsSync(join(CGROUP_ROOT, "cgroup.controllers"));
  const enabled = isUnified
    ? readControllers(CGROUP_ROOT)
    : LIMITS.filter((kind) => existsSync(join(CGROUP_ROOT, kind)));
  const isLingering = isSystemdLingerEnabled();
  const missing = failed ? Object.keys(failed) : predictMissingLimits(isUnified, isLingering);
  const error = Object.values(failed ?? {})[0];
  return explainCgroups(readHostFacts(), { missing, error, enabled, isUnified, isLingering });
}

/** Under systemd a node does not stay in this process's group, but asks for a scope. */
function predictMissingLimits(isUnified: boolean, isLingering: boolean): readonly string[] {
  const uid = process.getuid?.();
  if (!isUnified || !hasSystemd() || (uid !== 0 && !isLingering)) {
    const own = probeCgroupSupport();
    return LIMITS.filter((kind) => !own[kind]);
  }
  const user = join(CGROUP_ROOT, `user.slice/user-${uid}.slice/user@${uid}.service`);
  const offered = readControllers(uid === 0 ? CGROUP_ROOT : user);
  return LIMITS.filter((kind) => !offered.includes(kind));
}

function readControllers(group: string): readonly string[] {
  return readOptionalFile(join(group, "cgroup.controllers")).split(" ");
}

/** A loopback address that no node or task gets, so that no client connects to the probe. */
const UNUSED_ADDRESS = "127.255.255.254";

export function probeLowPorts(): Promise<Probed> {
  if (isRoot()) return Promise.resolve(undefined);
  return new Promise((resolve) => {
    const server = createServer((socket) => socket.destroy());
    server.once("error", (error) => {
      const isDenied = Reflect.get(error, "code") === "EACCES";
      resolve(isDenied ? explainLowPorts(readHostFacts()) : undefined);
    });
    server.listen({ host: UNUSED_ADDRESS, port: 80 }, () => server.close(() => resolve(undefined)));
  });
}

/** `timedatectl` starts a service on demand, which may hang. */
const CLOCK_TIMEOUT_MS = 2000;

/** A container and WSL take their time from the machine that runs them. */
export async function probeClock(unchecked?: OnUnchecked): Promise<Probed> {
  const host = readHostFacts();
  if (!host.hasSystemd || host.isContainer || isWsl(host)) return undefined;
  const args = ["show", "--property=NTPSynchronized", "--value"];
  const { status, output, error } = await runProbe("timedatectl", args, CLOCK_TIMEOUT_MS);
  if (status !== 0) unchecked?.(explainUnchecked("the clock's synchronization", error));
  return output.trim() === "no" ? explainClock(host) : undefined;
}
