/**
 * Notices that two sides lead after a forced new cluster (docs/internals/consensus.md).
 *
 * Invariants:
 *   S1. A side leads if a quorum confirms a read. A stale leader's belief is not enough.
 *   S2. Two managers are on different sides only if one of them has expelled the other's Raft id.
 *   S3. The other side, which may be removed, gets only this manager's name and Raft id.
 */
import { nodeId, raftId } from "@skein/common/ids";
import type { Timer } from "@skein/common/io/clock";
import type { Link, LinkAcceptor } from "@skein/common/io/network";
import { decode, encode } from "@skein/common/wire/codec";
import type { RaftConfiguration } from "@skein/raft/protocol";
import { isExpelled } from "@skein/raft/quorum";
import type { ClusterView } from "../store/view.ts";
import type { ManagerDeps } from "./dependencies.ts";
import { type RivalNotice, rivalNoticeSchema } from "./peer-messages.ts";
import type { ReadCallback } from "./reads.ts";
import type { Suspect } from "./suspects.ts";

/** The pause between two rounds of questions to the managers that may be on another side. */
const ROUND_MS = 3000;
/** A sign of the other side counts for this long, which covers an election or a restart there. */
const RIVAL_REMEMBERED_MS = 15_000;
/** Bounds the remembered names, which another side chooses. */
const RIVALS_MAX = 16;

export interface SplitBrainOptions {
  readonly deps: ManagerDeps;
  readonly view: ClusterView;
  configuration(): RaftConfiguration;
  linearize(done: ReadCallback): void;
  /** Tells the managers of this side. */
  broadcast(notice: RivalNotice): void;
}

export class SplitBrainDetector {
  readonly #options: SplitBrainOptions;
  /** The members that have lately expelled this one. */
  readonly #refusers = new Map<string, Suspect>();
  readonly #seenAt = new Map<string, number>();
  #timer: Timer | undefined;

  constructor(options: SplitBrainOptions) {
    this.#options = options;
  }

  /** The names of the other side's managers, while it leads. */
  listRivals(): readonly string[] {
    const since = this.#options.deps.clock.now() - RIVAL_REMEMBERED_MS;
    return [...this.#seenAt].flatMap(([name, at]) => (at > since ? name : [])).sort();
  }

  remember({ name }: RivalNotice): void {
    if (this.#seenAt.size > RIVALS_MAX) this.#seenAt.clear();
    this.#seenAt.set(name, this.#options.deps.clock.now());
  }

  start(): void {
    if (this.#refusers.size === 0 && !this.#options.deps.dropped?.length) return;
    this.#timer ??= this.#options.deps.clock.after(ROUND_MS, () => this.#runRound());
  }

  refusedBy(member: Suspect): void {
    this.#refusers.set(member.id, member);
    this.start();
  }

  close(): void {
    this.#timer?.cancel();
  }

  /** The dial says that the caller's side leads. A response says that this side leads too. */
  readonly accept: LinkAcceptor = (_peer, query) => {
    const { deps, configuration, linearize } = this.#options;
    if (query.get("to") !== deps.raftId) return "this is another Raft member";

    const from = raftId(query.get("from") ?? "");
    let open: Link | undefined;
    return {
      opened: (link) => (open = link),
      message: (bytes) =>
        linearize((read) => {
          const isOtherSide = query.has("dropped") || isExpelled(configuration(), from); // S2
          if (read.ok && isOtherSide) {
            this.#receive(bytes);
            this.#sendName(open);
          }
          open?.close("answered");
        }),
      closed: () => undefined,
    };
  };

  #runRound(): void {
    const { addresses } = this.#options.configuration();
    const refusers = [...this.#refusers.values()].filter(({ id }) => id in addresses);
    const suspects = [...refusers, ...this.#listDropped()];
    // A side that knows of the split expels nobody, so its refusal would not be repeated.
    if (this.listRivals().length === 0) this.#refusers.clear();
    this.#timer = undefined;
    this.start();
    if (suspects.length === 0) return;
    this.#options.linearize((read) => {
      if (read.ok) for (const suspect of suspects) this.#ask(suspect); // S1
    });
  }

  /** Leaves out a machine that has rejoined, and a removed node whose certificates have expired. */
  #listDropped(): readonly Suspect[] {
    const { deps, view, configuration } = this.#options;
    return (deps.dropped ?? []).filter(({ id, nodeId: node, address }) => {
      const members = Object.values(configuration().addresses);
      const removal = view.cluster?.removed?.find((removed) => removed.nodeId === node);
      const isKnown = removal ? removal.until > deps.clock.wall() : view.nodes.get(nodeId(node));
      const hasRejoined = members.some((member) => member.address === address);
      return isKnown && !hasRejoined && isExpelled(configuration(), raftId(id));
    });
  }

  #ask({ id, nodeId: node, address }: Suspect): void {
    const { deps, configuration } = this.#options;
    const isDropped = isExpelled(configuration(), raftId(id));
    const query = `from=${deps.raftId}&to=${id}${isDropped ? "&dropped" : ""}`;
    deps.network.dial(
      { address, path: "/split-brain", query, expect: nodeId(node) },
      {
        opened: (link) => this.#sendName(link),
        message: (bytes) => this.#receive(bytes),
        closed: () => undefined,
      },
    );
  }

  #sendName(link: Link | undefined): void {
    link?.send(encode({ kind: "rival", name: this.#options.deps.config.name })); // S3
  }

  #receive(bytes: Uint8Array): void {
    const notice = decode(rivalNoticeSchema, bytes);
    if (notice.ok) this.#found(notice.value.name);
  }

  #found(name: string): void {
    const notice = { kind: "rival", name } as const;
    this.remember(notice);
    this.#options.broadcast(notice);
  }
}
