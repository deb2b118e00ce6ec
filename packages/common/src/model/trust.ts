/**
 * The cluster's certificate authority and join tokens, stored in the cluster's row. The secrets are
 * useless without the store key, which is never in a log or a snapshot.
 */
import * as v from "valibot";
import type { NodeId } from "../ids.ts";
import { bytes, count, type Decoded, id, shortText, strings, text } from "../schema.ts";

/** AES-256-GCM under the store key `key`: nonce (12 bytes), ciphertext, tag (16 bytes). */
export const sealedSchema = v.object({ key: shortText, box: bytes });
export type SealedValue = Decoded<typeof sealedSchema>;

export const trustSchema = v.object({
  /** The root that is named by the join tokens. */
  rootPem: text,
  /** PKCS #8 of the root's key. */
  rootKey: sealedSchema,
  /**
   * The new root during a rotation, while nodes renew their certificates. Both roots are trusted
   * and the new one signs. `crossPem` is the new root signed by the old one, for nodes that know
   * only the old root.
   */
  next: v.exactOptional(
    v.object({
      rootPem: text,
      rootKey: sealedSchema,
      crossPem: text,
      /** Digest of `rootPem`. Nodes name it as their issuer when they have renewed. */
      digest: v.exactOptional(shortText),
    }),
  ),
  /** The current store key, sealed with the previous one, while managers switch to it. */
  storeKey: v.exactOptional(sealedSchema),
  /** Ids of store keys that are no longer in use. */
  formerStoreKeys: v.exactOptional(strings),
  /** With autolock, the key to the managers' private files (system/crypto/autolock.ts). */
  unlockKey: v.exactOptional(sealedSchema),
  workerSecret: sealedSchema,
  managerSecret: sealedSchema,
  /** Validity of certificates issued from now on. */
  certificateLifeMs: count,
  /** The longest validity ever set. A removed node may hold a valid certificate for this long. */
  longestLifeMs: count,
  /** Docker's `ForceRotate`. A spec with a larger value requests a new root. */
  forceRotate: count,
});
export type ClusterTrust = Decoded<typeof trustSchema>;

/** A removed node. Its certificate is refused, and expires by `until` at the latest. */
export const removedNodeSchema = v.object({
  nodeId: id<NodeId>(),
  until: count,
  /** The same in store time, so that a clock that is ahead drops no entry. */
  storeUntil: v.exactOptional(count),
});
export type RemovedNode = Decoded<typeof removedNodeSchema>;
