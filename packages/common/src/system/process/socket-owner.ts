/**
 * Finds the program that listens on a TCP port, so an "in use" error can name it. Reads /proc,
 * which shows the same user's processes, or all processes for root. Inspects one process per turn
 * of the event loop, so a manager does not stall. Without /proc it asks `lsof`.
 */
import { execFile } from "node:child_process";
import { readdirSync } from "node:fs";
import { setImmediate as nextTurn } from "node:timers/promises";
import { isListeningOn, parseSocketInode, parseTcpTable } from "../../proc-net.ts";
import { findHostTool } from "./host-tool.ts";
import { readProcLink, readProcOrEmpty } from "./proc-file.ts";
import { listPids, readProcessArguments } from "./process-stat.ts";
import { HAS_PROCFS, readPsRow } from "./ps.ts";

/** `lsof` can hang on a network file system. The owner is then unknown. */
const LSOF_TIMEOUT_MS = 3000;

export interface SocketOwner {
  /** Undefined if the process belongs to a user whose processes we cannot inspect. */
  readonly process?: {
    readonly pid: number;
    readonly name: string;
    readonly command: readonly string[];
  };
  readonly uid: number;
}

/** Returns the listeners on `port` that are bound to `host` or to all addresses. */
export async function findPortListeners(
  host: string,
  port: number,
): Promise<readonly SocketOwner[]> {
  if (!HAS_PROCFS) return parseLsofListeners(await runLsof(port), host);
  const tables = readProcOrEmpty("/proc/net/tcp") + readProcOrEmpty("/proc/net/tcp6");
  const sockets = parseTcpTable(tables, "listening").filter((row) =>
    isListeningOn(row, host, port),
  );
  const holders = await findSocketHolders(new Set(sockets.map((row) => row.inode)));
  return sockets.flatMap((row): SocketOwner[] => {
    const pids = holders.get(row.inode) ?? [];
    if (pids.length === 0) return [{ uid: row.uid }];
    return pids.map((pid) => ({ uid: row.uid, process: describe(pid) }));
  });
}

/** Returns "pid 4711 (python3)", or a vaguer description of another user's program. */
export function formatSocketOwner(listener: SocketOwner | undefined): string {
  if (listener === undefined) return "another program";
  const { process: owner, uid } = listener;
  return owner === undefined ? `a program of user ${uid}` : `pid ${owner.pid} (${owner.name})`;
}

function runLsof(port: number): Promise<string> {
  const args = ["-nP", `-iTCP:${port}`, "-sTCP:LISTEN", "-Fcun"];
  return new Promise((resolve) => {
    execFile(findHostTool("lsof") || "lsof", args, { timeout: LSOF_TIMEOUT_MS }, (_error, out) =>
      resolve(out),
    );
  });
}

/** Each line is one field, named by its first letter. A pid begins the fields of a process. */
function parseLsofListeners(output: string, host: string): readonly SocketOwner[] {
  return output.split(/^(?=p)/m).flatMap((text) => {
    const field = (start: string): string | undefined =>
      text
        .split("\n")
        .find((line) => line.startsWith(start))
        ?.slice(1);
    if ((field("n*:") ?? field(`n${host}:`)) === undefined) return [];
    const pid = Number(field("p"));
    const command = readPsRow(pid)?.command.split(" ") ?? [];
    return [{ uid: Number(field("u")), process: { pid, name: field("c") ?? "", command } }];
  });
}

async function findSocketHolders(
  inodes: ReadonlySet<number>,
): Promise<ReadonlyMap<number, readonly number[]>> {
  const holders = new Map<number, number[]>();
  if (inodes.size === 0) return holders;
  for (const pid of listPids()) {
    await nextTurn();
    for (const inode of new Set(listSocketInodes(pid))) {
      if (!inodes.has(inode)) continue;
      holders.set(inode, [...(holders.get(inode) ?? []), pid]);
    }
  }
  return holders;
}

export function listSocketInodes(pid: number): number[] {
  try {
    return readdirSync(`/proc/${pid}/fd`).flatMap(
      (fd) => parseSocketInode(readProcLink(`/proc/${pid}/fd/${fd}`)) ?? [],
    );
  } catch {
    // The process has exited or belongs to another user.
    return [];
  }
}

function describe(pid: number): NonNullable<SocketOwner["process"]> {
  const command = readProcessArguments(pid).slice(0, -1);
  return { pid, name: readProcOrEmpty(`/proc/${pid}/comm`, "utf8").trim(), command };
}
