/**
 * Tracks pending writes. Each write gets exactly one of these results:
 *
 * - rejected before it was appended
 * - accepted or rejected by `apply`
 * - definitely lost, because another entry was applied at its index
 * - `outcome-unknown` after a timeout: it may still commit, so it is never reported as failed
 */
import { assert } from "@skein/common/assert";
import type { LogIndex, RequestId, Term } from "@skein/common/ids";
import type { Clock, Timer } from "@skein/common/io/clock";
import { fail, ok, type Result } from "@skein/common/result";
import type { RaftRejectReason } from "@skein/raft/protocol";
import type { CommandError, CommandResult } from "../store/command.ts";
import type { ReplicationError } from "./errors.ts";
import type { RaftRequestIdSource } from "./tokens.ts";
import type { WriteLatency } from "./write-latency.ts";

/** Timeout for an appended write. After it, the write fails with `outcome-unknown`. */
export const PROPOSAL_TIMEOUT_MS = 5000;

export interface CommittedWrite extends CommandResult {
  readonly index: LogIndex;
}
export type ProposalCallback = (result: Result<CommittedWrite, ReplicationError>) => void;

interface Waiting {
  readonly done: ProposalCallback;
  readonly request: RequestId | undefined;
  readonly since: number;
  index: LogIndex | undefined;
  term: Term | undefined;
}

const ERRORS: Record<RaftRejectReason, ReplicationError> = {
  "not-leader": { code: "not-leader", message: "this manager is not the leader" },
  "no-quorum": {
    code: "no-quorum",
    message: "the leader has no contact with a majority of the managers",
  },
  overloaded: { code: "overloaded", message: "too many writes are in progress: try again" },
  transferring: { code: "not-leader", message: "leadership is being transferred: try again" },
};

export class PendingProposals {
  readonly #clock: Clock;
  readonly #waiting = new Map<number, Waiting>();
  /** Tokens by the index they were appended at. */
  readonly #byIndex = new Map<LogIndex, number>();
  readonly #nextToken: RaftRequestIdSource;
  readonly #slowness: WriteLatency | undefined;
  /** The timer of the oldest write. All writes have the same timeout, and the map is in order. */
  #timer: Timer | undefined;

  constructor(clock: Clock, nextToken: RaftRequestIdSource, slowness?: WriteLatency) {
    this.#slowness = slowness;
    this.#clock = clock;
    this.#nextToken = nextToken;
  }

  get count(): number {
    return this.#waiting.size;
  }

  /** Registers a write; the token goes into the `propose` input. */
  register(request: RequestId | undefined, done: ProposalCallback): number {
    const token = this.#nextToken();
    const since = this.#clock.now();
    this.#waiting.set(token, { done, request, since, index: undefined, term: undefined });
    this.#timer ??= this.#clock.after(PROPOSAL_TIMEOUT_MS, () => this.#expire());
    return token;
  }

  appended(token: number, index: LogIndex, term: Term): void {
    const waiting = this.#waiting.get(token);
    if (waiting === undefined) return;
    // An earlier write at this index was overwritten in our log, but another member may still hold
    // it and become leader. That write is therefore not failed here, and keeps waiting.
    waiting.index = index;
    waiting.term = term;
    this.#byIndex.set(index, token);
  }

  rejected(token: number, reason: RaftRejectReason): void {
    this.#respond(token, fail(ERRORS[reason]));
  }

  /** If the applied entry has a different term than our write, the write is definitely lost. */
  applied(index: LogIndex, term: Term, result: Result<CommandResult, CommandError>): void {
    const token = this.#byIndex.get(index);
    if (token === undefined) return;
    const waiting = this.#waiting.get(token);
    assert(waiting?.index === index, `proposal ${token} is filed under index ${index}`);
    if (waiting.term !== term) this.#lost(token);
    else this.#respond(token, result.ok ? ok({ index, ...result.value }) : result);
  }

  /** Completes all pending writes with `outcome-unknown`, because the process is stopping. */
  close(): void {
    this.#timer?.cancel();
    this.#timer = undefined;
    for (const token of [...this.#waiting.keys()])
      this.#respondUnknown(token, "this manager is stopping");
  }

  #expire(): void {
    this.#timer = undefined;
    const now = this.#clock.now();
    const timeoutMs = this.#slowness?.timeoutMs(PROPOSAL_TIMEOUT_MS) ?? PROPOSAL_TIMEOUT_MS;
    const seconds = Math.floor(timeoutMs / 1000);
    for (const [token, { since }] of this.#waiting) {
      const leftMs = since + timeoutMs - now;
      if (leftMs > 0) {
        // The timeout may shrink again, and a later write must not wait for this timer then.
        this.#timer ??= this.#clock.after(Math.min(leftMs, PROPOSAL_TIMEOUT_MS), () =>
          this.#expire(),
        );
        return;
      }
      this.#respondUnknown(
        token,
        `not confirmed by a majority of the managers within ${seconds} s`,
      );
    }
  }

  #lost(token: number): void {
    const message = "leadership changed before the write was committed: it did not take effect";
    this.#respond(token, fail({ code: "not-leader", message }));
  }

  #respondUnknown(token: number, why: string): void {
    const waiting = this.#waiting.get(token);
    if (waiting === undefined) return;
    const message = `${why}; it may still take effect`;
    const request = waiting.request;
    const unknown = { code: "outcome-unknown", message } as const;
    this.#respond(
      token,
      fail(request === undefined ? unknown : { ...unknown, requestId: request }),
    );
  }

  #respond(token: number, result: Result<CommittedWrite, ReplicationError>): void {
    const waiting = this.#waiting.get(token);
    if (waiting === undefined) return;
    this.#waiting.delete(token);
    const { index } = waiting;
    if (index !== undefined && this.#byIndex.get(index) === token) this.#byIndex.delete(index);
    waiting.done(result);
  }
}
