/** Three managers and a worker boot with other addresses. */
import { fileURLToPath } from "node:url";
import type { ApiNode } from "@skein/common/api/objects";
import { readNodeConfigFile } from "@skein/common/system/config/node-file";
import { expect } from "chai";
import { Machine } from "../support/machine.ts";
import { waitForRoutes } from "../support/routes.ts";
import { until } from "../support/wait.ts";
import { BridgedHosts } from "./network.ts";

const DEADLINE_MS = 60_000;
const PORT = 8080;
const HELLO = fileURLToPath(new URL("../../examples/hello/server.js", import.meta.url));
const WEB = {
  Name: "web",
  TaskTemplate: {
    ContainerSpec: { Image: "host", User: "root", Command: [process.execPath, HELLO] },
  },
  EndpointSpec: { Ports: [{ Protocol: "tcp", TargetPort: 3000, PublishedPort: PORT }] },
};

describe("machines that boot with other addresses", function newAddresses() {
  this.timeout(240_000);
  const hosts = new BridgedHosts(4);
  const machines = [1, 2, 3, 4].map(
    (at) => new Machine(at, { address: hosts.address(at), inside: hosts.inside(at) }),
  );
  const [first, second, third, worker] = machines as [Machine, Machine, Machine, Machine];
  const managers = [first, second, third];

  before("a cluster with a service", async () => {
    await hosts.make();
    await Promise.all(machines.map((machine) => machine.start()));
    const refused = await worker.skein("swarm", "join", first.address);
    expect(refused.text).to.include("a new node needs --token");

    expect((await first.init()).status).to.equal(200);
    await until(DEADLINE_MS, "tokens", async () => {
      return (await first.request("GET /swarm")).status === 200;
    });
    const tokens = await first.tokens();
    for (const machine of [second, third, worker]) {
      const joined = await machine.join(first, machine === worker ? tokens.Worker : tokens.Manager);
      expect(joined.status, String(joined.message)).to.equal(200);
    }
    expect((await first.request("POST /services/create", { body: WEB })).status).to.equal(201);
    await expectHealed();
  });
  after("no trace", async () => {
    await Promise.all(machines.map((machine) => machine.remove()));
    await hosts.remove();
  });
  afterEach("logs of a failure", function logs() {
    if (this.currentTest?.state !== "failed") return;
    for (const machine of machines) {
      console.log(`--- ${machine.name}\n${machine.output().split("\n").slice(-40).join("\n")}`);
    }
  });

  it("heal by themselves if each has the address of another", async () => {
    await reboot([2, 3, 4, 1]);
    await expectHealed();
  });

  it("heal by the command that the status prints, if all addresses are new", async () => {
    await reboot([11, 12, 13, 14]);
    let status = "";
    await until(DEADLINE_MS, "the advice", async () => {
      status = (await first.skein("status")).text.replace(/\s+/g, " ");
      return status.includes("ADDRESS...");
    });
    expect(status).to.include(`${first.address} is now host-1`);
    expect(status).not.to.include("force-new-cluster");
    expect((await worker.skein("status")).text).to.include("skein swarm join ADDRESS");

    const [, command = ""] = /run on host-1, [^:]*: skein (.*?) ADDRESS\.\.\./.exec(status) ?? [];
    const others = [second, third, worker].map(({ address }) => address);
    const hinted = await first.skein(...command.split(" "), ...others);
    expect(hinted.code, hinted.text).to.equal(0);

    await expectHealed();
  });

  it("need nothing at the next reboot, and have discarded no log", async () => {
    await reboot([11, 12, 13, 14]);
    await expectHealed();
    for (const manager of managers)
      expect(manager.output()).not.to.match(/expelled|log is missing/);
  });

  async function reboot(numbers: readonly number[]): Promise<void> {
    await Promise.all(machines.map((machine) => machine.stop()));
    for (const [at, machine] of machines.entries()) {
      // A new network has no neighbor's old hardware address in its cache.
      await hosts.reset(at + 1);
      machine.address = await hosts.renumber(at + 1, numbers[at] ?? 0);
    }
    await hosts.forgetNeighbors();
    await Promise.all(machines.map((machine) => machine.start()));
  }

  /** The store and every `node.json` have the addresses, and every node reaches the task. */
  async function expectHealed(): Promise<void> {
    const began = performance.now();
    const listed = managers.map(({ address }) => `${address}:2377`).sort();
    const wanted = machines.map(({ name, address }, at) =>
      [name, "ready", address, at < managers.length ? `${address}:2377` : ""].join(),
    );
    await until(DEADLINE_MS, "every node is ready at its address", async () => {
      const { status, body } = await first.request("GET /nodes");
      const rows = (status === 200 ? (body as ApiNode[]) : []).map(
        ({ Description, Status, ManagerStatus }) =>
          [Description.Hostname, Status.State, Status.Addr, ManagerStatus?.Addr].join(),
      );
      return rows.sort().join() === wanted.join();
    });
    console.log(`      all ready after ${Math.round(performance.now() - began)} ms`);
    await until(DEADLINE_MS, "every node.json", () =>
      machines.every(
        ({ directory }) =>
          readNodeConfigFile(directory)?.managers.toSorted().join() === listed.join(),
      ),
    );
    await waitForRoutes(machines, { port: PORT, limitMs: DEADLINE_MS });
  }
});
