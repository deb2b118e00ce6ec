/** Finds out from /proc which programs send the traffic of a local cluster's tasks. */
import { basename } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { parseTcpTable } from "@skein/common/proc-net";
import { readProcLink, readProcOrEmpty } from "@skein/common/system/process/proc-file";
import { scanProcesses } from "@skein/common/system/process/process-stat";
import { listSocketInodes } from "@skein/common/system/process/socket-owner";
import { withDescendantProcesses } from "@skein/common/system/process/task-marks";
import type { ClusterFile } from "./cluster-file.ts";
import { listRunningTasks } from "./processes.ts";
import type { RecordedTask } from "./task-records.ts";

/** A UDP socket that is closed within this time was a DNS query. */
const DNS_QUERY_MS = 200;

export interface TaskTraffic {
  readonly service: string;
  /** The task is on an overlay network, and has no network namespace. */
  readonly isPlainOnNetwork: boolean;
  /** It runs Node.js with the relay, and no other program of it has a TCP socket. */
  readonly usesRelay: boolean;
  readonly usesUdp: boolean;
}

export async function inspectTaskTraffic(
  stateDir: string,
  { nodes }: ClusterFile,
): Promise<readonly TaskTraffic[]> {
  const tasks = nodes.flatMap((node) => listRunningTasks(stateDir, node));
  const all = [...scanProcesses()];
  const tcp = readInodes("tcp", ["listening", "connected"]);
  const udp = readInodes("udp", ["unconnected", "connected"]);

  const inspect = async ({ name, pid }: RecordedTask): Promise<TaskTraffic> => {
    const roots = all.filter(({ session }) => session === pid);
    const pids = withDescendantProcesses(roots, all).map((found) => found.pid);
    const isPlainOnNetwork = pids.some((each) => hasVariable(each, "SKEIN_DNS=127."));

    const relayed = pids.filter(isRelayed);
    const otherSockets = pids.filter((each) => !relayed.includes(each)).flatMap(listSocketInodes);
    const usesRelay = relayed.length > 0 && !otherSockets.some((inode) => tcp.has(inode));

    const hasUdp = (): boolean => relayed.flatMap(listSocketInodes).some((inode) => udp.has(inode));
    const usesUdp = hasUdp() && (await sleep(DNS_QUERY_MS).then(hasUdp));
    return { service: name.replace(/\.[^.]*$/, ""), isPlainOnNetwork, usesRelay, usesUdp };
  };
  return Promise.all(tasks.map(inspect));
}

function isRelayed(pid: number): boolean {
  const isNode = /^node(js)?\b/.test(basename(readProcLink(`/proc/${pid}/exe`)));
  const hasPreload = /NODE_OPTIONS=[^\0]*listen\.cjs/.test(readEnvironment(pid));
  return isNode && hasPreload && hasVariable(pid, "SKEIN_RELAY=127.");
}

function hasVariable(pid: number, start: string): boolean {
  return `\0${readEnvironment(pid)}`.includes(`\0${start}`);
}

function readEnvironment(pid: number): string {
  return readProcOrEmpty(`/proc/${pid}/environ`);
}

function readInodes(
  protocol: "tcp" | "udp",
  kinds: readonly Parameters<typeof parseTcpTable>[1][],
): ReadonlySet<number> {
  const text = readProcOrEmpty(`/proc/net/${protocol}`) + readProcOrEmpty(`/proc/net/${protocol}6`);
  return new Set(kinds.flatMap((kind) => parseTcpTable(text, kind)).map(({ inode }) => inode));
}
