/**
 * A relayed link that moves to a direct connection once one works. Its users notice nothing.
 *
 *   caller                                  called node
 *     dials /back?move=ID, sends padding ─▶
 *                                        ◀─ returns the padding
 *     sends its count, and switches      ─▶
 *                                        ◀─ sends its count, and switches
 *     "done", on the relayed link        ─▶ closes the relayed link
 *
 * A count is the number of messages that a side has sent on the relayed link. A node of an older
 * release refuses the dial, and the link stays relayed.
 *
 * Invariants:
 *   M1. Messages arrive once and in order: nothing of the direct link is delivered before the
 *       counted messages of the relayed link. If one of those is lost, the link ends.
 *   M2. An attempt that fails before the switch does not affect the link.
 *   M3. Only the node at the other end can move a link.
 */
import type { NodeId } from "../ids.ts";
import type { Clock, Timer } from "../io/clock.ts";
import type { Link, LinkCloseInfo, LinkReceiver, PeerIdentity } from "../io/network.ts";
import { count } from "../schema.ts";
import { decode, encode } from "../wire/codec.ts";
import { bindReceiver } from "./outgoing-call.ts";

/** The pause before a relayed link first tries the direct path. It doubles with each failure. */
const MOVE_RETRY_MS_MIN = 1000;
/** An attempt is given up if the padding has not returned in this time. */
const MOVE_ATTEMPT_MS = 5000;
/** More than a jumbo frame, so that no link moves to a path that drops full-size packets. */
const MOVE_PADDING_BYTES = 16 * 1024;

/** The caller's means to reach the other end directly. */
export interface DirectPath {
  readonly clock: Clock;
  readonly retryMsMax: number;
  dial(receiver: LinkReceiver): { cancel(): void };
  moved(): void;
}

/** A direct connection, from its dial on. */
interface Attempt {
  cancel?: () => void;
  link?: Link;
  end?: LinkCloseInfo;
  hasPadding: boolean;
  /** The peer's count. */
  expected?: number;
  /** Messages that wait for the rest of the relayed link (M1). The link is paused meanwhile. */
  readonly early: Uint8Array[];
}

export class MovableLink implements Link {
  readonly peer: PeerIdentity;
  relay?: NodeId;
  readonly #relayed: Link;
  readonly #receiver: LinkReceiver;
  /** Undefined at the called node. */
  readonly #path: DirectPath | undefined;
  #attempt: Attempt | undefined;
  /** The links that are written and read now. */
  #output: Link;
  #input: Link;
  #sent = 0;
  #received = 0;
  #relayedEnd: LinkCloseInfo | undefined;
  #timer: Timer | undefined;
  #retryMs = MOVE_RETRY_MS_MIN;
  #isPaused = false;
  #isClosing = false;
  #isOver = false;

  constructor(relayed: Link, receiver: LinkReceiver, path: DirectPath | undefined) {
    this.peer = relayed.peer;
    if (relayed.relay !== undefined) this.relay = relayed.relay;
    this.#relayed = relayed;
    this.#output = relayed;
    this.#input = relayed;
    this.#receiver = receiver;
    this.#path = path;
    this.#scheduleAttempt();
  }

  get remote(): string {
    return this.#output.remote;
  }

  send(bytes: Uint8Array): boolean {
    if (this.#output === this.#relayed) this.#sent += 1;
    return this.#output.send(bytes);
  }

  queuedBytes(): number {
    return this.#output.queuedBytes();
  }

  pause(): void {
    this.#isPaused = true;
    this.#input.pause();
  }

  resume(): void {
    this.#isPaused = false;
    this.#input.resume();
  }

  probe(): number {
    return this.#input.probe?.() ?? 0;
  }

  close(reason: string): void {
    if (this.#isClosing) return;
    this.#isClosing = true;
    this.#timer?.cancel();
    const attempt = this.#attempt;
    // The caller may have switched. It needs the count to read the relayed link to its end.
    if (attempt?.hasPadding === true && attempt.link !== undefined) this.#switch(attempt.link);
    this.#relayed.close(reason);
    if (attempt?.link === undefined) attempt?.cancel?.();
    else attempt.link.close(reason);
  }

  /** Accepts the caller's direct connection, or returns the reason for refusing it. */
  acceptMove(peer: PeerIdentity): LinkReceiver | string {
    if (peer.nodeId !== this.peer.nodeId) return `${peer.nodeId} is not the caller`; // M3
    if (this.#output !== this.#relayed || this.#isClosing || this.#relayedEnd !== undefined) {
      return "the call has ended";
    }
    this.#abandon();
    return this.#begin({ hasPadding: false, early: [] });
  }

  relayedMessage(bytes: Uint8Array): void {
    if (this.#isClosing) return;
    if (this.#input !== this.#relayed) return this.#relayed.close("moved to a direct link");
    this.#received += 1;
    this.#receiver.message(bytes);
    this.#advance();
  }

  relayedClosed(end: LinkCloseInfo): void {
    this.#relayedEnd = end;
    this.#advance();
  }

  #scheduleAttempt(): void {
    const path = this.#path;
    if (path === undefined || this.#isClosing) return;
    this.#timer = path.clock.after(this.#retryMs, () => {
      const attempt: Attempt = { hasPadding: false, early: [] };
      const dial = path.dial(this.#begin(attempt));
      attempt.cancel = () => dial.cancel();
      this.#timer = path.clock.after(MOVE_ATTEMPT_MS, () => {
        this.#abandon();
        this.#scheduleAttempt();
      });
    });
    this.#retryMs = Math.min(2 * this.#retryMs, path.retryMsMax);
  }

  #abandon(): void {
    const attempt = this.#attempt;
    this.#attempt = undefined;
    this.#timer?.cancel();
    if (attempt?.link === undefined) attempt?.cancel?.();
    else attempt.link.close("the link stays relayed");
  }

