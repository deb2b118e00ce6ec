/** A cluster of an earlier release gets today's network rules while its containers keep running. */
import { expect } from "chai";
import { needContainerNetworks } from "../images/busybox.ts";
import {
  type BuiltRelease,
  buildRelease,
  needRelease,
  RELEASE_0_2,
  RELEASE_0_9,
} from "../support/last-release.ts";
import { until } from "../support/wait.ts";
import { DEADLINE_MS, HOSTS, PORTS, ReachCluster } from "./reach-cluster.ts";
import {
  createSourceService,
  GATEWAY,
  PROXY_ADDRESS,
  REQUESTS,
  readSource,
} from "./reach-source.ts";

/**
 * A development build that has no loopback ports, and would drop their address. The releases that
 * lack them are also open to their neighbours, so they cannot pass the table.
 */
const WITHOUT_LOOPBACK_PORTS = {
  commit: "8b368171c4af9287098fc779b969034a02b0ca08",
  commandVersion: 9,
};

describe("who can reach whom beside a worker of an earlier release", function mixed() {
  this.timeout(300_000);
  let release: BuiltRelease | undefined;
  let cluster: ReachCluster | undefined;

  before("the release", function build() {
    needContainerNetworks(this);
    needRelease(this, WITHOUT_LOOPBACK_PORTS);
    release = buildRelease(WITHOUT_LOOPBACK_PORTS);
  });
  afterEach("no trace", () => cluster?.remove());
  after("no release", () => release?.remove());

  for (const plane of ["loopback", "kernel"] as const) {
    it(`is as the table says on the ${plane} plane, and no loopback port is public`, async () => {
      const mixed = new ReachCluster(plane);
      cluster = mixed;
      const [first, second] = mixed.machines;
      const listOld = async (port: number) =>
        (await mixed.listSockets(HOSTS.second)).filter((row) => row.port.startsWith(`${port}/`));
      second.root = release?.root ?? "";
      await mixed.start();
      expect(await mixed.findForbiddenPaths()).to.deep.equal([]);
      await until(
        DEADLINE_MS,
        "its table",
        async () => (await listOld(PORTS.published)).length > 1,
      );
      expect(await listOld(PORTS.private)).to.deep.equal([]);

      const flags = "--detach --name pinned --constraint node.hostname==host-2".split(" ");
      const port = ["-p", "mode=host,published=8082,target=80"];
      const label = ["--label", "skein.placement.ports=127.0.0.1:8082:80"];
      const server = "box nc -ll -p 80 -e cat".split(" ");
      await first.skein("service", "create", ...flags, ...port, ...label, ...server);
      await until(DEADLINE_MS, "the reason", async () => {
        const { text } = await first.skein("service", "ps", "--no-trunc", "pinned");
        return text.includes("loopback ports not supported on 1 node");
      });

      await second.stopWorker();
      second.root = first.root;
      await second.start();
      for (const number of [PORTS.private, 8082]) {
        await until(DEADLINE_MS, `port ${number}`, async () => (await listOld(number)).length > 0);
        for (const { address } of await listOld(number)) expect(address).to.equal("127.0.0.1");
      }
    });
  }
});

describe("the proxy address beside a worker of an earlier release", function mixed() {
  this.timeout(300_000);
  let release: BuiltRelease | undefined;
  let cluster: ReachCluster | undefined;

  before("the release", function build() {
    needContainerNetworks(this);
    needRelease(this, RELEASE_0_9);
    release = buildRelease(RELEASE_0_9);
  });
  afterEach("no trace", () => cluster?.remove());
  after("no release", () => release?.remove());

  for (const plane of ["loopback", "kernel"] as const) {
    it(`is used on the ${plane} plane once the task's node is upgraded`, async () => {
      cluster = new ReachCluster(plane);
      const [first, second] = cluster.machines;
      second.root = release?.root ?? "";
      await cluster.start();
      await createSourceService(cluster);
      for (const machine of cluster.machines) {
        for (const text of Object.values(REQUESTS)) {
          expect(await readSource(machine, text), text).to.equal(GATEWAY);
        }
      }
      await second.stopWorker();
      second.root = first.root;
      await second.start();
      for (const machine of cluster.machines) {
        const source = await until(DEADLINE_MS, `a reply through ${machine.name}`, async () => {
          const seen = await readSource(machine, REQUESTS.get);
          // The earlier release's proxy may still answer.
          return seen !== GATEWAY && seen;
        });
        expect(source, machine.name).to.equal(PROXY_ADDRESS);
      }
    });
  }
});

describe("who can reach whom after an upgrade", function upgrade() {
  this.timeout(300_000);
  let release: BuiltRelease | undefined;
  let cluster: ReachCluster | undefined;

  before("the release", function build() {
    needContainerNetworks(this);
    // The last release whose nodes were open to their neighbours.
    needRelease(this, RELEASE_0_2);
    release = buildRelease(RELEASE_0_2);
  });
  afterEach("no trace", () => cluster?.remove());
  after("no release", () => release?.remove());

  for (const plane of ["loopback", "kernel"] as const) {
    it(`is as the table says on the ${plane} plane, with no container restarted`, async () => {
      cluster = new ReachCluster(plane);
      const [first] = cluster.machines;
      const current = first.root;
      for (const machine of cluster.machines) machine.root = release?.root ?? "";
      await cluster.start({ isEarlier: true });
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
