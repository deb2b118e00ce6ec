import type { StatusNode } from "@skein/common/api/status-response";
import { expect } from "chai";
import { formatJoinedNotice } from "./joined-notice.ts";

function createNode(name: string, change: Partial<StatusNode> = {}): StatusNode {
  const row = { id: name, name, role: "worker", availability: "active", state: "ready" };
  return { ...row, message: "", address: "", leader: false, processes: { worker: "" }, ...change };
}

describe("the notice of skein down", () => {
  const left = createNode("old", { state: "down", message: "worker was stopped" });

  it("names the machines that may run, and no machine that has left", () => {
    const silent = createNode("nuc", { state: "down", message: "silent for 3 s" });
    expect(formatJoinedNotice([createNode("pi"), left, silent], 3)).to.equal(
      "These machines keep running: pi, nuc\nTo stop one and its tasks, run on it: skein leave",
    );
    expect(formatJoinedNotice([left], 3)).to.equal(undefined);
    const reworded = { ...left, message: "reworded", cause: "stopped" };
    expect(formatJoinedNotice([reworded], 3)).to.equal(undefined);
  });

  it("says that the cluster goes on only if they have a majority", () => {
    const managers = ["pi", "nuc"].map((name) => createNode(name, { role: "manager" }));
    expect(formatJoinedNotice(managers, 3)).to.include("majority");
    expect(formatJoinedNotice(managers, 4)).to.not.include("majority");
  });
});
