/**
 * Transfers snapshots between managers on a separate connection, so that bulk data never delays a
 * heartbeat. The sender sends a header, the receiver responds with its position, the sender sends
 * the chunks in order, and the receiver reports the result.
 *
 * Raft restarts a broken transfer. It resumes at the receiver's position if the received bytes
 * match. A partial snapshot is never visible.
 */
import { nodeId, type RaftId, raftId, type Term } from "@skein/common/ids";
import type { Clock, Timer } from "@skein/common/io/clock";
import type { Log } from "@skein/common/io/log";
import type { Metrics } from "@skein/common/io/metrics";
import type { Link, LinkAcceptor, Network } from "@skein/common/io/network";
import { bytes, count, type Decoded, flag, termNumber } from "@skein/common/schema";
import { decode, encode } from "@skein/common/wire/codec";
import { crc32 } from "@skein/common/wire/crc32";
import { SNAPSHOT_BYTES_MAX } from "@skein/raft/limits";
import {
  type RaftConfiguration,
  type SnapshotMeta,
  snapshotMetaSchema,
} from "@skein/raft/protocol";
import * as v from "valibot";
import { PartialSnapshot, type SnapshotPrefix } from "./partial-snapshot.ts";

/** Size of one message of a snapshot transfer. */
const SNAPSHOT_CHUNK_BYTES = 256 * 1024;
/** Queued chunks at which a snapshot sender pauses, so that it does not fill memory. */
const SNAPSHOT_QUEUE_CHUNKS = 4;
/** A snapshot transfer without progress for this long is aborted. Raft starts it again. */
const SNAPSHOT_STALL_TIMEOUT_MS = 10_000;
/** How often a snapshot sender checks whether its full queue has room again. */
const SNAPSHOT_QUEUE_POLL_MS = 10;

export const snapshotMessageSchema = v.variant("kind", [
  v.object({
    kind: v.literal("header"),
    term: termNumber,
    meta: snapshotMetaSchema,
    totalBytes: count,
  }),
  /** The receiver already has `position` bytes, with checksum `sum`. */
  v.object({ kind: v.literal("from"), position: count, sum: count }),
  v.object({ kind: v.literal("chunk"), position: count, data: bytes }),
  v.object({ kind: v.literal("result"), installed: flag }),
]);
type Message = Decoded<typeof snapshotMessageSchema>;
type Header = Extract<Message, { readonly kind: "header" }>;

export interface ReceivedSnapshot {
  readonly from: RaftId;
  readonly term: Term;
  readonly meta: SnapshotMeta;
  readonly state: Uint8Array;
}

export interface OutgoingSnapshot {
  readonly term: Term;
  readonly meta: SnapshotMeta;
  readonly state: Uint8Array;
}

export interface SnapshotTransfersOptions {
  readonly self: RaftId;
  readonly network: Network;
  readonly clock: Clock;
  readonly log: Log;
  readonly metrics: Metrics;
  /** Bytes per chunk. Defaults to `SNAPSHOT_CHUNK_BYTES`. */
  readonly chunkBytes?: number | undefined;
  /** Saves a received snapshot and tells Raft. Calls `stored(false)` if saving failed. */
  arrived(snapshot: ReceivedSnapshot, stored: (ok: boolean) => void): void;
}

export class SnapshotTransfers {
  readonly #options: SnapshotTransfersOptions;
  #configuration: RaftConfiguration | undefined;
  /** The incomplete snapshot. One buffer is enough, because only one leader sends at a time. */
  readonly #partial: PartialSnapshot;

  constructor(options: SnapshotTransfersOptions) {
    this.#options = options;
    this.#partial = new PartialSnapshot(options.clock);
  }

  configure(configuration: RaftConfiguration): void {
    this.#configuration = configuration;
  }

  /**
   * Sends one snapshot. `done` says whether the receiver stored it durably. The transfer times out
   * only when it makes no progress. `address` is that of a member that has moved.
   */
  send(
    to: RaftId,
    content: OutgoingSnapshot,
    done: (delivered: boolean) => void,
    address?: string,
  ): void {
    const member = this.#configuration?.addresses[to];
    if (member === undefined) {
      done(false);
      return;
    }
    const sender = new SnapshotSender(this.#options, content, done);
    this.#options.network.dial(
      {
        address: address ?? member.address,
        path: "/snapshot",
        query: `from=${this.#options.self}&to=${to}`,
        expect: nodeId(member.nodeId),
      },
      {
        opened: (link) => sender.opened(link),
        message: (frame) => sender.message(frame),
        closed: () => sender.closed(),
      },
    );
  }

