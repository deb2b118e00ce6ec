/** The facts about a machine that decide a remedy, and the commands of its distribution. */
import type { MachineCheck, MachineFault } from "../model/machine-fault.ts";

export interface Distribution {
  /** `ID` and `ID_LIKE` of os-release(5), the closest first. */
  readonly ids: readonly string[];
  readonly version: string;
}

export interface HostFacts {
  readonly distribution: Distribution;
  /** As `uname -r` prints it. */
  readonly kernel: string;
  /** As in `process.arch`. */
  readonly architecture: string;
  readonly uid: number;
  /** The user's name, or else the number. */
  readonly user: string;
  readonly hasSystemd: boolean;
  readonly isContainer: boolean;
  /** On a Raspberry Pi, the file with the kernel's command line. */
  readonly kernelArgumentsFile?: string | undefined;
  /** The values of `HOST_SYSCTLS`. A setting that the kernel lacks is empty. */
  readonly sysctls: Readonly<Record<string, string>>;
  /** The AppArmor profile that is enforced on this process. */
  readonly appArmorProfile?: string | undefined;
  readonly isSelinuxEnforcing: boolean;
}

export const HOST_SYSCTLS = {
  appArmor: "kernel.apparmor_restrict_unprivileged_userns",
  clone: "kernel.unprivileged_userns_clone",
  namespacesMax: "user.max_user_namespaces",
  firstPort: "net.ipv4.ip_unprivileged_port_start",
} as const;

export function parseOsRelease(text: string): Distribution {
  const read = (key: string): string =>
    new RegExp(`^${key}=["']?([\\w. -]*)`, "m").exec(text)?.[1] ?? "";
  const ids = `${read("ID")} ${read("ID_LIKE")}`.split(" ").filter((id) => id !== "");
  return { ids, version: read("VERSION_ID") };
}

export function isWsl({ kernel }: HostFacts): boolean {
  return /microsoft/i.test(kernel);
}

/** Compares the first two numbers of a version such as "5.15.0-91-generic". */
export function isVersionBelow(
  version: string,
  [major, minor]: readonly [number, number],
): boolean {
  const [first = 0, second = 0] = version.split(".").map((part) => Number.parseInt(part, 10));
  return first < major || (first === major && second < minor);
}

export function asRoot({ uid }: HostFacts, command: string): string {
  return uid === 0 ? command : `sudo ${command}`;
}

export type HostProgram = "conntrack" | "crun" | "ip" | "nft" | "newuidmap" | "restic" | "unshare";

interface PackageManager {
  readonly install: string;
  readonly packages: Readonly<Record<HostProgram, string>>;
}

const COMMON_PACKAGES = {
  conntrack: "conntrack-tools",
  crun: "crun",
  ip: "iproute2",
  nft: "nftables",
  restic: "restic",
  unshare: "util-linux",
};
const APT = {
  install: "apt install",
  packages: { ...COMMON_PACKAGES, conntrack: "conntrack", newuidmap: "uidmap" },
};
const DNF = {
  install: "dnf install",
  packages: { ...COMMON_PACKAGES, ip: "iproute", newuidmap: "shadow-utils" },
};
const PACMAN = { install: "pacman -S", packages: { ...COMMON_PACKAGES, newuidmap: "shadow" } };

/** Derived systems, such as Raspberry Pi OS or Rocky Linux, name one of these in `ID_LIKE`. */
const PACKAGE_MANAGERS: ReadonlyMap<string, PackageManager> = new Map([
  ["debian", APT],
  ["ubuntu", APT],
  ["fedora", DNF],
  ["rhel", DNF],
  ["arch", PACMAN],
]);

/** Undefined for an unknown distribution. */
export function buildInstallCommand(
  host: HostFacts,
  programs: readonly HostProgram[],
): string | undefined {
  const [manager] = host.distribution.ids.flatMap((id) => PACKAGE_MANAGERS.get(id) ?? []);
  if (manager === undefined) return undefined;
  const packages = programs.map((program) => manager.packages[program]);
  return asRoot(host, `${manager.install} ${packages.join(" ")}`);
}

export function suggestInstall(host: HostFacts, programs: readonly HostProgram[]): string {
  const command = buildInstallCommand(host, programs);
  if (command !== undefined) return `Run: ${command}`;
  return `Install ${programs.join(" and ")} with this system's package manager.`;
}

/** Sets the value now and at every boot: `sysctl -w` prints a valid line of sysctl.d(5). */
export function buildSysctlCommand(host: HostFacts, name: string, value: string): string {
  const set = asRoot(host, `sysctl -w ${name}=${value}`);
  return `${set} | ${asRoot(host, "tee -a /etc/sysctl.d/99-skein.conf")}`;
}

/** The longest problem or remedy. Both must fit into a task's error, with room to spare. */
const FAULT_TEXT_MAX = 400;

/** The texts may quote a program's output, so they are cut, and made one line. */
export function createFault(check: MachineCheck, problem: string, remedy: string): MachineFault {
  const clip = (text: string): string => text.replace(/\s+/g, " ").slice(0, FAULT_TEXT_MAX);
  return { check, problem: clip(problem), remedy: clip(remedy) };
}
