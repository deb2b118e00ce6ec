import { logIndex } from "@skein/common/ids";
import { expect } from "chai";
import { COMMAND_VERSION } from "./command-version.ts";
import { decodeEnvelope, encodeEnvelope } from "./envelope.ts";
import { createStore } from "./store.ts";
import { createCluster, createService, serviceSpec } from "./testing.ts";

describe("labels with the names of an object's properties", () => {
  const labels = { constructor: "a", prototype: "b", toString: "c" };
  const command = { ...createService("web"), spec: serviceSpec("web", { labels }) };
  const encodeAt = (version: number) => encodeEnvelope({ version, time: 1, wall: 1, command });

  it("reach the store, and survive a snapshot", () => {
    const { store } = createCluster();
    const index = logIndex(store.view.index + 1);
    expect(store.applyEntry(index, encodeAt(COMMAND_VERSION)).ok).to.equal(true);
    const restored = createStore();
    restored.restore(index, store.snapshot());
    expect(restored.view.serviceByName("web")?.spec.labels).to.deep.equal(labels);
    expect(restored.digest()).to.equal(store.digest());
  });

  it("are decoded as older managers decode them, under an older command version", () => {
    const path = "value.command.spec.labels";
    expect(decodeEnvelope(encodeAt(5))).to.have.deep.nested.property(path, { toString: "c" });
  });
});
