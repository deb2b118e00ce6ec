/** Serves a port of a local cluster's node at the advertised address too (model/port-map.ts). */
import type { Log } from "../../io/log.ts";
import type { Listener } from "../../io/network.ts";
import { type PortMap, toMappedAddress } from "../../model/port-map.ts";

type Listen = (address: string, ready: (error: string | undefined) => void) => Listener;

export class MappedListener {
  readonly #own: string;
  readonly #listen: Listen;
  readonly #log: Log;
  #current: { readonly address: string; readonly listener: Listener } | undefined;

  /** `own` is the port's loopback address. */
  constructor(own: string, listen: Listen, log: Log) {
    this.#own = own;
    this.#listen = listen;
    this.#log = log;
  }

  /** A failure is only logged: a laptop's cluster must also start in another network. */
  follow(map: PortMap | undefined): void {
    const address = toMappedAddress(map, this.#own);
    if (address === this.#current?.address) return;
    this.close();
    if (address === undefined) return;
    const listener = this.#listen(address, (error) => {
      if (error === undefined) return;
      this.#log.write("warn", "cannot listen at the advertised address", { address, error });
      if (this.#current?.listener === listener) this.close();
    });
    this.#current = { address, listener };
  }

  close(): void {
    this.#current?.listener.close();
    this.#current = undefined;
  }
}
