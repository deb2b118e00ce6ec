/**
 * Closes the links of a node whose certificate has expired, unless the node has renewed it.
 *
 * TLS shows a certificate only in the handshake, and a link may outlive many renewals. So a node
 * counts as valid until the latest expiry that any handshake with it has shown. When that time
 * comes near, the node is dialled to see its current certificate. It needs to do nothing for that,
 * so this works with nodes of every version.
 *
 * Invariants:
 *   E1. Links close only after a recent check has found no later certificate. So neither a jump of
 *       the wall clock nor a stalled process closes the links of a node that renewed.
 *   E2. A node has at most one check in progress.
 */
import type { NodeId } from "../../ids.ts";
import type { Clock } from "../../io/clock.ts";
import type { Link } from "../../io/network.ts";
import type { Random } from "../../io/random.ts";
import type { PeerCertificate } from "../tls/identity.ts";

/** Checks begin in this last part of a certificate's life. A node renews before the last fifth. */
const CHECK_LIFE_FRACTION = 0.1;
/** Each pause between checks is half the remaining time, but at least this long. */
const CHECK_PAUSE_MS_MIN = 1000;
/** A check that ended longer ago is repeated before links are closed (E1). */
const CHECK_FRESH_MS = 3000;
/**
 * A relayed check shows no certificate, only that the relaying manager accepted one. That counts
 * for this long.
 */
export const RELAYED_CHECK_VALID_MS = 60_000;

export interface PeerExpiryDeps {
  readonly clock: Pick<Clock, "now" | "wall">;
  readonly random: Pick<Random, "below">;
  /**
   * Makes a new connection to the node, whose handshake reaches `observe`. `dialled` is an address
   * at which this process has dialled the node.
   */
  readonly check: (
    node: { readonly nodeId: NodeId; readonly dialled: string | undefined },
    done: (isRelayed: boolean) => void,
  ) => void;
  readonly expired: (nodeId: NodeId, links: number) => void;
}

interface LinkedNode {
  readonly links: Set<Link>;
  dialled: string | undefined;
  /** On the wall clock. */
  validUntil: number;
  /** The next check is due at this time of the wall clock. */
  checkAt: number;
  isChecking: boolean;
  /** When the last check ended, on the monotonic clock. */
  checkedAt: number;
}

export class PeerExpiry {
  readonly #deps: PeerExpiryDeps;
  readonly #nodes = new Map<NodeId, LinkedNode>();

  constructor(deps: PeerExpiryDeps) {
    this.#deps = deps;
  }

  /** `dialled` is the link's address, if this side dialled it. */
  add(link: Link, certificate: PeerCertificate, dialled: string | undefined): void {
    const node = this.#nodes.get(link.peer.nodeId) ?? {
      links: new Set(),
      dialled,
      validUntil: -Infinity,
      checkAt: -Infinity,
      isChecking: false,
      checkedAt: -Infinity,
    };
    this.#nodes.set(link.peer.nodeId, node);
    node.links.add(link);
    node.dialled = dialled ?? node.dialled;
    this.observe(certificate);
  }

  delete(link: Link): void {
    const node = this.#nodes.get(link.peer.nodeId);
    node?.links.delete(link);
    if (node?.links.size === 0) this.#nodes.delete(link.peer.nodeId);
  }

  /** Takes a certificate that a handshake has verified. */
  observe({ peer, notBefore, notAfter }: PeerCertificate): void {
    const node = this.#nodes.get(peer.nodeId);
    if (node === undefined || notAfter <= node.validUntil) return;
    node.validUntil = notAfter;
    // The random part keeps all peers of a node from dialling it at once.
    const halfMs = Math.ceil(((notAfter - notBefore) * CHECK_LIFE_FRACTION) / 2);
    node.checkAt = notAfter - halfMs - this.#deps.random.below(Math.max(1, halfMs));
  }

  /** Call about every second. */
  sweep(): void {
    const { clock, expired } = this.#deps;
    const wall = clock.wall();
    for (const [nodeId, node] of this.#nodes) {
      const isOver = wall > node.validUntil;
      if (isOver && clock.now() - node.checkedAt <= CHECK_FRESH_MS) {
        expired(nodeId, node.links.size);
        for (const link of node.links) link.close(`The certificate of node ${nodeId} has expired.`);
      } else if (!node.isChecking && (isOver || wall >= node.checkAt)) this.#check(nodeId, node);
    }
  }

  #check(nodeId: NodeId, node: LinkedNode): void {
    const { clock, check } = this.#deps;
    node.isChecking = true; // E2
    check({ nodeId, dialled: node.dialled }, (isRelayed) => {
      const wall = clock.wall();
      node.isChecking = false;
      node.checkedAt = clock.now();
      if (isRelayed) node.validUntil = Math.max(node.validUntil, wall + RELAYED_CHECK_VALID_MS);
      const pauseMs = Math.max(CHECK_PAUSE_MS_MIN, (node.validUntil - wall) / 2);
      // A renewed certificate has set a later time already.
      if (node.checkAt <= wall) node.checkAt = wall + pauseMs;
    });
  }
}
