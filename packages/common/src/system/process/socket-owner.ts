/**
 * Finds the program that listens on a TCP port, so an "in use" error can name it. Reads /proc,
 * which shows the same user's processes, or all processes for root. Inspects one process per turn
 * of the event loop, so a manager does not stall. Without /proc it asks `lsof`.
 */
import { execFile } from "node:child_process";
import { readdirSync, readFileSync, readlinkSync } from "node:fs";
import { setImmediate as nextTurn } from "node:timers/promises";
import { findHostTool } from "./host-tool.ts";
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
  const sockets = [...readListeners("/proc/net/tcp"), ...readListeners("/proc/net/tcp6")].filter(
    (row) => row.port === port && covers(row.address, host),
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

interface SocketRow {
  readonly address: string;
  readonly port: number;
  readonly uid: number;
  readonly inode: string;
}

/** Columns: 1 local address, 3 state (0A: listening), 7 user, 9 inode. */
function readListeners(file: string): SocketRow[] {
  return read(file)
    .split("\n")
    .map((line) => line.trim().split(/\s+/))
    .filter((columns) => columns[3] === "0A")
    .map((columns) => {
      const [hex = "", port = "0"] = (columns[1] ?? "").split(":");
      const uid = Number(columns[7]);
      const inode = columns[9] ?? "";
      return { address: parseAddress(hex), port: Number.parseInt(port, 16), uid, inode };
    });
}

/** Decodes 4-byte words in host byte order. An IPv4-mapped IPv6 address is returned as IPv4. */
function parseAddress(hex: string): string {
  const words = (hex.match(/.{8}/g) ?? []).map((word) => (word.match(/../g) ?? []).reverse());
  const last = (words.at(-1) ?? []).map((byte) => Number.parseInt(byte, 16)).join(".");
  if (words.length === 1) return last;
  const rest = words.slice(0, 3).flat().join("");
  if (rest === "00000000000000000000ffff" || /^0+$/.test(rest)) return last;
  return `[${rest}]`;
}

function covers(listening: string, host: string): boolean {
  return listening === "0.0.0.0" || listening === host;
}

async function findSocketHolders(
  inodes: ReadonlySet<string>,
): Promise<ReadonlyMap<string, readonly number[]>> {
  const holders = new Map<string, number[]>();
  if (inodes.size === 0) return holders;
  for (const entry of readdirSync("/proc")) {
    if (!/^\d+$/.test(entry)) continue;
    await nextTurn();
    for (const inode of new Set(listSocketInodes(entry))) {
      if (!inodes.has(inode)) continue;
      holders.set(inode, [...(holders.get(inode) ?? []), Number(entry)]);
    }
  }
  return holders;
}

function listSocketInodes(pid: string): string[] {
  try {
    return readdirSync(`/proc/${pid}/fd`).flatMap((fd) => {
      const inode = /^socket:\[(\d+)\]$/.exec(link(`/proc/${pid}/fd/${fd}`))?.[1];
      return inode === undefined ? [] : [inode];
    });
  } catch {
    // The process has exited or belongs to another user.
    return [];
  }
}

function link(path: string): string {
  try {
    return readlinkSync(path);
  } catch {
    return "";
  }
}

function describe(pid: number): NonNullable<SocketOwner["process"]> {
  const command = read(`/proc/${pid}/cmdline`).split("\0").slice(0, -1);
  return { pid, name: read(`/proc/${pid}/comm`).trim(), command };
}

function read(path: string): string {
  try {
    return readFileSync(path, "utf8");
  } catch {
    return "";
  }
}
