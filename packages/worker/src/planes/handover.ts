/**
 * A data plane hands its listening TCP sockets to one of another version, so that no port closes.
 *
 *   1. The old process starts the new one, which inherits the sockets and says "loaded".
 *   2. The agent tells the new one its tasks, routes and certificates. The old one still serves.
 *   3. The new one says "retire". The old one stops listening and says "retired".
 *   4. The new one accepts what queued up meanwhile. The old one finishes its connections.
 *
 * The two are different versions: these messages, the arguments and `AttachMessage` must stay as
 * they are.
 */
import { spawn } from "node:child_process";
import { closeSync, existsSync, readdirSync, readFileSync } from "node:fs";
import { getCertificateSecretName } from "@skein/common/model/domain";
import { toHtpasswdDeliveryName } from "@skein/common/model/htpasswd";
import { parseSocketInode, parseTcpTable } from "@skein/common/proc-net";
import { readProcLink } from "@skein/common/system/process/proc-file";
import type { MessageToDataPlaneHost } from "../dataplane/protocol.ts";
import type { ListenAddress } from "../dataplane/shell/sockets/conn.ts";

/** A new data plane that has not loaded by then is ended, and the old one serves on. */
const SUCCESSOR_LOAD_MS = 30_000;
/** A new data plane closes the inherited sockets that no route has claimed after this long. */
const SUCCESSOR_CLAIM_MS = 30_000;
/** The first inherited socket's descriptor, after stdin, stdout, stderr and the IPC channel. */
const FIRST_FD = 4;

export interface SuccessorDataPlaneEvents {
  /** The successor has taken over the socket that agents connect to. */
  loaded(): void;
  retire(): void;
  /** The successor exited before it took over. */
  failed(): void;
}

/** Starts the new data plane process, and passes it this process's listening sockets. */
export function startSuccessorDataPlane(
  command: readonly string[],
  events: SuccessorDataPlaneEvents,
): void {
  const [program = "", ...args] = command;
  const sockets = ownListeners();
  const child = spawn(program, [...args, JSON.stringify([...sockets.keys()])], {
    detached: true,
    stdio: ["ignore", "inherit", "inherit", "ipc", ...sockets.values()],
  });
  const timeout = setTimeout(() => child.kill("SIGKILL"), SUCCESSOR_LOAD_MS);
  // "close" follows an error too.
  child.on("error", () => undefined).once("close", events.failed);
  child.on("message", (message) => {
    clearTimeout(timeout);
    if (message === "loaded") events.loaded();
    if (message !== "retire") return;
    child.off("close", events.failed);
    events.retire();
    child.send("retired", () => undefined);
  });
}

/**
 * Whether a new data plane that has these messages can serve every port. A restarted agent has its
 * routes at once, but certificates and passwords come only from the leader.
 */
export function canTakeOver(messages: readonly MessageToDataPlaneHost[]): boolean {
  const table = messages.findLast((message) => message.kind === "routes");
  if (table === undefined) return false;
  const held = new Set(messages.flatMap((one) => (one.kind === "certificate" ? one.name : [])));
  return table.routes
    .flatMap(({ ingress, domain }) => [
      ...(ingress?.certificates ?? domain?.hosts.map(getCertificateSecretName) ?? []),
      ...(ingress?.http?.basicAuth ? [toHtpasswdDeliveryName(ingress.http.basicAuth)] : []),
    ])
    .every((name) => held.has(name));
}

/** The descriptors of this process's listening TCP sockets, by "host:port". */
function ownListeners(): ReadonlyMap<string, number> {
  // A kernel without IPv6 has no second table.
  const listening = ["/proc/self/net/tcp", "/proc/self/net/tcp6"]
    .filter((path) => existsSync(path))
    .flatMap((path) => parseTcpTable(readFileSync(path, "latin1"), "listening"));
  const names = new Map(listening.map(({ inode, address, port }) => [inode, `${address}:${port}`]));
  const sockets = new Map<string, number>();
  for (const fd of readdirSync("/proc/self/fd")) {
    const name = names.get(parseSocketInode(readProcLink(`/proc/self/fd/${fd}`)) ?? -1);
    if (name !== undefined) sockets.set(name, Number(fd));
  }
  return sockets;
}

/** The new data plane's handle on the old process, whose listening sockets it inherited. */
export class PredecessorDataPlane {
  readonly #sockets: Map<string, number>;

  /** `names` is a JSON array with the "host:port" of each inherited socket, in descriptor order. */
  constructor(names: string) {
    const list: readonly string[] = JSON.parse(names);
    this.#sockets = new Map(list.map((name, at) => [name, FIRST_FD + at]));
  }

  loaded(): void {
    this.#send("loaded");
  }

  /** Resolves when the predecessor has stopped listening. */
  async retire(): Promise<void> {
    this.#send("retire");
    if (process.connected) {
      await new Promise((resolve) => process.once("message", resolve).once("disconnect", resolve));
    }
    setTimeout(() => this.closeUnclaimed(), SUCCESSOR_CLAIM_MS);
  }

  /** Returns the inherited socket for this address, once. Otherwise returns the address. */
  readonly claim = (at: ListenAddress): ListenAddress => {
    if ("fd" in at) return at;
    const name = `${at.host}:${at.port}`;
    const fd = this.#sockets.get(name);
    this.#sockets.delete(name);
    return fd === undefined ? at : { fd };
  };

  closeUnclaimed(): void {
    for (const fd of this.#sockets.values()) closeSync(fd);
    this.#sockets.clear();
  }

  #send(message: string): void {
    process.send?.(message, undefined, undefined, () => undefined);
  }
}
