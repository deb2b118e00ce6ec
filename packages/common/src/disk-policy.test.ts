import { expect } from "chai";
import { type DiskLevel, rateDiskSpace } from "./disk-policy.ts";

describe("the level of a disk's free space", () => {
  const GIB = 2 ** 30;
  const rate = (size: number, free: number, before: DiskLevel = "enough") =>
    rateDiskSpace(
      { bytes: size * GIB, freeBytes: free * GIB, usableBytes: free * GIB, files: 0, freeFiles: 0 },
      before,
    );

  it("is low below both 10% and 5 GiB", () => {
    const levels = [rate(20, 2.1), rate(20, 1.9), rate(1000, 6), rate(1000, 4), rate(0, 0)];
    expect(levels).to.deep.equal(["enough", "low", "enough", "low", "enough"]);
  });

  it("needs more room to recover", () => {
    expect([rate(20, 2.1, "low"), rate(20, 2.6, "low")]).to.deep.equal(["low", "enough"]);
    const levels = [rate(20, 0.003), rate(20, 0.006, "full"), rate(20, 0.006, "low")];
    expect(levels).to.deep.equal(["full", "full", "reserve"]);
  });

  it("is not full while only root can write", () => {
    const space = { bytes: 20 * GIB, freeBytes: 0, usableBytes: GIB, files: 0, freeFiles: 0 };
    expect(rateDiskSpace(space, "enough")).to.equal("reserve");
  });

  it("counts inodes", () => {
    const space = { bytes: GIB, freeBytes: GIB, usableBytes: GIB, files: 10_000 };
    expect(rateDiskSpace({ ...space, freeFiles: 900 }, "enough")).to.equal("low");
    expect(rateDiskSpace({ ...space, freeFiles: 9 }, "enough")).to.equal("full");
  });
});
