/**
 * A `Network` whose dials name this machine, and whose listeners admit a node's links only from the
 * machine that holds its identity (machine-guard.ts). A link that names no machine is admitted: it
 * only fetches data.
 */
import type { Clock } from "../io/clock.ts";
import type { Link, LinkAcceptor, LinkPath, LinkReceiver, Network } from "../io/network.ts";
import { bindReceiver } from "../relay/outgoing-call.ts";
import { formatMachine, type NodeMachine, parseMachine } from "../wire/identity-messages.ts";
import type { AdmittedLink, MachineDecision, MachineGuard } from "./machine-guard.ts";

const MACHINE_QUERY = "machine";
const RECORDED_PREFIX = "[identity-in-use] ";

export interface GuardedNetworkDeps {
  readonly network: Network;
  readonly guard: MachineGuard;
  readonly clock: Pick<Clock, "now">;
  /** A peer says that the recorded machine of this node runs at that address. It may lie. */
  readonly refused?: (usedAt: string) => void;
}

export function guardNetwork(deps: GuardedNetworkDeps): Network {
  const { network, guard, refused } = deps;
  return {
    listen: (address, accept, ready) => {
      const guarded = { ...accept };
      // The cast restores the key type that `Object.entries` loses.
      for (const [path, serve] of Object.entries(accept) as [LinkPath, LinkAcceptor][]) {
        if (path !== "/identity") guarded[path] = guardAcceptor(deps, serve);
      }
      return network.listen(address, guarded, ready);
    },
    dial: (target, receiver) => {
      const own = new URLSearchParams({ [MACHINE_QUERY]: formatMachine(guard.self()) }).toString();
      const query = target.query ? `${target.query}&${own}` : own;
      const closed: LinkReceiver["closed"] = (end) => {
        receiver.closed(end);
        if (end.reason.startsWith(RECORDED_PREFIX)) {
          refused?.(end.reason.slice(RECORDED_PREFIX.length));
        }
      };
      return network.dial({ ...target, query }, { ...bindReceiver(receiver), closed });
    },
  };
}

function formatRefusal({ usedAt, isRecorded }: MachineDecision): string {
  return isRecorded === true ? RECORDED_PREFIX + usedAt : `this node is linked from ${usedAt}`;
}

function guardAcceptor(deps: GuardedNetworkDeps, serve: LinkAcceptor): LinkAcceptor {
  return (peer, query) => {
    const machine = parseMachine(query.get(MACHINE_QUERY));
    if (machine === undefined) return serve(peer, query);
    const decision = deps.guard.peek(peer.nodeId, machine);
    if (decision === undefined) return new HeldLink(deps, machine, () => serve(peer, query));
    if (decision.usedAt !== undefined) return formatRefusal(decision);
    const receiver = serve(peer, query);
    return typeof receiver === "string" ? receiver : track(deps, machine, receiver);
  };
}

/** Tells the guard of the link and of its messages. */
function track(
  { guard, clock }: GuardedNetworkDeps,
  machine: NodeMachine,
  receiver: LinkReceiver,
): LinkReceiver {
  let admitted: AdmittedLink | undefined;
  let release: (() => void) | undefined;
  return {
    opened: (link) => {
      admitted = { link, machine, heardAt: clock.now() };
      release = guard.admit(link.peer.nodeId, admitted);
      receiver.opened(link);
    },
    message: (bytes) => {
      if (admitted !== undefined) admitted.heardAt = clock.now();
      receiver.message(bytes);
    },
    closed: (end) => {
      release?.();
      receiver.closed(end);
    },
    drained: () => receiver.drained?.(),
  };
}

/** A link that its acceptor does not see until the guard has decided. It is paused meanwhile. */
class HeldLink implements LinkReceiver {
  readonly #deps: GuardedNetworkDeps;
  readonly #machine: NodeMachine;
  readonly #serve: () => LinkReceiver | string;
  /** The few messages that arrived despite the pause. */
  readonly #early: Uint8Array[] = [];
  #receiver: LinkReceiver | undefined;
  #isOver = false;

  constructor(deps: GuardedNetworkDeps, machine: NodeMachine, serve: () => LinkReceiver | string) {
    this.#deps = deps;
    this.#machine = machine;
    this.#serve = serve;
  }

  opened(link: Link): void {
    link.pause();
    const question = { nodeId: link.peer.nodeId, machine: this.#machine };
    this.#deps.guard.decide(question, (decision) => this.#decided(link, decision));
  }

  message(bytes: Uint8Array): void {
    if (this.#receiver !== undefined) this.#receiver.message(bytes);
    else if (!this.#isOver) this.#early.push(bytes);
  }

  closed(end: Parameters<LinkReceiver["closed"]>[0]): void {
    this.#isOver = true;
    this.#receiver?.closed(end);
  }

  drained(): void {
    this.#receiver?.drained?.();
  }

  #decided(link: Link, decision: MachineDecision): void {
    if (this.#isOver) return;
    link.resume();
    const receiver = decision.usedAt === undefined ? this.#serve() : formatRefusal(decision);
    if (typeof receiver === "string") {
      this.#isOver = true;
      return link.close(receiver);
    }
    this.#receiver = track(this.#deps, this.#machine, receiver);
    this.#receiver.opened(link);
    for (const bytes of this.#early.splice(0)) this.#receiver.message(bytes);
  }
}
