/**
 * Gives the data plane sockets in the tasks' network namespace. It requests them from a helper
 * process there (socket-broker-main.ts), and keeps a stock of TCP sockets because every connection
 * needs one. The helper is restarted if it dies or stalls, which does not affect sockets that it
 * has handed over. Services that wait for sockets get them in turn.
 */
import { type ChildProcess, spawn } from "node:child_process";
import { Socket as UdpSocket } from "node:dgram";
import { Server } from "node:net";
import { fileURLToPath } from "node:url";
import type { PendingDial, TcpBackend } from "../../dataplane/shell/sockets/conn.ts";
import {
  connectRaw,
  type TcpBinding,
  type TcpHandle,
} from "../../dataplane/shell/sockets/raw-tcp.ts";
import { connectUdp } from "../../dataplane/shell/sockets/udp-conn.ts";
import { toTaskAlias } from "../../dataplane/task-alias.ts";
import { type ServiceClaim, ServiceTurns } from "../../pools/service-turns.ts";
import { ProcessWatchdog } from "../../watchdog/shell/process-watchdog.ts";
import { sampleThread } from "../../watchdog/shell/thread-sample.ts";
import type { StallReporter } from "../../watchdog/stall-reports.ts";
import { canPassClientAddress } from "../kernel/client-address.ts";
import { HOST_LINK_DEVICE } from "../kernel/names.ts";
import { receiveUnacknowledged } from "./unacknowledged-handles.ts";

/** The error for a socket of the host link, in a network that has none. */
export class NoHostLinkError extends Error {}

/**
 * Sockets created in advance in the tasks' network. Further ones arrive one per turn of the event
 * loop, which is slow on a busy node.
 */
export const BROKER_SPARE_SOCKETS_MAX = 256;
/** Spare sockets are requested this many at a time, so that the helper wakes up once for them. */
const BROKER_SPARE_BATCH = 16;
/** Claims that the helper has at a time. It serves them in order, so the others wait here. */
const BROKER_CLAIMS_MAX = 16;
/** Pause before restarting the process that creates sockets in the tasks' network. */
const BROKER_RETRY_MS = 250;

/**
 * A request for a socket, which the helper process creates and the data plane uses. The host
 * `HOST_LINK_DEVICE` stands for the address of that link.
 */
export type SocketRequest =
  /** Bound to any port, at `host` if there is one. The data plane connects it. */
  | { readonly kind: "tcp"; readonly host?: string }
  | { readonly kind: "server" | "udp"; readonly host: string; readonly port: number };

export type ToSocketBroker =
  | ((SocketRequest | { readonly kind: "ping" }) & { readonly id: number })
  /** Requests for TCP sockets without a host. The replies may be `unacknowledged`. */
  | { readonly kind: "spares"; readonly ids: readonly number[] };

/** The reply. The socket is sent along with it, unless there is an error. */
export interface FromSocketBroker {
  readonly id: number;
  readonly error?: string;
  readonly lacksHostLink?: boolean;
  readonly unacknowledged?: true;
}

type Take = (handle: TcpHandle) => void;

/** An address to bind in the tasks' network. */
export interface BindAddress {
  readonly address: string;
  readonly port: number;
}

export interface TaskUdpSocket {
  readonly socket: UdpSocket;
  /** The address to send to (client-address.ts). */
  readonly destination: string;
  close(): void;
}

interface PendingRequest {
  readonly request: SocketRequest;
  readonly resolve: (handle: unknown) => void;
  readonly failed: (error: Error) => void;
}

export class SocketBroker {
  readonly #program: string;
  readonly #binding: TcpBinding;
  readonly #pending = new Map<number, PendingRequest>();
  readonly #spare: TcpHandle[] = [];
  readonly #waiters = new ServiceTurns<Take>();
  /** Each function sends one request to the helper. */
  readonly #claims = new ServiceTurns<() => void>();
  readonly #findService: (address: string) => string;
  readonly #stalls: StallReporter;
  #watchdog: ProcessWatchdog | undefined;
  #requested = 0;
  #claimsSent = 0;
  #last = 0;
  /** The command prefix that enters the namespace. Requests wait until it is set. */
  #nsenterArgs: readonly string[] = [];
  #process: ChildProcess | undefined;
  #retry: NodeJS.Timeout | undefined;
  #closed = false;

  constructor(
    program: URL,
    binding: TcpBinding,
    stalls: StallReporter,
    findService: (address: string) => string,
  ) {
    this.#findService = findService;
    this.#stalls = stalls;
    this.#program = fileURLToPath(program);
    this.#binding = binding;
  }

  enter(nsenterArgs: readonly string[]): void {
    this.#nsenterArgs = nsenterArgs;
    this.#start();
    this.#fill();
  }

