/**
 * Linearizable reads (ReadIndex). Raft returns an index that covers every write acknowledged before
 * the request. The read waits until that index is applied locally. Concurrent reads share one
 * request.
 */
import type { LogIndex } from "@skein/common/ids";
import type { Clock, Timer } from "@skein/common/io/clock";
import { fail, ok, type Result } from "@skein/common/result";
import type { RaftRejectReason } from "@skein/raft/protocol";
import type { ReplicationError } from "./errors.ts";
import type { RaftRequestIdSource } from "./tokens.ts";
import type { WriteLatency } from "./write-latency.ts";

/** A read is rejected if the leader cannot be reached within this time. */
const READ_TIMEOUT_MS = 5000;

export type ReadCallback = (result: Result<void, ReplicationError>) => void;

interface Round {
  readonly waiting: ReadCallback[];
  timer: Timer;
  index: LogIndex | undefined;
}

export class PendingReads {
  readonly #clock: Clock;
  /** Sends a ReadIndex request to Raft. Only one batch of reads is collected at a time. */
  readonly #request: (token: number) => void;
  readonly #rounds = new Map<number, Round>();
  readonly #nextToken: RaftRequestIdSource;
  readonly #slowness: WriteLatency | undefined;
  #collecting: ReadCallback[] | undefined;

  constructor(
    clock: Clock,
    nextToken: RaftRequestIdSource,
    request: (token: number) => void,
    slowness?: WriteLatency,
  ) {
    this.#slowness = slowness;
    this.#clock = clock;
    this.#nextToken = nextToken;
    this.#request = request;
  }

  get count(): number {
    return this.#rounds.size;
  }

  /**
   * A ReadIndex request is valid only for reads registered before it was sent. The reads of one
   * event loop turn therefore share a request that is sent after that turn.
   */
  read(done: ReadCallback): void {
    const open = this.#collecting;
    if (open !== undefined) {
      open.push(done);
      return;
    }
    const token = this.#nextToken();
    const waiting = [done];
    this.#collecting = waiting;
    this.#clock.after(0, () => {
      this.#collecting = undefined;
      const timer = this.#clock.after(READ_TIMEOUT_MS, () => this.#expire(token));
      this.#rounds.set(token, { waiting, timer, index: undefined });
      this.#request(token);
    });
  }

  ready(token: number, index: LogIndex, applied: LogIndex): void {
    const round = this.#rounds.get(token);
    if (round === undefined) return;
    round.index = index;
    if (applied >= index) this.#respond(token, ok(undefined));
  }

  rejected(token: number, reason: RaftRejectReason): void {
    this.#reject(token, reason === "not-leader" ? NO_LEADER : NO_CONTACT);
  }

  applied(index: LogIndex): void {
    for (const [token, round] of [...this.#rounds]) {
      if (round.index !== undefined && round.index <= index) this.#respond(token, ok(undefined));
    }
  }

  close(): void {
    for (const token of [...this.#rounds.keys()]) this.#reject(token, NO_LEADER);
  }

  /** A read waits for this manager's disk too, so a slow disk extends the timeout. */
  #expire(token: number): void {
    const round = this.#rounds.get(token);
    const moreMs =
      (this.#slowness?.timeoutMs(READ_TIMEOUT_MS) ?? READ_TIMEOUT_MS) - READ_TIMEOUT_MS;
    if (round === undefined || moreMs === 0) return this.#reject(token, NO_CONTACT);
    round.timer = this.#clock.after(moreMs, () => this.#reject(token, NO_CONTACT));
  }

  #reject(token: number, error: ReplicationError): void {
    this.#respond(token, fail(error));
  }

  #respond(token: number, result: Result<void, ReplicationError>): void {
    const round = this.#rounds.get(token);
    if (round === undefined) return;
    this.#rounds.delete(token);
    round.timer.cancel();
    for (const done of round.waiting) done(result);
  }
}

const NO_LEADER: ReplicationError = { code: "no-leader", message: "no leader is known" };
const NO_CONTACT: ReplicationError = {
  code: "no-quorum",
  message: "a majority of the managers did not confirm the leader in time",
};
