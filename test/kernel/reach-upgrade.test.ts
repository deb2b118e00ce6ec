/** A cluster of an earlier release gets today's network rules while its containers keep running. */
import { expect } from "chai";
import { needContainerNetworks } from "../images/busybox.ts";
import { type BuiltRelease, buildRelease, hasRelease, RELEASES } from "../support/last-release.ts";
import { until } from "../support/wait.ts";
import { DEADLINE_MS, HOSTS, PORTS, ReachCluster } from "./reach-cluster.ts";

/** The last release whose nodes were open to their neighbours. */
const RELEASE = RELEASES.find(({ commandVersion }) => commandVersion === 7);

describe("who can reach whom after an upgrade", function upgrade() {
  this.timeout(300_000);
  let release: BuiltRelease | undefined;
  let cluster: ReachCluster | undefined;

  before("the release", function build() {
    needContainerNetworks(this);
    if (RELEASE !== undefined && hasRelease(RELEASE)) release = buildRelease(RELEASE);
    else console.log("    skipped: this clone lacks the release's commit");
    if (release === undefined) this.skip();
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
      expect(await cluster.findForbiddenPaths(["dns"])).to.include("outside to dns over udp");
      for (const machine of cluster.machines.toReversed()) {
        await machine.stopWorker();
        machine.root = current;
        await machine.start();
      }
      if (plane === "kernel") {
        // Nothing shows whether the release or another program has turned forwarding on.
        const remedy = /run: (sysctl [\w.=]+)/.exec(first.output())?.[1];
        await cluster.run(HOSTS.first, remedy ?? expect.fail("no warning about forwarding"));
      }
      await cluster.startBuild();
      // The old rules stay until the new agent knows its tasks.
      await until(DEADLINE_MS, "the new rules", async () => {
        return !(await cluster?.reaches("neighbour", "remoteTask", "tcp"));
      });
      expect(await cluster.findForbiddenPaths()).to.deep.equal([]);
      const ports = (await cluster.listSockets(HOSTS.first)).map(({ port }) => port);
      expect(ports).to.not.include(`${PORTS.task}/tcp`);
      expect(cluster.hasSameProcesses()).to.equal(true);
    });
  }
});
