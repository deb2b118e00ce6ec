/** Turns what a probe observed into a fault: its cause on this machine, and the remedy. */
import type { MachineFault } from "../model/machine-fault.ts";
import {
  asRoot,
  buildInstallCommand,
  buildSysctlCommand,
  createFault,
  HOST_SYSCTLS,
  type HostFacts,
  type HostProgram,
  isVersionBelow,
  isWsl,
  suggestInstall,
} from "./host.ts";

/** Settings with which distributions restrict user namespaces, and the values that allow them. */
const NAMESPACE_SETTINGS = [
  { name: HOST_SYSCTLS.appArmor, closed: "1", open: "0", by: "AppArmor" },
  { name: HOST_SYSCTLS.clone, closed: "0", open: "1", by: "a kernel setting" },
  { name: HOST_SYSCTLS.namespacesMax, closed: "0", open: "10000", by: "a kernel setting" },
] as const;

/** Earlier kernels lack `userxattr` of overlayfs, or recursive read-only mounts. */
const KERNEL_MIN = [5, 12] as const;

export function explainMissingPrograms(
  host: HostFacts,
  check: "namespaces" | "nftables",
  programs: readonly HostProgram[],
): MachineFault {
  const problem = `${programs.join(" and ")} ${programs.length > 1 ? "are" : "is"} not installed`;
  return createFault(check, problem, suggestInstall(host, programs));
}

/** `error` is what `unshare` printed. */
export function explainNamespaces(host: HostFacts, error: string): MachineFault {
  const setting = NAMESPACE_SETTINGS.find(({ name, closed }) => host.sysctls[name] === closed);
  if (host.uid !== 0 && setting !== undefined) {
    const command = buildSysctlCommand(host, setting.name, setting.open);
    const remedy = `Run Skein as root, or allow them for all users: ${command}`;
    return createFault("namespaces", `user namespaces are restricted by ${setting.by}`, remedy);
  }
  const kind = host.uid === 0 ? "mount" : "user";
  const fallback = host.uid === 0 ? "Give Skein the capability SYS_ADMIN." : "Run Skein as root.";
  const remedy = suggestForRefusal(host) ?? fallback;
  return createFault("namespaces", `${kind} namespaces are not available (${error})`, remedy);
}

/** The likely cause of a refusal by the kernel that no setting explains. */
function suggestForRefusal(host: HostFacts): string | undefined {
  if (isVersionBelow(host.kernel, KERNEL_MIN)) {
    const needed = `Skein needs Linux ${KERNEL_MIN.join(".")}, and this is ${host.kernel}.`;
    const update = "Use WSL 2, and run in Windows: wsl --update";
    return `${needed} ${isWsl(host) ? update : "Upgrade the kernel."}`;
  }
  if (host.isContainer) return "Skein runs in a container. Start that with --privileged.";
  if (host.appArmorProfile !== undefined) {
    const log = asRoot(host, "journalctl -k -g apparmor");
    return `The AppArmor profile ${host.appArmorProfile} confines Skein. See its denials: ${log}`;
  }
  if (!host.isSelinuxEnforcing) return undefined;
  return `SELinux may deny it. See its denials: ${asRoot(host, "ausearch -m avc -ts recent")}`;
}

const CRUN_MIN = [1, 8] as const;
/** The first crun that knows the mount option `rro`. Earlier ones ignore it. */
const CRUN_SAFE = [1, 4] as const;
/** The static build to suggest where the distribution has no usable package. */
const CRUN_RELEASE = "1.21";
const CRUN_ARCHITECTURES: Readonly<Record<string, string>> = { x64: "amd64", arm64: "arm64" };
/** Releases whose package is crun 0.17. */
const OLD_CRUN_RELEASES = new Set(["ubuntu 22.04", "debian 11", "raspbian 11"]);

/** `output` is that of `crun --version`, or undefined if there is no crun. */
export function explainCrun(host: HostFacts, output: string | undefined): MachineFault | undefined {
  if (output === undefined) {
    const { ids, version } = host.distribution;
    const isPackageOld = OLD_CRUN_RELEASES.has(`${ids[0]} ${version}`);
    const remedy = isPackageOld ? suggestStaticCrun(host) : suggestInstall(host, ["crun"]);
    return createFault("crun", "crun is not installed", remedy);
  }
  const version = /^crun version (\S+)/m.exec(output)?.[1];
  if (version === undefined) {
    return createFault("crun", `crun does not run (${output.trim()})`, suggestStaticCrun(host));
  }
  // Some packages print "UNKNOWN". Since 1.7 the output also names the run directory.
  const isKnown = /^\d+\.\d/.test(version);
  if (isKnown ? !isVersionBelow(version, CRUN_MIN) : /^rundir: /m.test(output)) return undefined;
  const name = isKnown ? `crun ${version}` : `crun (version ${version})`;
  const isUnsafe = !isKnown || isVersionBelow(version, CRUN_SAFE);
  const risk = isUnsafe ? ", and would let containers write to the machine's cgroups" : "";
  const problem = `${name} is older than ${CRUN_MIN.join(".")}${risk}`;
  return createFault("crun", problem, suggestStaticCrun(host));
}

