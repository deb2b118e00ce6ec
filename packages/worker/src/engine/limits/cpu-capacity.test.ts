import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { availableParallelism, tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { expect } from "chai";
import { computeConcurrentStartsMax, readCpuCapacity } from "./cpu-capacity.ts";

describe("the CPU capacity of a node", () => {
  let root: string;
  beforeEach(() => {
    root = mkdtempSync(join(tmpdir(), "skein-quota-"));
  });
  afterEach(() => rmSync(root, { recursive: true }));

  function capacityWith(files: Readonly<Record<string, string>>): number {
    const groups = { "tree/a/cgroup.procs": "", "tree/a/b/cgroup.procs": "" };
    for (const [name, text] of Object.entries({ ...groups, ...files })) {
      mkdirSync(dirname(join(root, name)), { recursive: true });
      writeFileSync(join(root, name), `${text}\n`);
    }
    return readCpuCapacity(root);
  }

  it("is the smallest quota on the way up, in version 2", () => {
    const second = { cgroup: "0::/a/b", mounts: `none ${root}/tree cgroup2 rw` };
    const free = capacityWith({ ...second, "tree/a/b/cpu.max": "max 100000" });
    expect(free).to.equal(availableParallelism());
    expect(capacityWith({ "tree/a/cpu.max": "30000 100000" })).to.equal(0.3);
  });

  it("is the smallest quota on the way up, in version 1", () => {
    const capacity = capacityWith({
      cgroup: "1:cpu,cpuacct:/a/b",
      mounts: `none ${root}/tree cgroup rw,cpu,cpuacct`,
      "tree/a/b/cpu.cfs_quota_us": "25000",
      "tree/a/b/cpu.cfs_period_us": "50000",
      "tree/a/cpu.cfs_quota_us": "-1",
      "tree/a/cpu.cfs_period_us": "100000",
    });
    expect(capacity).to.equal(0.5);
  });

  it("limits the starts of each node that shares it", () => {
    expect([0.3, 1, 2, 16].map((cpus) => computeConcurrentStartsMax(1, cpus))).to.deep.equal([
      1, 2, 2, 16,
    ]);
    expect([3, 5, 50].map((nodes) => computeConcurrentStartsMax(nodes, 2))).to.deep.equal([
      2, 1, 1,
    ]);
  });
});
