/** Signs, shortens and compresses a route or member table once, however many workers get it. */

import { encode } from "@skein/common/wire/codec";
import type { MessageToWorker, RoutesPatch } from "@skein/common/wire/dispatch-messages";
import { RouteHistory } from "@skein/common/wire/route-history";
import type { StoreTableMessage } from "@skein/gossip/table-entries";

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
  readonly #history = new RouteHistory();
  /** A message goes to many workers, but enters the history once. */
  readonly #shortened = new WeakMap<MessageToWorker, RoutesPatch["put"] | undefined>();
  readonly #encoded = new WeakMap<MessageToWorker, Uint8Array>();

  constructor(deps: TableEncoderDeps) {
    this.#deps = deps;
  }

  encode(message: StoreTableMessage): Uint8Array {
    const signed = this.#deps.signTables?.(message) ?? message;
    const known = this.#encoded.get(signed);
    if (known !== undefined) return known;

    const put = this.#shorten(message);
    const plain = encode(put === undefined ? signed : { ...signed, kind: "routes-patch", put });
    const data = plain.length < DEFLATE_BYTES_MIN ? undefined : this.#deps.deflate?.(plain);
    const bytes = data === undefined ? plain : encode({ kind: "deflated", data });
    this.#encoded.set(signed, bytes);
    return bytes;
  }

  #shorten(message: StoreTableMessage): RoutesPatch["put"] | undefined {
    if (message.kind === "routes" && !this.#shortened.has(message)) {
      this.#shortened.set(message, this.#history.shorten(message));
      this.#history.record(message);
    }
    return this.#shortened.get(message);
  }
}
