/**
 * Takes five hosts with separate addresses from `swarm init` to the removal and rejoining of a
 * host, while requests go through every host.
 */

import { readFileSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { fieldAt, listAt, numberAt, textAt } from "@skein/cli/api/json-path";
import { expect } from "chai";
import { failures, Load, send, withoutCaughtBy } from "../failures/support/load.ts";
import { Machine } from "../support/machine.ts";
import { waitForRoutes } from "../support/routes.ts";
import { eventually, pause, timeUntil, until } from "../support/wait.ts";
import { BridgedHosts } from "./network.ts";

const DEADLINE_MS = 60_000;
const PORT = 8080;
/** The clone may be readable only by root, so the service runs as root. */
const HELLO = fileURLToPath(new URL("../../examples/hello/server.js", import.meta.url));
const hosts = new BridgedHosts(5);

describe("five hosts", function fiveHosts() {
  this.timeout(180_000);
  const machines = [1, 2, 3, 4, 5].map((host) => {
    return new Machine(host, { address: hosts.address(host), inside: hosts.inside(host) });
  });
  const [first, second, third, fourth, fifth] = machines as [
    Machine,
    Machine,
    Machine,
    Machine,
    Machine,
  ];
  let load: Load;
  /** Hosts that clients use at the moment. */
  let addresses: readonly string[] = [];

  before("network", async () => {
    await hosts.make();
    await Promise.all(machines.map((machine) => machine.start()));
  });
  after("no trace", async () => {
    await Promise.all(machines.slice(1).map((machine) => machine.remove()));
    await first.remove();
    await hosts.remove();
  });
  afterEach("logs of a failure", function logs() {
    if (this.currentTest?.state !== "failed") return;
    for (const machine of machines) {
      console.log(`--- ${machine.name}\n${machine.output().split("\n").slice(-30).join("\n")}`);
    }
  });

  it("init on the first, two managers and two workers by token", async () => {
    expect((await first.init()).status).to.equal(200);
    await until(
      DEADLINE_MS,
      "an authority",
      async () => (await first.request("GET /swarm")).status === 200,
    );
    const { Manager, Worker } = await first.tokens();
    for (const [machine, token] of [
      [second, Manager],
      [third, Manager],
      [fourth, Worker],
      [fifth, Worker],
    ] as const) {
      const since = performance.now();
      const joined = await machine.join(first, token);
      expect(joined.status, String(joined.message)).to.equal(200);
      console.log(`      ${machine.name} joined: ${Math.round(performance.now() - since)} ms`);
    }
    await until(DEADLINE_MS, "three voters", async () => (await voters(first)) === 3);
  });

  it("a service on every host's published port", async () => {
    const created = await first.request("POST /services/create", { body: web(5) });
    expect(created.status, String(created.message)).to.equal(201);
    await waitForRoutes(machines, { port: PORT, limitMs: DEADLINE_MS });
    await until(DEADLINE_MS, "five tasks run", async () => (await running(first)) === 5);
    // A host learns of the last task slightly later than the managers do.
    await until(DEADLINE_MS, "all of them answer through one host", async () => {
      const sent = await Promise.all(Array.from({ length: 40 }, () => send(fourth.address, PORT)));
      expect(failures(sent)).to.deep.equal([]);
      return new Set(sent.map(({ taskId }) => taskId)).size === 5;
    });
    addresses = machines.map(({ address }) => address);
    load = new Load({ port: PORT, perSecond: 20, addresses: () => addresses });
  });

  it("the root and both tokens are replaced under load: no request fails", async () => {
    const swarm = (await first.request("GET /swarm")).body;
    const version = String(numberAt(swarm, "Version", "Index"));
    const query = { version, rotateWorkerToken: "true", rotateManagerToken: "true" };
    const before = await first.tokens();
    const spec = { Name: "default", CAConfig: { ForceRotate: 1 } };
    const response = await first.request("POST /swarm/update", { query, body: spec });
    expect(response.status, String(response.message)).to.equal(200);
    const tookMs = await timeUntil(DEADLINE_MS, "one root", async () => {
      return fieldAt((await first.request("GET /swarm")).body, "RootRotationInProgress") === false;
    });
    console.log(`      root replaced: ${tookMs} ms`);
    const after = await first.tokens();
    expect(after.Worker).to.not.equal(before.Worker);
    expect(after.Manager).to.not.equal(before.Manager);
    const root = textAt((await first.request("GET /swarm")).body, "TLSInfo", "TrustRoot");
    await until(DEADLINE_MS, "every host trusts the new root alone", () => {
      return machines.every(({ directory }) => {
        return readFileSync(join(directory, "identity", "ca.crt"), "utf8").trim() === root.trim();
      });
    });
    expect(failures(await settle())).to.deep.equal([]);
  });

  it("a host is cut off and heals: requests through the others succeed", async () => {
    addresses = [first, second, third, fourth].map(({ address }) => address);
    const cut = { from: performance.now(), to: 0 };
    await hosts.setCable(5, "down");
    await until(DEADLINE_MS, "it is down", async () => (await state(first, fifth)) === "down");
    await until(DEADLINE_MS, "its task runs elsewhere", async () => {
      return (await running(first, await findNodeId(first, fifth))) === 5;
    });
    cut.to = performance.now();
    await hosts.setCable(5, "up");
    await until(DEADLINE_MS, "it is back", async () => (await state(first, fifth)) === "ready");
    await waitForRoutes([fifth], { port: PORT, limitMs: DEADLINE_MS });
    addresses = machines.map(({ address }) => address);
    expect(failures(withoutCaughtBy(cut, await settle()))).to.deep.equal([]);
  });

  it("the leader is demoted: another leads, no request fails", async () => {
    const id = await findNodeId(second, first);
    await until(DEADLINE_MS, "the demotion", async () => {
      const { body } = await second.request(`GET /nodes/${id}`);
      const query = { version: String(numberAt(body, "Version", "Index")) };
      const spec = { Role: "worker", Availability: "active" };
      return (
        (await second.request(`POST /nodes/${id}/update`, { query, body: spec })).status === 200
      );
    });
    await until(DEADLINE_MS, "two voters", async () => (await voters(second)) === 2);
    await until(DEADLINE_MS, "a worker's API", async () => {
      return (await first.request("GET /nodes")).status === 503;
    });
    expect(failures(await settle())).to.deep.equal([]);
  });

  it("a removed host stops its tasks, and joins again as another node", async () => {
    const id = await findNodeId(second, fifth);
    addresses = [first, second, third, fourth].map(({ address }) => address);
    await pause(500); // Let requests through this host finish. Later failures are due to removal.
    const removal = { from: performance.now(), to: 0 };
    const query = { force: "1" };
    expect((await second.request(`DELETE /nodes/${id}`, { query })).status).to.equal(200);
    await eventually(DEADLINE_MS, "it serves no more", async () => {
      expect((await send(fifth.address, PORT)).error).not.to.equal(undefined);
    });
    await until(DEADLINE_MS, "five tasks elsewhere", async () => (await running(second)) === 5);
    removal.to = performance.now();
    expect((await fifth.request("POST /swarm/leave")).status).to.equal(200);
    const joined = await fifth.join(second, (await second.tokens()).Worker);
    expect(joined.status, String(joined.message)).to.equal(200);
    expect(await findNodeId(second, fifth)).to.not.equal(id);
    const sent = await settle();
    expect(failures(withoutCaughtBy(removal, sent))).to.deep.equal([]);
    console.log(`      requests: ${sent.length}, failed: ${failures(sent).length}`);
  });

  /** Returns the requests sent since the previous call, and restarts the load. */
  async function settle() {
    const sent = await load.atLeast(60);
    load = new Load({ port: PORT, perSecond: 20, addresses: () => addresses });
    return sent;
  }

  after("load", async () => {
    await load?.atLeast(0);
  });
});

async function nodes(by: Machine): Promise<readonly unknown[]> {
  const { status, body } = await by.request("GET /nodes");
  return status === 200 ? listAt({ body }, "body") : [];
}

async function inspectNode(by: Machine, machine: Machine): Promise<unknown> {
  const all = await nodes(by);
  const own = all.filter((node) => textAt(node, "Description", "Hostname") === machine.name);
  return own.at(-1);
}

async function findNodeId(by: Machine, machine: Machine): Promise<string> {
  return textAt(await inspectNode(by, machine), "ID");
}

async function state(by: Machine, machine: Machine): Promise<string> {
  return textAt(await inspectNode(by, machine), "Status", "State");
}

async function voters(by: Machine): Promise<number> {
  return numberAt((await by.request("GET /skein/v1/status")).body, "quorum", "voters");
}

async function running(by: Machine, except = ""): Promise<number> {
  const filters = { service: ["web"], "desired-state": ["running"] };
  const { body } = await by.request("GET /tasks", { query: { filters } });
  return listAt({ body }, "body").filter((task) => {
    return textAt(task, "Status", "State") === "running" && textAt(task, "NodeID") !== except;
  }).length;
}

function web(replicas: number): object {
  return {
    Name: "web",
    TaskTemplate: {
      ContainerSpec: { Image: "host", User: "root", Command: [process.execPath, HELLO] },
    },
    Mode: { Replicated: { Replicas: replicas } },
    EndpointSpec: { Ports: [{ Protocol: "tcp", TargetPort: 3000, PublishedPort: PORT }] },
  };
}
