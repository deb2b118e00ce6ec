import { expect } from "chai";
import { type EndedData, planDataEviction } from "./data-policy.ts";

describe("the data that a node evicts", () => {
  const MIB = 2 ** 20;

  /** `L60` is a layer of 60 MiB, and `C60/9` a copy with 9 files. */
  function parse(id: string): EndedData {
    const [size = 0, files = 1] = id.slice(1).split("/").map(Number);
    return { id, kind: id.startsWith("L") ? "layer" : "copy", bytes: size * MIB, files };
  }

  // The reserve is 100 MiB and 5,000 inodes. The level ends at 125 MiB. Tasks start with 8 MiB.
  const rows: [name: string, free: number, data: string, evicted: string, freeFiles?: number][] = [
    ["nothing outside the reserve", 100, "L900 C900", ""],
    ["the largest layer", 99, "L30 L900 L40", "L900"],
    ["layers until the level ends", 0, "L1 L50 L60 L40 L30", "L60 L50 L40"],
    ["a layer before a larger copy", 90, "C900 L40", "L40"],
    ["no copy if layers just leave the reserve", 90, "C900 L15 L1", "L15"],
    ["the smallest copy that is enough", 88, "C10 C60 C900", "C60"],
    ["as few copies as possible", 0, "C10 C30 C60 C100", "C100 C30"],
    ["no layer if a copy must go and is enough", 50, "L1 L2 C80", "C80"],
    ["a layer that saves a larger copy", 50, "L1 L30 C50 C900", "L30 C50"],
    ["nothing if all is too little", 20, "L30 C30", ""],
    ["a layer that lets tasks start again", 0, "L30 L20 C40", "L30"],
    ["no copy for that", 0, "L1 C40", ""],
    ["the layer with the most files, for inodes", 999, "L900/5 L1/7000", "L1/7000", 0],
    ["no large copy of few files, for inodes", 999, "C900/5", "", 0],
    ["one layer for bytes and one for inodes", 0, "L900 L800 L1/7000", "L900 L1/7000", 0],
  ];
  for (const [name, free, data, evicted, freeFiles = 100_000] of rows) {
    it(`is ${name}`, () => {
      const freeBytes = free * MIB;
      const space = { bytes: 2000 * MIB, freeBytes, usableBytes: freeBytes, files: 1e5, freeFiles };
      const plan = planDataEviction(space, data.split(" ").map(parse));
      expect(plan.map(({ id }) => id).join(" ")).to.equal(evicted);
    });
  }
});
