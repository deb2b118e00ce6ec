/** Serves `/logs` on a worker: a manager sends a request and gets lines until `end`. */
import type { Log } from "@skein/common/io/log";
import type { Metrics } from "@skein/common/io/metrics";
import type { Link, LinkAcceptor, LinkReceiver } from "@skein/common/io/network";
import { decode, encode } from "@skein/common/wire/codec";
import {
  LOG_TASKS_MAX,
  type LogRequest,
  type LogResponse,
  logCreditSchema,
  logMessageCost,
  logRequestSchema,
} from "@skein/common/wire/log-messages";
import { LOG_REQUESTS_MAX } from "../limits.ts";
import { AccessLogSession } from "./access-session.ts";
import { BlockSender, type BlockSenderDeps } from "./block-sender.ts";
import { LogSession, type LogSessionDeps } from "./log-session.ts";

export interface LogServerDeps extends LogSessionDeps, BlockSenderDeps {
  readonly log: Log;
  readonly metrics: Metrics;
}

export class LogServer {
  readonly #deps: LogServerDeps;
  readonly #readers = new Set<Reader>();

  constructor(deps: LogServerDeps) {
    this.#deps = deps;
  }

  readonly accept: LinkAcceptor = (peer) => {
    if (peer.role !== "manager") return "only managers read logs";
    if (this.#readers.size >= LOG_REQUESTS_MAX) {
      return `this node is already serving ${LOG_REQUESTS_MAX} log requests`;
    }
    const reader = new Reader(this.#deps, () => this.#readers.delete(reader));
    this.#readers.add(reader);
    return reader;
  };

  /** The number of open requests, for metrics. */
  count(): number {
    return this.#readers.size;
  }

  close(): void {
    for (const reader of this.#readers) reader.stop("the worker is stopping");
  }
}

class Reader implements LinkReceiver {
  readonly #deps: LogServerDeps;
  readonly #onClose: () => void;
  #link: Link | undefined;
  readonly #sessions = new Set<LogSession | AccessLogSession>();
  /** Present if the first request asked for the output of tasks. */
  #blocks: BlockSender | undefined;
  #hasRequest = false;
  /** What is left of the manager's window. The last lines sent may take it below zero. */
  #credit = Number.POSITIVE_INFINITY;

  constructor(deps: LogServerDeps, onClose: () => void) {
    this.#deps = deps;
    this.#onClose = onClose;
  }

  opened(link: Link): void {
    this.#link = link;
  }

  message(bytes: Uint8Array): void {
    const link = this.#link;
    if (link === undefined) return;
    const credit = decode(logCreditSchema, bytes);
    if (credit.ok) return this.#addCredit(credit.value.credit);
    if (this.#hasRequest && this.#blocks === undefined) return;
    const request = decode(logRequestSchema, bytes);
    if (!request.ok || request.value.taskIds.length > LOG_TASKS_MAX) {
      this.#deps.metrics.count("skein_frames_refused_total", 1, { path: "/logs" });
      const reason = request.ok ? `more than ${LOG_TASKS_MAX} tasks` : request.error.reason;
      return link.close(`not a log request: ${reason}`);
    }
    if (!this.#hasRequest) this.#credit = request.value.window ?? Number.POSITIVE_INFINITY;
    this.#hasRequest = true;
    if (request.value.access === undefined) return this.#serveBlocks(link, request.value);
    const session = new AccessLogSession(this.#deps, request.value, {
      send: (message) => {
        const isSent = this.#send(link, message);
        // The request is complete. The link sends what is queued before it closes.
        if (message.kind === "end") link.close("end of the logs");
        return isSent;
      },
      // Without credit the reader counts as full.
      queuedBytes: () => (this.#credit > 0 ? link.queuedBytes() : Number.POSITIVE_INFINITY),
    });
    this.#sessions.add(session);
    session.start();
  }

  closed(): void {
    for (const session of this.#sessions) session.close();
    this.#blocks?.close();
    this.#onClose();
  }

  stop(reason: string): void {
    this.#link?.close(reason);
  }

  #serveBlocks(link: Link, request: LogRequest): void {
    this.#blocks ??= new BlockSender(this.#deps, request, {
      send: (message) => this.#send(link, message),
      hasCredit: () => this.#credit > 0,
      resume: () => this.#resume(),
    });
    const sender = this.#blocks;
    const session = new LogSession(this.#deps, request, {
      send: (message) => {
        if (message.kind === "end") this.#sessions.delete(session);
        return sender.send(message);
      },
      queuedBytes: () => sender.queuedBytes(),
    });
    this.#sessions.add(session);
    session.start();
  }

  #send(link: Link, message: LogResponse): boolean {
    const encoded = encode(message);
    this.#credit -= logMessageCost(encoded);
    return link.send(encoded);
  }

  #addCredit(credit: number): void {
    this.#credit += credit;
    if (this.#blocks === undefined) this.#resume();
    else this.#blocks.resume();
  }

  #resume(): void {
    for (const session of this.#sessions) session.resume();
  }
}
