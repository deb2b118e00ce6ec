import { serviceId } from "@skein/common/ids";
import { expect } from "chai";
import { SmallCluster } from "../leader/orchestrator/small-cluster.testing.ts";
import { ReadTracker, watchReads } from "./read-tracker.ts";
import { createConfig } from "./testing.ts";
import type { RowChange } from "./view.ts";

function listChanges(cluster: SmallCluster, act: () => void): readonly RowChange[] {
  cluster.changes = [];
  act();
  return cluster.changes;
}

describe("a read tracker", () => {
  it("returns the store's own rows, and is affected only by the tables that were read", () => {
    const cluster = new SmallCluster();
    const tracker = new ReadTracker(cluster.view);
    const created = listChanges(cluster, () => cluster.create("web", { replicas: 1 }));
    const configured = listChanges(cluster, () => cluster.apply(createConfig("page")));
    expect(tracker.isAffectedBy([...created, ...configured])).to.equal(false);

    expect(tracker.view.configByName("page")).to.equal(cluster.view.configs.list()[0]);
    expect([created, configured].map((one) => tracker.isAffectedBy(one))).to.eql([false, true]);
    expect(tracker.view.services.list()).to.equal(cluster.view.services.list());
    expect(tracker.isAffectedBy(created)).to.equal(true);
  });

  it("wakes a watcher for a table that it first reads in a later call", () => {
    const cluster = new SmallCluster();
    const listeners: ((changes: readonly RowChange[]) => void)[] = [];
    const change = (act: () => void) => listeners[0]?.(listChanges(cluster, act));
    const seen: (number | undefined)[] = [];
    watchReads({ view: cluster.view, watch: (listener) => listeners.push(listener) }, (view) => {
      seen.push(view.services.get(serviceId("web")) && view.configs.size);
    });

    change(() => cluster.apply(createConfig("a")));
    change(() => cluster.create("web", { replicas: 1 }));
    change(() => cluster.apply(createConfig("b")));
    expect(seen).to.deep.equal([undefined, 1, 2]);
  });
});
