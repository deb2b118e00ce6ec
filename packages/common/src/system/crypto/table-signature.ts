/**
 * The leader's signature on the routes or members table. It covers the whole table at one index, so
 * a node that forwards the table can neither change nor omit a row.
 */
import { createHash, type KeyLike, sign, verify, X509Certificate } from "node:crypto";
import type { SignedTable } from "../../wire/gossip-messages.ts";
import { type NodeIdentity, readCertificateNode, splitPemCertificates } from "../tls/identity.ts";

export interface HashedTable {
  readonly owner: string;
  readonly index: number;
  /** `hashTableRow` of every row, in any order. */
  readonly hashes: Iterable<string>;
}

export function hashTableRow(key: string, value: string): string {
  return createHash("sha256")
    .update(JSON.stringify([key, value]))
    .digest("base64");
}

export function signTable(table: HashedTable, key: KeyLike): string {
  return sign("sha256", signedBytes(table), key).toString("base64");
}

/**
 * True if a manager of this node's cluster signed the table. The certificate's validity dates are
 * ignored, because a table may stay unchanged for any length of time. `isDenied` names
 * the nodes whose signatures no longer count.
 */
export function isSignedByManager(
  table: SignedTable,
  own: NodeIdentity,
  isDenied: (node: string) => boolean = () => false,
): boolean {
  try {
    const certificate = new X509Certificate(table.signed.certificate);
    const signer = readCertificateNode(certificate);
    if (signer?.role !== "manager" || signer.clusterId !== own.clusterId) return false;
    if (isDenied(signer.nodeId)) return false;
    const roots = splitPemCertificates(own.caPem);
    if (!roots.some((root) => certificate.verify(new X509Certificate(root).publicKey)))
      return false;
    const hashes = Array.from(table.rows, ([key, value]) => hashTableRow(key, value));
    const signature = Buffer.from(table.signed.signature, "base64");
    return verify("sha256", signedBytes({ ...table, hashes }), certificate.publicKey, signature);
  } catch {
    return false; // The certificate cannot be parsed.
  }
}

function signedBytes({ owner, index, hashes }: HashedTable): Buffer {
  return Buffer.from(`skein table 1\n${owner}\n${index}\n${[...hashes].sort().join("")}`);
}
