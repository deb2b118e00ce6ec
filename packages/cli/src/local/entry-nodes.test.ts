import { expect } from "chai";
import { chooseEntryNodes, type EntryCandidate } from "./entry-nodes.ts";

const ALL = "m1 m2 m3 w1 w2";

/** "a > b": nothing from a reaches b. The nodes j1 and j2 are managers on other machines. */
const CASES = [
  { cut: "", chosen: ALL },
  { cut: "w1 / m1 m2 m3 w2", chosen: "m1 m2 m3 w2" },
  { cut: "m1 w1 w2 / m2 m3", chosen: "m2 m3" },
  { cut: "m1 w1 / m2 m3 w2", stopped: "m1 w2", chosen: "m2 m3 w2" },
  { cut: "m1 w1 / m2 m3 w2", stopped: "m2", chosen: ALL },
  { cut: "m1 w1 / m2 m3 w2", stopped: "m2 m3 w2", chosen: ALL },
  { cut: "m1 / m2 / m3 w1 w2", chosen: ALL },
  { cut: "m1 / m2 / m3", chosen: ALL },
  { cut: "w1 / w2", chosen: ALL },
  { cut: "w1 / m1", chosen: ALL },
  { cut: "w1 > m1 m2 m3 w2", chosen: "m1 m2 m3 w2" },
  { cut: "m2 m3 w1 w2 > m1", chosen: "m2 m3 w1 w2" },
  { all: "m1 m2 w1", cut: "m1 / m2 w1", chosen: "m1 m2 w1" },
  { all: "m1 w1 j1 j2", cut: "m1 / w1 j1 j2", chosen: "w1 j1 j2" },
  { all: "m1 w1 j1 j2", cut: "m1 / w1 j1 j2", stopped: "w1", chosen: "m1 w1 j1 j2" },
];

describe("the entry nodes of a local cluster", () => {
  for (const { all = ALL, cut, stopped = "none", chosen } of CASES) {
    it(`are ${chosen} in the partition "${cut}", with ${stopped} stopped`, () => {
      const groups = cut.split(/ [/>] /).map((group) => group.split(" "));
      const nodes = all.split(" ").map((name): EntryCandidate => {
        const own = groups.find((group) => group.includes(name));
        const receivesAll = own === undefined || (cut.includes(">") && own === groups[0]);
        const state = stopped.includes(name) ? "stopped" : "running";
        return {
          name,
          address: name,
          blocked: receivesAll ? [] : groups.filter((group) => group !== own).flat(),
          canServe: state === "running" && !name.startsWith("j"),
          manager: name.startsWith("w") ? undefined : state,
        };
      });
      expect(chooseEntryNodes(nodes).join(" ")).to.equal(chosen);
    });
  }
});