function suggestStaticCrun(host: HostFacts): string {
  const architecture = CRUN_ARCHITECTURES[host.architecture];
  const releases = "https://github.com/containers/crun/releases";
  if (architecture === undefined) return `Install crun ${CRUN_MIN.join(".")} or newer: ${releases}`;
  const url = `${releases}/download/${CRUN_RELEASE}/crun-${CRUN_RELEASE}-linux-${architecture}`;
  const path = "/usr/local/bin/crun";
  const download = asRoot(host, `curl -fLo ${path} ${url}`);
  return `Run: ${download} && ${asRoot(host, `chmod 755 ${path}`)}`;
}

export interface OverlayFailure {
  readonly directory: string;
  /** The directory's `f_type` of statfs(2). */
  readonly fileSystem: number;
  /** Whether /proc/filesystems lists overlay. */
  readonly isInKernel: boolean;
  readonly error: string;
}

/** File systems that cannot hold the upper layer of an overlay, by their magic number. */
const UNFIT_FILE_SYSTEMS: ReadonlyMap<number, string> = new Map([
  [0x79_4c_76_30, "overlayfs"],
  [0x69_69, "NFS"],
  [0xf1_5f, "eCryptfs"],
  [0x01_02_19_97, "9p"],
  [0x65_73_55_46, "FUSE"],
]);

export function explainOverlay(host: HostFacts, failure: OverlayFailure): MachineFault {
  const { directory, fileSystem, isInKernel, error } = failure;
  const move = host.isContainer
    ? "Mount a volume into this container, and choose it with --state-dir."
    : "Choose a directory on ext4, XFS or Btrfs with --state-dir.";
  const unfit = UNFIT_FILE_SYSTEMS.get(fileSystem);
  if (unfit !== undefined) {
    const problem = `the state directory is on ${unfit}, which cannot hold a container's files`;
    return createFault("overlay", `${problem} (${directory})`, move);
  }
  if (!isInKernel) {
    const remedy = `Run: ${asRoot(host, "modprobe overlay")}`;
    return createFault("overlay", "the kernel has not loaded overlayfs", remedy);
  }
  const problem = `overlay mounts fail in ${directory} (${error})`;
  return createFault("overlay", problem, suggestForRefusal(host) ?? move);
}

/** `error` is what `ip` or `nft` printed in a new network namespace. */
export function explainNetwork(host: HostFacts, error: string): MachineFault {
  const load = asRoot(host, "modprobe -a veth vxlan nf_tables nft_chain_nat nft_masq");
  const modules = isWsl(host)
    ? "Run in Windows: wsl --update"
    : `Reboot if the kernel was upgraded. Otherwise run: ${load}`;
  const isDenied = /not permitted|denied/i.test(error);
  const remedy = (isDenied ? suggestForRefusal(host) : undefined) ?? modules;
  return createFault("nftables", `the kernel refuses a container's network (${error})`, remedy);
}

export interface SubordinateIdFacts {
  readonly hasNewuidmap: boolean;
  /** The contents of /etc/subuid and /etc/subgid. */
  readonly files: readonly [string, string];
}

/** Images use ids up to that of `nobody`. */
const SUBORDINATE_IDS_MIN = 65_536;
/** `SUB_UID_MIN` of login.defs(5). */
const SUBORDINATE_ID_FIRST = 100_000;

/** For a user whose containers get only one id. */
export function explainSubordinateIds(host: HostFacts, facts: SubordinateIdFacts): MachineFault {
  const fault = (cause: string, remedy: string): MachineFault =>
    createFault("subordinate-ids", `containers cannot switch users: ${cause}`, remedy);
  const files = facts.files.map(parseIdRanges);
  const hasRange = files.every((ranges) =>
    ranges.some(
      ({ owner, size }) =>
        [host.user, `${host.uid}`].includes(owner) && size >= SUBORDINATE_IDS_MIN,
    ),
  );
  if (hasRange && facts.hasNewuidmap) {
    const remedy = "Restart Skein if the ids are new. Otherwise newuidmap must be setuid root.";
    return fault("newuidmap did not map the ids of /etc/subuid", remedy);
  }
  const first = files
    .flat()
    .reduce((free, { start, size }) => Math.max(free, start + size), SUBORDINATE_ID_FIRST);
  const range = `${first}-${first + SUBORDINATE_IDS_MIN - 1}`;
  const grant = `usermod --add-subuids ${range} --add-subgids ${range} ${host.user}`;
  const install = facts.hasNewuidmap ? undefined : buildInstallCommand(host, ["newuidmap"]);
  const commands = [install ?? [], hasRange ? [] : asRoot(host, grant)].flat();
  const cause = facts.hasNewuidmap
    ? `/etc/subuid and /etc/subgid give newuidmap no ${SUBORDINATE_IDS_MIN} ids for ${host.user}`
    : "newuidmap is not installed";
  if (commands.length === 0) return fault(cause, suggestInstall(host, ["newuidmap"]));
  return fault(cause, `Run this, then restart Skein: ${commands.join(" && ")}`);
}

