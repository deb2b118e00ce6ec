import type { ListedCopy } from "@skein/common/api/volume-responses";
import { expect } from "chai";
import {
  chooseOnlyCopy,
  chooseReplacedCopy,
  listCurrentCopies,
  matchCopies,
  toUnlistedCopy,
} from "./volume-choice.ts";
import { describeLostCopies } from "./volume-loss.ts";
import { joinVolumeUsage } from "./volume-usage.ts";

function copyOn(node: string, more: Partial<ListedCopy> = {}): ListedCopy {
  return { ...toUnlistedCopy("data", { node, nodeId: `id-${node}`, nodeState: "ready" }), ...more };
}

const db = { services: ["db"], neededBy: ["db"] };
const lost = copyOn("a", { ...db, nodeId: "old-a", nodeState: "removed", slots: ["db.1"] });
const reinstalled = copyOn("a");
const second = copyOn("b", { ...db, slots: ["db.2"] });
const retired = copyOn("c", { copyState: "retired" });

describe("the copy that a volume command means", () => {
  it("is a replica's before any other, and never a retired one", () => {
    expect(listCurrentCopies([reinstalled, second, retired])).to.deep.equal([second]);
    expect(listCurrentCopies([reinstalled, retired])).to.deep.equal([reinstalled]);
    expect(listCurrentCopies([retired])).to.deep.equal([]);
  });

  it("needs an id if a reinstalled server has a copy too", () => {
    expect(matchCopies([lost, second], "a")).to.deep.equal([lost]);
    expect(matchCopies([lost, reinstalled], "old-a")).to.deep.equal([lost]);
    expect(chooseOnlyCopy(matchCopies([lost, reinstalled], "a"), "--from")).to.include({
      error: "it is on id-a, old-a (node removed)\nSpecify its node with --from.",
    });
  });

  it("is the lost one for a restore, unless the target has a replica of its own", () => {
    expect(chooseReplacedCopy([lost, second], "id-c")).to.include({ value: lost });
    expect(chooseReplacedCopy([lost, second], "id-b")).to.include({ value: undefined });
    expect(chooseReplacedCopy([{ ...lost, nodeState: "down" }, second], "id-c").ok).to.equal(false);
  });
});

describe("the description of copies", () => {
  it("has the sizes and containers that nodes report, and the copies of silent nodes", () => {
    const volumes = [{ name: "data", stack: "", createdAt: 1, bytes: 5, usedBy: ["shell"] }];
    const nodes = ["a", "b"].map((node) => ({ node, nodeId: `id-${node}`, volumes }));
    const rows = joinVolumeUsage([lost, second], nodes);
    expect(rows.map(({ nodeId, bytes, usedBy }) => [nodeId, bytes, usedBy])).to.deep.equal([
      ["old-a", undefined, ["db"]],
      ["id-a", 5, ["shell"]],
      ["id-b", 5, ["db", "shell"]],
    ]);
  });

  it("names only the losses of this node removal, with a remedy that is not ambiguous", () => {
    expect(describeLostCopies([lost], [lost])).to.deep.equal([]);
    const lines = describeLostCopies([{ ...lost, nodeState: "down" }], [lost, reinstalled]);
    expect(lines.at(-1)).to.contain("skein volume forget --from old-a data");
  });
});
