/** Forwards questions that the cluster cannot answer to the host's or a task's servers. */
import { createSocket, type Socket as UdpSocket } from "node:dgram";
import { readFileSync } from "node:fs";
import { connect, isIP, isIPv6, type Socket } from "node:net";
import type { Clock } from "@skein/common/io/clock";
import type { Random } from "@skein/common/io/random";
import { DNS_TCP_BYTES_MAX } from "../../limits.ts";
import type { PoolMonitor } from "../../pools/pool-monitor.ts";
import type { ServiceClaim } from "../../pools/service-turns.ts";
import { PoolGate } from "../../pools/shell/pool-gate.ts";
import type { DnsUpstream } from "../clients.ts";
import { DNS_FORWARDS_MAX, DNS_WAIT_MS_MAX } from "../limits.ts";

/** Timeout for one upstream DNS server, after which the next is asked. */
const DNS_FORWARD_MS = 2000;
/** Upstream servers asked in turn: as many as resolv.conf allows. */
const DNS_UPSTREAMS_MAX = 3;

/** Creates sockets in the tasks' network namespace, where that is not the node's. */
export interface DnsDialer {
  udp(
    at: { readonly address: string; readonly port: number },
    claim?: ServiceClaim,
  ): Promise<UdpSocket>;
  connect(
    host: string,
    port: number,
    done: (result: { release?(): Socket } | { readonly error: string }) => void,
  ): unknown;
}

/** Where a query goes. The default is the machine's servers. */
export interface DnsRoute {
  /** The service that asks. */
  readonly service: string;
  readonly upstreams?: readonly DnsUpstream[] | undefined;
  readonly dialer?: DnsDialer | undefined;
}

interface Request {
  readonly service: string;
  readonly query: Uint8Array;
  readonly maxBytes: number;
  readonly dialer: DnsDialer | undefined;
}

type Done = (answer: Uint8Array | undefined) => void;

type Upstreams = () => readonly DnsUpstream[];

/** Rereads `resolv.conf` for each question, because a VPN or DHCP may change it. */
export function readSystemDnsUpstreams(own: string, path = "/etc/resolv.conf"): Upstreams {
  return () => readUpstreams(own, path);
}

/** Leaves out the node's own address, which would cause a forwarding loop. */
function readUpstreams(own: string, path: string): readonly DnsUpstream[] {
  let text = "";
  try {
    text = readFileSync(path, "utf8");
  } catch {
    // Without the file there are no upstream servers, and forwarding fails.
  }
  return [...text.matchAll(/^\s*nameserver\s+(\S+)/gm)]
    .map(([, address = ""]) => address)
    .filter((address) => isIP(address) !== 0 && address !== own)
    .slice(0, DNS_UPSTREAMS_MAX)
    .map((address) => ({ address, port: 53 }));
}

export interface DnsForwarderDeps {
  readonly random: Random;
  readonly clock: Clock;
  readonly monitor: PoolMonitor;
}

export class DnsForwarder {
  readonly #upstreams: Upstreams;
  readonly #random: Random;
  readonly #gate: PoolGate;

  constructor(upstreams: Upstreams, { random, clock, monitor }: DnsForwarderDeps) {
    this.#upstreams = upstreams;
    this.#random = random;
    const queue = { waitingMax: DNS_FORWARDS_MAX, waitMsMax: DNS_WAIT_MS_MAX };
    this.#gate = new PoolGate({ name: "dns", limit: DNS_FORWARDS_MAX, clock, monitor, ...queue });
  }

