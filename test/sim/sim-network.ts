/**
 * The simulated network. It provides the `Network` port to every process in a world, with one
 * virtual clock and one seed. It can cut hosts off in either direction, kill or stop processes, and
 * break links.
 *
 * A dial fails as on a real network. It gets `refused` only if the host is up and nothing listens.
 * A stopped process, a host that is down and a cut all look like silence and end in `timeout`. The
 * host of a stopped process accepts the connection, so that dial waits as long as for a slow one.
 *
 * It does not model bandwidth shared between links, certificate expiry, or TCP's window: a one-way
 * cut stops only that direction until the silence timeout.
 */
import type {
  Dial,
  DialTarget,
  LinkAcceptor,
  LinkPath,
  LinkReceiver,
  Listener,
  Network,
  PeerIdentity,
} from "@skein/common/io/network";
import type { SimClock, SimProcessClock } from "./sim-clock.ts";
import { SimDial } from "./sim-dial.ts";
import { Pipe, type SimLink, type Wire } from "./sim-link.ts";
import type { SimRandom } from "./sim-random.ts";

export interface SimNetworkOptions {
  readonly clock: SimClock;
  readonly random: SimRandom;
  /** The range of the one-way latency in milliseconds, drawn uniformly. */
  readonly latencyMs?: readonly [number, number];
  readonly bytesPerMs?: number;
  /** One in this many messages breaks its link. 0 means never. */
  readonly lossOneIn?: number;
}

export interface SimProcess {
  readonly identity: PeerIdentity;
  /** An address such as "10.0.0.1", shared by the processes of one node. */
  readonly host: string;
  readonly clock: SimProcessClock;
}

export interface SimEndpoint extends Network {
  listen(
    address: string,
    accept: Partial<Record<LinkPath, LinkAcceptor>>,
    ready: (error: string | undefined) => void,
  ): Listener & { port(): number };
  /** Refuses these nodes as removed, and closes their links. */
  setRemoved(nodes: Iterable<string>): void;
  /** While this returns true, a removed node is refused without a reason. */
  isSplit: () => boolean;
  /** kill -9: the process stops for good, its ports refuse dials, and its links close. */
  kill(): void;
}

export interface Service {
  readonly owner: Endpoint;
  readonly accept: Partial<Record<LinkPath, LinkAcceptor>>;
}

/** A host that is short of CPU. It works on one handshake after the other. */
export interface StarvedHost {
  readonly handshakeMs: number;
  /** Its handshakes so far, dialled or accepted. An abandoned one costs as much as any other. */
  handshakes: number;
  busyUntil: number;
}

const FIRST_EPHEMERAL_PORT = 40_000;
const RETRY_MS_MAX = 200;
const LATENCY_MS = [0.1, 1] as const;

export class SimNetwork {
  readonly #options: SimNetworkOptions;
  readonly #random: SimRandom;
  /** Each cut direction, as "from to". */
  readonly #cuts = new Set<string>();
  readonly #down = new Set<string>();
  readonly #shielded = new Set<string>();
  readonly #tlsDropped = new Set<string>();
  readonly #starved = new Map<string, StarvedHost>();
  readonly services = new Map<string, Service>();
  readonly #pipes = new Set<Pipe>();
  #lossOneIn: number;
  #latencyMs: readonly [number, number];
  #nextPort = FIRST_EPHEMERAL_PORT;

  constructor(options: SimNetworkOptions) {
    this.#options = options;
    this.#random = options.random.fork("network");
    this.#lossOneIn = options.lossOneIn ?? 0;
    this.#latencyMs = options.latencyMs ?? LATENCY_MS;
  }

  /** Adds a process to the network. A restarted process joins again with a new clock. */
  join(process: SimProcess): SimEndpoint {
    return new Endpoint(this, process);
  }

  /** Cuts the wire one way. */
  cut(from: string, to: string): void {
    this.#cuts.add(`${from} ${to}`);
  }

  /** Heals all cuts, then cuts hosts of different groups from each other in both directions. */
  partition(groups: readonly (readonly string[])[]): void {
    this.heal();
    for (const group of groups) {
      for (const other of groups) {
        if (other === group) continue;
        for (const from of group) for (const to of other) this.cut(from, to);
      }
    }
  }

  /** Heals the cut from `from` to `to`. Without arguments, heals all cuts. */
  heal(from?: string, to?: string): void {
    if (from === undefined || to === undefined) this.#cuts.clear();
    else this.#cuts.delete(`${from} ${to}`);
    this.#resume();
  }

  /** Silences a host, as if it lost power or its cable. The caller must kill its processes. */
  setDown(host: string, down: boolean): void {
    if (down) this.#down.add(host);
    else this.#down.delete(host);
    this.#resume();
  }

  /** Puts the host behind a firewall: it can dial out but cannot be dialled. */
  shield(host: string, isShielded = true): void {
    if (isShielded) this.#shielded.add(host);
    else this.#shielded.delete(host);
  }

  isShielded(host: string): boolean {
    return this.#shielded.has(host);
  }

  /** From now on, each handshake takes this much of the host's time. */
  starve(host: string, handshakeMs: number): Readonly<StarvedHost> {
    const starved = { handshakeMs, handshakes: 0, busyUntil: 0 };
    this.#starved.set(host, starved);
    return starved;
  }

