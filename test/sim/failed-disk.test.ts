/** A node whose disk hangs or is read-only, in a simulated cluster (world/failed-disks.ts). */
import { startCluster, tryManagerDisk, tryWorkerDisk } from "./world/failed-disks.ts";
import { World } from "./world/world.ts";

function start(seed: number, managers: number): World {
  const world = new World({ seed, managers, workers: 2 });
  startCluster(world);
  return world;
}

for (const failure of ["hung", "read-only"] as const) {
  describe(`a ${failure} disk`, function () {
    this.timeout(60_000);

    it("is named on an idle worker, which keeps its tasks and returns", () =>
      tryWorkerDisk(start(1, 1), failure, false));

    it("does not hold an update that has already begun", () =>
      tryWorkerDisk(start(2, 1), failure, true));

    it("is named on the leader's node", () => tryManagerDisk(start(3, 3), failure));
  });
}

describe("a hung disk of the only manager", function () {
  this.timeout(60_000);

  it("is named, though nothing can be stored", () => tryManagerDisk(start(4, 1), "hung"));
});
