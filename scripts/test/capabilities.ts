/** What this machine offers to the suites. */
import { spawnSync } from "node:child_process";
import type { Capability } from "../suites.ts";
import { probeOtherNode } from "./other-node.ts";

/** For each capability, why it is missing, or undefined if it is there. */
export type Capabilities = ReadonlyMap<Capability, string | undefined>;

export function probeCapabilities(): Capabilities {
  const isRoot = process.getuid?.() === 0;
  const hasNamespaces = isRoot && succeeds("unshare", "-n", "ip", "link", "set", "lo", "up");
  return new Map<Capability, string | undefined>([
    ["root", isRoot ? undefined : "not run as root"],
    ["docker", succeeds("docker", "--version") ? undefined : "no docker CLI on PATH"],
    ["nftables", succeeds("nft", "--version") ? undefined : "nftables is not installed"],
    ["chromium", succeeds("chromium", "--version") ? undefined : "chromium is not installed"],
    ["mkdocs", succeeds("mkdocs", "--version") ? undefined : "mkdocs-material is not installed"],
    ["namespaces", hasNamespaces ? undefined : "network namespaces need root and ip"],
    ["node-22", probeOtherNode("node-22")],
    ["node-24", probeOtherNode("node-24")],
    ["node-newest", probeOtherNode("node-newest")],
  ]);
}

export function describeCapabilities(capabilities: Capabilities): string {
  return [...capabilities]
    .map(([name, problem]) => (problem === undefined ? name : `no ${name}`))
    .join(", ");
}

export function succeeds(program: string, ...args: readonly string[]): boolean {
  return spawnSync(program, args, { stdio: "ignore" }).status === 0;
}
