/**
 * Gives outbound access to tasks in an inner network, which has no route out. Their datagrams and
 * SYNs arrive as frames. Their connections are then redirected to the node's listener inside
 * (planes/kernel/egress-rules.ts) and relayed from the node's own network, or through the host
 * link (host-link.ts) if they are for the machine itself.
 */
import type { Server } from "node:net";
import type { Timer } from "@skein/common/io/clock";
import type { Log } from "@skein/common/io/log";
import type { Metrics } from "@skein/common/io/metrics";
import type { Conn, PendingDial } from "../../dataplane/shell/sockets/conn.ts";
import {
  connectRaw,
  interceptConnections,
  type TcpBinding,
  type TcpHandle,
} from "../../dataplane/shell/sockets/raw-tcp.ts";
import { splice } from "../../dataplane/shell/sockets/splice.ts";
import {
  decodeEgressDestination,
  EGRESS_PROXY_PORT,
  type EgressDestination,
} from "../kernel/egress-rules.ts";
import { EgressDials } from "./egress-dials.ts";
import { chooseEgressRoute, type EgressFilter } from "./egress-route.ts";
import { toOutsideAddress } from "./host-gateway.ts";
import { OutboundTimeout } from "./outbound-timeout.ts";
import { decodeSynFrame } from "./packet.ts";
import type { SocketBroker } from "./socket-broker.ts";
import { UDP_NAT_IDLE_MS, UdpNat } from "./udp-nat.ts";

/** Concurrent connections from tasks to outside hosts, dials included. Further ones are reset. */
const EGRESS_CONNECTIONS_MAX = 10_000;

/** Takes a connection to an address of the cluster. False: the address is outside. */
export type RelayToCluster = (client: Conn, to: EgressDestination, onClosed: () => void) => boolean;

export interface EgressProxyOptions {
  /** This host's inner address. */
  readonly self: string;
  readonly broker: SocketBroker;
  readonly binding: TcpBinding;
  /** Passes a frame to the kernel. */
  readonly deliver: (frame: Uint8Array) => void;
  readonly relay?: RelayToCluster | undefined;
  readonly isPrivate?: EgressFilter | undefined;
  /** Whether a new outbound connection ends when its server is silent. */
  readonly hasTimeout: () => boolean;
  readonly log: Log;
  readonly metrics: Metrics;
}

export class EgressProxy {
  readonly #options: EgressProxyOptions;
  readonly #clients = new Set<Conn>();
  readonly #dials: EgressDials<Conn>;
  readonly #nat: UdpNat;
  readonly #timeout = new OutboundTimeout({ now: () => performance.now(), after });
  readonly #sweeping: NodeJS.Timeout;
  #server: Server | undefined;

  constructor(options: EgressProxyOptions) {
    this.#options = options;
    const { self, deliver, broker, binding, isPrivate, log, metrics } = options;
    this.#dials = new EgressDials<Conn>({
      self,
      deliver,
      dial: (to, done) => this.#dial(to, done),
      close: (connection) => {
        this.#timeout.forget(connection);
        connection.reset();
      },
      after,
      hasRoom: () => this.#hasRoom(),
    });
    const opened = (): void => metrics.count("skein_outlet_connections_total");
    this.#nat = new UdpNat({
      self,
      deliver,
      opened,
      route: (to) => chooseEgressRoute(to, "udp", isPrivate),
      openToMachine: () => broker.udpToMachine(),
      now: () => performance.now(),
    });
    this.#sweeping = setInterval(() => this.#nat.sweep(), UDP_NAT_IDLE_MS / 2).unref();
    broker.server({ address: "0.0.0.0", port: EGRESS_PROXY_PORT }).then(
      (server) => {
        this.#server = server;
        interceptConnections(binding, server, {
          accepted: (conn, handle) => this.#accepted(conn, handle),
        });
      },
      (error: Error) =>
        log.write("warn", "cannot proxy outbound connections of tasks", { error: error.message }),
    );
  }

  /** Returns false if the frame holds neither a SYN nor a datagram for an outside host. */
  send(frame: Uint8Array): boolean {
    const syn = decodeSynFrame(frame);
    if (syn === undefined) return this.#nat.send(frame);
    // Without the listener the kernel would refuse the connection. The task sends its SYN again.
    if (this.#server !== undefined) this.#dials.receive(syn);
    return true;
  }

  connections(): number {
    return this.#clients.size;
  }

  retire(): void {
    clearInterval(this.#sweeping);
    this.#nat.shut();
    this.#dials.shut();
    this.#server?.close();
  }

  close(): void {
    this.retire();
    this.#timeout.close();
    for (const client of this.#clients) client.reset();
  }

  #hasRoom(): boolean {
    return this.#clients.size + this.#dials.count() < EGRESS_CONNECTIONS_MAX;
  }

  #accepted(client: Conn, handle: TcpHandle): void {
    const local: { address?: string } = {};
    handle.getsockname(local);
    const peer = client.peer();
    const to = decodeEgressDestination(local.address ?? "", peer.address);
    if (to === undefined) return client.reset();
    const dialled = this.#dials.take(to, peer.port);
    if (dialled === undefined && !this.#hasRoom()) return client.reset();
    this.#clients.add(client);
    const onClosed = (): void => void this.#clients.delete(client);
    const join = (server: Conn): void =>
      splice(client, server, {
        onClosed: () => {
          this.#timeout.forget(server);
          onClosed();
        },
      });
    if (dialled !== undefined) return join(dialled);
    if (this.#options.relay?.(client, to, onClosed) === true) return;
    // The previous data plane admitted this SYN, or the rules are still those of an older release.
    this.#dial(to, (result) => {
      if (typeof result !== "string") return join(result);
      client.reset();
      onClosed();
    });
  }

  #dial({ address, port }: EgressDestination, done: (result: Conn | string) => void): PendingDial {
    const { binding, broker, isPrivate, hasTimeout, metrics } = this.#options;
    const { address: host } = toOutsideAddress(address);
    const onResult = (result: Conn | { readonly error: string }): void => {
      metrics.count("skein_outlet_connections_total");
      done("error" in result ? result.error : result);
    };
    const direct = (): PendingDial => {
      const handle = binding.newSocket();
      return connectRaw(binding, handle, { host, port }, (result) => {
        if (!("error" in result) && hasTimeout()) this.#timeout.watch(result, handle);
        onResult(result);
      });
    };
    const route = chooseEgressRoute({ address: host, port }, "tcp", isPrivate);
    if (route === "outside") return direct();
    if (route === "machine") return broker.connectToMachine({ host, port }, onResult, direct);
    const soon = setImmediate(() => done(`connect EHOSTUNREACH ${host}:${port}`));
    return { cancel: () => clearImmediate(soon) };
  }
}

function after(ms: number, run: () => void): Timer {
  const timer = setTimeout(run, ms);
  return { cancel: () => clearTimeout(timer) };
}