  /** Connects to a task's TCP port. */
  readonly connect: TcpBackend["connect"] = (host, port, done, client) => {
    const service = this.#findService(host);
    const plain = (): PendingDial =>
      acquireThenConnect(
        (take: Take) => this.#take(service, take),
        (handle) => connectRaw(this.#binding, handle, { host, port }, done),
      );
    if (client === undefined || !canPassClientAddress(client, host)) return plain();
    const to = { host: client, port };
    // A task without an alias is reached from the node's address.
    return connectWhenBound(
      service,
      (claim) => this.#tcp(toTaskAlias(host), claim),
      (handle) => connectRaw(this.#binding, handle, to, done),
      plain,
    );
  };

  /** Connects to an address of the machine: through the host link, or else with `direct`. */
  connectToMachine(
    to: { readonly host: string; readonly port: number },
    service: string,
    done: Parameters<TcpBackend["connect"]>[2],
    direct: () => PendingDial,
  ): PendingDial {
    return connectWhenBound(
      service,
      (claim) => this.#tcp(HOST_LINK_DEVICE, claim),
      (handle) => connectRaw(this.#binding, handle, to, done),
      (error) =>
        error instanceof NoHostLinkError ? direct() : void done({ error: error.message }),
    );
  }

  /** A socket for datagrams to the machine. Undefined without a host link. */
  udpToMachine(claim?: ServiceClaim): Promise<UdpSocket | undefined> {
    return this.udp({ address: HOST_LINK_DEVICE, port: 0 }, claim).catch((error: Error) => {
      if (!(error instanceof NoHostLinkError)) throw error;
      return undefined;
    });
  }

  /** Connects to a task's UDP port. */
  readonly connectUdp: TcpBackend["connect"] = (host, port, done, client) =>
    connectWhenBound(
      this.#findService(host),
      (claim) => this.udpTo(host, client, claim),
      ({ socket, destination }) => connectUdp(socket, { host: destination, port }, done),
      (error) => void done({ error: error.message }),
    );

  /** A socket for datagrams to a task. They come from `client`, if that is possible. */
  async udpTo(
    host: string,
    client: string | undefined,
    claim?: ServiceClaim,
  ): Promise<TaskUdpSocket> {
    const bind = async (address: string, destination: string): Promise<TaskUdpSocket> => {
      const socket = await this.udp({ address, port: 0 }, claim);
      return { socket, destination, close: () => void socket.close() };
    };
    if (client === undefined || !canPassClientAddress(client, host)) return bind("0.0.0.0", host);
    return bind(toTaskAlias(host), client).catch(() => bind("0.0.0.0", host));
  }

  async udp({ address: host, port }: BindAddress, claim?: ServiceClaim): Promise<UdpSocket> {
    const socket = await this.#request({ kind: "udp", host, port }, claim);
    if (socket instanceof UdpSocket) return socket;
    throw new Error("the socket broker returned no socket");
  }

  async server({ address: host, port }: BindAddress): Promise<Server> {
    const server = await this.#request({ kind: "server", host, port });
    if (server instanceof Server) return server;
    throw new Error("the socket broker returned no listener");
  }

  close(): void {
    this.#closed = true;
    clearTimeout(this.#retry);
    this.#watchdog?.close();
    for (const handle of this.#spare.splice(0)) handle.close();
    if (this.#process?.connected === true) this.#process.disconnect();
  }

  #tcp(host: string, claim: ServiceClaim): Promise<TcpHandle> {
    // Cast: a raw handle has no class to check, and only the helper sends them.
    return this.#request({ kind: "tcp", host }, claim) as Promise<TcpHandle>;
  }

  #take(service: string, take: Take): () => void {
    const handle = this.#spare.pop();
    if (handle === undefined) this.#waiters.add(service, take);
    else take(handle);
    this.#fill();
    return () => this.#waiters.delete(service, take);
  }

  #fill(): void {
    const wanted = BROKER_SPARE_SOCKETS_MAX + this.#waiters.size;
    const length = wanted - this.#spare.length - this.#requested;
    if (length < BROKER_SPARE_BATCH) return;
    this.#requested += length;
    const pending: PendingRequest = {
      request: { kind: "tcp" },
      // Cast: a raw handle has no class to check, and only the helper sends them.
      resolve: (handle) => this.#onSocket(handle as TcpHandle),
      failed: () => {
        this.#requested -= 1;
      },
    };
    this.#send({ kind: "spares", ids: Array.from({ length }, () => this.#addPending(pending)) });
  }

  #onSocket(handle: TcpHandle): void {
    this.#requested -= 1;
    const waiter = this.#waiters.take();
    if (this.#closed) return handle.close();
    if (waiter === undefined) return void this.#spare.push(handle);
    waiter(handle);
  }

  /** A request without a claim does not wait for a turn. */
  #request(request: SocketRequest, claim?: ServiceClaim): Promise<unknown> {
    if (claim === undefined) return this.#ask(request);

    return new Promise((resolve, failed) => {
      this.#claims.add(claim.service, () => {
        if (!claim.isWanted()) return failed(new Error("the socket is no longer needed"));
        this.#claimsSent += 1;
        const answered = (): void => {
          this.#claimsSent -= 1;
          this.#sendClaims();
        };
        resolve(this.#ask(request).finally(answered));
      });
      this.#sendClaims();
    });
  }

  #sendClaims(): void {
    while (this.#claimsSent < BROKER_CLAIMS_MAX && this.#claims.size > 0) this.#claims.take()?.();
  }

  #ask(request: SocketRequest): Promise<unknown> {
    return new Promise((resolve, failed) => {
      this.#send({ ...request, id: this.#addPending({ request, resolve, failed }) });
    });
  }