  /** Queues a handshake at the host. Returns the time until the host has done its part. */
  queueHandshake(host: string): number {
    const starved = this.#starved.get(host);
    if (starved === undefined) return 0;
    const now = this.#options.clock.exactNow();
    starved.handshakes += 1;
    starved.busyUntil = Math.max(now, starved.busyUntil) + starved.handshakeMs;
    return starved.busyUntil - now;
  }

  /** The time until the host has done the handshakes in its queue. */
  backlogMs(host: string): number {
    return Math.max(0, (this.#starved.get(host)?.busyUntil ?? 0) - this.#options.clock.exactNow());
  }

  /** From now on, the two hosts accept each other's connections, but no handshake passes. */
  dropTls(a: string, b: string): void {
    this.#tlsDropped.add(`${a} ${b}`).add(`${b} ${a}`);
  }

  dropsTls(from: string, to: string): boolean {
    return this.#tlsDropped.has(`${from} ${to}`);
  }

  setLoss(oneIn: number): void {
    this.#lossOneIn = oneIn;
  }

  /** Sets the one-way latency. Undefined restores the initial latency. */
  setLatency(latencyMs: readonly [number, number] | undefined): void {
    this.#latencyMs = latencyMs ?? this.#options.latencyMs ?? LATENCY_MS;
  }

  readonly wire: Wire = {
    travelMs: (bytes) => this.#travelMs(bytes),
    isCut: (from, to) =>
      this.#cuts.has(`${from} ${to}`) ||
      (from !== to && (this.#down.has(from) || this.#down.has(to))),
    retryMs: () => this.#random.below(RETRY_MS_MAX),
    loses: () => this.#random.once(this.#lossOneIn),
    resets: () => this.#random.once(2),
  };

  /** Creates a connection's two pipes. They stay registered until both ends are closed. */
  connect(client: PipeEnd, server: PipeEnd): { readonly toServer: Pipe; readonly toClient: Pipe } {
    const exactNow = () => this.#options.clock.exactNow();
    const shared = { wire: this.wire, exactNow };
    // A pipe reports arrivals to its receiver and `drained` to its sender.
    const up = { drained: client.drained };
    const down = { drained: server.drained };
    const toServer = new Pipe({ ...shared, from: client.host, to: server.host, ...server, ...up });
    const toClient = new Pipe({
      ...shared,
      from: server.host,
      to: client.host,
      ...client,
      ...down,
    });
    this.#pipes.add(toServer);
    this.#pipes.add(toClient);
    return { toServer, toClient };
  }

  disconnect(pipes: readonly Pipe[]): void {
    for (const pipe of pipes) this.#pipes.delete(pipe);
  }

  freePort(): number {
    this.#nextPort += 1;
    return this.#nextPort;
  }

  #travelMs(bytes: number): number {
    const [min, max] = this.#latencyMs;
    const perMs = this.#options.bytesPerMs ?? 100_000;
    const microseconds = Math.round((max - min) * 1000);
    return min + this.#random.between(0, microseconds) / 1000 + bytes / perMs;
  }

  #resume(): void {
    for (const pipe of this.#pipes) pipe.resume();
  }
}

interface PipeEnd {
  readonly host: string;
  readonly clock: SimProcessClock;
  readonly arrived: ConstructorParameters<typeof Pipe>[0]["arrived"];
  readonly drained: () => void;
}

export class Endpoint implements SimEndpoint {
  readonly network: SimNetwork;
  readonly process: SimProcess;
  readonly links = new Set<SimLink>();
  /** Dials that have reached this process but are not yet accepted or refused. */
  readonly knocking = new Set<SimDial>();
  removed: ReadonlySet<string> = new Set();
  isSplit = (): boolean => false;
  readonly #addresses = new Set<string>();

  constructor(network: SimNetwork, process: SimProcess) {
    this.network = network;
    this.process = process;
  }

  listen(
    address: string,
    accept: Partial<Record<LinkPath, LinkAcceptor>>,
    ready: (error: string | undefined) => void,
  ): Listener & { port(): number } {
    const [host = "", requested = "0"] = address.split(":");
    const port = requested === "0" ? this.network.freePort() : Number(requested);
    const key = `${host}:${port}`;
    const taken = this.network.services.has(key);
    if (!taken) {
      this.network.services.set(key, { owner: this, accept });
      this.#addresses.add(key);
    }
    const error = taken ? `listen EADDRINUSE: address already in use ${key}` : undefined;
    this.process.clock.deliver(0, () => ready(error));
    return {
      port: () => port,
      close: () => {
        if (!taken) this.#unlisten(key);
      },
    };
  }

  dial(target: DialTarget, receiver: LinkReceiver): Dial {
    return new SimDial(this, target, receiver);
  }

  setRemoved(nodes: Iterable<string>): void {
    this.removed = new Set(nodes);
    for (const link of this.links) {
      if (link.isOpen() && this.removed.has(link.peer.nodeId)) link.close("on the deny list");
    }
  }

  kill(): void {
    this.process.clock.kill();
    for (const address of this.#addresses) this.#unlisten(address);
    for (const link of this.links) link.die();
    for (const dial of this.knocking) dial.reset();
  }

  #unlisten(key: string): void {
    this.#addresses.delete(key);
    if (this.network.services.get(key)?.owner === this) this.network.services.delete(key);
  }
}
