import { type NodeId, nodeId } from "@skein/common/ids";
import { GOSSIP_TREE_THRESHOLD } from "@skein/common/limits";
import { instant } from "@skein/common/time";
import type { GossipDigestRow, GossipMessage } from "@skein/common/wire/gossip-messages";
import { expect } from "chai";
import { GOSSIP_REPAIR_BUSY_MS, GOSSIP_REPAIR_MS } from "./dissemination.ts";
import { createGossip } from "./gossip.ts";
import { encodeMemberEntry } from "./member-info.ts";
import { MEMBERS_NAMESPACE } from "./protocol.ts";

const N1 = nodeId("n1");
const N2 = nodeId("n2");
const N3 = nodeId("n3");
const N4 = nodeId("n4");

/** n1, linked with n2. It knows one value each of n3 and n4, and `others` further members. */
class Linked {
  readonly #gossip = createGossip({
    self: N1,
    epoch: 5,
    now: instant(0),
    random: { below: () => 0, id: () => "x" },
  });

  constructor(others = 0) {
    const more = Array.from({ length: others }, (_, number) => nodeId(`o${number}`));
    const put = [N1, N2, N3, N4, ...more].map((id) =>
      encodeMemberEntry(id, { name: id, role: "worker", address: id }),
    );
    const table = { kind: "store", complete: true, index: 3, remove: [], put } as const;
    this.#gossip.step(instant(0), { ...table, owner: MEMBERS_NAMESPACE });
    this.#gossip.step(instant(0), { kind: "opened", link: 2, nodeId: N2, dialled: false });
    for (const owner of [N3, N4]) this.news(0, owner, 1);
  }

  /** Delivers a message from n2 and returns the replies to n2. */
  receive(at: number, message: GossipMessage): readonly GossipMessage[] {
    const effects = this.#gossip.step(instant(at), { kind: "received", link: 2, message });
    return effects.flatMap((effect) => {
      return effect.kind === "send" && effect.link === 2 ? [effect.message] : [];
    });
  }

  news(at: number, owner: NodeId, seq: number): void {
    const records = [{ key: "k", value: `${seq}`, seq }];
    const deltas = [{ owner, epoch: 1, base: seq - 1, to: seq, records }];
    this.receive(at, { kind: "news", statements: [], deltas });
  }
}

describe("the reply to a digest", () => {
  const old: GossipDigestRow = [N3, 1, 0, 0, 0, 0];
  const owners = (messages: readonly GossipMessage[]): readonly string[] => {
    return messages
      .flatMap((message) => (message.kind === "news" ? message.deltas : []))
      .map((d) => d.owner);
  };

  it("includes the owners that a full digest left out", () => {
    const sent = new Linked().receive(1, { kind: "digest", rows: [old], answer: true });
    expect(owners(sent)).to.include.members([N3, N4, MEMBERS_NAMESPACE]);
  });

  it("includes only the listed owners if the digest is itself a reply", () => {
    const sent = new Linked().receive(1, { kind: "digest", rows: [old], answer: false });
    expect(owners(sent)).to.deep.equal([N3]);
  });
});

describe("a root that differs", () => {
  const ack = { kind: "ack", seq: 0, root: [1, 1], health: 0 } as const;
  const compares = (sent: readonly GossipMessage[]): boolean => {
    return sent.some(({ kind }) => kind === "digest");
  };

  it("is compared after half a second in a quiet cluster", () => {
    const linked = new Linked();
    expect(compares(linked.receive(GOSSIP_REPAIR_MS, ack))).to.equal(false);
    expect(compares(linked.receive(GOSSIP_REPAIR_MS + 400, ack))).to.equal(false);
    expect(compares(linked.receive(GOSSIP_REPAIR_MS + 500, ack))).to.equal(true);
  });

  /** Returns how long state hashes differ before a digest is sent, with one write every 100 ms. */
  function patienceMs(others: number): number {
    const linked = new Linked(others);
    for (let at = 100; at < 20_000; at += 100) {
      linked.news(at, N3, at / 100 + 1);
      if (compares(linked.receive(at, ack))) return at - 100;
    }
    return Number.POSITIVE_INFINITY;
  }

  it("is compared after five seconds in a large cluster with constant writes", () => {
    expect(patienceMs(0)).to.be.most(GOSSIP_REPAIR_MS);
    expect(patienceMs(GOSSIP_TREE_THRESHOLD)).to.equal(GOSSIP_REPAIR_BUSY_MS);
  });
});
