/**
 * A worker asks a manager to check whether the worker can be dialled. While it cannot, the worker
 * keeps a link to every manager and receives calls on those links (docs/internals/gossip.md).
 *
 * Invariants:
 *   Z1. `via` names a manager that the node is linked with, or was last linked with.
 *   Z2. A node that can be dialled keeps no persistent link.
 */
import type { Clock, Timer } from "../io/clock.ts";
import type { Log } from "../io/log.ts";
import type { Link, Network } from "../io/network.ts";
import { decode, encode } from "../wire/codec.ts";
import type { MessageFromRelayClient, RelayCall } from "../wire/relay-messages.ts";
import { toRelayClientSchema } from "../wire/relay-messages.ts";

/** How often a reachable node asks a manager to check that it is still reachable. */
const RELAY_RECHECK_MS = 600_000;
/** How often a node that cannot be dialled checks that its links to all managers are up. */
const RELAY_LINK_POLL_MS = 500;
/** The longest wait for a check on demand. A manager tries a silent port twice. */
const RELAY_CHECK_MS_MAX = 8000;

export interface RelayClientDeps {
  readonly network: Network;
  readonly clock: Clock;
  readonly log: Log;
  /** Where this node listens. */
  readonly control: string;
  readonly data: string;
  /** Managers' ports, as the worker knows them now. */
  readonly managers: () => readonly string[];
  /** Called when `via` changes. */
  readonly changed: () => void;
  /** Handles a call from another node. Returns the reason if the call is refused. */
  readonly called: (call: RelayCall, manager: string) => string | undefined;
}

interface ManagerLink {
  readonly dial: { cancel(): void };
  link?: Link;
  /** The result of this manager's check. */
  isReachable?: boolean;
}

export class RelayClient {
  readonly #deps: RelayClientDeps;
  readonly #links = new Map<string, ManagerLink>();
  #isUnreachable = false;
  /** Selects the manager to ask. It advances when a link ends. */
  #nextManager = 0;
  #via: string | undefined;
  #timer: Timer | undefined;
  #isClosed = false;
  /** Each waits for the result of the next check. */
  readonly #waiting = new Set<() => void>();

  constructor(deps: RelayClientDeps) {
    this.#deps = deps;
  }

  /** True if this node cannot be dialled. */
  get isUnreachable(): boolean {
    return this.#isUnreachable;
  }

  /** The manager that callers try first. Undefined if this node can be dialled. */
  get via(): string | undefined {
    return this.#via;
  }

  /** Requests a check now and periodically afterwards. */
  start(): void {
    this.#reconcile();
  }

  /**
   * Has a manager dial this node now. Without a result in time, `done` gets the last one. It
   * gets that at once if the node is unreachable: the managers then keep checking by themselves.
   */
  check(done: (isReachable: boolean) => void): void {
    if (this.#isUnreachable || this.#isClosed) return done(!this.#isUnreachable);
    const finish = (): void => {
      timer.cancel();
      this.#waiting.delete(finish);
      done(!this.#isUnreachable);
    };
    const timer = this.#deps.clock.after(RELAY_CHECK_MS_MAX, finish);
    this.#waiting.add(finish);
    this.#reconcile();
  }

  /** Without this, the caller would wait as long as for a slow node. */
  refuse(manager: string, refusal: MessageFromRelayClient): void {
    this.#links.get(manager)?.link?.send(encode(refusal));
  }

  close(): void {
    this.#isClosed = true;
    this.#timer?.cancel();
    this.#closeLinks();
  }

  /** Links to one manager for a check, or to all managers if this node is unreachable. */
  #reconcile(): void {
    this.#timer?.cancel();
    if (this.#isClosed) return;
    const managers = this.#deps.managers();
    const checker = managers[this.#nextManager % Math.max(1, managers.length)];
    const wanted = this.#isUnreachable ? managers : checker === undefined ? [] : [checker];
    for (const manager of wanted) if (!this.#links.has(manager)) this.#connect(manager);
    for (const [manager, { dial }] of this.#links) {
      if (!managers.includes(manager)) dial.cancel();
    }
    this.#timer = this.#deps.clock.after(RELAY_LINK_POLL_MS, () => this.#reconcile());
  }

  #connect(manager: string): void {
    const { network, control, data } = this.#deps;
    const query = new URLSearchParams({ attend: "", control, data }).toString();
    const target = { address: manager, path: "/relay", query, expectRole: "manager" } as const;
    const dial = network.dial(target, {
      opened: (link) => {
        entry.link = link;
        this.#chooseVia();
      },
      message: (bytes) => this.#onMessage(manager, bytes),
      closed: () => {
        if (this.#links.get(manager) !== entry) return;
        this.#links.delete(manager);
        this.#nextManager += 1;
        this.#chooseVia();
      },
    });
    const entry: ManagerLink = { dial };
    this.#links.set(manager, entry);
  }

  #onMessage(manager: string, bytes: Uint8Array): void {
    const entry = this.#links.get(manager);
    const message = decode(toRelayClientSchema, bytes);
    if (!message.ok) return entry?.link?.close(`malformed message: ${message.error.reason}`);
    if (message.value.kind === "checked") return this.#checked(manager, message.value.isReachable);
    const refused = this.#deps.called(message.value, manager);
    if (refused !== undefined) this.refuse(manager, { call: message.value.call, refused });
  }

  /** The node is unreachable once one manager cannot dial it, and until all of them can. */
  #checked(manager: string, isReachable: boolean): void {
    const entry = this.#links.get(manager);
    if (entry !== undefined) entry.isReachable = isReachable;
    const results = Array.from(this.#links.values(), (entry) => entry.isReachable);
    const isUnreachable =
      results.includes(false) || (this.#isUnreachable && results.includes(undefined));
    if (isUnreachable !== this.#isUnreachable) {
      const text = isUnreachable
        ? "this node is not reachable directly; managers relay its traffic"
        : "this node is reachable directly again";
      this.#deps.log.write("info", text, { manager, control: this.#deps.control });
    }
    this.#isUnreachable = isUnreachable;
    this.#chooseVia();
    for (const finish of this.#waiting) finish();
    if (isUnreachable) return this.#reconcile();
    this.#closeLinks();
    this.#timer?.cancel();
    this.#timer = this.#deps.clock.after(RELAY_RECHECK_MS, () => this.#reconcile());
  }

  /** Chooses `via` (Z1). The current manager is kept while its link is up. */
  #chooseVia(): void {
    const linked = [...this.#links].filter(([, { link }]) => link !== undefined);
    const all = linked.map(([manager]) => manager).sort();
    const known = all.find((manager) => manager === this.#via) ?? all[0] ?? this.#via;
    const via = this.#isUnreachable ? known : undefined;
    if (via === this.#via || this.#isClosed) return;
    this.#via = via;
    this.#deps.changed();
  }

  /** Closes the links that this node keeps to the managers (Z2). */
  #closeLinks(): void {
    const all = [...this.#links.values()];
    this.#links.clear();
    for (const { dial } of all) dial.cancel();
  }
}
