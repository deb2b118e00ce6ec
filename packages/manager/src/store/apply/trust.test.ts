import { nodeId } from "@skein/common/ids";
import type { ClusterTrust } from "@skein/common/model/trust";
import { expect } from "chai";
import type { Command } from "../command.ts";
import { requiredCommandVersion } from "../command-version.ts";
import { createStore } from "../store.ts";
import { createBench, createCluster, createClusterAt, joinNode } from "../testing.ts";

const sealed = { key: "k1", box: new Uint8Array([1, 2, 3]) };
const trust: ClusterTrust = {
  rootPem: "root",
  rootKey: sealed,
  workerSecret: sealed,
  managerSecret: sealed,
  certificateLifeMs: 1000,
  longestLifeMs: 5000,
  forceRotate: 0,
};
const setTrust = (specIndex: number, some: Partial<ClusterTrust> = {}): Command => ({
  kind: "set-trust",
  specIndex,
  labels: {},
  taskHistoryLimit: 5,
  trust: { ...trust, ...some },
});
const admit = (id: string): Command => ({
  kind: "admit-node",
  nodeId: nodeId(id),
  role: "worker",
  name: id,
  address: "10.0.0.9",
  availability: "active",
});

describe("the cluster's trust in the store", () => {
  it("can be written only by a client that read the current version", () => {
    const { say, store } = createCluster();
    expect(say(setTrust(0))).to.equal("accepted");
    const { specIndex = 0 } = store.view.cluster ?? {};
    expect(specIndex).to.equal(store.view.index);
    expect(say(setTrust(0))).to.equal("version-conflict: update out of sequence");
    expect(say(setTrust(specIndex, { forceRotate: 1 }))).to.equal("accepted");
    expect(store.view.cluster?.trust?.forceRotate).to.equal(1);
  });

  it("takes publish addresses from version 6, and keeps them in other updates", () => {
    const { say, store } = createClusterAt(6);
    const publish = { ...setTrust(0), publishAddresses: ["all"] };
    expect([setTrust(0), publish].map(requiredCommandVersion)).to.deep.equal([1, 6]);
    expect(store.view.cluster).not.to.have.property("publishAddresses");
    expect(say(publish, { version: 6 })).to.equal("accepted");
    expect(say(setTrust(store.view.index))).to.equal("accepted");
    expect(store.view.cluster?.publishAddresses).to.deep.equal(["all"]);
  });

  it("takes the subnet size and snapshot settings from version 6, and keeps them", () => {
    const { say, store } = createClusterAt(6);
    const settings = { subnetBits: 26, snapshots: { interval: 5000, trailingEntries: 1200 } };
    for (const [key, value] of Object.entries(settings)) {
      expect(requiredCommandVersion({ ...setTrust(0), [key]: value }), key).to.equal(6);
    }
    expect(say({ ...setTrust(0), ...settings }, { version: 6 })).to.equal("accepted");
    expect(say(setTrust(store.view.index))).to.equal("accepted");
    expect(store.view.cluster).to.deep.include(settings);
  });

  it("admits a node once; the session completes it", () => {
    const { say, store } = createCluster();
    expect(say(admit("n7"))).to.equal("accepted");
    expect(say(admit("n7"))).to.equal("accepted; n7: known already");
    expect(store.view.nodes.get(nodeId("n7"))?.status.state).to.equal("unknown");
    expect(say(joinNode("n7"))).to.equal("accepted");
    expect(store.view.nodes.get(nodeId("n7"))?.status.state).to.equal("ready");
  });

  it("never takes a removed node back, until no certificate of it can be valid", () => {
    const { say, run, store } = createCluster();
    run(setTrust(0));
    run(admit("n7"));
    const remove: Command = { kind: "remove-node", nodeId: nodeId("n7"), force: true };
    expect(say(remove)).to.equal("accepted");
    expect(say(admit("n7"))).to.match(/^node-removed: node n7 was removed/);
    expect(say(joinNode("n7"))).to.match(/^node-removed/);
    const removed = store.view.cluster?.removed ?? [];
    expect(removed.map((one) => one.nodeId)).to.deep.equal(["n7"]);
    const later = (removed[0]?.until ?? 0) + 1;
    run(admit("n8"));
    // Only the wall clock has passed that time, so it may be ahead.
    run({ kind: "remove-node", nodeId: nodeId("n8"), force: true }, { wall: later });
    expect(store.view.cluster?.removed?.map((one) => one.nodeId)).to.deep.equal(["n7", "n8"]);
    run(admit("n9"));
    run({ kind: "remove-node", nodeId: nodeId("n9"), force: true }, { wall: later, time: later });
    expect(store.view.cluster?.removed?.map((one) => one.nodeId)).to.deep.equal(["n8", "n9"]);
  });

  it("lists API clients by unique name until they are revoked or expire", () => {
    const { say, store } = createCluster();
    const add = (id: string, name: string, until = 5000): Command => {
      return { kind: "add-client", client: { id, name, until } };
    };
    const names = () => store.view.cluster?.clients?.map(({ id, name }) => `${id} ${name}`);
    expect(say(add("b", "laptop"))).to.equal("accepted");
    expect(say(add("a", "laptop"))).to.equal("client-name-taken: client laptop already exists");
    expect(say(add("b", "laptop"))).to.equal("accepted");
    expect(say(add("a", "ci"))).to.equal("accepted");
    expect(names()).to.deep.equal(["a ci", "b laptop"]);
    expect(say({ kind: "remove-client", clientId: "a" })).to.equal("accepted");
    expect(say({ kind: "remove-client", clientId: "a" })).to.match(/^client-not-found/);
    expect(say(add("c", "laptop", 9000), { wall: 5001 })).to.equal("accepted");
    expect(names()).to.deep.equal(["c laptop"]);
  });

  it("survives a snapshot", () => {
    const { run, store } = createCluster();
    run(setTrust(0, { next: { rootPem: "next", rootKey: sealed, crossPem: "cross" } }));
    run(admit("n7"));
    run({ kind: "remove-node", nodeId: nodeId("n7"), force: true });
    const copy = createBench(createStore()).store;
    const restored = copy.restore(store.view.index, store.snapshot());
    expect(restored.ok).to.equal(true);
    expect(copy.digest()).to.equal(store.digest());
  });
});
