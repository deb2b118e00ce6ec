/**
 * Connections to backends: the attempts of one client, dialling, and the pool of idle connections.
 * A local task is dialled directly, any other by a stream through its node. No client data is sent
 * before the backend accepts, so a failed attempt can be retried.
 */

import type { TaskId } from "@skein/common/ids";
import type { Transport } from "@skein/common/model/routes";
import type { BufferBudget } from "../../pools/shell/buffer-budget.ts";
import type { ConnectionEffect, ConnectTarget } from "../connections.ts";
import type { DataPlaneInput } from "../dataplane.ts";
import type { StreamFrame } from "../stream-frame.ts";
import { toTaskAlias } from "../task-alias.ts";
import {
  type Conn,
  type ConnEvents,
  discard,
  IGNORE_EVENTS,
  type PendingDial,
  type TcpBackend,
} from "./sockets/conn.ts";
import { wrapDatagramStream } from "./sockets/packets.ts";
import type { MuxLink, StreamReceiver } from "./streams/mux-link.ts";
import { StreamConn } from "./streams/stream-conn.ts";
import type { StreamDialer } from "./streams/stream-dialer.ts";

/** Idle connections kept per task for later requests. With fewer, a busy node keeps dialling. */
const POOL_PER_TASK_MAX = 512;
/** Idle time of a pooled connection: below the 5 s after which Node.js servers close theirs. */
const POOL_IDLE_MS = 4000;
/** A request that must not be sent twice only reuses a connection idle for less than this. */
const POOL_FRESH_MS = 500;
/**
 * A connection whose response took longer is not pooled. The task's idle timeout has run since the
 * kernel took its last byte, so it may have closed while a slow client was reading.
 */
export const POOL_RESPONSE_MS_MAX = 500;

export type ConnectEffect = Extract<ConnectionEffect, { kind: "connect" }>;
export type RejectEffect = Extract<ConnectionEffect, { kind: "reject" }>;

/** A client that asked the state machine for a backend, and receives its effects. */
export interface BackendRequester {
  /** The service of a request that began by `since` (`performance.now`) and has no response. */
  findAwaitedService?(since: number): string | undefined;
  /** An allow list has changed. Only for a requester that is no `IngressClient` itself. */
  endIfRefused?(): void;
  /** The request gets no task at once. This may be called more than once. */
  hold?(): void;
  connect(connect: ConnectEffect): void;
  abort(attempt: number): void;
  pipe(attempt: number): void;
  reject(reject: RejectEffect): void;
}

/** What the pool needs of a connection. An HTTP/2 session has it too. */
export type PooledConn = Pick<
  Conn,
  "listen" | "resume" | "destroy" | "checkAlive" | "awaitsPong" | "isRetiring" | "reusable"
>;

/** Whether a backend's node has sent anything since the connection to it was chosen. */
export interface Liveness {
  readonly isConfirmed: boolean;
}

/** A backend that responded. */
export interface ConnectedBackend<Pooled = Conn> {
  readonly conn: Conn | Pooled;
  readonly connect: ConnectEffect;
  readonly liveness: Liveness;
}

interface Attempt<Pooled> {
  readonly connect: ConnectEffect;
  isConfirmed: boolean;
  dial: PendingDial | undefined;
  conn: Conn | Pooled | undefined;
}

interface AttemptDeps extends UpstreamDeps {
  readonly buffers: BufferBudget;
}

const NONE: readonly never[] = [];

/**
 * The attempts of one connection or request to reach a backend. The state machine picks the winner.
 */
export class ConnectAttempts<Pooled extends PooledConn = Conn> {
  readonly #deps: AttemptDeps;
  readonly #submit: (input: DataPlaneInput) => void;
  /**
   * An array, because there is nearly always one attempt. A Map per request would cost too much.
   */
  #attempts: readonly Attempt<Pooled>[] = NONE;

  constructor(deps: AttemptDeps, submit: (input: DataPlaneInput) => void) {
    this.#deps = deps;
    this.#submit = submit;
  }

  /**
   * `pooled` is a pooled connection to the task, if there is one. With `mayGoWithPing`, the request
   * waits for its node only if an earlier ping is unanswered.
   */
  begin(connect: ConnectEffect, pooled?: Pooled, mayGoWithPing = false): void {
    const entry: Attempt<Pooled> = { connect, isConfirmed: true, dial: undefined, conn: pooled };
    this.#attempts = this.#attempts.length === 0 ? [entry] : [...this.#attempts, entry];
    if (pooled === undefined) this.#dial(entry);
    else if (pooled.checkAlive === undefined) this.#connected(entry);
    else if (mayGoWithPing && pooled.awaitsPong?.() === false) this.#goWithPing(entry, pooled);
    else this.#checkPooled(entry, pooled);
  }

