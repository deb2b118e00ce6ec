/** Decides whether a node whose certificate has expired gets a new one. Runs on the leader. */
import { X509Certificate } from "node:crypto";
import type { NodeId } from "@skein/common/ids";
import { fail, ok, type Result } from "@skein/common/result";
import { isSignedByRoot, readCertificateNode } from "@skein/common/system/tls/identity";
import { NEW_NODE_REMEDY } from "@skein/common/trust/expiry";
import type { ClusterView } from "../store/view.ts";
import { isCurrentManager } from "./peer-standing.ts";

export interface RejoiningNode {
  readonly nodeId: NodeId;
  /** The role in the node's row. Neither the old certificate nor the token changes it. */
  readonly role: "manager" | "worker";
  /** SPKI, DER, base64. */
  readonly publicKey: string;
}

export interface RejoinError {
  readonly code: "certificate" | "node-removed" | "token-of-worker";
  readonly message: string;
}

/** The caller has checked the token, and that the sender holds the certificate's key. */
export function verifyRejoin(
  view: Pick<ClusterView, "cluster" | "nodes">,
  certificatePem: string,
  tokenRole: RejoiningNode["role"],
): Result<RejoiningNode, RejoinError> {
  const { id, trust } = view.cluster ?? {};
  const shown = parseSigned(certificatePem, `${trust?.rootPem ?? ""}${trust?.next?.rootPem ?? ""}`);
  const peer = shown && readCertificateNode(shown);
  if (shown === undefined || peer === undefined || peer.clusterId !== id) {
    const cause = "the cluster's present root CA did not issue this node's certificate";
    return fail({ code: "certificate", message: `${cause}\n${NEW_NODE_REMEDY}` });
  }
  const node = view.nodes.get(peer.nodeId);
  if (node === undefined) {
    const message = `node ${peer.nodeId} was removed from the cluster\n${NEW_NODE_REMEDY}`;
    return fail({ code: "node-removed", message });
  }
  const role = isCurrentManager(node) ? "manager" : "worker";
  if (role === "manager" && tokenRole !== "manager") {
    const remedy = "Use the line from: skein swarm join-token manager";
    const message = `node ${node.id} is a manager, and this is the workers' token\n${remedy}`;
    return fail({ code: "token-of-worker", message });
  }
  const publicKey = shown.publicKey.export({ type: "spki", format: "der" }).toString("base64");
  return ok({ nodeId: node.id, role, publicKey });
}

/** Such a certificate needs no token: at its date, it would let its holder renew anyway. */
export function isNotValidYet(certificatePem: string, wall: number): boolean {
  try {
    return wall < Date.parse(new X509Certificate(certificatePem).validFrom);
  } catch {
    return false;
  }
}

function parseSigned(certificatePem: string, caPem: string): X509Certificate | undefined {
  try {
    const certificate = new X509Certificate(certificatePem);
    return isSignedByRoot(certificate, caPem) ? certificate : undefined;
  } catch {
    return undefined;
  }
}
