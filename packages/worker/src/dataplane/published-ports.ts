/**
 * Keeps one listening socket open for each published port on each of the node's addresses.
 *
 * The launcher's sockets arrive as descriptors, which the data plane owns from then on. The agent
 * must keep the handle that came with one and never close it, or it would be closed twice.
 *
 * Invariants:
 * L1. A socket is opened at most once at a time, and closed only if it was asked to open.
 * L2. A socket that fails to open is retried every 2 s while it is wanted. The error is reported
 *     once, and again only if it changes or the socket was open in between.
 * L3. Every socket that is handed over is adopted or dropped, so none stays open unserved.
 * L4. A change of the addresses, or a failure on one of them, leaves the other sockets open.
 * L5. A port with a loopback address has one socket, at that address. While a launcher binds it,
 *     it is reported as listening, with that address. Otherwise the node binds it, and does not
 *     report it.
 */
import { isLoopbackAlias } from "@skein/common/model/publish-addresses";
import type { Transport } from "@skein/common/model/routes";
import { earliest, type Instant, later } from "@skein/common/time";
import { LISTEN_RETRY_MS } from "../limits.ts";
import type { MessageFromDataPlane, PublishedPortId } from "./protocol.ts";

/** A published port on one address. */
export interface PublishedSocketId extends PublishedPortId {
  readonly host: string;
}

export type PortEffect =
  | ({ readonly kind: "open-port" } & PublishedSocketId)
  /** Closes one of the node's own sockets, whether it is open or still opening. */
  | ({ readonly kind: "close-port" } & PublishedSocketId)
  | { readonly kind: "adopt-socket"; readonly publishedPort: number; readonly fd: number }
  | { readonly kind: "drop-socket"; readonly fd: number }
  /** Stops accepting on a socket that the launcher handed over, and closes it. */
  | { readonly kind: "close-handed"; readonly publishedPort: number }
  | { readonly kind: "post"; readonly message: MessageFromDataPlane };

type SocketState =
  | { readonly kind: "opening"; readonly reportedError: string | undefined }
  | { readonly kind: "open" }
  | { readonly kind: "failed"; readonly reportedError: string; readonly retryAt: Instant };

const LOCALHOST = "127.0.0.1";

export class PublishedPorts {
  readonly #transport: Pick<PublishedPortId, "transport">;
  /** Each port's sockets, by address. */
  readonly #ports = new Map<number, Map<string, SocketState>>();
  /** The ports that were reported as listening. */
  readonly #listening = new Set<number>();
  readonly #inherited = new Set<number>();
  #hosts: readonly string[] = [];
  /** The address of each port that has its own (L5). */
  #loopback: ReadonlyMap<number, string> = new Map();
  /** Whether other nodes may be on this host. The first to bind a loopback port then serves it. */
  #sharesMachine = false;
  #hasLauncher = false;
  /**
   * On a host with several nodes, no node owns 127.0.0.1. The first to bind a UDP port there serves
   * it. The others retry without a report, so one of them takes over when that node exits.
   */
  #sharedHost: string | undefined;
  #retryAt: Instant | undefined;

  constructor(transport: Transport = "tcp") {
    this.#transport = transport === "tcp" ? {} : { transport };
  }

  /** Sets the addresses on which every port listens. */
  setHosts(hosts: readonly string[]): readonly PortEffect[] {
    this.#sharesMachine = hosts.length === 1 && hosts.every(isLoopbackAlias);
    const isShared = this.#transport.transport === "udp" && this.#sharesMachine;
    this.#sharedHost = isShared ? LOCALHOST : undefined;
    this.#hosts = isShared ? [...hosts, LOCALHOST] : hosts;
    return this.#bindAll();
  }

  setLauncher(bindsLoopback: boolean): readonly PortEffect[] {
    this.#hasLauncher = bindsLoopback;
    return this.#bindAll();
  }

