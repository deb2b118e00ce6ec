/** A cluster of the last release gets today's network rules while its containers keep running. */
import { expect } from "chai";
import { needContainerNetworks } from "../images/busybox.ts";
import {
  type BuiltRelease,
  buildRelease,
  LAST_RELEASE,
  needRelease,
} from "../support/last-release.ts";
import { ReachCluster } from "./reach-cluster.ts";

describe("who can reach whom during an upgrade", function upgrade() {
  this.timeout(300_000);
  let release: BuiltRelease | undefined;
  let cluster: ReachCluster | undefined;

  before("the release", function build() {
    needContainerNetworks(this);
    needRelease(this, LAST_RELEASE);
    release = buildRelease(LAST_RELEASE);
  });
  afterEach("no trace", () => cluster?.remove());
  after("no release", () => release?.remove());

  for (const plane of ["loopback", "kernel"] as const) {
    it(`is as the table says on the ${plane} plane, with no container restarted`, async () => {
      cluster = new ReachCluster(plane);
      const [first] = cluster.machines;
      const current = first.root;
      for (const machine of cluster.machines) machine.root = release?.root ?? "";
      await cluster.start();
      for (const machine of cluster.machines.toReversed()) {
        await machine.stopWorker();
        machine.root = current;
        await machine.start();
        if (machine === first) await cluster.startBuild();
        expect(await cluster.findForbiddenPaths(), machine.name).to.deep.equal([]);
      }
      expect(cluster.hasSameProcesses()).to.equal(true);
    });
  }
});
