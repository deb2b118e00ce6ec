import { logIndex, networkId, nodeId, sessionId, taskId } from "@skein/common/ids";
import type { AttachmentRequest } from "@skein/common/model/attachment";
import { FEATURES } from "@skein/common/model/features";
import { NODE_ATTACHMENTS_MAX } from "@skein/common/model/limits";
import { expect } from "chai";
import { findStoreViolations } from "../invariants.ts";
import { createStore } from "../store.ts";
import { type Bench, createCluster, createClusterAt, joinNode } from "../testing.ts";

const version = FEATURES.attachments;

const SHARED = networkId("shared");

function createNetworks(bench = createCluster()): Bench {
  for (const name of ["shared", "closed"]) {
    const flags = { internal: false, attachable: name === "shared", encrypted: false };
    const spec = { name, labels: {}, options: {}, ...flags };
    bench.run({ kind: "create-network", networkId: networkId(name), spec });
  }
  return bench;
}

function request(id: string, more: Partial<AttachmentRequest> = {}): AttachmentRequest {
  const names = { name: `box-${id}`, aliases: [] };
  return { id: taskId(id), container: taskId(`c${id}`), ...names, network: "shared", ...more };
}

function attach(bench: Bench, attachments: readonly AttachmentRequest[], node = "n1"): string {
  const owner = { nodeId: nodeId(node), session: sessionId(`s-${node}`) };
  const said = bench.say({ kind: "set-attachments", ...owner, attachments }, { version });
  expect(findStoreViolations(bench.store.view)).to.deep.equal([]);
  return said;
}

function listAddresses({ store }: Bench, node = "n1"): readonly string[] {
  return (store.view.nodes.get(nodeId(node))?.attachments ?? []).map(({ address }) => address);
}

describe("set-attachments", () => {
  it("allocates once, keeps what is repeated, and lets the rest cool down", () => {
    const bench = createNetworks();
    expect(attach(bench, [request("a"), request("b")])).to.equal("accepted");
    expect(listAddresses(bench)).to.deep.equal(["10.65.128.2", "10.65.128.3"]);
    attach(bench, [request("b", { name: "renamed" }), request("c")]);
    expect(listAddresses(bench)).to.deep.equal(["10.65.128.3", "10.65.128.4"]);
    attach(bench, []);
    const { view } = bench.store;
    expect(view.nodes.get(nodeId("n1"))).not.to.have.property("attachments");
    expect(view.networkAddresses(SHARED).size).to.equal(0);
    expect(view.networks.get(SHARED)?.resting).to.have.length(3);
  });

  it("writes nothing if nothing changed", () => {
    const bench = createNetworks();
    attach(bench, [request("a")]);
    const before = bench.changes.length;
    attach(bench, [request("a", { address: "10.65.128.2" })]);
    expect(bench.changes).to.have.length(before);
  });

  const REFUSED: readonly (readonly [Partial<AttachmentRequest>, string])[] = [
    [{ network: "closed" }, "network closed not manually attachable"],
    [{ network: "gone" }, "network gone not found"],
    [{ id: taskId("a") }, "invalid attachment id"],
    [{ id: taskId("x.y") }, "invalid attachment id"],
    [{ name: "a..b" }, "invalid container name"],
    [{ aliases: ["x".repeat(1025)] }, "exceed 1024 characters"],
    [{ address: "10.65.128.2" }, "is not free"],
    [{ address: "10.65.128.1" }, "is not free"],
    [{ address: "10.65.0.9" }, "is not free"],
  ];
  for (const [more, reason] of REFUSED) {
    it(`refuses only the attachment with ${JSON.stringify(more).slice(0, 40)}`, () => {
      const bench = createNetworks();
      expect(attach(bench, [request("a"), request("b", more)])).to.include(reason);
      expect(listAddresses(bench)).to.deep.equal(["10.65.128.2"]);
    });
  }

  it("gives back an address that the store has lost, but none that is held or cools down", () => {
    const bench = createNetworks();
    bench.run(joinNode("n2"));
    const claim = [request("a", { address: "10.65.128.77" })];
    expect(attach(bench, claim)).to.equal("accepted");
    expect(attach(bench, claim, "n2")).to.include("is not free");
    attach(bench, []);
    expect(attach(bench, claim, "n2")).to.include("is not free");
  });

  it("is bounded", () => {
    const bench = createNetworks();
    const many = Array.from({ length: NODE_ATTACHMENTS_MAX + 1 }, (_, at) => request(`a${at}`));
    expect(attach(bench, many)).to.include("attachments already");
    expect(listAddresses(bench)).to.have.length(NODE_ATTACHMENTS_MAX);
  });

  it("ignores an earlier session, and survives a new one", () => {
    const bench = createNetworks();
    attach(bench, [request("a")]);
    bench.run(joinNode("n1", "newer"));
    expect(attach(bench, [])).to.include("node has another session");
    expect(listAddresses(bench)).to.have.length(1);
  });

  it("needs its command version", () => {
    expect(attach(createClusterAt(version - 1), [request("a")])).to.match(/^newer-version/);
  });

  it("keeps the network until the container's node is removed", () => {
    const bench = createNetworks();
    attach(bench, [request("a")]);
    const remove = { kind: "remove-network", networkId: SHARED } as const;
    expect(bench.say(remove)).to.include("is in use by container box-a on node n1");
    bench.run({ kind: "remove-node", nodeId: nodeId("n1"), force: true });
    expect(bench.store.view.networks.get(SHARED)?.resting).to.have.length(1);
    expect(bench.say(remove)).to.equal("accepted");
    expect(findStoreViolations(bench.store.view)).to.deep.equal([]);
  });

  it("is restored from a snapshot", () => {
    const bench = createNetworks();
    attach(bench, [request("a")]);
    const copy = createStore();
    copy.restore(logIndex(bench.store.view.index), bench.store.snapshot());
    expect(copy.digest()).to.equal(bench.store.digest());
    expect(copy.view.networkAddresses(SHARED).size).to.equal(1);
  });
});
