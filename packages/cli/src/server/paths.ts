/** The paths of an installed node: system directories for root, the home directory for others. */
import { homedir } from "node:os";
import { basename, dirname, join, resolve } from "node:path";
import { SYSTEM_API_SOCKET } from "@skein/common/system/install/docker-socket";
import { Installation } from "@skein/common/system/install/installation";
import { findPackageRoot } from "@skein/common/system/install/program-package";
import { SYSTEMD_UNIT_NAME } from "@skein/common/system/install/systemd-units";

export function isSystemWideInstall(): boolean {
  return process.getuid?.() === 0;
}

/**
 * Returns the installation under `prefix`, else the one this command runs from, else the default.
 */
export function findInstallation(prefix?: string): Installation {
  if (prefix !== undefined) return new Installation(resolve(prefix, "lib/skein"));
  const versions = dirname(findPackageRoot());
  const own = new Installation(dirname(versions));
  if (basename(versions) === "versions" && own.settings() !== undefined) return own;
  return findInstallation(isSystemWideInstall() ? "/usr/local" : join(homedir(), ".local"));
}

export function getCommandLinkPath({ directory }: Installation): string {
  return resolve(directory, "../../bin/skein");
}

/** The scripts that run and shut down the node without systemd, and the pid file of the loop. */
export function getSupervisorFiles({ directory }: Installation): {
  readonly script: string;
  readonly shutdownScript: string;
  readonly pidFile: string;
} {
  return {
    script: join(directory, "start"),
    shutdownScript: join(directory, "shutdown"),
    pidFile: join(directory, "supervisor.pid"),
  };
}

export function defaultDataDirectory(): string {
  return isSystemWideInstall() ? "/var/lib/skein" : join(homedir(), ".local/state/skein-node");
}

export function getInstalledSocketPath(dataDir: string): string {
  return dataDir === "/var/lib/skein" ? SYSTEM_API_SOCKET : join(dataDir, "skein.sock");
}

export function getSystemdUnitPath(): string {
  const directory = isSystemWideInstall()
    ? "/etc/systemd/system"
    : join(homedir(), ".config/systemd/user");
  return join(directory, SYSTEMD_UNIT_NAME);
}
