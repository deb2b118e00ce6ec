/**
 * Dials nodes that have no session, to find out whether their processes have ended. Each dial is a
 * TLS handshake, and hundreds at once would cost the leader its term, so the rate is limited.
 */
import type { NodeId } from "@skein/common/ids";
import type { Clock } from "@skein/common/io/clock";
import type { Network } from "@skein/common/io/network";
import { DIAL_TIMEOUT_MS } from "@skein/common/limits";
import type { ClusterView } from "../store/view.ts";
import type { ProbeResult } from "./dispatcher/absence.ts";
import type { DispatcherEffect } from "./dispatcher/protocol.ts";

/** Dials per probe of a worker. A dying process refuses connections within a few dials. */
const PROBE_TRIES = 6;
/** Pause between the dials of one probe. */
const PROBE_PAUSE_MS = 40;
/**
 * A probe's dial that takes longer than this to fail is not retried: the worker's host is silent,
 * whereas an exited process refuses at once.
 */
const PROBE_QUICK_MS = 300;
/** Most probes that begin within PROBE_WINDOW_MS. */
export const PROBE_BURST_MAX = 16;
export const PROBE_WINDOW_MS = 500;

type Probe = Extract<DispatcherEffect, { readonly kind: "probe" }>;

export interface NodeProberDeps {
  readonly view: ClusterView;
  readonly clock: Pick<Clock, "now" | "after">;
  readonly network: Pick<Network, "dial">;
}

export class NodeProber {
  readonly #deps: NodeProberDeps;
  readonly #done: (result: ProbeResult) => void;
  /** At most one probe per node, oldest first. */
  readonly #waiting = new Map<NodeId, Probe>();
  #windowEnd = Number.NEGATIVE_INFINITY;
  #begun = 0;
  #closed = false;

  constructor(deps: NodeProberDeps, done: (result: ProbeResult) => void) {
    this.#deps = deps;
    this.#done = done;
  }

  probe(probe: Probe): void {
    const isTimerSet = this.#waiting.size > 0;
    this.#waiting.set(probe.nodeId, probe);
    if (!isTimerSet) this.#drain();
  }

  close(): void {
    this.#closed = true;
    this.#waiting.clear();
  }

  #drain(): void {
    const { clock, view } = this.#deps;
    const now = clock.now();
    if (now >= this.#windowEnd) {
      this.#windowEnd = now + PROBE_WINDOW_MS;
      this.#begun = 0;
    }
    for (const [nodeId, probe] of this.#waiting) {
      if (this.#begun >= PROBE_BURST_MAX) {
        clock.after(this.#windowEnd - now, () => this.#drain());
        return;
      }
      this.#waiting.delete(nodeId);
      // The node may have reconnected while its probe waited.
      if (view.nodes.get(nodeId)?.status.session === probe.session) this.#begin(probe);
    }
  }

  #begin(probe: Probe): void {
    this.#begun += 1;
    this.#dialOnce({ ...probe, triesLeft: PROBE_TRIES }, (outcome) => {
      const { address: _address, ...probed } = probe;
      if (!this.#closed) this.#done({ ...probed, kind: "probed", outcome });
    });
  }

  /**
   * A process that is being killed may keep its port open for a moment. A connection that breaks
   * immediately is therefore inconclusive, and is retried until it is refused or answered.
   */
  #dialOnce(
    probe: Probe & { readonly triesLeft: number },
    report: (outcome: ProbeResult["outcome"]) => void,
  ): void {
    const { clock, network } = this.#deps;
    const { nodeId, address } = probe;
    const triesLeft = probe.triesLeft - 1;
    const since = clock.now();
    const path = probe.target === "data-plane" ? "/stream" : "/ping";
    let isOpened = false;
    network.dial(
      { address, path, expect: nodeId, handshakeTimeoutMs: DIAL_TIMEOUT_MS },
      {
        opened: (link) => {
          isOpened = true;
          report("answered");
          link.close("probe done");
        },
        message: () => undefined,
        closed: (end) => {
          if (isOpened) return;
          const quick = clock.now() - since < PROBE_QUICK_MS;
          if (end.kind === "refused") report("refused");
          else if (!quick || triesLeft <= 0 || this.#closed) report("unknown");
          else clock.after(PROBE_PAUSE_MS, () => this.#dialOnce({ ...probe, triesLeft }, report));
        },
      },
    );
  }
}
