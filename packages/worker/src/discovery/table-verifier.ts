/**
 * Sits between gossip's links and its state machine, so that routes and members can come only from
 * a leader. It adds the leader's signature to outgoing deltas, and verifies incoming ones.
 *
 * Invariants:
 *   U1. A delta reaches the machine only if the table that it leads to was signed by a manager.
 *   U2. Gossip gets the difference between two tables. The peer's epoch and record numbers are
 *       not signed, and are not used.
 *   U3. U1 is suspended only while this node's own table is unsigned: one that the first release
 *       left on its disk, or that of a simulated leader. No peer can suspend it.
 */

import type { NodeId } from "@skein/common/ids";
import { GOSSIP_STORE_CHARACTERS_MAX } from "@skein/common/limits";
import type { SignedTable } from "@skein/common/wire/gossip-messages";
import {
  type GossipDelta,
  type GossipMessage,
  type GossipRecord,
  sizeOfDelta,
  type TableSignature,
} from "@skein/common/wire/gossip-messages";
import type { GossipNamespaces } from "@skein/gossip/namespaces";
import { type GossipInput, STORE_NAMESPACES } from "@skein/gossip/protocol";

export interface SignedTableVerifierDeps {
  readonly spaces: Pick<GossipNamespaces, "version" | "values">;
  isSigned(table: SignedTable): boolean;
  submit(input: GossipInput): void;
  send(link: number, message: GossipMessage): void;
  rejected(): void;
}

/**
 * Consecutive gossiped changes (deltas) to the routes or members table. They are held until the
 * last one brings the leader's signature for the resulting table.
 */
interface Chain {
  readonly base: number;
  readonly deltas: GossipDelta[];
  characters: number;
}

export class SignedTableVerifier {
  readonly #deps: SignedTableVerifierDeps;
  readonly #signatures = new Map<NodeId, { index: number; signed: TableSignature }>();
  readonly #unsigned = new Set<NodeId>();
  /** The unverified deltas from each link. A peer sends the deltas of one table in a row. */
  readonly #chains = new Map<number, Chain>();

  constructor(deps: SignedTableVerifierDeps) {
    this.#deps = deps;
  }

  /**
   * Records the signature of a routes or members table from the leader or from disk. Call it before
   * the gossip state machine gets the table.
   */
  setSignature(owner: NodeId, index: number, signed: TableSignature | undefined): void {
    if (index === 0) return;
    if (signed === undefined) {
      this.#unsigned.add(owner);
      this.#signatures.delete(owner);
      return;
    }
    this.#unsigned.delete(owner);
    if (index >= (this.#signatures.get(owner)?.index ?? 0))
      this.#signatures.set(owner, { index, signed });
  }

  getSignature(owner: NodeId): TableSignature | undefined {
    return this.#signatures.get(owner)?.signed;
  }

  outgoing(message: GossipMessage): GossipMessage {
    if (message.kind !== "news") return message;
    const deltas = message.deltas.map((delta): GossipDelta => {
      const known = this.#signatures.get(delta.owner);
      if (known === undefined) return delta;
      return delta.to === known.index
        ? { ...delta, signed: known.signed }
        : { ...delta, more: true };
    });
    return { ...message, deltas };
  }

  incoming(input: GossipInput): void {
    if (input.kind === "closed") this.forget(input.link);
    if (input.kind !== "received" || input.message.kind !== "news") return this.#deps.submit(input);
    const deltas: GossipDelta[] = [];
    for (const delta of input.message.deltas) {
      const isGuarded = STORE_NAMESPACES.includes(delta.owner) && !this.#unsigned.has(delta.owner);
      if (isGuarded) this.#verify(input.link, delta);
      else deltas.push(delta);
    }
    this.#deps.submit({ ...input, message: { ...input.message, deltas } });
  }

  forget(link: number): void {
    this.#chains.delete(link);
  }

  #verify(link: number, delta: GossipDelta): void {
    const { spaces, send, rejected } = this.#deps;
    const { owner, to: index, signed } = delta;
    const chain = this.#extend(link, delta);
    if (delta.more && chain.characters <= GOSSIP_STORE_CHARACTERS_MAX) return;
    this.forget(link);
    const version = spaces.version(owner);
    const [, , known] = version;
    if (index <= known) return;
    if (signed === undefined) return rejected();
    if (chain.base > known) return send(link, { kind: "graft", rows: [version] });
    const before = new Map(spaces.values(owner));
    const rows = applyChain(before, chain);
    if (!this.#deps.isSigned({ owner, index, rows, signed })) {
      // An honest peer may have missed a row that was added and removed. Ask for its whole table.
      return chain.base === 0 ? rejected() : send(link, { kind: "graft", rows: [[owner, 0, 0]] });
    }
    this.#signatures.set(owner, { index, signed });
    const records = difference(before, rows, index);
    const deltas = [{ owner, epoch: 1, base: known, to: index, records }];
    this.#deps.submit({
      kind: "received",
      link,
      message: { kind: "news", statements: [], deltas },
    });
  }

  #extend(link: number, delta: GossipDelta): Chain {
    let chain = this.#chains.get(link);
    const last = chain?.deltas.at(-1);
    if (chain === undefined || last?.owner !== delta.owner || last.to !== delta.base) {
      chain = { base: delta.base, deltas: [], characters: 0 };
      this.#chains.set(link, chain);
    }
    const { signed: _signed, ...part } = delta;
    chain.deltas.push(part);
    chain.characters += sizeOfDelta(part);
    return chain;
  }
}

type Rows = ReadonlyMap<string, string>;

function applyChain(before: Rows, { base, deltas }: Chain): Rows {
  const rows = new Map(base === 0 ? [] : before);
  for (const { key, value } of deltas.flatMap(({ records }) => records)) {
    if (value === undefined) rows.delete(key);
    else rows.set(key, value);
  }
  return rows;
}

function difference(before: Rows, after: Rows, seq: number): readonly GossipRecord[] {
  const changed = [...after].filter(([key, value]) => before.get(key) !== value);
  const removed = [...before.keys()].filter((key) => !after.has(key));
  return [
    ...changed.map(([key, value]) => ({ key, value, seq })),
    ...removed.map((key) => ({ key, seq })),
  ];
}
