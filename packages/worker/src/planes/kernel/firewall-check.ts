/**
 * Notices a host firewall that drops the forwarded packets of tasks. Two counters enclose the
 * firewall's chains, and differ when it drops a new connection. That may be intended, as for a
 * blocked client, so a probe decides. Probes start processes, and are therefore rare.
 */
import type { MachineFault } from "@skein/common/model/machine-fault";

/** The pause between probes while the firewall blocks tasks. */
const BLOCKED_PAUSE_MS = 30_000;
/** The pause after a probe has passed. */
const PASSED_PAUSE_MS = 5 * 60_000;

/** Skein's own filters come earlier. iptables has the priority `filter`, and firewalld 10 more. */
export const FORWARD_COUNTER_CHAINS: string =
  buildCounterChain("offered", "filter - 1") + buildCounterChain("passed", "filter + 1000");

function buildCounterChain(name: keyof ForwardCounts, priority: string): string {
  return `
counter ${name} {
}
chain count_${name} {
  type filter hook forward priority ${priority}
  ct state != new accept
  ip saddr != @space ip daddr != @space accept
  counter name "${name}"
}`;
}

export interface ForwardCounts {
  readonly offered: number;
  readonly passed: number;
}

/** Reads the output of `nft list counters`. */
export function parseForwardCounts(listing: string): ForwardCounts {
  const read = (name: keyof ForwardCounts): number =>
    Number(new RegExp(`counter ${name} {\\s*packets (\\d+)`).exec(listing)?.[1] ?? 0);
  return { offered: read("offered"), passed: read("passed") };
}

export class FirewallCheck {
  #last: ForwardCounts = { offered: 0, passed: 0 };
  #hasDrops = false;
  #probeAt = 0;
  #fault: MachineFault | undefined;

  faults(): readonly MachineFault[] {
    return this.#fault === undefined ? [] : [this.#fault];
  }

  /** The counters start from zero whenever the rules are replaced. */
  count(counts: ForwardCounts): void {
    const last = this.#last;
    const dropped = counts.offered - counts.passed;
    this.#last = counts;

    if (dropped > 0 && dropped !== last.offered - last.passed) this.#hasDrops = true;
    // Rules that admit tasks by their addresses would still drop the probe.
    else if (counts.passed > last.passed) this.#fault = undefined;
  }

  isProbeDue(now: number): boolean {
    return now >= this.#probeAt && (this.#hasDrops || this.#fault !== undefined);
  }

  /** The probe could not run, so nothing is decided. */
  postpone(now: number): void {
    this.#probeAt = now + BLOCKED_PAUSE_MS;
  }

  probed(now: number, fault: MachineFault | undefined): void {
    this.#hasDrops = false;
    this.#fault = fault;
    this.#probeAt = now + (fault === undefined ? PASSED_PAUSE_MS : BLOCKED_PAUSE_MS);
  }
}
