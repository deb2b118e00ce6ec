import type { ManagerStatusResponse } from "@skein/common/api/status-response";
import { expect } from "chai";
import { type LostNodeFacts, suggestReplacement } from "./lost-node-problems.ts";

const NODES = ["m1", "m2", "m3", "w1"].map((name) => ({
  id: name,
  name,
  role: name === "w1" ? ("worker" as const) : ("manager" as const),
}));

function buildStatus(hasLeader: boolean, nodes = NODES, survivor = "m2") {
  const members = ["m1", "m2", "m3"].map((nodeId) => ({ nodeId }));
  const quorum = { voters: 3, contact: hasLeader ? 2 : 1 };
  const status = { stale: !hasLeader, leader: hasLeader ? {} : null, quorum, members, nodes };
  return { ...status, problems: [{ survivor }] } as unknown as ManagerStatusResponse;
}

function suggest(lost: readonly string[], facts: Partial<LostNodeFacts> = {}): string {
  const managers = ["m1", "m2", "m3"].filter((name) => !lost.includes(name));
  const base = { nodes: NODES, lost, managers, hasJoinedManagers: false, which: "" };
  return suggestReplacement({ ...base, status: buildStatus(true), ...facts });
}

describe("the remedy for a lost local node", () => {
  it("removes it, and restores the size of the cluster that was meant", () => {
    expect(suggest(["m3", "w1"], { which: " --cluster b" }).split("run: ")[1]).to.equal(
      "skein node rm --force m3 w1 --cluster b && " +
        "skein up --detach --managers 3 --workers 1 --cluster b",
    );
  });

  it("does not remove it twice", () => {
    const status = buildStatus(true, NODES.slice(0, 3));
    expect(suggest(["w1"], { status })).to.match(/run: skein up --detach$/);
  });

  it("forces a new cluster only if no majority can return", () => {
    const status = buildStatus(false);
    expect(suggest(["m3"], { status }))
      .to.include("once there is a leader")
      .and.not.include("force-");
    expect(suggest(["m1", "m3"], { status })).to.include("run: skein force-new-cluster m2 && ");
  });

  it("goes on from the manager with the newest log, also on another machine", () => {
    const managers = ["m2", "m4"];
    const advise = (survivor: string): string =>
      suggest(["m1", "m3"], { managers, status: buildStatus(false, NODES, survivor) });
    expect(advise("m4")).to.include("run: skein force-new-cluster m4 && ");
    expect(advise("server")).to.include("force a new cluster on server, and then run: skein node");
  });

  it("leads to a joined manager or a backup if this machine has no manager left", () => {
    const all = ["m1", "m2", "m3"];
    expect(suggest(all, { status: undefined })).to.include("run: skein restore");
    expect(suggest(all, { status: undefined, hasJoinedManagers: true })).to.include(
      "on a joined manager, run: skein node rm --force m1 m2 m3 && skein node promote w1",
    );
  });
});
