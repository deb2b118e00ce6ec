/**
 * Serves `/stream`, by which other nodes reach this node's tasks. The state machine admits each
 * stream, and this file forwards its bytes.
 */
import type { TaskId } from "@skein/common/ids";
import type { Clock } from "@skein/common/io/clock";
import type { Metrics } from "@skein/common/io/metrics";
import type { Link, LinkAcceptor, LinkReceiver } from "@skein/common/io/network";
import { CONNECT_HEDGE_DELAY_MS, RELAYED_STREAMS_MAX } from "../../../limits.ts";
import type { PoolMonitor } from "../../../pools/pool-monitor.ts";
import { SharedPool } from "../../../pools/shared-pool.ts";
import type { BufferBudget } from "../../../pools/shell/buffer-budget.ts";
import type { DataPlaneEffect, DataPlaneInput } from "../../dataplane.ts";
import type { StreamErrorCode, StreamFrame } from "../../stream-frame.ts";
import { toTaskAlias } from "../../task-alias.ts";
import { type Conn, IGNORE_EVENTS, type PendingDial, type TcpBackend } from "../sockets/conn.ts";
import { wrapDatagramStream } from "../sockets/packets.ts";
import { splice } from "../sockets/splice.ts";
import { MuxLink, type StreamReceiver } from "./mux-link.ts";
import { StreamConn } from "./stream-conn.ts";

type Relay = Extract<DataPlaneEffect, { kind: "relay" }>;

export interface StreamServerOptions {
  readonly tcp: TcpBackend;
  readonly connectUdp: TcpBackend["connect"];
  readonly clock: Clock;
  readonly metrics: Metrics;
  readonly monitor: PoolMonitor;
  readonly buffers: BufferBudget;
  readonly findTaskService: (task: string) => string;
  readonly nextId: () => number;
  readonly submit: (input: DataPlaneInput) => void;
  /** False for a task that is draining or gone. */
  readonly acceptsRequests: (taskId: TaskId) => boolean;
  /**
   * A direct connection between local tasks has the task's address in place of its id. It needs no
   * admission, because it also reaches a task that starts or drains.
   */
  readonly findDirectTarget: (address: string) => string | undefined;
}

export class StreamServer {
  readonly #options: StreamServerOptions;
  readonly #links = new Map<number, MuxLink>();
  readonly #streams = new Map<number, ServedStream>();
  readonly #pool = new SharedPool(RELAYED_STREAMS_MAX);
  #isRefusing = false;

  constructor(options: StreamServerOptions) {
    this.#options = options;
  }

  /** Accepts links on `/stream`. Every node of the cluster may open one. */
  readonly accept: LinkAcceptor = () => {
    const id = this.#options.nextId();
    return new ServedLink(
      (link) => this.#opened(id, link),
      () => this.#links.delete(id),
    );
  };

  relay({ id, address, port, transport }: Relay): void {
    const stream = this.#streams.get(id);
    const { tcp, connectUdp } = this.#options;
    if (transport === "udp") stream?.relay(address, port, connectUdp, wrapDatagramStream);
    else stream?.relay(address, port, tcp.connect, (conn) => conn);
  }

  reject(id: number, code: StreamErrorCode, reason: string): void {
    this.#streams.get(id)?.reject(code, reason);
  }

  askRequests(link: number, taskId: TaskId): void {
    this.#links.get(link)?.askRequests(taskId);
  }

  connections(): number {
    return this.#streams.size;
  }

