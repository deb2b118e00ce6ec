/** The TCP socket tables of a network namespace, from /proc (Linux). */
import { type FileHandle, open } from "node:fs/promises";
import {
  isListeningOn,
  isPastListenSockets,
  parseTcpTable,
  type TcpRow,
} from "@skein/common/proc-net";
import { readProcOrEmpty } from "@skein/common/system/process/proc-file";
import type { ListenSocket } from "../../listeners.ts";

/** Bytes of a socket table (150 per socket) that a probe reads to find queued connections. */
const PROBE_TABLE_BYTES_MAX = 256 * 1024;

type Table = "tcp" | "tcp6";

/** One view of a namespace's tables. Each part is read at most once, and only when it is needed. */
export class SocketTables {
  readonly #directory: string;
  readonly #listening = new Map<Table, Promise<readonly ListenSocket[] | undefined>>();
  #texts: Promise<readonly (string | undefined)[]> | undefined;
  readonly #connections = new Map<string, readonly TcpRow[]>();

  /** `directory` is the `net` directory of a process in the namespace. */
  constructor(directory: string) {
    this.#directory = directory;
  }

  /** The listening sockets of one table. Undefined if it cannot be read. */
  listening(table: Table): Promise<readonly ListenSocket[] | undefined> {
    const sockets =
      this.#listening.get(table) ??
      // The kernel lists listening sockets first, and a host may have 100,000 connections.
      this.#read(table, isPastListenSockets).then((text) =>
        text === undefined ? undefined : parseTcpTable(text, "listening"),
      );
    this.#listening.set(table, sockets);
    return sockets;
  }

  async allListening(): Promise<readonly ListenSocket[] | undefined> {
    const ipv4 = await this.listening("tcp");
    return ipv4 && [...ipv4, ...((await this.listening("tcp6")) ?? [])];
  }

  /** The sockets that a connection to `address:port` can reach. Undefined without a table. */
  async listeningOn(address: string, port: number): Promise<readonly ListenSocket[] | undefined> {
    const reaches = (socket: ListenSocket): boolean => isListeningOn(socket, address, port);
    const ipv4 = (await this.listening("tcp"))?.filter(reaches);
    if (ipv4 === undefined || ipv4.length > 0) return ipv4;
    return (await this.listening("tcp6"))?.filter(reaches) ?? [];
  }

  /** The connections of one kind, as far as the first PROBE_TABLE_BYTES_MAX list them. */
  async connections(kind: "queued" | "connected"): Promise<readonly TcpRow[]> {
    const isEnough = (text: string): boolean => text.length >= PROBE_TABLE_BYTES_MAX;
    this.#texts ??= Promise.all([this.#read("tcp", isEnough), this.#read("tcp6", isEnough)]);
    const texts = await this.#texts;
    const rows =
      this.#connections.get(kind) ?? texts.flatMap((text) => parseTcpTable(text ?? "", kind));
    this.#connections.set(kind, rows);
    return rows;
  }

  async #read(table: Table, isEnough: (text: string) => boolean): Promise<string | undefined> {
    // To list even an empty table, the kernel walks the host's whole hash of connections, which
    // takes milliseconds. Its count of the namespace's sockets is cheap.
    const counts = `${this.#directory}/${table === "tcp" ? "sockstat" : "sockstat6"}`;
    if (/^TCP6?: inuse 0\b/m.test(readProcOrEmpty(counts))) return "";
    let file: FileHandle | undefined;
    try {
      file = await open(`${this.#directory}/${table}`, "r");
      const buffer = Buffer.allocUnsafe(64 * 1024);
      let text = "";
      for (;;) {
        const { bytesRead } = await file.read(buffer, 0, buffer.length, null);
        text += buffer.toString("latin1", 0, bytesRead);
        if (bytesRead === 0 || isEnough(text)) return text;
      }
    } catch {
      return undefined;
    } finally {
      await file?.close();
    }
  }
}
