/** The worker's command line. */

import { existsSync } from "node:fs";
import os from "node:os";
import { resolve as absolute, join } from "node:path";
import { omitRemovedOptions } from "@skein/common/model/removed-switches";
import { findApiGroup } from "@skein/common/system/config/api-group";
import { checkDaemonArgs, type DaemonUsage } from "@skein/common/system/config/daemon-options";
import { checkDirectoryOwnership } from "@skein/common/system/fs/state-directory";
import type { OverlayOptionsMessage } from "../dataplane/protocol.ts";
import { parseDnsRanges } from "../dns/sources.ts";
import type { WorkerProcessOptions } from "./membership.ts";
import { resolveAccessibleDirectory } from "./task-access.ts";

const PROGRAM: DaemonUsage = {
  name: "skein-worker",
  about:
    "Runs this machine as a node, or waits on its API socket for docker swarm init or join.\n" +
    "SIGTERM stops it, and stops its tasks within their grace period.\n" +
    "SIGUSR2 tells it that the machine shuts down. It then stops them even with --keep-tasks.",
  options: [
    { name: "--state-dir", value: "DIR", about: "directory for identity, log and tasks" },
    { name: "--api-socket", value: "PATH", about: "socket of the API (DIR/skein.sock)" },
    {
      name: "--api-group",
      value: "GROUP",
      about: "group that may use the socket, with full control",
    },
    { name: "--ready-file", value: "PATH", about: "exists while the socket is being served" },
    {
      name: "--keep-tasks",
      about: "keep tasks running on exit, for the next worker to adopt",
    },
    { name: "--name", value: "NAME", about: "name of the node (the hostname)" },
    {
      name: "--advertise-addr",
      value: "ADDRESS",
      about: "address for other nodes, if it has changed",
    },
    { name: "--follow-any-interface", about: "if the address is gone, take one of any interface" },
    {
      name: "--api-port",
      value: "PORT",
      about: "the API over TCP, for clients with a certificate",
    },
    {
      name: "--plane",
      value: "PLANE",
      about: "plane of a cluster created here: loopback, rootless, kernel",
    },
    { name: "--allow-disk-secrets", about: "allow storing the secrets of tasks on a disk" },
    { name: "--no-local-restarts", about: "start no task while this node has no leader" },
    { name: "--no-outbound-timeout", about: "keep containers' connections to silent servers" },
    {
      name: "--dns-allow",
      value: "RANGES",
      about: "also answer DNS queries from these IPv4 ranges",
    },
    { name: "--task-directory", value: "DIR", about: "default working directory of tasks (home)" },
    { name: "--control-port", value: "PORT", about: "7946" },
    { name: "--data-port", value: "PORT", about: "4789" },
    { name: "--check-options", about: "check the other options and exit" },
  ],
};

/** Exits after `--help` or `--check-options`, and if an option or the state directory is bad. */
export function checkCommandLine(): void {
  const args = process.argv.slice(2);
  const isCheck = args.includes("--check-options");
  // A stored command line may have a removed option. See upgrade/refusal.ts.
  const read = checkDaemonArgs(PROGRAM, isCheck ? args : omitRemovedOptions(args));
  if (!read.ok) return stop(read.error);
  readNetworkOptions();
  if (isCheck) {
    // Only the check requires the group. A node starts without it.
    const group = findApiGroup();
    return group.ok ? process.exit(0) : stop(group.error);
  }
  if (read.value === undefined) return checkStateDirectory(requiredOption("--state-dir"));
  process.stdout.write(read.value);
  process.exit(0);
}

/** Skips a directory that already holds a node, which must still start after an upgrade. */
function checkStateDirectory(path: string): void {
  if (!existsSync(path) || existsSync(join(path, "node.json"))) return;
  const error = checkDirectoryOwnership(path);
  if (error !== undefined) stop(error);
}

export function readWorkerOptions(stateDir: string): WorkerProcessOptions {
  return {
    stateDir,
    apiSocket: absolute(optionOrDefault("--api-socket", join(stateDir, "skein.sock"))),
    name: optionOrDefault("--name", os.hostname()),
    controlPort: Number(optionOrDefault("--control-port", "7946")),
    dataPort: Number(optionOrDefault("--data-port", "4789")),
    defaultDirectory: optionOrDefault(
      "--task-directory",
      resolveAccessibleDirectory(process.env["HOME"] ?? "/"),
    ),
    plane: optionOrDefault("--plane", "loopback"),
  };
}

/** Exits if a value is invalid. */
export function readNetworkOptions(): Omit<OverlayOptionsMessage, "kind"> {
  const ranges = parseDnsRanges(optionOrDefault("--dns-allow", ""));
  return {
    dnsRanges: ranges.ok ? ranges.value : stop(ranges.error),
    skipsOutboundTimeout: process.argv.includes("--no-outbound-timeout"),
  };
}

/** Exits if the option is missing. */
function requiredOption(name: string): string {
  return findOption(name) ?? stop(`${name} is missing: see --help`);
}

export function optionOrDefault(name: string, fallback: string): string {
  return findOption(name) ?? fallback;
}

function findOption(name: string): string | undefined {
  const at = process.argv.indexOf(name);
  return at < 0 ? undefined : process.argv[at + 1];
}

function stop(reason: string): never {
  process.stderr.write(`Cannot start worker: ${reason}\n`);
  process.exit(2);
}
