/** The gossip member's network links, by number, with traffic counters. */

import type { NodeId } from "@skein/common/ids";
import type { Log } from "@skein/common/io/log";
import type { Metrics } from "@skein/common/io/metrics";
import type { Link, LinkAcceptor, LinkReceiver, Network } from "@skein/common/io/network";
import { decode, encode } from "@skein/common/wire/codec";
import { type GossipMessage, gossipMessageSchema } from "@skein/common/wire/gossip-messages";
import type { GossipInput } from "@skein/gossip/protocol";

/**
 * Above this many queued bytes a gossip link skips data updates. A later comparison of state
 * repairs the gap.
 */
const GOSSIP_QUEUE_BYTES_MAX = 64 * 1024;

export interface GossipLinksDeps {
  readonly network: Network;
  readonly log: Log;
  readonly metrics: Metrics;
}

interface Entry {
  readonly dial?: { cancel(): void };
  link?: Link;
}

/** The number of messages of each kind, sent and received, for `skein gossip`. */
export type GossipTraffic = Record<string, { sent: number; received: number }>;

export class GossipLinks {
  readonly #deps: GossipLinksDeps;
  readonly #submit: (input: GossipInput) => void;
  readonly #links = new Map<number, Entry>();
  readonly traffic: GossipTraffic = {};
  bytesSent = 0;
  bytesReceived = 0;
  #incoming = 0;
  /** Caches the last encoding, because one message is often sent on several links in a row. */
  #last: { readonly message: GossipMessage; readonly bytes: Uint8Array } | undefined;

  constructor(deps: GossipLinksDeps, submit: (input: GossipInput) => void) {
    this.#deps = deps;
    this.#submit = submit;
  }

  readonly accept: LinkAcceptor = (peer) => {
    this.#incoming += 2;
    return this.#receiver(this.#incoming, peer.nodeId, false);
  };

  dial(number: number, nodeId: NodeId, address: string): void {
    const target = { address, path: "/gossip", expect: nodeId } as const;
    const entry: Entry = {
      dial: this.#deps.network.dial(target, this.#receiver(number, nodeId, true)),
    };
    this.#links.set(number, entry);
  }

  send(number: number, message: GossipMessage): void {
    const link = this.#links.get(number)?.link;
    if (link === undefined) return;
    if (message.kind === "news" && message.statements.length === 0) {
      // A slow peer misses updates but not pings. Gossip's later comparison of versions fills the
      // gap.
      const full = link.queuedBytes() > GOSSIP_QUEUE_BYTES_MAX;
      if (full) return this.#deps.metrics.count("skein_gossip_deltas_skipped_total");
    }
    const bytes = this.#encode(message);
    this.#count(message.kind, "sent", bytes.length);
    // Send a copy, because the link takes ownership of the bytes.
    link.send(bytes.slice());
  }

  close(number: number, reason: string): void {
    const entry = this.#links.get(number);
    this.#links.delete(number);
    if (entry?.link === undefined) entry?.dial?.cancel();
    else entry.link.close(reason);
  }

  /** The manager that relays this link, if any. */
  getRelay(number: number): NodeId | undefined {
    return this.#links.get(number)?.link?.relay;
  }

  closeAll(reason: string): void {
    for (const number of [...this.#links.keys()]) this.close(number, reason);
  }

  #receiver(number: number, nodeId: NodeId, dialled: boolean): LinkReceiver {
    return {
      opened: (link) => {
        const entry = this.#links.get(number);
        if (entry === undefined && dialled) return link.close("link is no longer needed");
        this.#links.set(number, { ...entry, link });
        this.#submit({ kind: "opened", link: number, nodeId, dialled });
      },
      message: (bytes) => this.#received(number, bytes),
      closed: (end) => {
        if (!this.#links.delete(number)) return;
        this.#submit({ kind: "closed", link: number, end: end.kind });
      },
    };
  }

  #received(number: number, bytes: Uint8Array): void {
    const link = this.#links.get(number)?.link;
    if (link === undefined) return;
    const message = decode(gossipMessageSchema, bytes);
    if (message.ok) {
      this.#count(message.value.kind, "received", bytes.length);
      return this.#submit({ kind: "received", link: number, message: message.value });
    }
    this.#deps.metrics.count("skein_frames_refused_total", 1, { path: "/gossip" });
    this.#deps.log.write("warn", "rejected a message", { reason: message.error.reason });
    link.close(`malformed message: ${message.error.reason}`);
  }

  #encode(message: GossipMessage): Uint8Array {
    if (this.#last?.message !== message) this.#last = { message, bytes: encode(message) };
    return this.#last.bytes;
  }

  #count(kind: string, direction: "sent" | "received", bytes: number): void {
    const counts = (this.traffic[kind] ??= { sent: 0, received: 0 });
    counts[direction] += 1;
    if (direction === "sent") this.bytesSent += bytes;
    else this.bytesReceived += bytes;
    this.#deps.metrics.count("skein_gossip_messages_total", 1, { kind, direction });
    this.#deps.metrics.count("skein_gossip_bytes_total", bytes, { direction });
  }
}