  readonly accept: LinkAcceptor = (identity, query) => {
    const from = raftId(query.get("from") ?? "");
    const member = this.#configuration?.addresses[from];
    if (query.get("to") !== this.#options.self) return "the Raft snapshot is for another member";
    // As on `/raft`, an unknown member is accepted because it may be the new leader.
    const isOther = member !== undefined && member.nodeId !== identity.nodeId;
    if (isOther) return `Raft member ${from} is another node`;
    const receiver = new SnapshotReceiver(from, this.#options, this.#partial);
    return {
      opened: (link) => receiver.opened(link),
      message: (frame) => receiver.message(frame),
      closed: () => undefined,
    };
  };
}

class SnapshotSender {
  readonly #options: SnapshotTransfersOptions;
  readonly #content: OutgoingSnapshot;
  readonly #done: (delivered: boolean) => void;
  readonly #chunkBytes: number;
  #link: Link | undefined;
  #position = 0;
  #timer: Timer | undefined;
  #idleSince: number;
  #finished = false;
  #begun = false;

  constructor(
    options: SnapshotTransfersOptions,
    content: OutgoingSnapshot,
    done: (delivered: boolean) => void,
  ) {
    this.#options = options;
    this.#content = content;
    this.#done = done;
    this.#chunkBytes = options.chunkBytes ?? SNAPSHOT_CHUNK_BYTES;
    this.#idleSince = options.clock.now();
  }

  opened(link: Link): void {
    this.#link = link;
    const { term, meta, state } = this.#content;
    link.send(encode({ kind: "header", term, meta, totalBytes: state.length }));
    this.#idleSince = this.#options.clock.now();
    this.#arm(SNAPSHOT_STALL_TIMEOUT_MS);
  }

  message(frame: Uint8Array): void {
    const message = decode(snapshotMessageSchema, frame);
    if (!message.ok) this.#finish(false);
    else if (message.value.kind === "from" && !this.#begun) {
      this.#begun = true;
      this.#compare(message.value, { position: 0, sum: 0 });
    } else this.#finish(message.value.kind === "result" && message.value.installed);
  }

  closed(): void {
    this.#finish(false);
  }

  /** Checksums one chunk per event loop turn, so a long prefix does not delay a heartbeat. */
  #compare(theirs: SnapshotPrefix, ours: SnapshotPrefix): void {
    if (this.#finished) return;
    const { state } = this.#content;
    const end = Math.min(ours.position + this.#chunkBytes, theirs.position, state.length);
    if (end > ours.position) {
      const sum = crc32(state.subarray(ours.position, end), ours.sum);
      this.#timer?.cancel();
      this.#timer = this.#options.clock.after(0, () =>
        this.#compare(theirs, { position: end, sum }),
      );
      return;
    }
    const isSame = ours.position === theirs.position && ours.sum === theirs.sum;
    this.#position = isSame ? ours.position : 0;
    if (this.#position > 0) this.#options.metrics.count("skein_snapshots_resumed_total");
    this.#idleSince = this.#options.clock.now();
    this.#pump();
  }

  #pump(): void {
    const link = this.#link;
    if (link === undefined || this.#finished) return;
    const { state } = this.#content;
    while (this.#begun && this.#position < state.length && this.#hasRoom(link)) {
      const data = state.subarray(this.#position, this.#position + this.#chunkBytes);
      link.send(encode({ kind: "chunk", position: this.#position, data }));
      this.#position += data.length;
      this.#idleSince = this.#options.clock.now();
    }
    if (this.#options.clock.now() - this.#idleSince > SNAPSHOT_STALL_TIMEOUT_MS)
      this.#finish(false);
    else this.#arm(SNAPSHOT_QUEUE_POLL_MS);
  }

  #hasRoom(link: Link): boolean {
    return !this.#finished && link.queuedBytes() < SNAPSHOT_QUEUE_CHUNKS * this.#chunkBytes;
  }

  #arm(delayMs: number): void {
    this.#timer?.cancel();
    this.#timer = this.#options.clock.after(delayMs, () => this.#pump());
  }

  #finish(delivered: boolean): void {
    if (this.#finished) return;
    this.#finished = true;
    this.#timer?.cancel();
    this.#link?.close("Raft snapshot transfer ended");
    this.#done(delivered);
  }
}

class SnapshotReceiver {
  readonly #from: RaftId;
  readonly #options: SnapshotTransfersOptions;
  readonly #partial: PartialSnapshot;
  #link: Link | undefined;
  #header: Header | undefined;

  constructor(from: RaftId, options: SnapshotTransfersOptions, partial: PartialSnapshot) {
    this.#from = from;
    this.#options = options;
    this.#partial = partial;
  }

  opened(link: Link): void {
    this.#link = link;
  }

  message(frame: Uint8Array): void {
    const message = decode(snapshotMessageSchema, frame);
    const problem = message.ok ? this.#take(message.value) : message.error.reason;
    if (problem === undefined) return;
    this.#options.log.write("warn", "Raft snapshot refused", { from: this.#from, reason: problem });
    this.#link?.close(problem);
  }

  /** Handles a message. Returns an error text or undefined. */
  #take(message: Message): string | undefined {
    if (message.kind === "header" && this.#header === undefined) return this.#begin(message);
    if (message.kind !== "chunk" || this.#header === undefined) return `unexpected ${message.kind}`;
    const problem = this.#partial.add(this, message);
    if (problem !== undefined) return problem;
    return this.#partial.isComplete ? this.#complete(this.#header) : undefined;
  }

  #begin(header: Header): string | undefined {
    const { meta, totalBytes } = header;
    if (totalBytes > SNAPSHOT_BYTES_MAX) return `Raft snapshot of ${totalBytes} bytes`;
    this.#header = header;
    const prefix = this.#partial.claim(this, { ...meta, totalBytes });
    this.#link?.send(encode({ kind: "from", ...prefix }));
    return this.#partial.isComplete ? this.#complete(header) : undefined;
  }

  #complete(header: Header): undefined {
    const { term, meta } = header;
    const arrived = { from: this.#from, term, meta, state: this.#partial.take() };
    this.#options.arrived(arrived, (installed) => {
      this.#link?.send(encode({ kind: "result", installed }));
    });
    return undefined;
  }
}