  #goWithPing(entry: Attempt<Pooled>, pooled: Pooled): void {
    entry.isConfirmed = false;
    pooled.checkAlive?.(() => {
      entry.isConfirmed = true;
    });
    this.#connected(entry);
  }

  #connected({ connect: { id, attempt } }: Attempt<Pooled>): void {
    this.#submit({ kind: "connected", id, attempt });
  }

  /** Checks that a pooled connection's link is still alive, as a new dial would. */
  #checkPooled(entry: Attempt<Pooled>, pooled: Pooled): void {
    const redial = (): void => {
      discard(pooled);
      entry.conn = undefined;
      this.#dial(entry);
    };
    // Tasks close idle connections, so a close here is not a failure. Dial again.
    pooled.listen({ data: redial, end: redial, drained: () => undefined, closed: redial });
    pooled.checkAlive?.(() => {
      if (entry.conn === pooled && this.#attempts.includes(entry)) this.#connected(entry);
    });
  }

  #dial(entry: Attempt<Pooled>): void {
    const { id, attempt } = entry.connect;
    entry.dial = dialUpstream(this.#deps, entry.connect, (result) => {
      if ("error" in result) {
        this.#drop(attempt);
        return this.#submit({ kind: "connect-failed", id, attempt });
      }
      result.meter?.open(this.#deps.buffers, entry.connect.service);
      entry.conn = result;
      this.#connected(entry);
    });
  }

  abort(attempt: number): void {
    const entry = this.#drop(attempt);
    if (entry?.conn === undefined) return entry?.dial?.cancel();
    discard(entry.conn);
  }

  /** The connection of the attempt that won. */
  take(attempt: number): ConnectedBackend<Pooled> | undefined {
    const entry = this.#drop(attempt);
    if (entry?.conn === undefined) return undefined;
    return { conn: entry.conn, connect: entry.connect, liveness: entry };
  }

  abortAll(): void {
    for (const { connect } of this.#attempts) this.abort(connect.attempt);
  }

  #drop(attempt: number): Attempt<Pooled> | undefined {
    const attempts = this.#attempts;
    const at = attempts.findIndex(({ connect }) => connect.attempt === attempt);
    if (at >= 0) this.#attempts = attempts.length === 1 ? NONE : attempts.toSpliced(at, 1);
    return attempts[at];
  }
}

export interface UpstreamFailure {
  readonly error: string;
  /** `silent`: the task's node did not respond. `absent`: its worker is gone, or lacks the task. */
  readonly cause?: "silent" | "absent" | undefined;
}

/** Called once, unless the dial was cancelled. */
export type UpstreamCallback = (result: Conn | UpstreamFailure) => void;

export interface UpstreamDeps {
  readonly tcp: Pick<TcpBackend, "connect">;
  readonly dialer: StreamDialer;
  /** Absent: TCP. With `udp` each write is a datagram, and so is what comes back. */
  readonly transport?: Transport;
  /** The source address that a local task should see. */
  readonly client?: string | undefined;
}

export function dialUpstream(
  { tcp, dialer, transport = "tcp", client }: UpstreamDeps,
  { target, asProxy }: Pick<ConnectEffect, "target" | "asProxy">,
  done: UpstreamCallback,
): PendingDial {
  if (target.kind === "local") {
    const address = asProxy ? toTaskAlias(target.address) : target.address;
    return tcp.connect(address, target.port, done, client);
  }
  const remote = { transport, asProxy, ...target };
  if (transport === "tcp") return new StreamDial(dialer, remote, done);
  return new StreamDial(dialer, remote, (result) => {
    done("error" in result ? result : wrapDatagramStream(result));
  });
}

type RemoteTarget = Extract<ConnectTarget, { kind: "remote" }> & {
  readonly transport: Transport;
  readonly asProxy: boolean;
};

/** A stream that waits for the peer's response. A `StreamConn` replaces it once it is accepted. */
class StreamDial implements PendingDial, StreamReceiver {
  readonly #dialer: StreamDialer;
  readonly #target: RemoteTarget;
  #done: UpstreamCallback | undefined;
  #opened: { readonly mux: MuxLink; readonly stream: number } | undefined;
  #unclaim: () => void = () => undefined;
  #hasRetried = false;

  constructor(dialer: StreamDialer, target: RemoteTarget, done: UpstreamCallback) {
    this.#dialer = dialer;
    this.#target = target;
    this.#done = done;
    this.#claim();
  }

  cancel(): void {
    this.#done = undefined;
    this.#unclaim();
    this.#closeStream("reset");
  }

  frame(frame: StreamFrame): void {
    if (frame.kind === "accepted") return this.#accepted();
    const reason = frame.kind === "refused" ? `${frame.code}: ${frame.reason}` : frame.kind;
    this.#closeStream(frame.kind === "refused" ? undefined : "reset");
    const isAbsent = frame.kind === "refused" && frame.code === "unknown-task";
    this.#finish({ error: reason, cause: isAbsent ? "absent" : undefined });
  }

  linkClosed(reason: string): void {
    this.#opened = undefined;
    // Retry once: the link may have been dead already, while the node is fine by now.
    if (this.#done === undefined || this.#hasRetried) {
      return this.#finish({ error: reason, cause: "silent" });
    }
    this.#hasRetried = true;
    this.#claim();
  }

