/**
 * Serves `/stream`, by which other nodes reach this node's tasks. The state machine admits each
 * stream, and this file forwards its bytes.
 */
import type { TaskId } from "@skein/common/ids";
import type { Link, LinkAcceptor, LinkReceiver } from "@skein/common/io/network";
import { REUSE_AGE_MS_MAX } from "../connection-reuse.ts";
import type { DataPlaneEffect, DataPlaneInput } from "../dataplane.ts";
import type { StreamErrorCode, StreamFrame } from "../stream-frame.ts";
import type { Conn, PendingDial, TcpBackend } from "./conn.ts";
import { MuxLink, type StreamReceiver } from "./mux-link.ts";
import { wrapDatagramStream } from "./packets.ts";
import { splice } from "./splice.ts";
import { StreamConn } from "./stream-conn.ts";
import { batchPerTurn } from "./turn-batch.ts";

type Relay = Extract<DataPlaneEffect, { kind: "relay" }>;

export interface StreamServerOptions {
  readonly tcp: TcpBackend;
  readonly connectUdp: TcpBackend["connect"];
  readonly nextId: () => number;
  readonly submit: (input: DataPlaneInput) => void;
  /** False for a task that is draining or gone. */
  readonly acceptsRequests: (taskId: TaskId) => boolean;
}

/** Waits for the end of the turn, so that a close that has already arrived is read first. */
const scheduleReuseAnswer = batchPerTurn<ServedStream>((streams) => {
  for (const stream of streams) stream.answerReuse();
});

export class StreamServer {
  readonly #options: StreamServerOptions;
  readonly #links = new Map<number, MuxLink>();
  readonly #streams = new Map<number, ServedStream>();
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
    for (const link of this.#links.values()) link.close("the data plane is shutting down");
    for (const stream of this.#streams.values()) stream.linkClosed("shut");
  }

  #opened(id: number, link: Link): MuxLink {
    const mux: MuxLink = new MuxLink(link, {
      open: (stream, request) => this.#open({ mux, link: id }, stream, request),
      requests: (taskId, count) =>
        this.#options.submit({ kind: "link-requests", link: id, taskId, count }),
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
  ): void {
    if (mux.has(stream)) return mux.close("protocol: a stream opened twice");
    if (this.#isRefusing) {
      return mux.send(stream, { kind: "refused", code: "busy", reason: "the process is exiting" });
    }
    const id = this.#options.nextId();
    const ended = (): void => {
      if (this.#streams.delete(id)) this.#options.submit({ kind: "stream-closed", id });
    };
    const acceptsRequests = (): boolean => this.#options.acceptsRequests(taskId);
    this.#streams.set(id, new ServedStream(mux, stream, { ended, acceptsRequests }));
    this.#options.submit({ kind: "stream", id, link, taskId, port, transport });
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
  readonly ended: () => void;
  readonly acceptsRequests: () => boolean;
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
    address: string,
    port: number,
    connect: TcpBackend["connect"],
    wrap: (stream: Conn) => Conn,
  ): void {
    if (this.#over) return;
    this.#dial = connect(address, port, (result) => {
      if ("error" in result) return this.reject("unreachable", result.error);
      if (this.#over) return result.destroy();
      this.#over = true;
      this.#mux.send(this.#stream, { kind: "accepted" });
      this.conn = new StreamConn(this.#mux, this.#stream, "client");
      this.conn.onReuse = () => scheduleReuseAnswer(this);
      this.#task = result;
      splice(wrap(this.conn), result, { onClosed: this.#deps.ended });
    });
  }

  answerReuse(): void {
    if (this.conn === undefined) return;
    const isRecent = performance.now() - this.conn.deliveredAt <= REUSE_AGE_MS_MAX; // R2
    // A task that has not read the previous body is likely to close the connection.
    const hasRead = this.#task?.queuedBytes === 0;
    this.conn.answerReuse(isRecent && hasRead && this.#deps.acceptsRequests());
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

  pauseSending(): void {
    // There is nothing to pause: no socket is read until the task accepts.
  }

  resumeSending(): void {
    // There is nothing to resume: no socket is read until the task accepts.
  }

  #end(): void {
    this.#over = true;
    this.#mux.remove(this.#stream);
    this.#deps.ended();
  }
}
