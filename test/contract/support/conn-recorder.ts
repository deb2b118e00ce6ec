import type { ConnEvents } from "@skein/worker/dataplane/shell/sockets/conn";

/** Records the events of a connection. */
export class ConnRecorder {
  text = "";
  ended = false;
  drained = false;
  closed: { readonly error: string | undefined } | undefined;
  #waiting: (() => void)[] = [];

  readonly events: ConnEvents = {
    data: (bytes) => this.#note(() => (this.text += bytes.toString())),
    end: () => this.#note(() => (this.ended = true)),
    drained: () => this.#note(() => (this.drained = true)),
    closed: (error) => this.#note(() => (this.closed = { error })),
  };

  async until(isDone: () => boolean): Promise<void> {
    while (!isDone()) await new Promise<void>((resolve) => this.#waiting.push(resolve));
  }

  #note(change: () => void): void {
    change();
    for (const resolve of this.#waiting.splice(0)) resolve();
  }
}
