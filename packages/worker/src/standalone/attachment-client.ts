/**
 * Gets the addresses of this node's containers on overlay networks from the leader. The node sends
 * all attachments that it wants: at each change, in each new session, and again after a failure.
 * So no crash of either side leaks an address.
 *
 * Invariants:
 *   Q2. An attachment that was granted is requested with its address. The leader keeps that address
 *       or refuses it, and never changes it.
 *   Q3. Without a leader, granted attachments stay as they are.
 */
import type { TaskId } from "@skein/common/ids";
import type { Clock, Timer } from "@skein/common/io/clock";
import { type AttachmentRequest, validateAttachmentNames } from "@skein/common/model/attachment";
import { NODE_ATTACHMENTS_MAX } from "@skein/common/model/limits";
import type { AttachedNetwork } from "@skein/common/model/network";
import { fail, ok, type Result } from "@skein/common/result";
import type { AttachableNetwork, AttachmentResponse } from "@skein/common/wire/attachment-messages";
import type { AttachmentListener, AttachmentSession } from "../agent/leader-links.ts";

/** How long a call waits for a session with a leader. An election is over sooner. */
const ATTACH_SESSION_WAIT_MS = 3000;
/** How long a call waits for the leader's response. A proposal times out sooner. */
const ATTACH_RESPONSE_WAIT_MS = 15_000;
/** Pause before the attachments are sent again, after the leader failed to store them. */
const ATTACH_RETRY_MS = 1000;

export interface AttachError {
  readonly reason: string;
  /** The same request may succeed later. */
  readonly isTemporary?: true;
}

type Answer = Result<AttachmentResponse, AttachError>;

interface Waiter {
  readonly sequence: number;
  /** Set for a lookup. Otherwise the waiter awaits the attachments' response. */
  readonly reference: string | undefined;
  readonly done: (answer: Answer) => void;
  readonly deadline: Timer;
}

const NO_LEADER: AttachError = {
  reason: "this node has no connection to a leader; see skein status",
  isTemporary: true,
};
const NO_RESPONSE: AttachError = { reason: "the leader did not respond", isTemporary: true };

export class AttachmentClient implements AttachmentListener {
  readonly #clock: Clock;
  readonly #revoked: (id: TaskId, reason: string) => void;
  readonly #wanted = new Map<TaskId, AttachmentRequest>();
  /** Each belongs to a client's request or to a container, and has a deadline. */
  readonly #waiters = new Set<Waiter>();
  #session: AttachmentSession | undefined;
  #sequence = 0;
  #retry: Timer | undefined;

  /** `revoked` is called if the leader refuses an address that is in use. */
  constructor(clock: Clock, revoked: (id: TaskId, reason: string) => void) {
    this.#clock = clock;
    this.#revoked = revoked;
  }

  /** Takes over an attachment of the previous worker. Call it before the first session. */
  restore(request: AttachmentRequest): void {
    this.#wanted.set(request.id, request);
  }