  #bindAll(): readonly PortEffect[] {
    const effects = this.#sorted().flatMap((port) => this.#bind(port, this.#listHosts(port)));
    this.#schedule();
    return effects;
  }

  /** Opens what is published and not open, closes what is no longer published. */
  reconcile(
    published: readonly number[],
    loopback: ReadonlyMap<number, string> = new Map(),
  ): readonly PortEffect[] {
    const wanted = new Set(published);
    const effects: PortEffect[] = [];
    for (const port of this.#sorted()) {
      const hasMoved = loopback.get(port) !== this.#loopback.get(port);
      if (!wanted.has(port) || hasMoved) effects.push(...this.#close(port));
    }
    this.#loopback = loopback;
    for (const port of published) {
      if (!this.#ports.has(port)) effects.push(...this.#bind(port, this.#listHosts(port)));
    }
    this.#schedule();
    return effects;
  }

  handed(port: number, fd: number): readonly PortEffect[] {
    const isWanted = this.#ports.has(port) && (this.#hasLauncher || !this.#loopback.has(port));
    if (!isWanted) return [{ kind: "drop-socket", fd }]; // L3
    const closed = this.#closeHanded(port);
    this.#inherited.add(port);
    return [...closed, { kind: "adopt-socket", publishedPort: port, fd }];
  }

  withdraw(ports = this.#sorted()): readonly PortEffect[] {
    return ports.flatMap((port) => this.#closeHanded(port));
  }

  opened({ publishedPort: port, host }: PublishedSocketId): readonly PortEffect[] {
    const sockets = this.#ports.get(port);
    if (sockets?.get(host)?.kind !== "opening") return [];
    sockets.set(host, { kind: "open" });
    return this.#report(port);
  }

  /** The socket could not be opened, or broke while it was open. */
  failed(now: Instant, socket: PublishedSocketId, error: string): readonly PortEffect[] {
    const { publishedPort: port, host } = socket;
    const sockets = this.#ports.get(port);
    const state = sockets?.get(host);
    if (sockets === undefined || state === undefined || state.kind === "failed") return [];
    const retryAt = later(now, LISTEN_RETRY_MS);
    sockets.set(host, { kind: "failed", reportedError: error, retryAt });
    this.#retryAt = earliest(this.#retryAt, retryAt);
    const reportedError = state.kind === "opening" ? state.reportedError : undefined;
    const isShared = this.#isShared(port, host, error);
    if (reportedError === error || isShared) return this.#report(port); // L2
    const message: MessageFromDataPlane = { kind: "listen-failed", ...this.#name(port), error };
    return [...this.#report(port), { kind: "post", message }];
  }

  wake(now: Instant): readonly PortEffect[] {
    if (this.#retryAt === undefined || now < this.#retryAt) return [];
    const effects: PortEffect[] = [];
    for (const port of this.#sorted()) {
      const sockets = this.#ports.get(port) ?? new Map<string, SocketState>();
      for (const [host, state] of sockets) {
        if (state.kind !== "failed" || now < state.retryAt) continue;
        sockets.set(host, { kind: "opening", reportedError: state.reportedError });
        effects.push({ kind: "open-port", ...this.#name(port), host });
      }
    }
    this.#schedule();
    return effects;
  }

  wakeAt(): Instant | undefined {
    return this.#retryAt;
  }

  openCount(): number {
    const isOpen = ([port, host]: readonly [number, string]): boolean =>
      this.#ports.get(port)?.get(host)?.kind === "open";
    return this.#listening.size + [...this.#loopback].filter(isOpen).length;
  }

  /** The first port that should be open on an address and is not, with its error. */
  findFailure(): string | undefined {
    for (const [port, sockets] of this.#ports) {
      for (const [host, state] of sockets) {
        const error = state.kind === "open" ? undefined : state.reportedError;
        if (error !== undefined && !this.#isShared(port, host, error))
          return `${port}/${this.#transport.transport ?? "tcp"} on ${host} (${error})`;
      }
    }
    return undefined;
  }

  /** Whether another node of this machine serves the socket that has failed. */
  #isShared(port: number, host: string, error: string): boolean {
    return this.#loopback.has(port)
      ? this.#sharesMachine && error.includes("EADDRINUSE")
      : host === this.#sharedHost;
  }

  #listHosts(port: number): readonly string[] {
    const own = this.#loopback.get(port);
    if (own === undefined) return this.#hosts;
    return this.#hasLauncher ? [] : [own];
  }

  #sorted(): readonly number[] {
    return [...this.#ports.keys()].toSorted((a, b) => a - b);
  }

  /** Caches the wake-up time, because it is read after every connection. */
  #schedule(): void {
    this.#retryAt = undefined;
    for (const sockets of this.#ports.values()) {
      for (const state of sockets.values()) {
        if (state.kind === "failed") this.#retryAt = earliest(this.#retryAt, state.retryAt);
      }
    }
  }

  /** Gives the port a socket on each of `hosts`, and on no other address (L4). */
  #bind(port: number, hosts: readonly string[]): readonly PortEffect[] {
    const sockets = this.#ports.get(port) ?? new Map<string, SocketState>();
    this.#ports.set(port, sockets);
    const effects: PortEffect[] = [];
    for (const [host, state] of sockets) {
      if (hosts.includes(host)) continue;
      sockets.delete(host);
      if (state.kind !== "failed") effects.push({ kind: "close-port", ...this.#name(port), host });
    }
    for (const host of hosts) {
      if (sockets.has(host)) continue;
      sockets.set(host, { kind: "opening", reportedError: undefined });
      effects.push({ kind: "open-port", ...this.#name(port), host });
    }
    return [...effects, ...this.#report(port)];
  }

  #close(port: number): readonly PortEffect[] {
    const effects = this.#bind(port, []);
    this.#ports.delete(port);
    return [...effects, ...this.#report(port), ...this.#closeHanded(port)];
  }

  #closeHanded(publishedPort: number): readonly PortEffect[] {
    return this.#inherited.delete(publishedPort) ? [{ kind: "close-handed", publishedPort }] : [];
  }

  /** A port is listening from when all its sockets have been tried, and while one is open. */
  #report(port: number): readonly PortEffect[] {
    const hostAddress = this.#loopback.get(port);
    const kinds = [...(this.#ports.get(port) ?? [])]
      .filter(([host]) => host !== this.#sharedHost)
      .map(([, { kind }]) => kind);
    const wasListening = this.#listening.has(port);
    const isOpen = kinds.includes("open") && (wasListening || !kinds.includes("opening"));
    const isListening = hostAddress ? this.#hasLauncher && this.#ports.has(port) : isOpen; // L5
    if (isListening === wasListening) return [];
    if (isListening) this.#listening.add(port);
    else this.#listening.delete(port);
    const kind = isListening ? "listening" : "unlistened";
    return [
      { kind: "post", message: { kind, ...this.#name(port), ...(hostAddress && { hostAddress }) } },
    ];
  }

  #name(port: number): PublishedPortId {
    return { publishedPort: port, ...this.#transport };
  }
}
