/** Serves a port of a local cluster's node at the advertised address too (model/port-map.ts). */
import type { Log } from "../../io/log.ts";
import type { Listener } from "../../io/network.ts";
import { type PortMap, toMappedAddress } from "../../model/port-map.ts";

/** How often a missing address or a taken port is tried again. */
const RETRY_MS = 1000;

type Listen = (address: string, ready: (error: string | undefined) => void) => Listener;

export class MappedListener {
  readonly #own: string;
  readonly #listen: Listen;
  readonly #log: Log;
  #current: { readonly address: string; readonly listener: Listener } | undefined;
  #retry: NodeJS.Timeout | undefined;

  /** `own` is the port's loopback address. */
  constructor(own: string, listen: Listen, log: Log) {
    this.#own = own;
    this.#listen = listen;
    this.#log = log;
  }

  /** A failure is logged and retried: a laptop's cluster must also start without its network. */
  follow(map: PortMap | undefined): void {
    const address = toMappedAddress(map, this.#own);
    if (address !== undefined && address === this.#current?.address) return;
    this.close();
    if (address !== undefined) this.#open(address);
  }

  #open(address: string, lastError?: string): void {
    const listener = this.#listen(address, (error) => {
      if (error === undefined || this.#current?.listener !== listener) return;
      if (error !== lastError)
        this.#log.write("warn", "cannot listen at the advertised address", { address, error });
      this.close();
      this.#retry = setTimeout(() => this.#open(address, error), RETRY_MS).unref();
    });
    this.#current = { address, listener };
  }

  close(): void {
    clearTimeout(this.#retry);
    this.#current?.listener.close();
    this.#current = undefined;
  }
}
