/** What the data plane gets with every table, beside the routes, to serve behind a balancer. */
import type { IngressSettings } from "@skein/common/model/ingress-settings";
import { getLabelDefault } from "@skein/common/model/labels/read";
import type { ServedTable } from "../dataplane/protocol.ts";

/** How long a node's health check fails before the node stops, unless the cluster sets a time. */
const SHUTDOWN_DELAY_MS = getLabelDefault("skein.ingress.shutdown-delay");

type IngressFields = Pick<ServedTable, "ingress" | "isStopping" | "hasAllKeys">;

export class IngressState {
  #settings: IngressSettings | undefined;
  #isStopping = false;
  #hasAllKeys = false;
  readonly #changed: () => void;

  constructor(saved: IngressSettings | undefined, changed: () => void) {
    this.#settings = saved;
    this.#changed = changed;
  }

  fields(): IngressFields {
    const ingress = this.#settings;
    if (ingress === undefined) return {};
    return { ingress, isStopping: this.#isStopping, hasAllKeys: this.#hasAllKeys };
  }

  setSettings(settings: IngressSettings | undefined): void {
    const isChanged = JSON.stringify(settings) !== JSON.stringify(this.#settings);
    this.#settings = settings;
    if (isChanged) this.#changed();
  }

  /** The leader sends its certificates ahead of its tables. */
  leaderTableArrived(): void {
    if (this.#hasAllKeys) return;
    this.#hasAllKeys = true;
    if (this.#settings !== undefined) this.#changed();
  }

  /** Returns the time that a balancer gets to notice. */
  failHealthCheck(): number {
    if (this.#settings?.healthPath === undefined) return 0;
    this.#isStopping = true;
    this.#changed();
    return this.#settings.shutdownDelayMs ?? SHUTDOWN_DELAY_MS;
  }
}
