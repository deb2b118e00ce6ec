/** Holds a connection's short writes until the end of the event loop's turn. */
import { batchPerTurn } from "./turn-batch.ts";

/** Far below a connection's queue limit, so that a deferred write never fills an empty queue. */
const DEFERRED_BYTES_MAX = 16 * 1024;

const scheduleFlush = batchPerTurn<DeferredText>((all) => {
  for (const deferred of all) deferred.flush();
});

/** The connection must call `flush` before it writes anything else, ends or closes. */
export class DeferredText {
  readonly #write: (text: string) => void;
  #text = "";

  constructor(write: (text: string) => void) {
    this.#write = write;
  }

  /**
   * False if the data does not fit. The caller then writes it. Bytes are taken only behind text, as
   * a body behind its head: the copy then saves a system call.
   */
  add(data: Uint8Array | string): boolean {
    if (this.#text.length + data.length > DEFERRED_BYTES_MAX) return false;
    if (typeof data === "string") {
      if (this.#text === "") scheduleFlush(this);
      this.#text += data;
      return true;
    }
    if (this.#text === "" || !Buffer.isBuffer(data)) return false;
    this.#text += data.toString("latin1");
    return true;
  }

  flush(): void {
    const text = this.#text;
    this.#text = "";
    if (text !== "") this.#write(text);
  }
}
