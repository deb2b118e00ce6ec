import { execFileSync } from "node:child_process";
import { expect } from "chai";
import { instant, wallTime } from "../../time.ts";
import {
  GC_DELAY_MS,
  GC_HEAP_BYTES_MAX,
  GC_WORK_BYTES_MIN,
  IdleGarbageCollector,
} from "./heap-sweeper.ts";

function sweeping() {
  const timers = new Set<() => void>();
  const after = (_delayMs: number, what: () => void) => {
    timers.add(what);
    return { cancel: () => void timers.delete(what) };
  };
  const heap = { bytes: 0, ms: 0, collections: 0 };
  const sweeper = new IdleGarbageCollector(
    { now: () => instant(0), wall: () => wallTime(0), after },
    { usedBytes: () => heap.bytes, busyMs: () => heap.ms, collect: () => (heap.collections += 1) },
  );
  const wait = () => {
    const due = [...timers];
    timers.clear();
    for (const what of due) what();
    return heap.collections;
  };
  return { sweeper, heap, wait };
}

describe("the heap sweeper", () => {
  it("collects once after several snapshots", () => {
    const { sweeper, wait } = sweeping();
    sweeper.noteGarbage(GC_WORK_BYTES_MIN);
    sweeper.noteGarbage(GC_WORK_BYTES_MIN);
    expect([wait(), wait()]).to.deep.equal([1, 1]);
  });

  it("waits until the process is no longer busy", () => {
    const { sweeper, heap, wait } = sweeping();
    sweeper.noteGarbage(GC_WORK_BYTES_MIN);
    heap.ms += GC_DELAY_MS / 2;
    expect([wait(), wait()]).to.deep.equal([0, 1]);
  });

  it("does not collect after a small snapshot", () => {
    const { sweeper, wait } = sweeping();
    sweeper.noteGarbage(GC_WORK_BYTES_MIN - 1);
    expect(wait()).to.equal(0);
  });

  it("leaves a large heap alone", () => {
    const { sweeper, heap, wait } = sweeping();
    heap.bytes = GC_HEAP_BYTES_MAX + 1;
    sweeper.noteGarbage(GC_WORK_BYTES_MIN);
    expect(wait()).to.equal(0);
  });

  it("shrinks the heap of a real process, which then exits", () => {
    const program = `
      const { IdleGarbageCollector } = require("@skein/common/system/process/heap-sweeper");
      let litter = Array.from({ length: 300_000 }, (_, at) => ({ text: "x" + at }));
      litter = undefined;
      const before = process.memoryUsage().heapTotal;
      new IdleGarbageCollector({ after: (_ms, f) => void setImmediate(f) }).noteGarbage(Infinity);
      setTimeout(() => console.log(process.memoryUsage().heapTotal / before), 500);`;
    const args = ["--require", "tsx/cjs", "--eval", program];
    expect(Number(execFileSync(process.execPath, args, { encoding: "utf8" }))).to.be.below(0.6);
  });
});
