/** How a manager checks a peer against the cluster's present members. Workers cannot. */
import type { NodeId } from "../../ids.ts";
import type { PeerCertificate } from "../tls/identity.ts";

/** `removed` is final: the node stops its tasks. */
export type PeerDecision = "accepted" | "refused" | "removed";

export interface PeerCheck {
  /** Checks a peer whose manager certificate is valid. `url` is the path and query of its link. */
  manager(certificate: PeerCertificate, url: string): PeerDecision;
  /** Checks a peer whose certificate has the right signature, but not the right dates. */
  expired(certificate: PeerCertificate): Exclude<PeerDecision, "accepted">;
  /** True while two sides lead. A refusal then does not name a removal. */
  isSplit(): boolean;
}

/** The only path that is open to a removed node, if it has a manager's certificate. */
export function isSplitBrainPath(url = ""): boolean {
  return url.split("?")[0] === "/split-brain";
}

/** A process that has no check refuses every self-issued certificate. */
export function decidePeerAccess(
  check: PeerCheck | undefined,
  certificate: PeerCertificate,
  url: string,
): PeerDecision {
  const isManager = certificate.peer.role === "manager";
  if (isSplitBrainPath(url)) return isManager && !certificate.isSelfIssued ? "accepted" : "refused";
  if (!isManager) return "accepted";
  if (check !== undefined) return check.manager(certificate, url);
  return certificate.isSelfIssued === true ? "refused" : "accepted";
}

export function formatUnknownManager(node: NodeId): string {
  return `Node ${node} is not known to be a current manager.`;
}
