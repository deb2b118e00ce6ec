/** Signs the route and member tables sent to workers, which pass them on by gossip. */
import { createPrivateKey, type KeyObject } from "node:crypto";
import { hashTableRow, signTable } from "@skein/common/system/crypto/table-signature";
import type { IdentityPems } from "@skein/common/system/tls/identity";
import { decode, encode } from "@skein/common/wire/codec";
import { type MessageToWorker, toWorkerSchema } from "@skein/common/wire/dispatch-messages";
import { encodeTableEntries, type StoreTableMessage } from "@skein/gossip/table-entries";

interface HashedRow {
  readonly key: string;
  readonly hash: string;
}

export class TableSigner {
  /** The hash of each row that a worker holds after the messages sent so far. */
  readonly #tables = { routes: new Map<string, string>(), members: new Map<string, string>() };
  /**
   * Caches signed messages: one message goes to many workers, but must update `#tables` only once.
   */
  #done = new WeakMap<MessageToWorker, MessageToWorker>();
  /** Each new session may need a new complete table, most of whose rows were sent before. */
  readonly #hashed = new WeakMap<object, HashedRow>();
  #key: KeyObject;
  #certificate: string;

  constructor(identity: IdentityPems) {
    this.#key = createPrivateKey(identity.privateKeyPem);
    this.#certificate = identity.certificatePem;
  }

  setIdentity(identity: IdentityPems): void {
    // A complete table is reused while it does not change, and may outlast the old root.
    this.#done = new WeakMap();
    this.#key = createPrivateKey(identity.privateKeyPem);
    this.#certificate = identity.certificatePem;
  }

  /**
   * Signs a table message. Call it for every message, in sending order. Of a table sent in parts,
   * only the last part is signed.
   */
  readonly sign = (message: MessageToWorker): MessageToWorker => {
    if (message.kind !== "routes" && message.kind !== "members") return message;
    const signed = this.#done.get(message) ?? this.#apply(message);
    this.#done.set(message, signed);
    return signed;
  };

  #apply(message: StoreTableMessage): MessageToWorker {
    const rows: readonly object[] = message.put;
    const fresh = rows.filter((row) => !this.#hashed.has(row));
    // Encode and decode, so each row's keys are hashed in the order that a worker sees them.
    const read = decode(toWorkerSchema, encode({ ...message, put: fresh }));
    if (!read.ok || read.value.kind !== message.kind) return message;
    const { owner, put } = encodeTableEntries(read.value);
    for (const [at, { key, value }] of put.entries()) {
      const row = fresh[at];
      if (row !== undefined) this.#hashed.set(row, { key, hash: hashTableRow(key, value) });
    }
    const hashes = this.#tables[message.kind];
    if (message.complete) hashes.clear();
    for (const { key, hash } of rows.flatMap((row) => this.#hashed.get(row) ?? [])) {
      hashes.set(key, hash);
    }
    for (const key of message.remove) hashes.delete(key);
    const { index, more } = message;
    if (more) return message;
    const signature = signTable({ owner, index, hashes: hashes.values() }, this.#key);
    return { ...message, signed: { certificate: this.#certificate, signature } };
  }
}
