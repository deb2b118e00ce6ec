/** Finds the command that has opened a connection from this machine. It reads /proc. */
import type { Socket } from "node:net";
import { parseTcpTable, type TcpRow } from "@skein/common/proc-net";
import { readProcLines, readProcLink } from "@skein/common/system/process/proc-file";
import { listPids, readProcessStat } from "@skein/common/system/process/process-stat";
import { listSocketInodes } from "@skein/common/system/process/socket-owner";

/** The flag of a process from the start of its exit on (linux/sched.h). */
const PF_EXITING = 0x4;
/** A reused pid could make a process its own ancestor. */
const ANCESTORS_MAX = 64;
/** Java connects to IPv4 addresses from IPv6 sockets. A table that changes may skip a row. */
const TABLES = ["/proc/net/tcp", "/proc/net/tcp6", "/proc/net/tcp"];
/** About ten rows. */
const TABLE_READ_BYTES = 1536;

export type ClientEnds = Pick<
  Socket,
  "localAddress" | "localPort" | "remoteAddress" | "remotePort"
>;

/**
 * The pid of a command's first process, or `other`. It is `unknown` if the client has closed
 * already, or if a command has a process whose sockets cannot be listed.
 */
export type ClientOwner = number | "other" | "unknown";

export class ClientSessions {
  /** Each process as it was first seen, so an orphan keeps its parent. */
  #processes = new Map<number, { readonly parent: number; readonly session: number }>();

  /** A command has the processes of its leader's session, and all their descendants. */
  findOwners(clients: readonly ClientEnds[], leaders: ReadonlySet<number>): readonly ClientOwner[] {
    // A client that closes between the two reads must be missing from the second.
    const owners = new Map<number, number>();
    let unlisted: ClientOwner = "other";
    for (const [pid, leader] of this.#listMembers(leaders)) {
      const inodes = listSocketInodes(pid);
      for (const inode of inodes) owners.set(inode, leader);
      if (inodes.length === 0 && hidesSockets(pid)) unlisted = "unknown";
    }
    return findClientInodes(clients).map((inode) =>
      inode === undefined ? "unknown" : (owners.get(inode) ?? unlisted),
    );
  }

  /** Pairs each process of a command with its leader. */
  #listMembers(leaders: ReadonlySet<number>): readonly (readonly [number, number])[] {
    const known = this.#processes;
    this.#processes = new Map();
    for (const pid of listPids()) {
      const stat = known.get(pid) ?? readProcessStat(pid);
      if (stat !== undefined) this.#processes.set(pid, stat);
    }

    return [...this.#processes.keys()].flatMap((pid) => {
      const leader = this.#findLeader(pid, leaders);
      return leader === undefined ? [] : [[pid, leader] as const];
    });
  }

  #findLeader(first: number, leaders: ReadonlySet<number>): number | undefined {
    let pid = first;
    for (let depth = 0; depth < ANCESTORS_MAX; depth += 1) {
      if (leaders.has(pid)) return pid;
      const stat = this.#processes.get(pid);
      if (stat === undefined) return undefined;
      if (leaders.has(stat.session)) return stat.session;
      pid = stat.parent;
    }
    return undefined;
  }
}

/** True for a process of another user or group, as under `sudo`. An exiting one looks the same. */
function hidesSockets(pid: number): boolean {
  // This link needs the same permission as those of the descriptors.
  if (readProcLink(`/proc/${pid}/root`) !== "") return false;
  const stat = readProcessStat(pid);
  return stat !== undefined && (stat.flags & PF_EXITING) === 0;
}

/** The inode of the socket at the other end of each connection, if a process still has it. */
function findClientInodes(clients: readonly ClientEnds[]): readonly (number | undefined)[] {
  const keys = clients.map(
    (ends) => `${ends.remoteAddress} ${ends.remotePort} ${ends.localAddress} ${ends.localPort}`,
  );
  const missing = new Set(keys);
  const inodes = new Map<string, number>();
  for (const { address, port, peer, inode } of readConnections()) {
    const key = `${address} ${port} ${peer.address} ${peer.port}`;
    if (missing.delete(key)) inodes.set(key, inode);
    if (missing.size === 0) break;
  }
  return keys.map((key) => inodes.get(key));
}

/** The kernel walks its hash table only as far as it is read. That walk is most of the cost. */
function* readConnections(): Generator<TcpRow> {
  for (const path of TABLES) {
    for (const lines of readProcLines(path, TABLE_READ_BYTES))
      yield* parseTcpTable(lines, "connected");
  }
}
