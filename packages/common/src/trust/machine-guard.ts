/**
 * Decides which machine may use a node's identity at this process. It is the one that the cluster
 * has recorded, until another claims the identity and the recorded one does not respond. This needs
 * no leader (docs/internals/trust.md).
 *
 * Invariants:
 *   M1. A machine replaces a holder only after the holder has failed to respond.
 *   M2. Once a link of a new address is admitted, the node's links from other addresses are closed.
 */
import type { NodeId } from "../ids.ts";
import type { Clock } from "../io/clock.ts";
import type { Link, LinkAcceptor, Network } from "../io/network.ts";
import { parseNodeAddress } from "../relay/node-address.ts";
import { encode } from "../wire/codec.ts";
import {
  formatMachine,
  type IdentityAnswer,
  type IdentityQuestion,
  isSameMachine,
  type NodeMachine,
  parseIdentityQuestion,
} from "../wire/identity-messages.ts";
import { askHolder, type IdentityHolder } from "./identity-check.ts";

/** A refusal is reused this long, so that a copy's redials cost the original few handshakes. */
const REFUSAL_MS = 1000;
/** A message that arrives this long after a check began was not already on its way. */
const SIGN_OF_LIFE_MS = 1000;
/** Nodes whose holder is remembered: as many as a cluster can have. */
const GUARDED_NODES_MAX = 10_000;

export interface MachineGuardDeps {
  readonly nodeId: NodeId;
  readonly clock: Pick<Clock, "now" | "after">;
  /** Reaches relayed nodes too. */
  readonly network: Pick<Network, "dial">;
  readonly self: () => NodeMachine;
  /** The node's machine in the store or in the members table. */
  readonly recorded: (nodeId: NodeId) => IdentityHolder | undefined;
  /** Another machine has claimed this node's own identity. */
  readonly claimed?: (by: NodeMachine) => void;
}

export interface MachineDecision extends IdentityAnswer {
  /** The other machine is the recorded one, and not merely the one that this process saw first. */
  readonly isRecorded?: boolean;
}

/** An admitted link. Its owner sets `heardAt` at each message. */
export interface AdmittedLink {
  readonly link: Link;
  readonly machine: NodeMachine;
  heardAt: number;
}

interface Entry {
  /** The record on which the rest is based. A new record overrules all of it. */
  readonly record: string;
  holder: IdentityHolder;
  /** The holder is at the recorded address. */
  isRecorded: boolean;
  refusal?: { readonly claim: string; readonly until: number; readonly decision: MachineDecision };
  /** Defined during a check. Each of these is decided again after it. */
  waiting?: (() => void)[] | undefined;
}

export class MachineGuard {
  readonly #deps: MachineGuardDeps;
  readonly #entries = new Map<NodeId, Entry>();
  readonly #links = new Map<NodeId, Set<AdmittedLink>>();

  constructor(deps: MachineGuardDeps) {
    this.#deps = deps;
  }

  self(): NodeMachine {
    return this.#deps.self();
  }

  /** Undefined if the holder must be asked first. */
  peek(nodeId: NodeId, machine: NodeMachine): MachineDecision | undefined {
    if (nodeId === this.#deps.nodeId) {
      const self = this.self();
      return isSameMachine(self, machine) ? {} : { usedAt: self.address, isRecorded: true };
    }
    const entry = this.#find(nodeId);
    if (entry === undefined) return {};
    const { holder, refusal } = entry;
    if (parseNodeAddress(holder.address).address === machine.address) {
      // The members table has only addresses, so the first machine at that address is the holder.
      if (holder.hostKey === "") entry.holder = { ...holder, hostKey: machine.hostKey };
      if (entry.holder.hostKey === machine.hostKey) return {};
    }
    const isFresh = refusal !== undefined && this.#deps.clock.now() < refusal.until;
    return isFresh && refusal.claim === formatMachine(machine) ? refusal.decision : undefined;
  }

