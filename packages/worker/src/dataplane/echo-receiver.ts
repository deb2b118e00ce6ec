/** Echoes every message, so a peer can check this process and the path to it. */
import type { Link, LinkReceiver } from "@skein/common/io/network";

/** The query with which the data port echoes. */
export const ECHO_QUERY = "echo";

export class EchoReceiver implements LinkReceiver {
  #link: Link | undefined;

  opened(link: Link): void {
    this.#link = link;
  }

  message(bytes: Uint8Array): void {
    this.#link?.send(bytes);
  }

  closed(): void {
    this.#link = undefined;
  }
}
