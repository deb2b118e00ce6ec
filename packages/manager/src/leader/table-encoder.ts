/** Signs, encodes and compresses a route or member table once, however many workers get it. */
import type { StoreTableMessage } from "@skein/common/gossip/table-entries";
import { encode } from "@skein/common/wire/codec";
import type { MessageToWorker } from "@skein/common/wire/dispatch-messages";

/** A shorter table message is not compressed: sending it costs about the same at any size. */
const DEFLATE_BYTES_MIN = 4096;

/** The simulator has neither. */
export interface TableEncoderDeps {
  /** Returns the same object for the same message, until the leader's certificate changes. */
  readonly signTables?: ((message: MessageToWorker) => MessageToWorker) | undefined;
  readonly deflate?: ((bytes: Uint8Array) => Uint8Array) | undefined;
}

export class TableEncoder {
  readonly #deps: TableEncoderDeps;
  readonly #cache = new WeakMap<MessageToWorker, { plain: Uint8Array; deflated?: Uint8Array }>();

  constructor(deps: TableEncoderDeps) {
    this.#deps = deps;
  }

  encode(message: StoreTableMessage, worker: { readonly inflates: boolean }): Uint8Array {
    const { signTables, deflate } = this.#deps;
    const signed = signTables?.(message) ?? message;
    const forms = this.#cache.get(signed) ?? { plain: encode(signed) };
    this.#cache.set(signed, forms);
    const { plain } = forms;
    if (!worker.inflates || deflate === undefined || plain.length < DEFLATE_BYTES_MIN) return plain;
    forms.deflated ??= encode({ kind: "deflated", data: deflate(plain) });
    return forms.deflated;
  }
}
