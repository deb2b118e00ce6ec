/** Reads the facts about this machine that remedies depend on. Never throws. */
import { existsSync, readFileSync } from "node:fs";
import { release, userInfo } from "node:os";
import { HOST_SYSCTLS, type HostFacts, parseOsRelease } from "../../preflight/host.ts";
import { hasSystemd } from "../process/systemd.ts";

/** Docker, Podman and systemd mark a container with one of these. */
const CONTAINER_FILES = ["/.dockerenv", "/run/.containerenv", "/run/systemd/container"];
/** Raspberry Pi OS moved the file in Debian 12, and left a notice in the old place. */
const KERNEL_ARGUMENTS_FILES = ["/boot/firmware/cmdline.txt", "/boot/cmdline.txt"];

export function readHostFacts(): HostFacts {
  const uid = process.getuid?.() ?? 0;
  const osRelease = readOptionalFile("/etc/os-release") || readOptionalFile("/usr/lib/os-release");
  const profile = readOptionalFile("/proc/self/attr/apparmor/current");
  return {
    distribution: parseOsRelease(osRelease),
    kernel: release(),
    architecture: process.arch,
    uid,
    user: readUserName() ?? String(uid),
    hasSystemd: hasSystemd(),
    // systemd counts WSL as a container.
    isContainer: CONTAINER_FILES.some(
      (path) => existsSync(path) && readOptionalFile(path) !== "wsl",
    ),
    kernelArgumentsFile: KERNEL_ARGUMENTS_FILES.find((path) => existsSync(path)),
    sysctls: readHostSysctls(),
    appArmorProfile: /^(.+) \(enforce\)/.exec(profile)?.[1],
    isSelinuxEnforcing: readOptionalFile("/sys/fs/selinux/enforce") === "1",
  };
}

export function readHostSysctls(): HostFacts["sysctls"] {
  return Object.fromEntries(
    Object.values(HOST_SYSCTLS).map((name) => [
      name,
      readOptionalFile(`/proc/sys/${name.replaceAll(".", "/")}`),
    ]),
  );
}

/** The trimmed text. Empty if the file cannot be read. */
export function readOptionalFile(path: string): string {
  try {
    return readFileSync(path, "utf8").trim();
  } catch {
    return "";
  }
}

export function readUserName(): string | undefined {
  try {
    return userInfo().username;
  } catch {
    return undefined; // A user without a name.
  }
}
