import type { ApiNode } from "@skein/common/api/objects";
import { expect } from "chai";
import {
  checkNodeReadiness,
  getReadyTimeoutMs,
  isMajorityAway,
  listReadyNodes,
} from "./nodes-ready.ts";

const NODES = [
  { id: "a", name: "manager-1" },
  { id: "b", name: "worker-1" },
];
const row = (ID: string, State: string, Role = "worker") =>
  ({ ID, Status: { State }, Spec: { Role } }) as ApiNode;

describe("a local cluster that comes up", () => {
  it("waits for every node", () => {
    const waiting = { waiting: ["worker-1"], removed: [] };
    expect(checkNodeReadiness([row("a", "ready")], NODES, false)).to.deep.equal(waiting);
    const both = [row("a", "ready"), row("b", "down")];
    expect(checkNodeReadiness(both, NODES, true)).to.deep.equal(waiting);
    const ready = [row("a", "ready"), row("b", "ready")];
    expect(checkNodeReadiness(ready, NODES, false).waiting).to.deep.equal([]);
  });

  it("stops waiting for a leader only if managers that it did not start are missing", () => {
    const isAway = (silentMs: number, starting: readonly string[]) => {
      const members = [{ nodeId: "a" }, ...["b", "c"].map((nodeId) => ({ nodeId, silentMs }))];
      const status = { quorum: { voters: 3, contact: 1 }, members };
      return isMajorityAway(
        status,
        starting.map((id) => ({ id })),
      );
    };
    expect(isAway(10_000, ["a"])).to.equal(true);
    expect(isAway(2000, ["a"])).to.equal(false);
    expect(isAway(30_000, ["a", "b"])).to.equal(false);
  });

  it("lists the ready nodes with their current roles", () => {
    const nodes = ["a", "b", "c", "d"].map((id) => ({ id, role: "worker" as const }));
    const rows = [
      row("a", "ready", "manager"),
      row("b", "down"),
      row("c", "ready"),
      row("x", "ready"),
    ];
    expect(listReadyNodes(rows, nodes)).to.deep.equal([
      { id: "a", role: "manager" },
      { id: "c", role: "worker" },
    ]);
  });

  it("goes on without nodes that were removed from it", () => {
    expect(checkNodeReadiness([row("a", "ready")], NODES, true)).to.deep.equal({
      waiting: [],
      removed: ["worker-1"],
    });
  });
});

describe("the time that a cluster gets to start", () => {
  it("is a minute up to the default size, and grows with the nodes beyond it", () => {
    expect([1, 6, 50].map(getReadyTimeoutMs)).to.deep.equal([60_000, 60_000, 500_000]);
  });
});
