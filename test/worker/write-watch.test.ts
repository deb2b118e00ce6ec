/** When a disk counts as hung or read-only, and when it is only slow. */
import type { DiskError } from "@skein/common/io/disk";
import { WriteWatch } from "@skein/worker/agent/write-watch";
import { expect } from "chai";
import { SimClock } from "../sim/sim-clock.ts";
import { SimRandom } from "../sim/sim-random.ts";
import { NodeDisk } from "../sim/world/node-disk.ts";

function startWatch(countDeviceWrites: () => number | undefined = () => undefined) {
  const clock = new SimClock();
  const process = clock.process({ wallOffsetMs: 0, instantOffsetMs: 0, pace: 1 });
  const disk = new NodeDisk(new SimRandom(1));
  disk.attach(process);
  const reports: (string | undefined)[] = [];
  const deps = { disk: disk.disk, clock: process, countDeviceWrites };
  const watch = new WriteWatch(deps, (fault) => reports.push(fault?.problem));
  watch.start();
  clock.runFor(5500);
  return { clock, process, disk, watch, reports };
}

const HANGS = "its disk hangs, so it starts no tasks";

describe("the watch on a node's writes", () => {
  it("reports a hang within 20 s, with one write in flight, and then its end", () => {
    const { clock, disk, reports } = startWatch();
    let writes = 0;
    disk.disk.observe(({ kind }) => {
      if (kind === "write") writes += 1;
    });
    disk.hang();
    clock.runFor(20_000);
    expect(reports).to.deep.equal([HANGS]);
    clock.runFor(600_000);
    expect(writes).to.equal(1);
    disk.repair();
    clock.runFor(10);
    expect(reports).to.deep.equal([HANGS, undefined]);
  });

  it("does not report a disk whose every sync takes 14 s", () => {
    const { clock, disk, reports } = startWatch();
    disk.syncMs = 14_000;
    clock.runFor(300_000);
    expect(reports).to.deep.equal([]);
  });

  it("does not report any latency while the device completes other writes", () => {
    let count = 0;
    const { clock, disk, reports } = startWatch(() => count);
    disk.hang();
    for (; count < 30; count += 1) clock.runFor(10_000);
    expect(reports).to.deep.equal([]);
    clock.runFor(17_000);
    expect(reports).to.deep.equal([HANGS]);
  });

  it("does not take a pause of its process for a hang", () => {
    const { clock, process, disk, reports } = startWatch();
    disk.syncMs = 3000;
    clock.runFor(5000);
    process.stop();
    clock.runFor(600_000);
    process.continue();
    clock.runFor(10_000);
    expect(reports).to.deep.equal([]);
  });

  it("names a read-only disk, and takes no shortage for a fault", () => {
    const { watch, reports } = startWatch();
    const errors: readonly DiskError[] = [
      { code: "no-space", message: "ENOSPC: no space left on device" },
      { code: "io", message: "EMFILE: too many open files" },
      { code: "io", message: "EROFS: read-only file system" },
    ];
    for (const error of errors) watch.record(error);
    expect(reports).to.deep.equal(["its disk is read-only, so it starts no tasks"]);
  });
});