  #addPending(pending: PendingRequest): number {
    this.#last += 1;
    this.#pending.set(this.#last, pending);
    return this.#last;
  }

  #send(message: ToSocketBroker): void {
    if (this.#process?.connected === true) this.#process.send(message);
  }

  #start(): void {
    if (this.#closed || this.#process !== undefined) return;
    const [file = "", ...args] = [...this.#nsenterArgs, process.execPath, this.#program];
    const child = spawn(file, args, { cwd: "/", stdio: ["ignore", "ignore", "inherit", "ipc"] });
    this.#process = child;
    this.#watchdog ??= new ProcessWatchdog(
      {
        name: "socket broker",
        // No request has the id 0.
        ping: () => this.#send({ kind: "ping", id: 0 }),
        sample: () => sampleThread(this.#process?.pid),
        kill: () => this.#process?.kill("SIGKILL"),
      },
      this.#stalls,
    );
    const received = receiveUnacknowledged(this.#binding, child);
    child.on("message", (message: FromSocketBroker, handle: unknown) =>
      this.#onReply(message, message.unacknowledged ? received.shift() : handle),
    );
    const onExit = (): void => this.#onExit(child);
    // Every message to a helper that has died is another error.
    child.on("error", onExit);
    child.once("exit", onExit);
    // Resend the requests that are still unanswered.
    for (const [id, { request }] of this.#pending) this.#send({ ...request, id });
  }

  #onExit(child: ChildProcess): void {
    if (this.#process !== child) return;
    this.#process = undefined;
    if (!this.#closed) this.#retry = setTimeout(() => this.#start(), BROKER_RETRY_MS);
  }

  #onReply({ id, error, lacksHostLink, unacknowledged }: FromSocketBroker, handle: unknown): void {
    this.#watchdog?.heard();
    const pending = this.#pending.get(id);
    if (pending !== undefined && error?.includes("EADDRINUSE") === true) {
      // The previous agent still holds the address, and is about to release it.
      setTimeout(() => this.#send({ ...pending.request, id }), BROKER_RETRY_MS).unref();
      return;
    }
    // The socket was lost on its way, for example because this process has no free descriptor.
    if (pending !== undefined && unacknowledged && handle === undefined) {
      return this.#send({ ...pending.request, id });
    }
    this.#pending.delete(id);
    if (error === undefined) pending?.resolve(handle);
    else pending?.failed(lacksHostLink ? new NoHostLinkError(error) : new Error(error));
  }
}

/** Gets a socket, then connects it. Either step can be cancelled. */
function acquireThenConnect<T>(
  acquire: (take: (socket: T) => void) => () => void,
  begin: (socket: T) => PendingDial,
): PendingDial {
  let dial: PendingDial | undefined;
  const cancel = acquire((socket) => {
    dial = begin(socket);
  });
  return { cancel: () => (dial === undefined ? cancel() : dial.cancel()) };
}

/** Connects a socket that is being created, or calls `failed`. Either step can be cancelled. */
function connectWhenBound<T extends { close(): void }>(
  service: string,
  bind: (claim: ServiceClaim) => Promise<T>,
  begin: (socket: T) => PendingDial,
  failed: (error: Error) => PendingDial | undefined,
): PendingDial {
  let isWanted = true;
  let dial: PendingDial | undefined;
  bind({ service, isWanted: () => isWanted }).then(
    (socket) => {
      if (isWanted) dial = begin(socket);
      else socket.close();
    },
    (error: Error) => {
      if (isWanted) dial = failed(error);
    },
  );
  return {
    cancel: () => {
      isWanted = false;
      dial?.cancel();
    },
  };
}
