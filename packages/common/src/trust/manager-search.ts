/**
 * Finds managers whose addresses have changed (docs/internals/consensus.md). A node without a
 * leader dials `/ping` at every address that it knows, and the certificate says who is there.
 *
 * Invariants:
 *   A1. An address is only a hint. It counts once a manager's certificate has answered there.
 *   A2. A dial carries nothing but addresses of managers. Only managers spread those.
 *   A3. A round has a bounded number of dials, and successive rounds reach every address.
 */
import type { NodeId } from "../ids.ts";
import type { Clock, Timer } from "../io/clock.ts";
import type { LinkAcceptor, Network } from "../io/network.ts";
import type { NodeConfig } from "../model/node-config.ts";
import { parseNodeHost } from "../relay/node-address.ts";
import { untilTickMs } from "../time.ts";

const TICK_MS = 1000;
/** The first round waits this long, so that an ordinary election needs none. */
const FIRST_ROUND_MS = 1500;
/** Longer than a dial to a silent address takes. */
const ROUND_MS = 2500;
const ROUND_DIALS_MAX = 32;
/** A user's hints are tried this long even with a leader, because machines may still be booting. */
const HINT_SEARCH_MS = 120_000;
/** Bounds the hints of one command, and those that a node remembers. */
export const ADDRESS_HINTS_MAX = 1024;

export interface ManagerSearchDeps {
  readonly config: Pick<NodeConfig, "address" | "managerPort" | "controlPort">;
  readonly network: Network;
  readonly clock: Clock;
  /** True in a manager process. */
  readonly spreads: boolean;
  hasLeader(): boolean;
  /** The last known addresses of the managers. */
  managers(): readonly string[];
  /** The last known addresses of all nodes. A manager may have any of their hosts now. */
  nodes(): readonly string[];
  found(manager: NodeId, address: string): void;
}

export class ManagerSearch {
  /** Where each manager answered last. */
  readonly found = new Map<NodeId, string>();
  readonly #deps: ManagerSearchDeps;
  /** Newest first. */
  #hints: readonly string[] = [];
  /** The search goes on until then, even with a leader. */
  #until = 0;
  #roundAt = 0;
  #cursor = 0;
  #timer: Timer | undefined;

  constructor(deps: ManagerSearchDeps) {
    this.#deps = deps;
  }

  start(): void {
    this.#roundAt = this.#deps.clock.now() + FIRST_ROUND_MS;
    this.#tick();
  }

  close(): void {
    this.#timer?.cancel();
  }

  hint(addresses: readonly string[], forMs = HINT_SEARCH_MS): void {
    this.#hints = [...new Set([...addresses, ...this.#hints])].slice(0, ADDRESS_HINTS_MAX);
    this.#until = Math.max(this.#until, this.#deps.clock.now() + forMs);
    this.#roundAt = 0;
    this.#cursor = 0;
  }

  /** Makes the acceptor of `/ping` take the hints of a manager that searches. */
  withHints(accept: LinkAcceptor): LinkAcceptor {
    return (peer, query) => {
      const spread = peer.role === "manager" ? query.getAll("manager") : []; // A2
      const isNew = (address: string): boolean =>
        !this.#hints.includes(address) && !this.#deps.managers().includes(address);
      if (spread.some(isNew)) this.hint(spread, ROUND_MS);
      return accept(peer, query);
    };
  }

  #tick(): void {
    const { clock, hasLeader } = this.#deps;
    const now = clock.now();
    this.#timer = clock.after(untilTickMs(now, TICK_MS), () => this.#tick());
    if (hasLeader() && now >= this.#until) {
      this.#roundAt = now + FIRST_ROUND_MS;
      this.#cursor = 0;
    } else if (now >= this.#roundAt) {
      this.#roundAt = now + ROUND_MS;
      this.#runRound();
    }
  }

  #runRound(): void {
    const { config, spreads, managers, nodes } = this.#deps;
    const listed = managers();
    const hosts = [...this.#hints, ...listed, config.address, ...nodes()].map(parseNodeHost);
    const ports = new Set(listed.map((address) => address.split(":").at(-1)));
    const guesses = hosts.flatMap((host) => [...ports].map((port) => `${host}:${port}`));
    const candidates = new Set([...this.#hints, ...guesses]);
    // A worker's session dials the listed managers anyway. A worker listens on its control port.
    const workers = new Set(spreads ? hosts.map((host) => `${host}:${config.controlPort}`) : []);
    const all = [...candidates, ...workers].filter((at) => spreads || !listed.includes(at));
    if (this.#cursor >= all.length) this.#cursor = 0;
    const round = all.slice(this.#cursor, this.#cursor + ROUND_DIALS_MAX); // A3
    this.#cursor += ROUND_DIALS_MAX;
    for (const address of round) this.#dial(address, !workers.has(address));
  }

  #dial(address: string, seeksManager: boolean): void {
    const { config, network, spreads, found } = this.#deps;
    const known = spreads
      ? [`${config.address}:${config.managerPort}`, ...this.found.values()]
      : [];
    const query = known.map((each) => `manager=${encodeURIComponent(each)}`).join("&"); // A2
    network.dial(
      { address, path: "/ping", query, ...(seeksManager && { expectRole: "manager" }) },
      {
        opened: (link) => {
          link.close("identified");
          if (!seeksManager) return;
          this.found.set(link.peer.nodeId, address); // A1
          found(link.peer.nodeId, address);
        },
        message: () => undefined,
        closed: () => undefined,
      },
    );
  }
}
