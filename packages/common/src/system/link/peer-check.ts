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
}

/** A process that has no check refuses every self-issued certificate. */
export function decidePeerAccess(
  check: PeerCheck | undefined,
  certificate: PeerCertificate,
  url: string,
): PeerDecision {
  if (certificate.peer.role !== "manager") return "accepted";
  if (check !== undefined) return check.manager(certificate, url);
  return certificate.isSelfIssued === true ? "refused" : "accepted";
}

export function formatUnknownManager(node: NodeId): string {
  return `Node ${node} is not known to be a current manager.`;
}
