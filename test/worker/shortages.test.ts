/** What a node reports when it runs short. Plain files stand in for /proc and for cgroup v2. */
import { mkdirSync, mkdtempSync, readFileSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { taskId } from "@skein/common/ids";
import { silentLog } from "@skein/common/io/log";
import { formatMachineFault } from "@skein/common/model/machine-fault";
import type { RunSpec } from "@skein/worker/engine/engine";
import { Cgroups } from "@skein/worker/engine/limits/cgroup";
import { DataPlaneFaults } from "@skein/worker/node/data-plane-faults";
import { PoolMonitor } from "@skein/worker/pools/pool-monitor";
import { SharedPool } from "@skein/worker/pools/shared-pool";
import { reportPoolShortages } from "@skein/worker/pools/shell/report-shortages";
import { SHORTAGE_POLL_MS, ShortageWatcher } from "@skein/worker/shortages/shell/shortage-watcher";
import { SHORTAGE_NOTICE_MS } from "@skein/worker/shortages/usage";
import { expect } from "chai";
import { VirtualClock } from "../sim/virtual-clock.ts";

const MIB = 1024 ** 2;
const SCOPE = "tree/slice/scope";
const TASKS = `${SCOPE}/node`;

describe("a node's shortages", () => {
  let root: string;
  let clock: VirtualClock;
  let cgroups: Cgroups;
  let watcher: ShortageWatcher;
  let kills: number;

  function write(directory: string, files: Readonly<Record<string, string | number>>): void {
    for (const [name, text] of Object.entries(files)) {
      const path = join(root, directory, name);
      mkdirSync(dirname(path), { recursive: true });
      writeFileSync(path, `${text}\n`);
    }
  }

  function poll(ms = SHORTAGE_POLL_MS): string {
    clock.runFor(ms);
    return watcher
      .faults()
      .map((fault) => `${fault.check}: ${formatMachineFault(fault)}`)
      .join("\n");
  }

  function kill(task: string, peakMib: number, oom = 0): void {
    kills += 1;
    write("proc", { vmstat: `oom_kill ${kills}` });
    write(`${TASKS}/${task}`, {
      "memory.events": `oom ${oom}\noom_kill 1`,
      "memory.peak": peakMib * MIB,
    });
  }

  function useProcesses(blog: number, shop: number, others: number): void {
    write(TASKS, {
      "pids.current": blog + shop,
      "blog1/pids.current": blog,
      "shop1/pids.current": shop,
    });
    write("proc", { loadavg: `0.20 0.18 0.12 1/${blog + shop + others} 11206` });
  }

  const readLimit = (task = "") =>
    Number(readFileSync(join(root, TASKS, task, "pids.max"), "utf8"));
  const enter = (task: string, limits: Partial<RunSpec> = {}) =>
    cgroups.enter({ taskId: taskId(task), ...limits } as RunSpec, 1);

  beforeEach(() => {
    root = mkdtempSync(join(tmpdir(), "skein-shortages-"));
    write("proc", {
      "self/cgroup": "0::/slice/scope",
      "self/mounts": `cgroup2 ${root}/tree cgroup2 rw 0 0`,
      "self/status": "Uid:\t0\t0\t0\t0",
      "self/limits": "Max processes   4500   4500   processes",
      "sys/kernel/pid_max": 4_194_304,
      "sys/kernel/threads-max": 9000,
      meminfo: `MemTotal: ${1024 * 1024} kB\nAnonPages: ${500 * 1024} kB`,
    });
    for (const group of [dirname(SCOPE), SCOPE, TASKS]) {
      write(group, { "cgroup.controllers": "memory pids", "cgroup.subtree_control": "" });
      write(group, { "cgroup.procs": "", "pids.max": "max" });
    }
    for (const task of ["blog1", "blog2"]) {
      write(`${TASKS}/${task}`, { "memory.stat": `anon ${170 * MIB}\nfile ${900 * MIB}` });
    }
    useProcesses(10, 10, 200);
    kills = 0;
    kill("earlier1", 100);

    clock = new VirtualClock();
    cgroups = new Cgroups("node", join(root, "proc/self"));
    watcher = new ShortageWatcher({ clock, log: silentLog }, join(root, "proc"));
    watcher.start([{ kind: "service", cgroups, findName: (id) => id.slice(0, -1) }]);
  });
  afterEach(() => rmSync(root, { recursive: true }));

  it("leave out earlier kills, and those in other containers of the machine", () => {
    write("proc", { vmstat: "oom_kill 7" });
    expect(poll()).to.equal("");
  });

  for (const [peakMib, largest] of [
    [300, "blog"],
    [500, "shop"],
    [0, "shop"],
  ] as const) {
    it(`name ${largest} as the largest user if shop was killed with a peak of ${peakMib}`, () => {
      kill("shop1", peakMib);
      expect(poll())
        .to.match(/^out-of-memory: .* of service shop.* was service blog \(340 MiB\)/)
        .and.include(`--limit-memory SIZE ${largest}`);
      expect(poll(SHORTAGE_NOTICE_MS)).to.equal("");
    });
  }

  it("blame no service for the memory of other programs, unless a limit keeps those apart", () => {
    write("proc", { meminfo: `MemTotal: ${4096 * 1024} kB\nAnonPages: ${3340 * 1024} kB` });
    kill("shop1", 300);
    expect(poll()).to.include("another program (3000 MiB)").and.not.include("--limit-memory");

    poll(SHORTAGE_NOTICE_MS);
    write(SCOPE, { "memory.max": 700 * MIB, "memory.stat": `anon ${400 * MIB}` });
    kill("shop2", 300);
    expect(poll()).to.include("--limit-memory SIZE blog");
  });

  it("include a kill among the node's own processes", () => {
    write("proc", { vmstat: "oom_kill 2" });
    write(SCOPE, { "skein-agent/memory.events.local": "oom_kill 1" });
    expect(poll()).to.include("killed a process of Skein or another program");
  });

  it("tell a task's own limit from the machine's, and see each run of a task", () => {
    kill("shop1", 64, 1);
    cgroups.readExitCause("shop1");
    renameSync(join(root, TASKS, "shop1"), join(root, "removed"));
    kill("shop1", 20);
    expect(poll()).to.match(/^out-of-memory: .*peak 20 MiB.*\nlimit: .*peak 64 MiB/);
  });

  it("keep a reserve of processes below whichever limit is nearest", async () => {
    await enter("blog1");
    await enter("shop1", { limitPids: 8000 });
    expect(["", "blog1", "shop1"].map(readLimit)).to.deep.equal([9000 - 200 - 512, 6000, 8000]);

    write("proc", { "self/status": "Uid:\t1000" });
    expect([poll(), readLimit()]).to.deep.equal(["", 4500 - 512]);

    write(dirname(SCOPE), { "pids.max": 800, "pids.current": 70 });
    expect([poll(), readLimit()]).to.deep.equal(["", 800 - 50 - 100]);
  });

  it("name a task at the default limit of processes, but not below a higher one", async () => {
    await enter("blog1");
    useProcesses(5990, 10, 200);
    expect(poll()).to.match(/^processes-exhausted: service blog .* 6000 .*--limit-pids N blog$/);

    await enter("blog1", { limitPids: 8000 });
    expect(poll(60_000)).to.equal("");
  });

  it("name the largest user of a machine's processes, and leave tasks a share", () => {
    useProcesses(4000, 4200, 200);
    expect(poll()).to.match(/is service shop\. Raise kernel\.threads-max, .*N shop$/);

    useProcesses(10, 10, 8900);
    expect(poll()).to.include("is Skein or another program");
    expect(readLimit()).to.equal(9000 / 8);
  });

  it("include the proxy's pools while they are short, and its restart", () => {
    const [monitor, pool, faults] = [
      new PoolMonitor(),
      new SharedPool(9),
      new DataPlaneFaults(clock),
    ];
    const list = (ms: number): string => {
      clock.runFor(ms);
      return faults
        .list()
        .map(({ check, problem }) => `${check}: ${problem}`)
        .join("\n");
    };
    reportPoolShortages(monitor, clock, (shortages) =>
      faults.record({ kind: "fault", name: "pools", shortages }),
    );
    pool.take("shop", 1);
    pool.take("blog", 8);

    monitor.record(clock.now(), "dns", pool);
    expect(list(5000)).to.match(/^pool-exhausted: .*DNS lookups \(largest user: blog\)$/);
    expect(list(60_000)).to.equal("");

    monitor.record(clock.now(), "buffers", pool);
    list(5000);
    faults.recordRestart("SIGKILL");
    faults.record({ kind: "ready" });
    expect(list(0)).to.match(/^proxy-restarted: .*SIGKILL.*buffer memory \(largest user: blog\)$/);
    expect(list(SHORTAGE_NOTICE_MS)).to.equal("");
  });
});