function parseIdRanges(text: string) {
  return [...text.matchAll(/^([^:\n]+):(\d{1,10}):(\d{1,10})$/gm)].map(
    ([, owner = "", start, size]) => ({ owner, start: Number(start), size: Number(size) }),
  );
}

export interface CgroupFacts {
  /** The limits that cannot be enforced: "cpu", "memory", "pids". */
  readonly missing: readonly string[];
  /** The system's error, if a node has tried. */
  readonly error?: string | undefined;
  /** The controllers that the kernel offers to anyone. */
  readonly enabled: readonly string[];
  readonly isUnified: boolean;
  readonly isLingering: boolean;
}

export function explainCgroups(host: HostFacts, facts: CgroupFacts): MachineFault | undefined {
  const { missing, error } = facts;
  if (missing.length === 0) return undefined;
  const problem = `no cgroup can limit ${missing.join(", ")}${error ? ` (${error})` : ""}`;
  return createFault("cgroups", problem, suggestCgroups(host, facts));
}

function suggestCgroups(host: HostFacts, facts: CgroupFacts): string {
  const { missing, enabled, isUnified, isLingering } = facts;
  const root = (command: string): string => asRoot(host, command);
  if (host.isContainer) return "Skein runs in a container. Run it as root, with --privileged.";
  const disabled = missing.filter((kind) => !enabled.includes(kind));
  if (disabled.includes("memory") && host.kernelArgumentsFile !== undefined) {
    const edit = `sed -i '1 s/$/ cgroup_enable=memory/' ${host.kernelArgumentsFile}`;
    return `Run this, then reboot: ${root(edit)}`;
  }
  if (disabled.length > 0) return `Boot a kernel with the controllers ${disabled.join(", ")}.`;
  if (host.uid === 0) return "Mount /sys/fs/cgroup writable, then restart Skein.";
  if (isWsl(host) && !host.hasSystemd) {
    const edit = `printf '[boot]\\nsystemd=true\\n' | ${root("tee -a /etc/wsl.conf")}`;
    return `Run this, then wsl --shutdown in Windows: ${edit}`;
  }
  if (isWsl(host) && !isUnified) return "A user needs cgroup v2. Run in Windows: wsl --update";
  if (!host.hasSystemd || !isUnified) return "Run Skein as root, or use systemd with cgroup v2.";
  if (!isLingering) {
    return `Run this, then restart Skein: ${root(`loginctl enable-linger ${host.user}`)}`;
  }
  const folder = "/etc/systemd/system/user@.service.d";
  const write = `printf '[Service]\\nDelegate=cpu cpuset memory pids\\n' | ${root("tee")}`;
  return `Run this, then reboot: ${root(`mkdir -p ${folder}`)} && ${write} ${folder}/skein.conf`;
}

/** For a user who may not listen on port 80. */
export function explainLowPorts(host: HostFacts): MachineFault {
  const first = host.sysctls[HOST_SYSCTLS.firstPort] || "1024";
  const command = buildSysctlCommand(host, HOST_SYSCTLS.firstPort, "80");
  const remedy = `To publish ports 80 and 443, run: ${command}`;
  return createFault("low-ports", `${host.user} cannot publish ports below ${first}`, remedy);
}

export function explainSecurityModule(host: HostFacts): MachineFault | undefined {
  if (host.appArmorProfile !== undefined) {
    const problem = `the AppArmor profile ${host.appArmorProfile} confines Skein and its tasks`;
    const remedy = `If a task is denied access, run: ${asRoot(host, "journalctl -k -g apparmor")}`;
    return createFault("security-module", problem, remedy);
  }
  if (!host.isSelinuxEnforcing) return undefined;
  const problem = "SELinux is enforcing, and Skein gives containers no labels of their own";
  const remedy = `If a task is denied access, run: ${asRoot(host, "ausearch -m avc -ts recent")}`;
  return createFault("security-module", problem, remedy);
}

/** For a machine whose kernel reports that its clock is not synchronized. */
/** Takes the note about a check that has shown nothing. */
export type OnUnchecked = (note: MachineFault) => void;

export function explainUnchecked(what: string, reason: string): MachineFault {
  const remedy = "Run the check again, as the user that runs the node: skein doctor --machine";
  return createFault("unchecked", `${what} was not checked: ${reason}`, remedy);
}

export function explainClock(host: HostFacts): MachineFault {
  const problem = "the clock is not synchronized; certificates and schedules depend on it";
  return createFault("clock", problem, `Run: ${asRoot(host, "timedatectl set-ntp true")}`);
}
