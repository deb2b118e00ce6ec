import { needLinux } from "@skein/common/system/skip.testing";
import { expect } from "chai";
import { type CpuSnapshot, computeCpuLoad, readCpuSnapshot } from "./busy.ts";
import { type BenchRecord, measureForPage } from "./published-run.ts";

const OWN_PID = 10;

/** Each process is its pid, its parent and its CPU time. */
function snapshot(
  atMs: number,
  ...rows: readonly (readonly [number, number, number])[]
): CpuSnapshot {
  const processes = rows.map(([pid, parent, cpuMs]) => ({ pid, parent, cpuMs }));
  const busyMs = processes.reduce((sum, { cpuMs }) => sum + cpuMs, 0);
  return { atMs, busyMs, stealMs: atMs / 50, processes };
}

/** Publishes benchmarks of 10 s each, on a machine whose other work fills a core at some times. */
async function publish(names: readonly string[], isBusy: (second: number) => boolean) {
  let [second, othersMs] = [0, 0];
  const pause = (milliseconds: number): Promise<void> => {
    for (const end = second + milliseconds / 1000; second < end; second += 1) {
      if (isBusy(second)) othersMs += 1000;
    }
    return Promise.resolve();
  };
  const failures: Record<string, BenchRecord["failure"]> = {};
  const argument = { counts: "rounds", full: 1, short: 1 };
  const benchmarks = names.map((name) => [name, { measures: name, argument, run: () => pause(0) }]);
  const refusal = await measureForPage(Object.fromEntries(benchmarks), {
    ownPid: OWN_PID,
    setup: { date: "", skein: "", machine: "", software: "" },
    interrupt: new AbortController().signal,
    pause,
    readCpu: () => snapshot(second * 1000, [1, 0, othersMs]),
    run: async (name) => {
      await pause(10_000);
      return name === "broken" ? { results: [], failure: "an error" } : { results: [] };
    },
    save: (name, { failure }) => {
      failures[name] = failure;
    },
  });
  return { refusal, failures };
}

describe("the check for a busy machine", () => {
  it("counts other processes, new and reaped ones too, but not our descendants", () => {
    const before = snapshot(0, [1, 0, 500], [2, 1, 300], [OWN_PID, 1, 0]);
    const after = snapshot(
      1000,
      [1, 0, 900],
      [3, 1, 50],
      [4, 11, 700],
      [OWN_PID, 1, 80],
      [11, OWN_PID, 90],
    );
    expect(computeCpuLoad(before, after, OWN_PID)).to.deep.equal({ others: 15, steal: 2 });
  });

  it("reads this process from /proc", function () {
    needLinux(this); // Only Linux has it.
    const own = readCpuSnapshot().processes.find(({ pid }) => pid === process.pid);
    expect(own?.parent).to.equal(process.ppid);
    expect(own?.cpuMs).to.be.above(0);
  });

  it("waits for other work to end", async () => {
    const outcome = await publish(["a"], (second) => second < 20);
    expect(outcome).to.deep.equal({ refusal: undefined, failures: { a: undefined } });
  });

  it("refuses the next benchmark on a busy machine, and keeps the earlier one", async () => {
    const { refusal, failures } = await publish(["a", "b"], (second) => second >= 12);
    expect(refusal).to.include("Cannot start benchmark b: other processes used 100% of a core");
    expect(failures).to.deep.equal({ a: undefined });
  });

  it("rejects a disturbed or failed benchmark, and continues", async () => {
    const { failures } = await publish(["a", "broken", "c"], (second) => second > 4 && second < 8);
    const a = "other processes used 30% of a core, and the limit is 10%";
    expect(failures).to.deep.equal({ a, broken: "an error", c: undefined });
  });
});