  /** May call `done` at once. */
  decide(question: IdentityQuestion, done: (decision: MachineDecision) => void): void {
    const { nodeId, machine } = question;
    const known = this.peek(nodeId, machine);
    const entry = this.#entries.get(nodeId);
    if (known !== undefined || entry === undefined) return done(known ?? {});
    const again = (): void => this.decide(question, done);
    if (entry.waiting !== undefined) return void entry.waiting.push(again);
    if (question.isRefused === true) return askHolder(this.#deps, question, entry.holder, done);
    entry.waiting = [again];
    this.#check(question, entry);
  }

  /** Returns the function to call when the link has closed. */
  admit(nodeId: NodeId, admitted: AdmittedLink): () => void {
    const links = this.#links.get(nodeId) ?? new Set();
    this.#links.set(nodeId, links);
    const { address } = admitted.machine;
    for (const other of links) {
      if (other.machine.address !== address) other.link.close(`the node is at ${address}`); // M2
    }
    links.add(admitted);
    return () => {
      links.delete(admitted);
      if (links.size === 0) this.#links.delete(nodeId);
    };
  }

  /** Serves `/identity`. A node answers for itself, or checks for a peer that asks about itself. */
  readonly accept: LinkAcceptor = (peer, query) => {
    const question = parseIdentityQuestion(query);
    if (question === undefined) return "malformed identity question";
    const isOwn = question.nodeId === this.#deps.nodeId;
    const isAboutPeer = question.nodeId === peer.nodeId;
    if (!isOwn && !isAboutPeer) return `this is not node ${question.nodeId}`;
    // Any worker could invent a copy.
    const isReported = isOwn && (isAboutPeer || peer.role === "manager");
    return {
      opened: (link) =>
        this.decide(question, ({ usedAt }) => {
          if (usedAt !== undefined && isReported) this.#deps.claimed?.(question.machine);
          link.send(encode((usedAt === undefined ? {} : { usedAt }) satisfies IdentityAnswer));
        }),
      message: () => undefined,
      closed: () => undefined,
    };
  };

  #check(question: IdentityQuestion, entry: Entry): void {
    const { nodeId, machine } = question;
    const { clock } = this.#deps;
    const began = clock.now();
    askHolder(this.#deps, question, entry.holder, (result) => {
      // A holder that is too busy for a handshake, or that cannot be dialled, still sends. So
      // does a machine whose address has just changed, and its own links must not count against it.
      const sender = [...(this.#links.get(nodeId) ?? [])].find(
        (link) =>
          link.heardAt >= began + SIGN_OF_LIFE_MS && link.machine.hostKey !== machine.hostKey,
      );
      const usedAt = result.failure === undefined ? result.usedAt : sender?.machine.address;
      if (usedAt === undefined) {
        // M1. After a reboot, the recorded address still leads to the holder through its relay.
        const { address } = entry.holder;
        const hasMoved = parseNodeAddress(address).address !== machine.address;
        entry.holder = hasMoved ? machine : { ...entry.holder, hostKey: machine.hostKey };
        entry.isRecorded &&= !hasMoved;
      } else {
        const decision = { usedAt, isRecorded: entry.isRecorded };
        entry.refusal = {
          claim: formatMachine(machine),
          until: clock.now() + REFUSAL_MS,
          decision,
        };
      }
      const { waiting = [] } = entry;
      entry.waiting = undefined;
      for (const again of waiting) again();
    });
  }

  #find(nodeId: NodeId): Entry | undefined {
    const holder = this.#deps.recorded(nodeId);
    // A node that has joined but never had a session has no address yet.
    if (holder === undefined || holder.address === "") return undefined;
    const record = formatMachine(holder);
    const known = this.#entries.get(nodeId);
    if (known?.record === record) return known;
    const entry = { record, holder, isRecorded: true };
    this.#entries.delete(nodeId);
    this.#entries.set(nodeId, entry);
    const [oldest = nodeId] = this.#entries.keys();
    if (this.#entries.size > GUARDED_NODES_MAX) this.#entries.delete(oldest);
    return entry;
  }
}
