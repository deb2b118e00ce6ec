/**
 * Seals (encrypts) and opens the secret fields of the cluster's `ClusterTrust` record. Opened
 * values are cached per record, so a join needs no decryption and a rotation invalidates the cache.
 */
import { randomBytes } from "node:crypto";
import type { Cluster } from "@skein/common/model/cluster";
import { getSecretAssociatedData, UNLOCK_KEY_ID } from "@skein/common/model/secret";
import type { ClusterTrust, SealedValue } from "@skein/common/model/trust";
import { fail, ok, type Result } from "@skein/common/result";
import { generateUnlockKey } from "@skein/common/system/crypto/autolock";
import {
  type StoreKey,
  sealWithStoreKey,
  storeKeyFromJson,
  storeKeyToJson,
  unsealWithStoreKey,
} from "@skein/common/system/crypto/store-key";
import { digestRootCertificate } from "@skein/common/system/tls/ca-client";
import type { RootCa } from "@skein/common/system/tls/certificates";
import { formatJoinToken, TOKEN_SECRET_BYTES, tokenSecret } from "@skein/common/trust/join-token";
import type { JoinTokenParts } from "./verify-token.ts";

const PURPOSE = {
  root: "root key",
  worker: "worker join secret",
  manager: "manager join secret",
  storeKey: "store key",
  unlockKey: getSecretAssociatedData(UNLOCK_KEY_ID),
} as const;

/** Aborts `sealedWith` when one of the sealed values cannot be opened. */
class SealError extends Error {
  override readonly name = "SealError";
}

export interface DecryptedTrust extends JoinTokenParts {
  /** The authority that signs certificates. During a root rotation, this is the new root. */
  readonly signer: RootCa;
  /** The authority being replaced during a root rotation. Otherwise the same as `signer`. */
  readonly root: RootCa;
}

export class Keyring {
  readonly #storeKeys: () => readonly StoreKey[];
  readonly #currentKeyId: () => string | undefined;
  #opened: { readonly trust: ClusterTrust; readonly open: DecryptedTrust } | undefined;

  /**
   * `currentKeyId` returns the id of the store key that currently seals the `ClusterTrust` record.
   */
  constructor(storeKeys: () => readonly StoreKey[], currentKeyId: () => string | undefined) {
    this.#storeKeys = storeKeys;
    this.#currentKeyId = currentKeyId;
  }

  /** The current store key, or undefined if this manager does not have it. */
  storeKey(): StoreKey | undefined {
    const id = this.#currentKeyId();
    const keys = this.#storeKeys();
    return id === undefined ? keys[0] : keys.find((key) => key.id === id);
  }

  open(cluster: Pick<Cluster, "id" | "trust">): Result<DecryptedTrust, string> {
    const { trust } = cluster;
    if (trust === undefined) return fail("this cluster has no certificate authority yet");
    if (this.#opened?.trust === trust) return ok(this.#opened.open);
    const parts: string[] = [];
    const wanted = [
      [PURPOSE.root, trust.rootKey],
      [PURPOSE.root, trust.next?.rootKey ?? trust.rootKey],
      [PURPOSE.worker, trust.workerSecret],
      [PURPOSE.manager, trust.managerSecret],
    ] as const;
    for (const [purpose, sealed] of wanted) {
      const opened = this.unseal(purpose, sealed);
      if (!opened.ok) return opened;
      parts.push(opened.value.toString("utf8"));
    }
    const [rootKey = "", nextKey = "", workerSecret = "", managerSecret = ""] = parts;
    const { rootPem } = trust;
    const root = { clusterId: cluster.id, certificatePem: rootPem, privateKeyPem: rootKey };
    const nextPem = trust.next?.rootPem ?? rootPem;
    const signer = { clusterId: cluster.id, certificatePem: nextPem, privateKeyPem: nextKey };
    const open = {
      digest: digestRootCertificate(rootPem),
      workerSecret,
      managerSecret,
      root,
      signer,
    };
    this.#opened = { trust, open };
    return ok(open);
  }

  unseal(purpose: string, sealed: SealedValue): Result<Buffer, string> {
    const key = this.#storeKeys().find(({ id }) => id === sealed.key);
    if (key === undefined) return fail(`this manager does not have store key ${sealed.key}`);
    return unsealWithStoreKey(key, purpose, sealed);
  }

  seal(purpose: string, plain: Uint8Array): Result<SealedValue, string> {
    const key = this.storeKey();
    return key === undefined
      ? fail("this manager does not have the store key")
      : ok(sealWithStoreKey(key, purpose, plain));
  }

  sealRootKey(authority: RootCa): Result<SealedValue, string> {
    return this.seal(PURPOSE.root, Buffer.from(authority.privateKeyPem));
  }

  /** Opens the new store key, which the store holds sealed with the previous key. */
  nextStoreKey({ storeKey }: ClusterTrust): Result<StoreKey, string> {
    if (storeKey === undefined) return fail("it is no longer in the store");
    const opened = this.unseal(PURPOSE.storeKey, storeKey);
    return opened.ok ? storeKeyFromJson(JSON.parse(opened.value.toString("utf8"))) : opened;
  }

  /** Returns `trust` resealed with `next`, plus a copy of `next` sealed with the current key. */
  sealedWith(next: StoreKey, trust: ClusterTrust): Result<ClusterTrust, string> {
    const text = JSON.stringify(storeKeyToJson(next));
    const storeKey = this.seal(PURPOSE.storeKey, Buffer.from(text));
    if (!storeKey.ok) return storeKey;
    const reseal = (purpose: string, sealed: SealedValue): SealedValue => {
      const opened = this.unseal(purpose, sealed);
      if (!opened.ok) throw new SealError(opened.error);
      return sealWithStoreKey(next, purpose, opened.value);
    };
    try {
      const { next: root, unlockKey } = trust;
      return ok({
        ...trust,
        storeKey: storeKey.value,
        rootKey: reseal(PURPOSE.root, trust.rootKey),
        workerSecret: reseal(PURPOSE.worker, trust.workerSecret),
        managerSecret: reseal(PURPOSE.manager, trust.managerSecret),
        ...(root && { next: { ...root, rootKey: reseal(PURPOSE.root, root.rootKey) } }),
        ...(unlockKey && { unlockKey: reseal(PURPOSE.unlockKey, unlockKey) }),
      });
    } catch (error) {
      if (error instanceof SealError) return fail(error.message);
      throw error;
    }
  }

  newUnlockKey(): Result<SealedValue, string> {
    return this.seal(PURPOSE.unlockKey, Buffer.from(generateUnlockKey()));
  }

  /** The unlock key, or "" if autolock is off. */
  unlockKey({ unlockKey }: ClusterTrust): Result<string, string> {
    if (unlockKey === undefined) return ok("");
    const opened = this.unseal(PURPOSE.unlockKey, unlockKey);
    return opened.ok ? ok(opened.value.toString("utf8")) : opened;
  }

  newSecret(role: "worker" | "manager"): Result<SealedValue, string> {
    return this.seal(PURPOSE[role], Buffer.from(tokenSecret(randomBytes(TOKEN_SECRET_BYTES))));
  }
}

export function formatJoinTokens(open: JoinTokenParts): {
  readonly Worker: string;
  readonly Manager: string;
} {
  const { digest, workerSecret, managerSecret } = open;
  return {
    Worker: formatJoinToken({ digest, secret: workerSecret }),
    Manager: formatJoinToken({ digest, secret: managerSecret }),
  };
}
