/**
 * The nodes that are workers now, whatever their certificates say, and the open links that depend
 * on a peer being a manager. A demotion closes those links and no others.
 */
import type { NodeId } from "../ids.ts";
import type { Link, LinkAcceptor, LinkPath, LinkReceiver, PeerIdentity } from "../io/network.ts";
import { bindReceiver } from "./outgoing-call.ts";

type Query = URLSearchParams;

/** Whether only a manager may open the path. The acceptors refuse a worker with their own text. */
const NEEDS_MANAGER: Readonly<Record<LinkPath, boolean | ((query: Query) => boolean)>> = {
  "/raft": true,
  "/snapshot": true,
  "/members": true,
  "/api": true,
  "/calls": true,
  "/logs": true,
  "/node": true,
  "/bundles": (query) => query.has("keep") || query.has("have"),
  // The other side may have demoted the caller, so only its certificate counts (peer-check.ts).
  "/split-brain": false,
  "/dispatch": false,
  "/withdrawals": false,
  "/log-copies": false,
  "/service-ids": false,
  "/stream": false,
  "/ping": false,
  "/identity": false,
  "/standby": false,
  "/gossip": false,
  "/relay": false,
  "/back": false,
};

export function needsManager(path: LinkPath, query: Query): boolean {
  const rule = NEEDS_MANAGER[path];
  return typeof rule === "boolean" ? rule : rule(query);
}

export function formatDemotion(node: string): string {
  return `Node ${node} is no longer a manager.`;
}

export class DemotedNodes {
  #demoted: ReadonlySet<string> = new Set();
  /** Each open link that needs a manager, with that manager's id. */
  readonly #links = new Map<Link, NodeId>();

  /** Replaces the set, and closes the links of the nodes that are new in it. */
  set(demoted: ReadonlySet<string>): void {
    const before = this.#demoted;
    this.#demoted = demoted;
    for (const [link, node] of this.#links) {
      if (demoted.has(node) && !before.has(node)) link.close(formatDemotion(node));
    }
  }

  has(node: string): boolean {
    return this.#demoted.has(node);
  }

  /** Returns the peer with its current role. */
  resolve(peer: PeerIdentity): PeerIdentity {
    return peer.role === "manager" && this.has(peer.nodeId) ? { ...peer, role: "worker" } : peer;
  }

  /** Shows `accept` the peer's current role, and watches the links that need a manager. */
  guard(accept: LinkAcceptor, isForManagers: (query: Query) => boolean): LinkAcceptor {
    return (given, query) => {
      const peer = this.resolve(given);
      const receiver = accept(peer, query);
      if (typeof receiver === "string" || peer.role !== "manager" || !isForManagers(query))
        return receiver;
      const watched = this.watch(receiver, peer.nodeId);
      const opened = (link: Link): void => {
        watched.opened(link);
        // A relayed link opens some time after it was accepted.
        if (this.has(peer.nodeId)) link.close(formatDemotion(peer.nodeId));
      };
      return { ...watched, opened };
    };
  }

  /** Closes the receiver's link when `node` is demoted. The default is the link's peer. */
  watch(receiver: LinkReceiver, node?: NodeId): LinkReceiver {
    let open: Link | undefined;
    return {
      ...bindReceiver(receiver),
      opened: (link) => {
        open = link;
        this.#links.set(link, node ?? link.peer.nodeId);
        receiver.opened(link);
      },
      closed: (end) => {
        if (open !== undefined) this.#links.delete(open);
        receiver.closed(end);
      },
    };
  }
}
