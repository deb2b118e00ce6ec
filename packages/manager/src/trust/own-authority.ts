/** Finds a key of the CA on a manager's own disk, with which it can sign without a leader. */
import { X509Certificate } from "node:crypto";
import type { ClusterTrust } from "@skein/common/model/trust";
import type { RootCa } from "@skein/common/system/tls/certificates";
import type { NodeIdentity } from "@skein/common/system/tls/identity";
import { isValidAt } from "@skein/common/trust/expiry";
import type { RecoveredRaftState } from "@skein/raft/protocol";
import { decodeEnvelope } from "../store/envelope.ts";
import type { Keyring } from "./keyring.ts";

export interface OwnAuthority {
  readonly signer: RootCa;
  /** During a root rotation, the certificate that leads from the signer to the old root. */
  readonly chainPem: string;
}

export interface AuthoritySources {
  readonly keyring: Pick<Keyring, "open">;
  /** Newest first. */
  readonly trusts: readonly ClusterTrust[];
  /** The authority of a new cluster, before the store has it. */
  readonly seed: RootCa | undefined;
}

/**
 * A power cut can lose the commit index, and only a leader restores it. The applied state may then
 * have no authority yet, or one whose store key is already deleted. Returns the newest first.
 */
export function listUnappliedTrusts({
  entries,
  hardState,
}: RecoveredRaftState): readonly ClusterTrust[] {
  return entries.toReversed().flatMap(({ index, kind, data }) => {
    if (index <= hardState.commit || kind !== "command") return [];
    const envelope = decodeEnvelope(data);
    const command = envelope.ok ? envelope.value.command : undefined;
    return command?.kind === "set-trust" ? [command.trust] : [];
  });
}

/**
 * Returns the newest root that the node itself trusts. A leader announced that one, so it was
 * committed. And a rotation cannot end before this node has the next root, so peers trust it too.
 */
export function findOwnAuthority(
  { keyring, trusts, seed }: AuthoritySources,
  { clusterId: id, caPem }: Pick<NodeIdentity, "clusterId" | "caPem">,
  wall: number,
): OwnAuthority | undefined {
  const stored = trusts.flatMap((trust) => {
    const open = keyring.open({ id, trust });
    if (!open.ok) return [];
    const { signer, root } = open.value;
    return [
      { signer, chainPem: trust.next?.crossPem ?? "" },
      { signer: root, chainPem: "" },
    ];
  });
  const all = seed === undefined ? stored : [...stored, { signer: seed, chainPem: "" }];
  return all.find(
    ({ signer: { certificatePem: pem } }) => caPem.includes(pem.trim()) && isRootValid(pem, wall),
  );
}

/** A date outside a root's validity comes from a wrong clock. No certificate would help then. */
function isRootValid(pem: string, wall: number): boolean {
  const { validFrom, validTo } = new X509Certificate(pem);
  return isValidAt({ notBefore: Date.parse(validFrom), notAfter: Date.parse(validTo) }, wall);
}
