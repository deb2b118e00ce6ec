/**
 * Batches the items that are added in one turn of the event loop into messages of bounded size.
 * Items wait here until the link is open and has room, so a burst never closes it. Each belongs to
 * a client's request, and the caller ends the link when one times out.
 */
import type { Link } from "@skein/common/io/network";

/** Bytes batched into one message to or from the leader. */
const CALLS_FRAME_BYTES = 256 * 1024;
/** Nothing is sent while the link has queued this much. */
const CALLS_QUEUE_BYTES = 1024 * 1024;
/** About the encoded size of an item's other fields. */
const ITEM_OVERHEAD_BYTES = 128;

interface Payload {
  readonly url?: string;
  readonly headers: Readonly<Record<string, string>>;
  readonly body: Uint8Array;
}

export class LeaderCallBatcher<Item extends Payload> {
  readonly #encode: (items: readonly Item[]) => Uint8Array;
  readonly #batches: { readonly items: Item[]; bytes: number }[] = [];
  #link: Link | undefined;
  #due = false;

  /** `encode` is called at the moment that the items are sent. */
  constructor(encode: (items: readonly Item[]) => Uint8Array) {
    this.#encode = encode;
  }

  open(link: Link): void {
    this.#link = link;
    this.flush();
  }

  /** The waiting items are never sent. */
  close(): void {
    this.#link = undefined;
    this.#batches.length = 0;
  }

  add(item: Item): void {
    const bytes = estimateBytes(item);
    const last = this.#batches.at(-1);
    if (last === undefined || last.bytes + bytes > CALLS_FRAME_BYTES) {
      this.#batches.push({ items: [item], bytes });
    } else {
      last.items.push(item);
      last.bytes += bytes;
    }

    if (this.#due) return;
    this.#due = true;
    // Flush after the poll phase, since other sockets may add more items until then.
    setImmediate(() => {
      this.#due = false;
      this.flush();
    });
  }

  /** Call it when the link has drained. */
  flush(): void {
    while (this.#link !== undefined && this.#link.queuedBytes() < CALLS_QUEUE_BYTES) {
      const batch = this.#batches.shift();
      if (batch === undefined) return;
      this.#link.send(this.#encode(batch.items));
    }
  }
}

function estimateBytes({ url = "", headers, body }: Payload): number {
  let bytes = ITEM_OVERHEAD_BYTES + url.length + body.length;
  for (const [name, value] of Object.entries(headers)) bytes += name.length + value.length;
  return bytes;
}
