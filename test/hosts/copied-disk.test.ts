/** Copies of the disks of installed servers boot beside their originals, and in their place. */
import type { ManagerStatusResponse } from "@skein/common/api/status-response";
import { findPackageRoot } from "@skein/common/system/install/program-package";
import { expect } from "chai";
import { needContainerNetworks } from "../images/busybox.ts";
import { Server } from "../support/server.ts";
import { IS_LONG } from "../support/tier.ts";
import { eventually, until } from "../support/wait.ts";
import { BridgedHosts } from "./network.ts";

const DEADLINE_MS = 60_000;
const COPY_AT = 4;
const WRITER = "sh -c 'echo started >>/data/rows; exec sleep 9999'";
const ROWS = "find /var/lib/skein/volumes -name rows -exec cat {} +";

describe("a copy of a server's disk", function () {
  this.timeout(4 * DEADLINE_MS);
  const hosts = new BridgedHosts(COPY_AT);
  let servers: Server[] = [];
  let copy: Server | undefined;

  async function startCluster(roles: readonly string[]): Promise<void> {
    await hosts.make();
    servers = roles.map((_, index) => new Server(`server-${index + 1}`, hosts, index + 1));
    const install = `${findPackageRoot()}/packages/cli/bin/skein install`;
    await Promise.all(servers.map((server) => server.sh(install)));
    const [first, ...others] = servers as [Server, ...Server[]];
    await first.sh(`skein swarm init --advertise-addr ${first.address}`);
    for (const other of others) {
      const token = (await first.sh(`docker swarm join-token -q ${roles[other.at - 1]}`)).trim();
      await other.sh(`docker swarm join --token ${token} ${first.address}:2377`);
    }
  }

  const readStatus = async (server: Server): Promise<ManagerStatusResponse> =>
    JSON.parse(await server.sh("skein status --json"));

  const fails = (server: Server, line: string): Promise<string> => server.sh(`! ${line}`);

  /** Returns what `skein status` says on the refused machine. */
  function awaitRefusal(refused: Server, holder: Server): Promise<string> {
    return eventually(DEADLINE_MS, "the refusal", async () => {
      const text = await fails(refused, "skein status");
      expect(text).to.include(`was refused, because ${holder.address} runs a node`);
      return text;
    });
  }

  function awaitReport(manager: Server, refused: Server): Promise<void> {
    return eventually(DEADLINE_MS, "the report", async () => {
      const { problems } = await readStatus(manager);
      const found = problems.find(({ kind }) => kind === "node-copied");
      expect(found?.problem).to.include(refused.address);
    });
  }

  /** Runs the command with which the refusal ends. */
  const takeOver = (refused: Server, text: string) => refused.sh(/rm \/\S+/.exec(text)?.[0] ?? "!");

  const readNode = (manager: Server, name: string, format: string): Promise<string> =>
    manager.sh(`docker node inspect ${name} --format '${format}'`).then((text) => text.trim());

  const countProcesses = async (server: Server, pattern: string): Promise<number> =>
    Number(await server.sh(`pgrep -cf '${pattern}' || true`));

  async function removeCopy(): Promise<void> {
    await copy?.remove();
    copy = undefined;
    await hosts.reset(COPY_AT);
  }

  async function removeAll(): Promise<void> {
    for (const server of [...servers.splice(0), copy]) await server?.remove();
    copy = undefined;
    await hosts.remove();
  }

  before(function () {
    needContainerNetworks(this);
  });

  describe("of one manager and one worker", () => {
    let manager: Server;
    let worker: Server;
    const describeWorker = () =>
      readNode(manager, worker.name, "{{.Status.State}} {{.Status.Addr}}");

    before("a task that writes to a volume", async () => {
      await startCluster(["manager", "worker"]);
      [manager, worker] = servers as [Server, Server];
      await manager.sh(
        "mkdir -p /run/i/bin; cp /bin/busybox /run/i/bin; for n in sh sleep; do ln -s busybox " +
          "/run/i/bin/$n; done; tar -c -C /run/i . | docker import - box",
      );
      const placed = "--constraint node.role==worker --mount type=volume,src=data,dst=/data";
      await manager.sh(
        `docker service create -d --name db --stop-grace-period 1s ${placed} box ${WRITER}`,
      );
      await until(DEADLINE_MS, "a row", async () => (await worker.sh(ROWS)) === "started\n");
    });
    afterEach(removeCopy);
    after(removeAll);

    if (!IS_LONG) {
      it("is refused as a worker, is reported, and leaves without harm", async () => {
        copy = await worker.copyTo(COPY_AT);
        await awaitRefusal(copy, worker);
        await awaitReport(manager, copy);
        expect(await fails(manager, "skein doctor")).to.include("has a copy of its identity");
        expect(await fails(copy, "skein doctor")).to.include("was refused");
        expect(copy.log).to.include("refused as a copy");
        await copy.sh("skein swarm leave");
        expect(await copy.sh("skein status")).to.include("not in a cluster");
        expect(await describeWorker()).to.equal(`ready ${worker.address}`);
        expect([await worker.sh(ROWS), await copy.sh(ROWS)]).to.eql(["started\n", "started\n"]);
      });

      it("is refused as the leader, and starts no manager", async () => {
        copy = await manager.copyTo(COPY_AT);
        await awaitRefusal(copy, manager);
        await awaitReport(manager, copy);
        expect(await countProcesses(copy, "skein-manage[r]")).to.equal(0);
        expect(await describeWorker()).to.equal(`ready ${worker.address}`);
      });
      return;
    }

    it("stays refused while the original reboots, and takes over on request", async () => {
      const other = await worker.copyTo(COPY_AT);
      copy = other;
      const text = await awaitRefusal(other, worker);
      await worker.cutPower();
      await other.cutPower();
      await other.boot();
      await awaitRefusal(other, worker);
      await worker.boot();
      await until(DEADLINE_MS, "a restart", async () => (await worker.sh(ROWS)) !== "started\n");
      expect(await other.sh(ROWS)).to.equal("started\n");

      await worker.cutPower();
      await takeOver(other, text);
      await until(DEADLINE_MS, "a start", async () => (await other.sh(ROWS)) !== "started\n");
      await worker.boot();
      await awaitRefusal(worker, other);
      expect(await describeWorker()).to.equal(`ready ${other.address}`);
    });
  });

  if (!IS_LONG) return;

  describe("of three managers", () => {
    const awaitManagers = (at: Server, expected: readonly Server[]): Promise<void> =>
      eventually(DEADLINE_MS, "three managers", async () => {
        const format = "{{.ManagerStatus.Addr}} {{.ManagerStatus.Reachability}}";
        const listed = await readNode(at, "server-1 server-2 server-3", format);
        const wanted = expected.map(({ address }) => `${address}:2377 reachable`);
        expect(listed.split("\n")).to.have.members(wanted);
        expect((await readStatus(at)).quorum).to.include({ voters: 3, contact: 3 });
      });

    async function findLeader(): Promise<readonly [Server, Server, Server]> {
      const { leader } = await readStatus(servers[0] as Server);
      const rank = ({ name }: Server): number => Number(name !== leader?.name);
      return servers.toSorted((a, b) => rank(a) - rank(b)) as [Server, Server, Server];
    }

    before(async () => {
      await startCluster(["manager", "manager", "manager"]);
      await awaitManagers(servers[0] as Server, servers);
    });
    afterEach(removeCopy);
    after(removeAll);

    it("stops when it started without a network and finds the cluster later", async () => {
      const [leader, second] = await findLeader();
      await hosts.partition([1, 2, 3], [COPY_AT]);
      const other = await leader.copyTo(COPY_AT);
      copy = other;
      await until(DEADLINE_MS, "it runs", () => other.log.includes('"raft role"'));
      // The new leader has not had a session with the original.
      await leader.stopNode();
      await leader.startNode();
      await hosts.heal();
      await awaitRefusal(other, leader);
      expect(await countProcesses(other, "skein-manage[r]")).to.equal(0);
      await awaitManagers(second, servers);
      await awaitReport(second, other);
      for (const { log } of servers) expect(log).not.to.include(`${other.address}:2377`);
    });

    it("takes a follower's place with an outdated log", async () => {
      const [leader, second, third] = await findLeader();
      const other = await third.copyTo(COPY_AT);
      copy = other;
      const text = await awaitRefusal(other, third);
      await third.sh("echo 1 | docker config create later -; docker config inspect later");
      await third.cutPower();
      await takeOver(other, text);
      await awaitManagers(leader, [leader, second, other]);
      // The next write needs the copy's vote.
      await second.cutPower();
      await until(DEADLINE_MS, "a write", () => other.sh("docker config rm later").then(Boolean));
    });
  });
});
