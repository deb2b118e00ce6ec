/**
 * Tests what is written where for both cgroup versions, on a tree of plain files.
 * test/integration/engine.test.ts tests against the real kernel, with the machine's version.
 */
import { existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { taskId } from "@skein/common/ids";
import { probeCgroupSupport } from "@skein/common/system/process/cgroups";
import { expect } from "chai";
import type { RunSpec } from "../engine.ts";
import { Cgroups } from "./cgroup.ts";

const NODE = "skein-node-1";
const LIMITS = { limitNanoCpus: 500_000_000, limitMemoryBytes: 64 * 1024 ** 2, limitPids: 20 };
const MILLION = 1_000_000;

// Only the id and the limits of the spec are read.
const requested = (limits: Partial<RunSpec>) => ({ taskId: taskId("t1"), ...limits }) as RunSpec;

describe("cgroups", () => {
  let root: string;
  const path = (...parts: readonly string[]) => join(root, ...parts);
  const read = (...parts: readonly string[]) => readFileSync(path(...parts), "utf8");

  function file(text: string, ...parts: readonly string[]): void {
    mkdirSync(join(path(...parts), ".."), { recursive: true });
    writeFileSync(path(...parts), text);
  }

  beforeEach(() => {
    root = mkdtempSync(join(tmpdir(), "skein-cgroup-"));
  });
  afterEach(() => rmSync(root, { recursive: true }));

  /** Sets up version 2, with the process in a group that offers `controllers`. */
  function second(controllers: string): Cgroups {
    file("0::/own\n", "proc", "cgroup");
    file(`cgroup2 ${path("tree")} cgroup2 rw 0 0\n`, "proc", "mounts");
    file(controllers, "tree", "own", "cgroup.controllers");
    file("", "tree", "own", "cgroup.subtree_control");
    // A kernel makes these files with each folder.
    file(controllers, "tree", "own", NODE, "cgroup.controllers");
    file("", "tree", "own", NODE, "cgroup.subtree_control");
    return new Cgroups(NODE, path("proc"));
  }

  it("of version 2 are limited by cpu.max, memory.max and pids.max, the process last", async () => {
    const groups = second("cpu memory pids");
    expect(groups.kinds()).to.deep.equal(["cpu", "memory", "pids"]);
    await groups.enter(requested(LIMITS), MILLION);
    const group = ["tree", "own", NODE, "t1"] as const;
    expect(read(...group, "cpu.max")).to.equal("50000 100000");
    expect(read(...group, "memory.max")).to.equal(String(LIMITS.limitMemoryBytes));
    expect(read(...group, "pids.max")).to.equal("20");
    expect(read(...group, "cgroup.procs")).to.equal(String(MILLION));
    expect(read("tree", "own", NODE, "cgroup.subtree_control")).to.equal("+cpu +memory +pids");
  });

  it("of version 2 let a task swap as much as its memory limit", async () => {
    const groups = second("memory");
    file("max", "tree", "own", NODE, "t1", "memory.swap.max");
    await groups.enter(requested({ limitMemoryBytes: 4096 }), MILLION);
    expect(read("tree", "own", NODE, "t1", "memory.swap.max")).to.equal("4096");
  });

  it("of version 2 take a standalone container's weight, swap, reservation and CPUs", async () => {
    const groups = second("cpu cpuset memory");
    const group = ["tree", "own", NODE, "t1"] as const;
    const swap = { MemorySwap: 5000 };
    expect(groups.checkResources(swap)).to.match(/^cannot limit swap/);
    file("max", "tree", "own", NODE, "memory.swap.max");
    file("max", ...group, "memory.swap.max");
    file("0-3,8\n", "tree", "own", NODE, "cpuset.cpus.effective");
    expect(groups.checkResources({ CpusetCpus: "3-8" })).to.match(/available: 0-3,8$/);
    const cpu = { CpuShares: 512, CpuPeriod: 20_000, CpusetCpus: "1-2,8" };
    const resources = { ...swap, ...cpu, MemoryReservation: 2048 };
    expect(groups.checkResources(resources)).to.equal(undefined);
    await groups.enter(requested({ limitMemoryBytes: 4096, resources }), MILLION);
    const files = ["cpu.weight", "cpu.max", "cpuset.cpus", "memory.swap.max", "memory.low"];
    const written = files.map((name) => read(...group, name));
    expect(written).to.deep.equal(["50", "max 20000", "1-2,8", "904", "2048"]);
    expect(read("tree", "own", NODE, "cgroup.subtree_control")).to.equal("+cpuset");
  });

  it("of version 2 refuse a CPU list without the cpuset controller", () => {
    expect(second("cpu").checkResources({ CpusetCpus: "0" })).to.match(/cpuset is not delegated/);
    expect(probeCgroupSupport(path("proc"))).to.include({ cpu: true, cpuset: false, swap: false });
  });

  it("of version 2 get no controller from a group that still holds a process", () => {
    file("domain", "tree", "own", "cgroup.type");
    file(`${MILLION}\n`, "tree", "own", "cgroup.procs");
    expect(second("cpu pids").unsupported()["cpu"]).to.match(
      /holds processes that cannot be moved/,
    );
    expect(read("tree", "own", "cgroup.subtree_control")).to.equal("");
  });

  it("of version 2 stay where they are when the agent starts in its leaf", () => {
    second("cpu memory pids");
    file("", "tree", "own", "skein-agent", "cgroup.controllers");
    file("0::/own/skein-agent\n", "proc", "cgroup");
    expect(new Cgroups(NODE, path("proc")).kinds()).to.deep.equal(["cpu", "memory", "pids"]);
  });

  it("of version 2 refuse a limit whose controller is not delegated, and name it", () => {
    const groups = second("memory pids");
    expect(groups.kinds()).to.deep.equal(["memory", "pids"]);
    expect(groups.checkSpec(requested({ limitNanoCpus: 1e9 }))).to.match(
      /^cannot limit cpu: no writable cgroup: .*controller cpu is not delegated/,
    );
    expect(groups.checkSpec(requested({ limitPids: 5 }))).to.equal(undefined);
  });

  it("of version 1 are limited in the hierarchy of each controller", async () => {
    file("2:cpu,cpuacct:/\n3:memory:/\n4:pids:/\n", "proc", "cgroup");
    const mounts = ["cpu,cpuacct", "memory", "pids"].map((kind) => {
      mkdirSync(path(kind), { recursive: true });
      return `cgroup ${path(kind)} cgroup rw,${kind} 0 0`;
    });
    file(`${mounts.join("\n")}\n`, "proc", "mounts");
    file("", "memory", NODE, "t1", "memory.memsw.limit_in_bytes");
    const groups = new Cgroups(NODE, path("proc"));
    await groups.enter(requested(LIMITS), MILLION);
    expect(read("memory", NODE, "t1", "memory.memsw.limit_in_bytes")).to.equal("134217728");
    expect(read("cpu,cpuacct", NODE, "t1", "cpu.cfs_quota_us")).to.equal("50000");
    expect(read("memory", NODE, "t1", "memory.limit_in_bytes")).to.equal(
      String(LIMITS.limitMemoryBytes),
    );
    expect(read("pids", NODE, "t1", "cgroup.procs")).to.equal(String(MILLION));
    expect(existsSync(path("memory", NODE, "t1", "pids.max"))).to.equal(false);
  });

  it("hold every task, whether it has limits or not", async () => {
    await second("").enter(requested({}), MILLION);
    expect(read("tree", "own", NODE, "t1", "cgroup.procs")).to.equal(String(MILLION));
  });

  it("of version 2 give all tasks together a lower CPU weight, except in the root group", () => {
    second("cpu");
    expect(existsSync(path("tree", "own", NODE, "cpu.weight"))).to.equal(false);
    file("domain", "tree", "own", "cgroup.type");
    file("", "tree", "own", "cgroup.procs");
    second("cpu");
    expect(read("tree", "own", NODE, "cpu.weight")).to.equal("25");
  });

  it("of version 1 put a task without limits below the lower CPU weight too", async () => {
    file("2:cpu:/\n", "proc", "cgroup");
    file(`cgroup ${path("cpu")} cgroup rw,cpu 0 0\n`, "proc", "mounts");
    await new Cgroups(NODE, path("proc")).enter(requested({}), MILLION);
    expect(read("cpu", NODE, "cpu.shares")).to.equal("256");
    expect(read("cpu", NODE, "t1", "cgroup.procs")).to.equal(String(MILLION));
  });

  it("enforce no limit when no cgroup file system is mounted", () => {
    file("", "proc", "cgroup");
    file("", "proc", "mounts");
    const groups = new Cgroups(NODE, path("proc"));
    expect(groups.kinds()).to.deep.equal([]);
    expect(groups.checkSpec(requested({ limitPids: 5 }))).to.match(
      /no cgroup file system is mounted/,
    );
  });
});
