/**
 * The client side of calls to the leader (call-messages.ts). All calls share one link to one
 * leader. When the link breaks or the leader changes, every pending call fails.
 */
import type { LinkCloseInfo, LinkReceiver } from "@skein/common/io/network";
import { decode, encode } from "@skein/common/wire/codec";
import { FORWARD_HEADERS_TIMEOUT_MS, FORWARD_LEADER_POLL_MS } from "../../../limits.ts";
import type { ApiBackend } from "../backend.ts";
import type { LeaderCall, LeaderCallResponse } from "./call-messages.ts";
import { callResponseBatchSchema } from "./call-messages.ts";
import { LeaderCallBatcher } from "./outbox.ts";

export type LeaderCallResult =
  | { readonly kind: "answer"; readonly response: LeaderCallResponse }
  /** The leader did not execute the call. */
  | { readonly kind: "not-delivered"; readonly reason: string }
  /** The link broke after the call was sent, so it may have been executed. */
  | { readonly kind: "broken"; readonly reason: string };

interface Waiting {
  readonly since: number;
  readonly done: (result: LeaderCallResult) => void;
}

export class LeaderCallClient {
  readonly #backend: ApiBackend;
  #connection: Connection | undefined;
  #watch: NodeJS.Timeout | undefined;

  constructor(backend: ApiBackend) {
    this.#backend = backend;
  }

  call(leader: string, call: Omit<LeaderCall, "id">): Promise<LeaderCallResult> {
    if (this.#connection?.leader !== leader || this.#connection.ended) this.#dial(leader);
    const connection = this.#connection;
    if (connection === undefined) {
      return Promise.resolve({ kind: "not-delivered", reason: "there is no leader" });
    }
    this.#watch ??= setInterval(() => this.#checkLeader(), FORWARD_LEADER_POLL_MS);
    return new Promise((resolve) => connection.add(call, resolve));
  }

  close(): void {
    clearInterval(this.#watch);
    this.#connection?.end("this manager is stopping");
  }

  #dial(leader: string): void {
    this.#connection?.end("the leader changed before it responded");
    const connection = new Connection(leader);
    const dial = this.#backend.dialCalls(connection.receiver);
    this.#connection = dial === undefined ? undefined : connection;
    connection.cancel = () => dial?.cancel();
  }

  /**
   * Gives up when the leader changes, which a frozen leader causes too. A leader that keeps its
   * role is only slow, and a new link with repeated calls would slow it further.
   */
  #checkLeader(): void {
    const connection = this.#connection;
    if (connection === undefined || connection.idle) {
      clearInterval(this.#watch);
      this.#watch = undefined;
    } else if (this.#backend.leaderId() !== connection.leader) {
      connection.end("the leader changed before it responded");
    } else if (connection.waitedMs() > FORWARD_HEADERS_TIMEOUT_MS) {
      connection.end(`the leader did not respond within ${FORWARD_HEADERS_TIMEOUT_MS} ms`);
    }
  }
}

/** One link to one leader. */
class Connection {
  readonly leader: string;
  readonly receiver: LinkReceiver = {
    opened: (link) => this.#outbox.open(link),
    drained: () => this.#outbox.flush(),
    message: (bytes) => this.#onMessage(bytes),
    closed: (end) => this.#closed(end),
  };
  cancel: () => void = () => undefined;
  ended = false;
  readonly #outbox = new LeaderCallBatcher<LeaderCall>((calls) => {
    this.#sent = calls.at(-1)?.id ?? this.#sent;
    return encode({ calls });
  });
  /** Unanswered calls, oldest first. */
  readonly #waiting = new Map<number, Waiting>();
  #sent = 0;
  #next = 1;

  constructor(leader: string) {
    this.leader = leader;
  }

  get idle(): boolean {
    return this.#waiting.size === 0;
  }

  waitedMs(): number {
    const [oldest] = this.#waiting.values();
    return oldest === undefined ? 0 : performance.now() - oldest.since;
  }

  add(call: Omit<LeaderCall, "id">, done: (result: LeaderCallResult) => void): void {
    const id = this.#next;
    this.#next += 1;
    this.#waiting.set(id, { since: performance.now(), done });
    this.#outbox.add({ id, ...call });
  }

  /** Fails all pending calls. Those already sent may have been executed, and count as broken. */
  end(reason: string): void {
    if (this.ended) return;
    this.ended = true;
    this.#outbox.close();
    this.cancel();
    const waiting = [...this.#waiting];
    this.#waiting.clear();
    for (const [id, { done }] of waiting) {
      done({ kind: id <= this.#sent ? "broken" : "not-delivered", reason });
    }
  }

  #onMessage(bytes: Uint8Array): void {
    const message = decode(callResponseBatchSchema, bytes);
    if (!message.ok) return this.end(`the leader's response is malformed: ${message.error.reason}`);
    for (const response of message.value.answers) {
      const waiting = this.#waiting.get(response.id);
      this.#waiting.delete(response.id);
      waiting?.done({ kind: "answer", response });
    }
  }

  #closed(end: LinkCloseInfo): void {
    this.end(end.reason === "" ? end.kind : end.reason);
  }
}