  /** True while a task's bytes wait for a client on another node. */
  isSending(): boolean {
    return [...this.#streams.values()].some((stream) => stream.conn?.isFull() === true);
  }

  /** Open streams go on. */
  refuseNewStreams(): void {
    this.#isRefusing = true;
  }

  retire(): void {
    for (const link of this.#links.values()) link.retire();
  }

  shut(): void {
    for (const link of this.#links.values()) link.close("the proxy is shutting down");
    for (const stream of this.#streams.values()) stream.linkClosed("shut");
  }

  #opened(id: number, link: Link): MuxLink {
    const mux: MuxLink = new MuxLink(link, this.#options.clock, {
      open: (stream, request, asProxy) => this.#open({ mux, link: id }, stream, request, asProxy),
      requests: (taskId, count) =>
        this.#options.submit({ kind: "link-requests", link: id, taskId, count }),
      serverError: (taskId) => this.#options.submit({ kind: "server-error", taskId }),
      idle: () => undefined,
      alive: () => undefined,
    });
    this.#links.set(id, mux);
    return mux;
  }

  #open(
    { mux, link }: { readonly mux: MuxLink; readonly link: number },
    stream: number,
    { taskId, port, transport }: Extract<StreamFrame, { kind: "open" }>,
    asProxy: boolean,
  ): void {
    if (mux.has(stream)) return mux.close("protocol: a stream opened twice");
    const { clock, buffers, metrics, findTaskService } = this.#options;
    const service = findTaskService(taskId);
    const reason = this.#checkRoom(service);
    if (reason !== undefined) {
      metrics.count("skein_streams_refused_total", 1);
      return mux.send(stream, { kind: "refused", code: "busy", reason });
    }

    const id = this.#options.nextId();
    const ended = (): void => {
      if (!this.#streams.delete(id)) return;
      this.#pool.release(service);
      this.#options.submit({ kind: "stream-closed", id });
    };
    const acceptsRequests = (): boolean => this.#options.acceptsRequests(taskId);
    const charge = (conn: Conn): void => conn.meter?.open(buffers, service);
    const deps = { clock, ended, acceptsRequests, charge, asProxy };
    this.#streams.set(id, new ServedStream(mux, stream, deps));
    this.#pool.take(service);

    const address = transport === "tcp" ? this.#options.findDirectTarget(taskId) : undefined;
    if (address !== undefined) this.relay({ kind: "relay", id, address, port, transport });
    else this.#options.submit({ kind: "stream", id, link, taskId, port, transport });
  }

  /** Returns why a stream is refused. The other node holds its client, and tries again. */
  #checkRoom(service: string): string | undefined {
    const { clock, monitor, buffers } = this.#options;
    if (this.#isRefusing) return "the process is exiting";

    if (!this.#pool.hasRoom(service)) {
      monitor.record(clock.now(), "streams", this.#pool);
      return `${service} has too many open streams`;
    }

    if (!buffers.gate.pool.hasRoom(service)) {
      monitor.record(clock.now(), "buffers", buffers.gate.pool);
      return `${service} has used up its buffers`;
    }
    return undefined;
  }
}

class ServedLink implements LinkReceiver {
  readonly #start: (link: Link) => MuxLink;
  readonly #ended: () => void;
  #mux: MuxLink | undefined;

  constructor(start: (link: Link) => MuxLink, ended: () => void) {
    this.#start = start;
    this.#ended = ended;
  }

  opened(link: Link): void {
    this.#mux = this.#start(link);
  }

  message(bytes: Uint8Array): void {
    this.#mux?.message(bytes);
  }

  closed(end: { readonly reason: string }): void {
    if (this.#mux === undefined) return;
    this.#ended();
    this.#mux.closed(end.reason);
  }
}

interface ServedStreamDeps {
  readonly clock: Clock;
  readonly ended: () => void;
  readonly acceptsRequests: () => boolean;
  readonly charge: (conn: Conn) => void;
  /** The other node checks every header that the stream carries. */
  readonly asProxy: boolean;
}

/** A stream that waits for its task to accept. It is then spliced with the task's connection. */
class ServedStream implements StreamReceiver {
  /** Set once the task has accepted. */
  conn: StreamConn | undefined;
  readonly #mux: MuxLink;
  readonly #stream: number;
  readonly #deps: ServedStreamDeps;
  #dial: PendingDial | undefined;
  #task: Conn | undefined;
  #over = false;

  constructor(mux: MuxLink, stream: number, deps: ServedStreamDeps) {
    this.#mux = mux;
    this.#stream = stream;
    this.#deps = deps;
    mux.add(stream, this);
  }

  /** `wrap` wraps the stream, for example to frame datagrams. */
  relay(
    task: string,
    port: number,
    connect: TcpBackend["connect"],
    wrap: (stream: Conn) => Conn,
  ): void {
    if (this.#over) return;
    const address = this.#deps.asProxy ? toTaskAlias(task) : task;
    this.#dial = connect(address, port, (result) => {
      if ("error" in result) return this.reject("unreachable", result.error);
      if (this.#over) return result.destroy();
      this.#over = true;
      this.#mux.send(this.#stream, { kind: "accepted" });
      const conn = new StreamConn(this.#mux, this.#stream, "client");
      conn.onReuse = () => this.#reconnect(conn, (done) => connect(address, port, done));
      this.conn = conn;
      this.#splice(wrap(conn), result);
    });
  }

  #splice(stream: Conn, task: Conn): void {
    this.#task = task;
    this.#deps.charge(stream);
    this.#deps.charge(task);
    splice(stream, task, { onClosed: this.#deps.ended });
  }

  /**
   * Gives a request that must not be sent twice a new connection. A task may close an idle one at
   * any time, and nothing would show whether it had read the request.
   */
  #reconnect(
    conn: StreamConn,
    dial: (done: Parameters<TcpBackend["connect"]>[2]) => PendingDial,
  ): void {
    const { clock, ended, acceptsRequests } = this.#deps;
    if (!acceptsRequests()) return conn.answerReuse(false);
    this.#task?.listen(IGNORE_EVENTS);
    this.#task?.reset();
    // The other node can try several tasks at once only after a refusal.
    const deadline = clock.after(CONNECT_HEDGE_DELAY_MS, () => conn.answerReuse(false));
    const pending = dial((result) => {
      deadline.cancel();
      if ("error" in result) return conn.answerReuse(false);
      this.#splice(conn, result);
      conn.answerReuse(true);
    });
    const closed = (): void => {
      deadline.cancel();
      pending.cancel();
      ended();
    };
    conn.listen({ ...IGNORE_EVENTS, closed });
    conn.resume();
  }

  reject(code: StreamErrorCode, reason: string): void {
    if (this.#over) return;
    this.#mux.send(this.#stream, { kind: "refused", code, reason });
    this.#end();
  }

  /** A frame from the peer cancels the stream while the task has not accepted it yet. */
  frame(_frame: StreamFrame): void {
    this.#dial?.cancel();
    this.#end();
  }

  linkClosed(_reason: string): void {
    this.#dial?.cancel();
    if (!this.#over) this.#end();
  }

  #end(): void {
    this.#over = true;
    this.#mux.remove(this.#stream);
    this.#deps.ended();
  }
}