  /** The value is undefined if the cluster has no such network. */
  find(
    reference: string,
    done: (found: Result<AttachableNetwork | undefined, AttachError>) => void,
  ): void {
    this.#call(reference, (answer) => {
      if (!answer.ok) return done(answer);
      const { value } = answer;
      if (value.error !== undefined) return done(fail({ reason: value.error }));
      done(ok(value.kind === "network-found" ? value.network : undefined));
    });
  }

  acquire(
    request: AttachmentRequest,
    done: (granted: Result<AttachedNetwork, AttachError>) => void,
  ): void {
    const { id } = request;
    const reason =
      this.#wanted.size >= NODE_ATTACHMENTS_MAX
        ? `this node has ${NODE_ATTACHMENTS_MAX} attachments to overlay networks already`
        : validateAttachmentNames(request);
    if (reason !== undefined) return done(fail({ reason }));
    this.#wanted.set(id, request);
    this.#call(undefined, (answer) => {
      const granted = answer.ok ? findGrant(answer.value, id) : answer;
      if (granted.ok)
        this.#wanted.set(id, { ...request, address: granted.value.address }); // Q2
      else this.release([id], () => undefined);
      done(granted);
    });
  }

  /** Changes the names of a granted attachment. It needs no leader: the next one is told. */
  rename(request: AttachmentRequest): void {
    this.#wanted.set(request.id, request);
    this.#report();
  }

  /** Calls `done` when the leader has responded, or at once if there is none. */
  release(ids: readonly TaskId[], done: () => void): void {
    const released = ids.filter((id) => this.#wanted.delete(id));
    if (released.length === 0 || this.#session === undefined) return done();
    this.#call(undefined, done);
  }

  sessionBegan(session: AttachmentSession): void {
    this.#session = session;
    const waiters = [...this.#waiters];
    for (const { sequence, reference } of waiters) {
      if (reference !== undefined) session.send({ kind: "find-network", sequence, reference });
    }
    if (session.held + this.#wanted.size + waiters.length > 0) this.#report();
  }

  sessionEnded(): void {
    this.#session = undefined;
    this.#retry?.cancel();
    for (const waiter of this.#waiters) this.#awaitSession(waiter);
  }

  received(response: AttachmentResponse): void {
    if (response.kind === "network-found") {
      return this.#answer(({ sequence }) => sequence === response.sequence, ok(response));
    }
    if (response.error !== undefined) {
      this.#retry?.cancel();
      this.#retry = this.#clock.after(ATTACH_RETRY_MS, () => this.#report());
    }
    for (const { id, address } of [...this.#wanted.values()]) {
      const refusal = response.refused.find(({ item }) => item === id);
      if (address !== undefined && refusal !== undefined) this.#revoked(id, refusal.reason);
    }
    this.#answer(
      ({ sequence, reference }) => reference === undefined && sequence <= response.sequence,
      ok(response),
    );
  }

  #call(reference: string | undefined, done: Waiter["done"]): void {
    const session = this.#session;
    this.#sequence += 1;
    const sequence = this.#sequence;
    const deadline = this.#clock.after(ATTACH_RESPONSE_WAIT_MS, () =>
      this.#answer((other) => other === waiter, fail(NO_RESPONSE)),
    );
    const waiter: Waiter = { sequence, reference, done, deadline };
    this.#waiters.add(waiter);
    if (session === undefined) this.#awaitSession(waiter);
    else if (reference === undefined) this.#report();
    else session.send({ kind: "find-network", sequence, reference });
  }

  #awaitSession(waiter: Waiter): void {
    this.#clock.after(ATTACH_SESSION_WAIT_MS, () => {
      if (this.#session === undefined) this.#answer((other) => other === waiter, fail(NO_LEADER));
    });
  }

  #report(): void {
    const session = this.#session;
    this.#retry?.cancel();
    if (session === undefined) return;
    this.#sequence += 1;
    const attachments = [...this.#wanted.values()];
    session.send({ kind: "attach", sequence: this.#sequence, session: session.id, attachments });
  }

  #answer(isAnswered: (waiter: Waiter) => boolean, answer: Answer): void {
    for (const waiter of [...this.#waiters].filter(isAnswered)) {
      this.#waiters.delete(waiter);
      waiter.deadline.cancel();
      waiter.done(answer);
    }
  }
}

function findGrant(response: AttachmentResponse, id: TaskId): Result<AttachedNetwork, AttachError> {
  const { granted = [], refused = [] } = response.kind === "attached" ? response : {};
  const network = granted.find((grant) => grant.id === id)?.network;
  if (network !== undefined) return ok(network);
  const reason = refused.find(({ item }) => item === id)?.reason;
  if (reason !== undefined) return fail({ reason });
  return fail({ reason: response.error ?? NO_RESPONSE.reason, isTemporary: true });
}
