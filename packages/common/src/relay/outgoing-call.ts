/**
 * The caller's side of a relay call. It asks a manager for a link to an unreachable node and uses
 * the first link to open: the node dialling back, or the link relayed by the manager.
 */

import type { NodeId } from "../ids.ts";
import type { Link, LinkCloseInfo, LinkReceiver, Network, PeerIdentity } from "../io/network.ts";
import { decode } from "../wire/codec.ts";
import {
  formatRelayQuery,
  type RelayCallRequest,
  relayJoinedSchema,
} from "../wire/relay-messages.ts";

export class OutgoingRelayCall implements LinkReceiver {
  readonly #receiver: LinkReceiver;
  readonly #request: RelayCallRequest;
  readonly #ended: () => void;
  readonly #dial: { cancel(): void };
  #relay: Link | undefined;
  /** The link in use. The other link is ignored. */
  #link: Link | undefined;
  #isOver = false;

  constructor(options: {
    readonly network: Network;
    readonly manager: string;
    readonly request: RelayCallRequest;
    readonly receiver: LinkReceiver;
    /** Called when a dial-back is no longer needed. */
    readonly ended: () => void;
  }) {
    this.#receiver = options.receiver;
    this.#request = options.request;
    this.#ended = options.ended;
    const query = formatRelayQuery(options.request);
    const target = { address: options.manager, path: "/relay", query } as const;
    this.#dial = options.network.dial({ ...target, expectRole: "manager" }, this);
  }

  cancel(): void {
    if (this.#link === undefined) this.#dial.cancel();
    else this.#link.close("cancelled");
  }

  opened(link: Link): void {
    this.#relay = link;
  }

  message(bytes: Uint8Array): void {
    if (this.#relay === undefined || this.#isOver) return;
    if (this.#link !== undefined) return this.#receiver.message(bytes);
    const joined = decode(relayJoinedSchema, bytes);
    if (!joined.ok) return this.#relay.close(`malformed message: ${joined.error.reason}`);
    const { clusterId } = this.#relay.peer;
    const peer: PeerIdentity = { nodeId: this.#request.to, ...joined.value, clusterId };
    this.#use(new RelayedLink(this.#relay, peer));
  }

  closed(end: LinkCloseInfo): void {
    if (this.#isOver) return;
    this.#isOver = true;
    this.#ended();
    // A refusal by the manager's port does not prove that the called node is gone.
    const kind = end.kind === "refused" ? "unreachable" : end.kind;
    this.#receiver.closed({ ...end, kind });
  }

  drained(): void {
    if (this.#link !== undefined) this.#receiver.drained?.();
  }

  /** Accepts the called node's dial-back, or returns the reason for refusing it. */
  acceptDialBack(peer: PeerIdentity): LinkReceiver | string {
    if (peer.nodeId !== this.#request.to) return `${peer.nodeId} was not called`;
    if (this.#link !== undefined || this.#isOver) return "the call has ended";
    let isUsed = false;
    return {
      opened: (link) => {
        if (this.#link !== undefined || this.#isOver) return link.close("the call has ended");
        isUsed = true;
        this.#isOver = true;
        this.#dial.cancel();
        this.#use(link);
      },
      message: (bytes) => {
        if (isUsed) this.#receiver.message(bytes);
      },
      // A dial-back that never opened is ignored, since the relayed link may still open.
      closed: (end) => {
        if (isUsed) this.#receiver.closed(end);
      },
      drained: () => this.#receiver.drained?.(),
    };
  }

  #use(link: Link): void {
    this.#link = link;
    this.#ended();
    this.#receiver.opened(link);
  }
}

/** A link to a node through a manager. `peer` is that node, not the manager. */
class RelayedLink implements Link {
  readonly peer: PeerIdentity;
  readonly relay: NodeId;
  readonly remote: string;
  readonly #link: Link;

  constructor(link: Link, peer: PeerIdentity) {
    this.#link = link;
    this.peer = peer;
    this.relay = link.peer.nodeId;
    this.remote = `${peer.nodeId} through ${link.remote}`;
  }

  send(bytes: Uint8Array): boolean {
    return this.#link.send(bytes);
  }

  queuedBytes(): number {
    return this.#link.queuedBytes();
  }

  pause(): void {
    this.#link.pause();
  }

  resume(): void {
    this.#link.resume();
  }

  probe(): number {
    return this.#link.probe?.() ?? 0;
  }

  close(reason: string): void {
    this.#link.close(reason);
  }
}

/** Wraps the receiver so that it sees the real peer instead of the relaying manager. */
export function relayedReceiver(receiver: LinkReceiver, peer: PeerIdentity): LinkReceiver {
  return {
    ...bindReceiver(receiver),
    opened: (link) => {
      // If the manager itself is the caller, the link is direct.
      const isOwn = link.peer.nodeId === peer.nodeId;
      receiver.opened(isOwn ? link : new RelayedLink(link, peer));
    },
  };
}

/** Copies the receiver's methods as plain functions, because a spread omits class methods. */
export function bindReceiver(receiver: LinkReceiver): LinkReceiver {
  return {
    opened: (link) => receiver.opened(link),
    message: (bytes) => receiver.message(bytes),
    closed: (end) => receiver.closed(end),
    drained: () => receiver.drained?.(),
  };
}
