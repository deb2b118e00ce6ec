import { type NodeId, nodeId } from "@skein/common/ids";
import { GOSSIP_RINGS } from "@skein/common/limits";
import { expect } from "chai";
import { GOSSIP_MESH_MAX, ObserverRings } from "./rings.ts";

const ids = (count: number): readonly NodeId[] =>
  Array.from({ length: count }, (_, number) => nodeId(`n${number}`));
const all = (): boolean => true;

function buildRings(members: readonly NodeId[]): ObserverRings {
  const rings = new ObserverRings();
  for (const id of members) rings.put(id);
  return rings;
}

describe("rings", () => {
  it("are a full mesh while the cluster is small", () => {
    const members = ids(GOSSIP_MESH_MAX);
    const rings = buildRings(members);
    expect(rings.neighbours(nodeId("n0"), all)).to.have.members(members.slice(1));
  });

  it("are the same whatever the order of arrival (R1)", () => {
    const members = ids(60);
    expect(buildRings(members).list()).to.deep.equal(buildRings(members.toReversed()).list());
  });

  it("give each member at most four observers, the inverse of observed (R2)", () => {
    const members = ids(60);
    const rings = buildRings(members);
    for (const id of members) {
      const observers = rings.observers(id, all);
      expect(observers.length).to.be.within(2, GOSSIP_RINGS);
      for (const observer of observers) expect(rings.observed(observer, all)).to.include(id);
    }
  });

  it("skip dead members, and stay connected when a fifth of the members are dead", () => {
    const members = ids(200);
    const rings = buildRings(members);
    const isLive = (id: NodeId): boolean => Number(id.slice(1)) % 5 !== 0;
    const reached = new Set<NodeId>([nodeId("n1")]);
    for (const id of reached) for (const next of rings.neighbours(id, isLive)) reached.add(next);
    expect(reached.size).to.equal(160);
  });
});
