/** The limits that only this node knows it has exceeded. They travel in its description. */
import { PUBLISH_ADDRESSES_MAX } from "@skein/common/limits";
import { LIMIT_CHECK, type MachineFault } from "@skein/common/model/machine-fault";
import type { LimitReport } from "../dataplane/protocol.ts";
import { VIP_PORTS_MAX } from "../limits.ts";

const TEXTS: Readonly<Record<LimitReport["name"], Omit<MachineFault, "check">>> = {
  "listen-addresses": {
    problem:
      `published ports listen on only ${PUBLISH_ADDRESSES_MAX} of its addresses, ` +
      "which is the limit",
    remedy: "Choose the addresses: skein swarm update --publish-addr LIST",
  },
  "virtual-ports": {
    problem:
      `its plain processes reach only ${VIP_PORTS_MAX} ports of other services, ` +
      "which is the limit",
    remedy: "Give them a network of their own: skein service update --own-network SERVICE",
  },
};

export class LimitFaults {
  readonly #exceeded = new Set<LimitReport["name"]>();

  /** Returns true if the faults have changed. */
  record({ name, exceeded }: LimitReport): boolean {
    if (this.#exceeded.has(name) === exceeded) return false;
    if (exceeded) this.#exceeded.add(name);
    else this.#exceeded.delete(name);
    return true;
  }

  list(): readonly MachineFault[] {
    return [...this.#exceeded].toSorted().map((name) => ({ check: LIMIT_CHECK, ...TEXTS[name] }));
  }
}