  #claim(): void {
    const { taskId, port, transport, asProxy } = this.#target;
    this.#unclaim = this.#dialer.claim(this.#target, {
      ready: (mux, stream) => {
        this.#opened = { mux, stream };
        mux.add(stream, this);
        if (asProxy) mux.markAsProxy(stream);
        mux.send(stream, { kind: "open", taskId, port, transport });
      },
      failed: ({ kind, reason }) => {
        const cause = kind === "refused" ? "absent" : "silent";
        this.#finish({ error: `${kind}: ${reason}`, cause });
      },
    });
  }

  #accepted(): void {
    const opened = this.#opened;
    this.#opened = undefined;
    if (opened !== undefined) this.#finish(new StreamConn(opened.mux, opened.stream, "task"));
  }

  #closeStream(how: "reset" | undefined): void {
    const opened = this.#opened;
    this.#opened = undefined;
    if (opened === undefined) return;
    if (how === "reset") opened.mux.send(opened.stream, { kind: "reset" });
    opened.mux.remove(opened.stream);
  }

  #finish(result: Conn | UpstreamFailure): void {
    const done = this.#done;
    this.#done = undefined;
    done?.(result);
  }
}

/**
 * Keeps idle connections to tasks for reuse, because a new one costs more than a request. A
 * connection through another node is pinged at its use, because an unresponsive node would lose
 * the request.
 */
export class HttpConnectionPool<Pooled extends PooledConn = Conn> {
  readonly #now: () => number;
  /** Idle connections by task. The most recently used is last. */
  readonly #idle = new Map<TaskId, Idle<Pooled>[]>();
  #tasks: ReadonlySet<TaskId> = new Set();

  constructor(now: () => number) {
    this.#now = now;
  }

  /**
   * `fresh` is for requests that must not be sent twice, and accepts only a connection that was
   * just used. A stream qualifies only if its other node can replace the task's connection.
   */
  take({ taskId, target, asProxy }: ConnectEffect, fresh: boolean): Pooled | undefined {
    const last = this.#idle
      .get(taskId)
      ?.findLast(
        ({ connect }) => connect.target.port === target.port && connect.asProxy === asProxy,
      );
    if (last === undefined) return undefined;
    if (fresh && this.#now() - last.since > POOL_FRESH_MS) return undefined;
    if (fresh && target.kind === "remote" && last.conn.reusable === undefined) return undefined;
    this.#drop(last);
    last.conn.listen(IGNORE_EVENTS);
    return last.conn;
  }

  put(connect: ConnectEffect, conn: Pooled): void {
    const { taskId } = connect;
    let list = this.#idle.get(taskId);
    const isFull = list !== undefined && list.length >= POOL_PER_TASK_MAX;
    if (isFull || conn.isRetiring?.() === true || !this.#tasks.has(taskId)) return discard(conn);
    if (list === undefined) {
      list = [];
      this.#idle.set(taskId, list);
    }
    const idle = new Idle(conn, connect, this.#now(), this.#evict);
    list.push(idle);
    conn.listen(idle);
    conn.resume();
  }

  /** Closes connections to tasks that are not in rotation any more. */
  retain(tasks: ReadonlySet<TaskId>): void {
    this.#tasks = tasks;
    this.#closeIf(({ connect }) => !tasks.has(connect.taskId));
  }

  /** Closes long-idle connections before the task does, which could race with a request. */
  sweep(): void {
    const before = this.#now() - POOL_IDLE_MS;
    this.#closeIf(({ since }) => since < before);
  }

  shut(): void {
    this.#closeIf(() => true);
  }

  #closeIf(shouldClose: (idle: Idle<Pooled>) => boolean): void {
    for (const [taskId, list] of this.#idle) {
      for (const idle of list.filter(shouldClose)) this.#evict(idle);
      if (list.length === 0) this.#idle.delete(taskId);
    }
  }

  readonly #evict = (idle: Idle<Pooled>): void => {
    this.#drop(idle);
    discard(idle.conn);
  };

  #drop(idle: Idle<Pooled>): void {
    const list = this.#idle.get(idle.connect.taskId);
    const at = list?.lastIndexOf(idle) ?? -1;
    if (at < 0 || list === undefined) return;
    if (at === list.length - 1) list.pop();
    else list.splice(at, 1);
  }
}

/** A pooled connection. Any data, end or close while it is idle makes it unusable. */
class Idle<Pooled> implements ConnEvents {
  readonly conn: Pooled;
  /** Its last use. A request must agree with it in task, port and source address. */
  readonly connect: ConnectEffect;
  readonly since: number;
  readonly #evict: (idle: Idle<Pooled>) => void;

  constructor(
    conn: Pooled,
    connect: ConnectEffect,
    since: number,
    evict: (idle: Idle<Pooled>) => void,
  ) {
    this.conn = conn;
    this.connect = connect;
    this.since = since;
    this.#evict = evict;
  }

  data(): void {
    this.#evict(this);
  }

  end(): void {
    this.#evict(this);
  }

  drained(): void {
    // Nothing is written to an idle connection.
  }

  closed(): void {
    this.#evict(this);
  }
}
