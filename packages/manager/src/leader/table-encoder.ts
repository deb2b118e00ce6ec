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

/** What a worker accepts. It says so when it dials. */
export interface TableFormats {
  readonly inflates: boolean;
  readonly patches: boolean;
}

interface Encodings {
  readonly plain: Uint8Array;
  deflated?: Uint8Array;
}

export class TableEncoder {
  readonly #deps: TableEncoderDeps;
  readonly #history = new RouteHistory();
  /** A message goes to many workers, but enters the history once. */
  readonly #shortened = new WeakMap<MessageToWorker, RoutesPatch["put"] | undefined>();
  readonly #whole = new WeakMap<MessageToWorker, Encodings>();
  readonly #patches = new WeakMap<MessageToWorker, Encodings>();

  constructor(deps: TableEncoderDeps) {
    this.#deps = deps;
  }

  encode(message: StoreTableMessage, worker: TableFormats): Uint8Array {
    const { signTables, deflate } = this.#deps;
    const signed = signTables?.(message) ?? message;
    const put = this.#shorten(message);
    const isPatch = worker.patches && put !== undefined;
    const cache = isPatch ? this.#patches : this.#whole;
    const forms = cache.get(signed) ?? {
      plain: encode(isPatch ? { ...signed, kind: "routes-patch", put } : signed),
    };
    cache.set(signed, forms);
    const { plain } = forms;
    if (!worker.inflates || deflate === undefined || plain.length < DEFLATE_BYTES_MIN) return plain;
    forms.deflated ??= encode({ kind: "deflated", data: deflate(plain) });
    return forms.deflated;
  }

  #shorten(message: StoreTableMessage): RoutesPatch["put"] | undefined {
    if (message.kind === "routes" && !this.#shortened.has(message)) {
      this.#shortened.set(message, this.#history.shorten(message));
      this.#history.record(message);
    }
    return this.#shortened.get(message);
  }
}
