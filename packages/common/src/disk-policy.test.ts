import { expect } from "chai";
import {
  type DiskLevel,
  EVICTION_ORDER,
  findEvictionNeed,
  findShortage,
  getUpdateFloor,
  type PlannedWrite,
  rateDiskSpace,
} from "./disk-policy.ts";
import { findStoragePool } from "./mount-table.ts";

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

describe("a filling disk", () => {
  const MIB = 2 ** 20;
  const disk = (free: number, freeFiles = 100_000) => ({
    ...{ bytes: 2000 * MIB, freeBytes: free * MIB, usableBytes: free * MIB },
    ...{ files: 100_000, freeFiles, disk: "zfs:tank" },
  });
  const large = { bytes: 500 * MIB };

  // The number of kinds that are evicted, the level, and whether the write is refused.
  const rows: [string, ReturnType<typeof disk>, PlannedWrite, [number, DiskLevel, boolean]][] = [
    ["with room", disk(401), {}, [0, "enough", false]],
    ["below a fifth", disk(399), {}, [2, "enough", false]],
    ["near the warning", disk(249), {}, [4, "enough", false]],
    ["low", disk(199), {}, [4, "low", false]],
    ["in the reserve", disk(99), {}, [5, "reserve", true]],
    ["in the reserve, for a rollback", disk(99), { priority: "urgent" }, [5, "reserve", false]],
    ["full", disk(3), { priority: "urgent" }, [5, "full", true]],
    ["below a fifth of its inodes", disk(999, 19_999), {}, [2, "enough", false]],
    ["in the reserve of inodes", disk(999, 4999), {}, [5, "reserve", true]],
    ["before a large write", disk(599), large, [4, "enough", true]],
    ["low, before a large write", disk(199), large, [4, "low", true]],
    ["low, before an optional write", disk(199), { priority: "optional" }, [4, "low", true]],
    ["before a write that can never fit", disk(599), { bytes: 2000 * MIB }, [0, "enough", true]],
  ];
  for (const [name, space, write, [kinds, level, isRefused]] of rows) {
    it(name, () => {
      const request = { ...write, diskBytes: space.bytes };
      const evicted = EVICTION_ORDER.filter((kind) => findEvictionNeed(kind, space, request));
      expect(evicted).to.deep.equal(EVICTION_ORDER.slice(0, kinds));
      expect(rateDiskSpace(space, "enough")).to.equal(level);
      expect(findShortage(space, write) !== undefined).to.equal(isRefused);
    });
  }

  it("evicts nothing for a write to another disk", () => {
    expect(findEvictionNeed("unpacked", disk(599), { ...large, diskBytes: 1 })).to.equal(undefined);
  });

  it("knows a disk whose size has changed", () => {
    const request = { ...large, disk: "zfs:tank", diskBytes: 1999 * MIB };
    expect(findEvictionNeed("unpacked", disk(599), request)?.bytes).to.equal(MIB);
  });

  it("is one disk for all datasets of a pool, and for all subvolumes", () => {
    const mounts = [
      "1 0 0:20 / / rw - zfs tank/root rw",
      "2 1 0:21 / /var rw shared:1 - zfs tank/var rw",
      "3 1 0:30 /@a /a rw - btrfs /dev/sdb rw",
      "4 1 8:1 / /b rw - ext4 /dev/sda1 rw",
      "5 4 0:30 /@b /b rw - btrfs /dev/sdb rw",
    ].join("\n");
    const pools = ["/about", "/var/lib", "/a", "/b/c"].map((path) => findStoragePool(mounts, path));
    expect(pools).to.deep.equal(["zfs:tank", "zfs:tank", "0:30", "0:30"]);
  });

  it("lets a standby's update take half of what is left, but not the last of it", () => {
    const floors = [1000, 150, 40, 10].map((free) => getUpdateFloor(disk(free)) / MIB);
    expect(floors).to.deep.equal([100, 75, 20, 8]);
  });
});
