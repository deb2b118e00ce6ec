/** The remedies that `skein status` prints on installed servers. */
import { findPackageRoot } from "@skein/common/system/install/program-package";
import { expect } from "chai";
import { BridgedHosts } from "../hosts/network.ts";
import { needContainerNetworks } from "../images/busybox.ts";
import { Server } from "../support/server.ts";
import { until } from "../support/wait.ts";
import { followAdvice, listCommands, readCommand, type Shell, waitForEnd } from "./follow.ts";

const DEADLINE_MS = 90_000;
const COPY_AT = 4;

describe("the remedies on servers", function () {
  this.timeout(300_000);
  const hosts = new BridgedHosts(COPY_AT);
  const servers: Server[] = [];
  let [first, second, third] = servers as [Server, Server, Server];
  const on =
    (server: Server): Shell =>
    (line) =>
      server.sh(line);
  const sh: Shell = (line) => first.sh(line);

  async function joinAs(role: string, server: Server): Promise<void> {
    const token = (await sh(`skein swarm join-token -q ${role}`)).trim();
    await server.sh(`skein swarm join --token ${token} ${first.address}:2377`);
  }

  before(async function () {
    needContainerNetworks(this);
    await hosts.make();
    servers.push(...[1, 2, 3].map((at) => new Server(`server-${at}`, hosts, at)));
    [first, second, third] = servers as [Server, Server, Server];
    const install = `${findPackageRoot()}/packages/cli/bin/skein install`;
    await Promise.all(servers.map((server) => server.sh(install)));
    await sh(`skein swarm init --advertise-addr ${first.address}`);
    for (const server of [second, third]) await joinAs("manager", server);
  });
  beforeEach(() =>
    until(DEADLINE_MS, "every node is ready", async () => {
      const { nodes, quorum } = await first.readStatus();
      return nodes.every(({ state }) => state === "ready") && quorum.contact === quorum.voters;
    }),
  );
  after(async () => {
    for (const server of servers) await server.remove();
    await hosts.remove();
  });

  it("node-down: starts the node", async () => {
    await third.crash();
    await followAdvice(sh, { kind: "node-down", on: [on(third)] });
  });

  it("no-majority: starts the managers", async () => {
    await Promise.all([second.stopNode(), third.stopNode()]);
    await followAdvice(sh, { kind: "no-majority", choice: /join/, on: [on(second), on(third)] });
  });

  it("node-down: removes a manager that another has replaced, and keeps its labels", async () => {
    await sh("skein node update --label-add disk=ssd server-3");
    await third.sh("skein swarm leave --force");
    await joinAs("worker", third);
    await followAdvice(sh, { kind: "node-down", choice: /label-add/ });
    expect(await sh("skein node inspect server-3")).to.include("ssd");
  });

  it("node-copied: makes the copy a new node", async () => {
    const copy = await third.copyTo(COPY_AT);
    servers.push(copy);
    const advice = { kind: "node-copied" } as const;
    const steps = await copy.sh(`! ${await readCommand(sh, advice)}`);
    await copy.sh(listCommands(steps)[0] ?? expect.fail(steps));
    await waitForEnd(sh, advice);
    await servers.pop()?.remove();
  });

  it("manager-without-vote: makes it a worker again", async () => {
    // Its manager process cannot create its directory.
    await third.sh("rm -rf /var/lib/skein/manager; ln -s /proc/none /var/lib/skein/manager");
    await sh("skein node promote server-3 || true");
    await followAdvice(sh, { kind: "manager-without-vote" });
    await third.sh("rm -f /var/lib/skein/manager");
  });

  it("majority-on-one-machine: gives each machine one vote", async () => {
    await followAdvice(sh, { kind: "majority-on-one-machine" });
  });

  it("limit-reached: chooses the addresses of published ports", async () => {
    await second.sh(`for at in $(seq 0 299); do
      echo "address add 198.18.$((at / 200)).$((at % 200 + 1))/32 dev lo"; done | ip -batch -`);
    await sh("skein service create -d --name web -p 8080:3000 --replicas 0 host sleep 9999");
    await followAdvice(sh, { kind: "limit-reached", values: { LIST: `${first.address}/24` } });
  });
});
