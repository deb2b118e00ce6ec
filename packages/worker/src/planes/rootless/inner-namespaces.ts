/**
 * The namespaces of a node's inner network, to which the tasks' networks attach. An ordinary user
 * is root in them. A sleeping holder process keeps them alive beyond the agent. Its pid is stored
 * in the node's directory.
 */

import { spawn } from "node:child_process";
import { readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type { NodeId } from "@skein/common/ids";
import { decodeWith, text } from "@skein/common/schema";
import { readBootId } from "@skein/common/system/process/boot-id";
import { findHostTool } from "@skein/common/system/process/host-tool";
import { buildUnshareCommand } from "@skein/common/system/process/id-map";
import { killProcess } from "@skein/common/system/process/kill";
import { readProcessStat } from "@skein/common/system/process/process-stat";
import * as v from "valibot";
import type { ProcessIdentity } from "../../engine/process/stat.ts";
import { isProcessAlive } from "../../engine/process/stat.ts";
import type { NamespaceAccess } from "../kernel/shell/net-tools.ts";

const FILE = "network.json";
const holderSchema = v.object({ pid: v.number(), startTime: v.number(), bootId: text });

/**
 * Sets up the process that holds the namespaces. Namespace names go to a private /run. Packets
 * without a route are delivered locally: frames for other hosts, and the tasks' outbound
 * traffic. Each socket to a task binds a port before it connects, so TIME_WAIT is capped.
 * Otherwise 500 connections a second would use up 30,000 ports.
 */
const SCRIPT = `set -e
PATH=$PATH:/usr/sbin:/sbin
mount -n -t tmpfs -o mode=755 skein /run
mkdir /run/netns
echo 1024 65535 >/proc/sys/net/ipv4/ip_local_port_range
echo 4096 >/proc/sys/net/ipv4/tcp_max_tw_buckets
ip link set lo up
ip rule add pref 40000 table 40000
ip route add local default dev lo table 40000
echo ready
exec sleep infinity >/dev/null 2>&1`;

export interface InnerNamespaces {
  /** How to run a command in the namespaces, as their root. */
  readonly access: NamespaceAccess;
  /** The process that holds them. */
  readonly pid: number;
  /** The user namespace, as a file. Root needs none. */
  readonly user: string | undefined;
  /** Kills the holder process. */
  destroy(): void;
}

/** Finds the namespaces that a previous agent of the node left. Undefined if they are gone. */
export function findInnerNamespaces(directory: string): InnerNamespaces | undefined {
  const holder = readHolder(join(directory, FILE));
  if (holder === undefined || !isProcessAlive(holder, readBootId())) return undefined;
  return toNamespaces(holder, directory);
}

/** Networks are created one at a time, or neither of two siblings would find the other. */
let creating: Promise<unknown> = Promise.resolve();

/**
 * Shares the user namespace of the network in the directory `sibling`, if there is one, so that a
 * container can have interfaces in both. Throws with the system's error message.
 */
export function createInnerNamespaces(
  directory: string,
  node: NodeId,
  sibling?: string,
): Promise<InnerNamespaces> {
  const created = creating.then(() => create(directory, node, sibling));
  creating = created.catch(() => undefined);
  return created;
}

async function create(directory: string, node: NodeId, sibling: string | undefined) {
  const user = sibling === undefined ? undefined : findInnerNamespaces(sibling)?.user;
  const pid = await startHolder(node, user);
  const startTime = readProcessStat(pid)?.startTime ?? 0;
  const holder: ProcessIdentity = { pid, startTime, bootId: readBootId() };
  writeFileSync(join(directory, FILE), JSON.stringify(holder));
  return toNamespaces(holder, directory);
}

function readHolder(path: string): ProcessIdentity | undefined {
  try {
    const decoded = decodeWith(holderSchema, JSON.parse(readFileSync(path, "utf8")));
    return decoded.ok ? decoded.value : undefined;
  } catch {
    return undefined;
  }
}

/** Without `user`, the holder of an ordinary user makes a new user namespace. */
function startHolder(node: NodeId, user: string | undefined): Promise<number> {
  const unshare = findHostTool("unshare") || "unshare";
  const own = ["--net", "--mount", "--propagation", "slave", "--", "/bin/sh", "-c", SCRIPT];
  const [program, args] =
    user === undefined
      ? buildUnshareCommand(unshare, own)
      : [
          findHostTool("nsenter") || "nsenter",
          ["--preserve-credentials", `--user=${user}`, "--", unshare, ...own],
        ];
  const child = spawn(program, args, {
    cwd: "/",
    detached: true,
    // This variable identifies the child as one of the node's processes.
    env: { ...process.env, SKEIN_NODE_ID: node },
    stdio: ["ignore", "pipe", "pipe"],
  });
  return new Promise((resolve, reject) => {
    let stderr = "";
    child.stderr.on("data", (chunk: Buffer) => {
      stderr += chunk.toString();
    });
    child.stdout.once("data", () => {
      child.unref();
      resolve(child.pid ?? 0);
    });
    child.once("error", reject);
    child.once("close", (code) => {
      reject(new Error(stderr.trim().split("\n")[0] || `unshare exited with code ${code}`));
    });
  });
}

function toNamespaces(holder: ProcessIdentity, directory: string): InnerNamespaces {
  const { pid, bootId } = holder;
  const of = (kind: string): string => `/proc/${pid}/ns/${kind}`;
  const user = process.getuid?.() === 0 ? undefined : of("user");
  const owner = user === undefined ? [] : [`--user=${user}`];
  const flags = [...owner, `--net=${of("net")}`, `--mount=${of("mnt")}`];
  const nsenter = findHostTool("nsenter") || "nsenter";
  return {
    access: {
      enter: [nsenter, "--preserve-credentials", ...flags, "--"],
      root: `/proc/${pid}/root`,
    },
    pid,
    user,
    destroy: () => {
      if (isProcessAlive(holder, bootId)) killProcess(pid, "SIGKILL");
      rmSync(join(directory, FILE), { force: true });
    },
  };
}
