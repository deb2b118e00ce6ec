/** Checks a manager's peers against its members, and remembers whose certificates have expired. */
import type { NodeId } from "@skein/common/ids";
import type { PeerCheck, PeerDecision } from "@skein/common/system/link/peer-check";
import type { PeerCertificate } from "@skein/common/system/tls/identity";
import type { ValidityPeriod } from "@skein/common/trust/expiry";
import { decideManagerClaim, isKnownToBeGone, type MemberKnowledge } from "./peer-standing.ts";

/** A node that is refused dials again and again. After this long without a dial, it is off. */
const EXPIRY_REMEMBERED_MS = 10 * 60_000;

export interface ShownExpiry {
  /** Undefined if the node showed a self-issued certificate in place of its expired one. */
  readonly period: ValidityPeriod | undefined;
  /** The session in the node's row at that time. A node with another one has renewed since. */
  readonly session: string | undefined;
  readonly at: number;
}

export class MemberCheck implements PeerCheck {
  /** Undefined until the manager has opened its log. */
  readonly #read: () => MemberKnowledge | undefined;
  readonly #now: () => number;
  readonly #shown = new Map<NodeId, ShownExpiry>();

  constructor(read: () => MemberKnowledge | undefined, now: () => number) {
    this.#read = read;
    this.#now = now;
  }

  manager({ peer, isSelfIssued = false }: PeerCertificate, url: string): PeerDecision {
    const known = this.#read();
    if (known === undefined) return isSelfIssued ? "refused" : "accepted";
    const decision = decideManagerClaim(known, { nodeId: peer.nodeId, isSelfIssued, url });
    if (isSelfIssued && decision === "refused") this.#remember(known, peer.nodeId, undefined);
    return decision;
  }

  expired(certificate: PeerCertificate): "refused" | "removed" {
    const known = this.#read();
    if (known === undefined) return "refused";
    const { peer, isSelfIssued } = certificate;
    this.#remember(known, peer.nodeId, isSelfIssued ? undefined : certificate);
    return isKnownToBeGone(known, peer.nodeId) ? "removed" : "refused";
  }

  isSplit(): boolean {
    return this.#read()?.isSplit === true;
  }

  /** The members that were lately refused for their certificates, and have not connected since. */
  listExpired(): ReadonlyMap<NodeId, ShownExpiry> {
    const nodes = this.#read()?.view.nodes;
    for (const [id, { session, at }] of this.#shown) {
      const row = nodes?.get(id);
      const isOld = this.#now() - at > EXPIRY_REMEMBERED_MS;
      if (row === undefined || row.status.session !== session || isOld) this.#shown.delete(id);
    }
    return this.#shown;
  }

  #remember({ view }: MemberKnowledge, id: NodeId, period: ValidityPeriod | undefined): void {
    const row = view.nodes.get(id);
    if (row === undefined) return;
    this.#shown.set(id, { period, session: row.status.session, at: this.#now() });
  }
}