  #begin(attempt: Attempt): LinkReceiver {
    this.#attempt = attempt;
    const isCurrent = (): boolean => this.#attempt === attempt;
    return {
      opened: (link) => {
        if (!isCurrent() || this.#isClosing) return link.close("the call has ended");
        attempt.link = link;
        if (this.#path !== undefined) link.send(new Uint8Array(MOVE_PADDING_BYTES));
      },
      message: (bytes) => {
        if (isCurrent() && !this.#isClosing && attempt.link !== undefined) {
          this.#directMessage(attempt, attempt.link, bytes);
        }
      },
      closed: (end) => {
        if (isCurrent()) this.#directClosed(attempt, end);
      },
      drained: () => this.#receiver.drained?.(),
    };
  }

  #directMessage(attempt: Attempt, link: Link, bytes: Uint8Array): void {
    if (this.#input === link) return this.#receiver.message(bytes);
    if (attempt.expected !== undefined) return void attempt.early.push(bytes);
    if (!attempt.hasPadding) {
      attempt.hasPadding = true;
      if (this.#path !== undefined) return this.#switch(link);
      return void link.send(new Uint8Array(MOVE_PADDING_BYTES));
    }
    const expected = decode(count, bytes);
    if (!expected.ok || expected.value < this.#received) {
      return this.close("protocol: a wrong count of relayed messages");
    }
    attempt.expected = expected.value;
    link.pause();
    this.#switch(link);
    this.#advance();
  }

  #directClosed(attempt: Attempt, end: LinkCloseInfo): void {
    attempt.end = end;
    if (this.#output === this.#relayed) {
      // M2. If the caller has switched, it sees this end too, and closes the relayed link.
      this.#abandon();
      // A refusal comes from another machine at that address.
      if (end.kind !== "forbidden") this.#scheduleAttempt();
    }
    this.#advance();
  }

  #switch(link: Link): void {
    if (this.#output === link) return;
    this.#timer?.cancel();
    this.#output = link;
    delete this.relay;
    link.send(encode(this.#sent));
    this.#path?.moved();
  }

  /** Goes on to the direct link once the relayed one is read, and ends the link if it must. */
  #advance(): void {
    const attempt = this.#attempt;
    const isRead = this.#input === this.#relayed && attempt?.expected === this.#received;
    if (isRead && attempt.link !== undefined) {
      this.#input = attempt.link;
      if (this.#path !== undefined) this.#relayed.send(Uint8Array.of(0));
      this.#relayed.resume();
      if (!this.#isPaused) attempt.link.resume();
      for (const bytes of attempt.early.splice(0)) {
        if (!this.#isClosing) this.#receiver.message(bytes);
      }
    }
    const end = this.#findEnd();
    if (end === undefined || this.#isOver) return;
    this.#isOver = true;
    this.close(end.reason);
    this.#receiver.closed(end);
  }

  #findEnd(): LinkCloseInfo | undefined {
    const attempt = this.#attempt;
    if (this.#input !== this.#relayed) return attempt?.end;
    // With the peer's count, the rest comes on the relayed link or never (M1).
    if (attempt?.expected !== undefined || attempt?.hasPadding !== true) return this.#relayedEnd;
    // The count may be under way, also if the peer has closed the relayed link.
    return attempt.end;
  }
}

export interface MovableReceiverOptions {
  readonly path?: DirectPath;
  /** Gets the link if it is relayed. The function that it returns is called at the link's end. */
  readonly track: (link: MovableLink) => () => void;
}

/** Wraps the receiver so that it gets a `MovableLink` if the link turns out to be relayed. */
export function movableReceiver(
  receiver: LinkReceiver,
  { path, track }: MovableReceiverOptions,
): LinkReceiver {
  let movable: MovableLink | undefined;
  return {
    opened: (link) => {
      if (link.relay === undefined) return receiver.opened(link);
      const closed = (end: LinkCloseInfo): void => {
        untrack();
        receiver.closed(end);
      };
      movable = new MovableLink(link, { ...bindReceiver(receiver), closed }, path);
      const untrack = track(movable);
      receiver.opened(movable);
    },
    message: (bytes) => (movable ? movable.relayedMessage(bytes) : receiver.message(bytes)),
    closed: (end) => (movable ? movable.relayedClosed(end) : receiver.closed(end)),
    drained: () => receiver.drained?.(),
  };
}
