import { type NodeId, nodeId } from "@skein/common/ids";
import { GOSSIP_KEYS_MAX, GOSSIP_NAMESPACE_CHARACTERS_MAX } from "@skein/common/limits";
import { instant } from "@skein/common/time";
import { expect } from "chai";
import { GOSSIP_TOMBSTONE_MS, GossipNamespaces } from "./namespaces.ts";
import { ROUTES_NAMESPACE } from "./protocol.ts";

const NOW = instant(0);
const OWNER = nodeId("n1");

function delta(owner: NodeId, values: readonly string[], base = 0) {
  const records = values.map((value, at) => ({ key: `k${base + at}`, value, seq: base + at + 1 }));
  return { owner, epoch: 1, base, to: base + values.length, records };
}

describe("a namespace", () => {
  it("refuses deltas that exceed its character limit (N6)", () => {
    const spaces = new GossipNamespaces();
    const half = "x".repeat(GOSSIP_NAMESPACE_CHARACTERS_MAX / 2);
    expect(spaces.applyDelta(NOW, delta(OWNER, [half]))).to.equal("news");
    expect(spaces.applyDelta(NOW, delta(OWNER, [half], 1))).to.equal("full");
    expect(spaces.version(OWNER)).to.deep.equal([OWNER, 1, 1]);
    expect(spaces.applyDelta(NOW, delta(OWNER, ["small"], 1))).to.equal("news");
    expect(spaces.characters(OWNER)).to.equal(half.length + 2 + 5 + 2);
  });

  it("refuses deltas that exceed its key limit (N6)", () => {
    const spaces = new GossipNamespaces();
    const many = Array.from({ length: GOSSIP_KEYS_MAX }, () => "");
    expect(spaces.applyDelta(NOW, delta(OWNER, many))).to.equal("news");
    expect(spaces.applyDelta(NOW, delta(OWNER, ["one too many"], many.length))).to.equal("full");
  });

  it("loses a deleted key also when a third member passes the news on (N4)", () => {
    const owner = new GossipNamespaces();
    const newcomer = new GossipNamespaces();
    const absent = new GossipNamespaces();
    absent.applyDelta(NOW, owner.write(NOW, OWNER, { epoch: 1, put: [["gone", "x"]] }));
    owner.write(NOW, OWNER, { epoch: 1, put: [["gone", undefined]] });
    owner.write(NOW, OWNER, { epoch: 1, put: [["kept", "y"]] });
    owner.dropTombstones(instant(GOSSIP_TOMBSTONE_MS));
    for (const delta of owner.since(newcomer.version(OWNER))) newcomer.applyDelta(NOW, delta);
    for (const delta of newcomer.since(absent.version(OWNER))) absent.applyDelta(NOW, delta);
    expect(absent.values(OWNER)).to.deep.equal([["kept", "y"]]);
  });

  it("may be larger if the store owns it, because it holds all routes", () => {
    const spaces = new GossipNamespaces();
    const long = "x".repeat(GOSSIP_NAMESPACE_CHARACTERS_MAX + 1);
    expect(spaces.applyDelta(NOW, delta(ROUTES_NAMESPACE, [long]))).to.equal("news");
  });

  it("counts only the latest value of a key", () => {
    const spaces = new GossipNamespaces();
    spaces.write(NOW, OWNER, { epoch: 1, put: [["k", "long value"]] });
    spaces.write(NOW, OWNER, { epoch: 1, put: [["k", "v"]] });
    expect(spaces.characters(OWNER)).to.equal(2);
    spaces.write(NOW, OWNER, { epoch: 1, put: [["k", undefined]] });
    expect(spaces.characters(OWNER)).to.equal(1);
    expect(spaces.isDeleted(OWNER, "k")).to.equal(true);
  });
});
