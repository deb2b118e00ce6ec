/**
 * One link to a node for log lines: the output of its tasks, or its access log. Messages wait
 * here undecoded until they are taken.
 *
 * Invariants:
 *   W1. The node gets credit only for what was taken, so it sends at most its window ahead. If
 *       it sends more, its link is paused.
 *   W2. The end is reported after every line that arrived before it.
 */
import type { LogLine } from "@skein/common/api/log-frame";
import { unreachable } from "@skein/common/assert";
import type { Link } from "@skein/common/io/network";
import { decode, encode } from "@skein/common/wire/codec";
import {
  type LogRequest,
  type LogResponse,
  logMessageCost,
  logMessageSchema,
} from "@skein/common/wire/log-messages";
import { LOG_BATCH_BYTES } from "../../limits.ts";
import type { ApiBackend } from "../backend.ts";

/** Unread log bytes from one node at which its link is paused. It bounds a faulty node. */
export const LOG_INBOX_BYTES_MAX = 1024 * 1024;
/** How long a log request waits for nodes that do not respond. */
export const LOG_OPEN_TIMEOUT_MS = 5000;

export interface LogLineBatch {
  readonly lines: readonly LogLine[];
  /** Present after the last line. */
  readonly end: LogEnd | undefined;
}

export interface LogEnd {
  /** Why the log is incomplete. */
  readonly failure: string | undefined;
  /** The node is there, but has given up the search. */
  readonly isGivenUp?: true;
}

type Deps = Pick<ApiBackend, "dialLogs" | "metrics">;

export class WorkerLogStream {
  readonly #deps: Deps;
  readonly #request: LogRequest & { readonly window: number };
  readonly #dial: { cancel(): void } | undefined;
  readonly #inbox: Uint8Array[] = [];
  #inboxBytes = 0;
  /** What was taken since the last credit. */
  #takenBytes = 0;
  /** Requests whose end has not been taken. */
  #requests = 1;
  #link: Link | undefined;
  #failure: string | undefined;
  #wake: (() => void) | undefined;

  constructor(deps: Deps, node: string, request: LogRequest & { readonly window: number }) {
    this.#deps = deps;
    this.#request = request;
    this.#dial = deps.dialLogs(node, {
      opened: (link) => {
        this.#link = link;
        link.send(encode(request));
      },
      message: (bytes) => {
        this.#inbox.push(bytes);
        this.#inboxBytes += logMessageCost(bytes);
        if (this.#inboxBytes > LOG_INBOX_BYTES_MAX) this.#link?.pause(); // W1
        this.#wake?.();
      },
      closed: ({ reason }) => this.#fail(reason),
    });
    if (this.#dial === undefined) this.#fail("it was removed from the cluster");
  }

  /** Makes a further request with `follow` on this link. False if that needs a new link. */
  add(request: LogRequest): boolean {
    const isOpen = this.#requests > 0 && this.#failure === undefined;
    if (!isOpen || this.#link === undefined || !request.follow) return false;
    this.#requests += 1;
    this.#link.send(encode(request));
    return true;
  }

  countRequests(): number {
    return this.#requests;
  }

  /** Resolves when `take` has lines or the end. Without `follow`, a silent node is given up. */
  async filled(): Promise<void> {
    if (this.#inbox.length > 0 || this.#failure !== undefined) return;
    const onTimeout = (): void => this.close(`no response in ${LOG_OPEN_TIMEOUT_MS} ms`);
    const timer = this.#request.follow ? undefined : setTimeout(onTimeout, LOG_OPEN_TIMEOUT_MS);
    await new Promise<void>((resolve) => {
      this.#wake = resolve;
    });
    clearTimeout(timer);
  }

  take(): LogLineBatch {
    const lines: LogLine[] = [];
    let bytes = 0;
    while (bytes < LOG_BATCH_BYTES) {
      const next = this.#inbox.shift();
      if (next === undefined) break;
      bytes += logMessageCost(next);
      const message = decode(logMessageSchema, next);
      if (!message.ok) this.#countBadFrame();
      const end = message.ok ? this.#read(message.value, lines) : undefined;
      if (end !== undefined) return { lines, end };
    }
    this.#release(bytes);
    const failure = this.#inbox.length === 0 ? this.#failure : undefined; // W2
    return { lines, end: failure === undefined ? undefined : { failure } };
  }

  close(reason: string): void {
    this.#fail(reason);
    // A paused link would not read the node's close frame.
    this.#link?.resume();
    this.#link?.close(reason);
    this.#dial?.cancel();
  }

  /** Adds the message's lines to `lines`. Returns the end, if it is the last message. */
  #read(message: LogResponse, lines: LogLine[]): LogEnd | undefined {
    switch (message.kind) {
      case "line":
        return void lines.push(message);
      case "blocks":
        for (const block of message.blocks) lines.push(block);
        return undefined;
      case "end":
        this.#requests -= 1;
        return this.#requests === 0 ? { failure: undefined } : undefined;
      case "failed":
        return { failure: message.reason, isGivenUp: true };
      default:
        return unreachable(message);
    }
  }

  #release(bytes: number): void {
    this.#inboxBytes -= bytes;
    this.#takenBytes += bytes;
    if (this.#inboxBytes <= LOG_INBOX_BYTES_MAX / 2) this.#link?.resume();
    if (this.#takenBytes < this.#request.window / 4) return;
    this.#link?.send(encode({ credit: this.#takenBytes })); // W1
    this.#takenBytes = 0;
  }

  #countBadFrame(): void {
    this.#deps.metrics.count("skein_frames_refused_total", 1, { path: "/logs" });
  }

  #fail(reason: string): void {
    this.#failure ??= reason;
    this.#wake?.();
  }
}