  /** `done` gets the answer with the client's original id, or undefined if no server answers. */
  forward(query: Uint8Array, maxBytes: number, done: Done, route: DnsRoute): void {
    const { service, dialer } = route;
    const admitted = (): void => {
      const upstreams = (route.upstreams ?? this.#upstreams()).slice(0, DNS_UPSTREAMS_MAX);
      this.#gate.pool.take(service);
      this.#try(upstreams, { service, query, maxBytes, dialer }, (answer) => {
        this.#gate.release(service);
        done(answer);
      });
    };
    this.#gate.enter(service, { admitted, refused: () => done(undefined) });
  }

  #try([upstream, ...others]: readonly DnsUpstream[], request: Request, done: Done): void {
    if (upstream === undefined) return done(undefined);
    // A random id and a fresh source port make the answer hard to spoof.
    const own = Uint8Array.from(request.query);
    const id = this.#random.below(65_536);
    own[0] = id >> 8;
    own[1] = id & 255;
    const dialer = upstream.isTask ? request.dialer : undefined;
    exchange(upstream, { ...request, query: own, dialer }, (answer) => {
      const rcode = (answer?.[3] ?? 2) & 15;
      // On SERVFAIL or REFUSED, try the next server.
      if (answer === undefined || rcode === 2 || rcode === 5) {
        return this.#try(others, request, done);
      }
      const restored = Uint8Array.from(answer);
      restored.set(request.query.subarray(0, 2));
      done(restored);
    });
  }
}

/** One query to one server. `done` is called once, when the time is up at the latest. */
function exchange(upstream: DnsUpstream, request: Request, done: Done): void {
  const { service, query, maxBytes, dialer } = request;
  let isOver = false;
  let close = (): void => undefined;
  const end: Done = (answer) => {
    if (isOver) return;
    isOver = true;
    clearTimeout(timer);
    close();
    done(answer);
  };
  const timer = setTimeout(() => end(undefined), DNS_FORWARD_MS);
  const claim = { service, isWanted: (): boolean => !isOver };
  const started =
    maxBytes >= DNS_TCP_BYTES_MAX
      ? openTcp(upstream, dialer).then((socket) => askOverTcp(socket, query, end))
      : openUdp(upstream, dialer, claim).then((socket) => askOverUdp(socket, upstream, query, end));
  started.then(
    (closeSocket) => {
      close = closeSocket;
      if (isOver) close();
    },
    () => end(undefined),
  );
}

function openUdp(
  { address }: DnsUpstream,
  dialer: DnsDialer | undefined,
  claim: ServiceClaim,
): Promise<UdpSocket> {
  if (dialer !== undefined) return dialer.udp({ address: "0.0.0.0", port: 0 }, claim);
  return Promise.resolve(createSocket(isIPv6(address) ? "udp6" : "udp4"));
}

function openTcp({ address: host, port }: DnsUpstream, dialer: DnsDialer | undefined) {
  return new Promise<Socket>((resolve, reject) => {
    if (dialer === undefined) return resolve(connect({ host, port }));
    dialer.connect(host, port, (result) => {
      const socket = "error" in result ? undefined : result.release?.();
      if (socket === undefined) reject(new Error(`cannot connect to ${host}`));
      else resolve(socket);
    });
  });
}

/** Returns the function that closes the socket. */
function askOverUdp(socket: UdpSocket, to: DnsUpstream, query: Uint8Array, end: Done) {
  socket.on("error", () => end(undefined));
  socket.on("message", (answer) => {
    if (answer[0] === query[0] && answer[1] === query[1]) end(answer);
  });
  // A connected socket receives only from that server.
  socket.once("connect", () => socket.send(query));
  socket.connect(to.port, to.address);
  return (): void => void socket.removeAllListeners("connect").close();
}

/** Returns the function that closes the socket. */
function askOverTcp(socket: Socket, query: Uint8Array, end: Done) {
  let received = Buffer.alloc(0);
  for (const event of ["error", "end", "close"]) socket.on(event, () => end(undefined));
  socket.on("data", (chunk) => {
    received = Buffer.concat([received, chunk]);
    const length = received.length < 2 ? Infinity : received.readUInt16BE(0);
    if (received.length >= 2 + length) end(received.subarray(2, 2 + length));
  });
  const prefix = Buffer.alloc(2);
  prefix.writeUInt16BE(query.length, 0);
  socket.resume().write(Buffer.concat([prefix, query]));
  return (): void => void socket.destroy();
}
