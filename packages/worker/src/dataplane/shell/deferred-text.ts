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

  /** False if the text does not fit. The caller then writes it. */
  add(text: string): boolean {
    if (this.#text.length + text.length > DEFERRED_BYTES_MAX) return false;
    if (this.#text === "") scheduleFlush(this);
    this.#text += text;
    return true;
  }

  flush(): void {
    const text = this.#text;
    this.#text = "";
    if (text !== "") this.#write(text);
  }
}
