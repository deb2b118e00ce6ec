/**
 * Two workers cannot be dialled. One is behind a firewall that only allows outgoing connections to
 * the managers' port, and one is behind NAT. The cluster also has two managers and a normal worker.
 */
import { execFile, spawnSync } from "node:child_process";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import { listAt, textAt } from "@skein/cli/api/json-path";
import { containerId } from "@skein/common/api/container";
import { taskId } from "@skein/common/ids";
import { skip } from "@skein/common/system/skip.testing";
import { expect } from "chai";
import { Machine } from "../support/machine.ts";
import { timeUntil, until } from "../support/wait.ts";
import { BridgedHosts } from "./network.ts";

const exec = promisify(execFile);
const DEADLINE_MS = 30_000;
const PORT = 8080;
/** The clone may be readable only by root, so the service runs as root. */
const HELLO = fileURLToPath(new URL("../../examples/hello/server.js", import.meta.url));

describe("workers that cannot be dialled", function firewalls() {
  this.timeout(120_000);
  const hosts = new BridgedHosts(5);
  const machines: Machine[] = [];
  const machine = (at: number): Machine => machines[at - 1] as Machine;

  before("network", async function network() {
    if (spawnSync("nft", ["--version"]).status !== 0) {
      skip(this, "no firewall without nft (Debian: nftables)");
    }
    await hosts.make();
    await hosts.shutIn(4);
    const hidden = await hosts.hideBehindRouter(5);
    for (const at of [1, 2, 3, 4, 5]) {
      const where = at === 5 ? hidden : hosts.address(at);
      machines.push(new Machine(at, { address: where, inside: hosts.inside(at) }));
    }
    await Promise.all(machines.map((machine) => machine.start()));
  });
  after("no trace", async () => {
    await Promise.all(machines.slice(1).map((machine) => machine.remove()));
    await machines[0]?.remove();
    await hosts.remove();
  });
  afterEach("logs of a failure", function logs() {
    if (this.currentTest?.state !== "failed") return;
    for (const machine of machines) {
      console.log(`--- ${machine.name}\n${machine.output().split("\n").slice(-30).join("\n")}`);
    }
  });

  it("join, and are shown as relayed", async () => {
    expect((await machine(1).init()).status).to.equal(200);
    await until(DEADLINE_MS, "an authority", async () => {
      return (await machine(1).request("GET /swarm")).status === 200;
    });
    const { Manager, Worker } = await machine(1).tokens();
    for (const at of [2, 3, 4, 5]) {
      const joined = await machine(at).join(machine(1), at === 2 ? Manager : Worker);
      expect(joined.status, String(joined.message)).to.equal(200);
    }
    for (const at of [4, 5]) {
      const tookMs = await timeUntil(DEADLINE_MS, `host-${at} is found out`, async () => {
        return /^relayed by host-[12]$/.test(await message(at));
      });
      console.log(`      host-${at} found out: ${tookMs} ms`);
    }
    for (const at of [1, 2, 3]) expect(await message(at)).to.equal("");
  });

  it("are named by doctor, with the ports to open", async () => {
    await until(DEADLINE_MS, "doctor names host-4", async () => {
      const { text } = await machine(1).skein("doctor");
      return /node host-4: other nodes cannot reach \S+ on TCP port 7946 or 4789/.test(text);
    });
  });

  it("run tasks that are reachable through every published port, inside and outside", async () => {
    const created = await machine(1).request("POST /services/create", { body: web(5) });
    expect(created.status, String(created.message)).to.equal(201);
    await until(DEADLINE_MS, "a task on each", async () => (await tasksByNode()).size === 5);
    for (const at of [1, 3, 4, 5]) {
      const seen = new Set<string>();
      const tookMs = await timeUntil(DEADLINE_MS, `host-${at} reaches all`, async () => {
        const task = await request(at);
        if (task !== undefined) seen.add(task);
        return seen.size === 5;
      });
      console.log(`      five tasks through host-${at}: ${tookMs} ms`);
    }
  });

  it("take part in gossip, with links that name their relay", async () => {
    const path = `GET /skein/v1/gossip`;
    await until(DEADLINE_MS, "everybody alive at each", async () => {
      const views = await Promise.all([4, 5].map((at) => machine(at).request(path)));
      return views.every(({ body }) => {
        const members = listAt(body, "members");
        return (
          members.length === 5 && members.every((member) => textAt(member, "state") === "alive")
        );
      });
    });
    // A member counts as alive before there is a link to it.
    const other = await until(DEADLINE_MS, "host-4 has a link to host-5", async () => {
      const members = listAt((await machine(4).request(path)).body, "members");
      return members.find((one) => textAt(one, "name") === "host-5" && Object(one).linked === true);
    });
    expect(textAt(other, "relayedBy")).to.match(/^host-[12]$/);
  });

  it("show their tasks' output and processes", async () => {
    const query = { stdout: "1" };
    const { bytes } = await machine(1).request("GET /services/web/logs", { query });
    const slots = bytes.toString().match(/web\.\d(?= listens)/g);
    expect(new Set(slots).size, "tasks that were heard").to.equal(5);
    const missing = async (): Promise<readonly string[]> => {
      const tasks = [...(await tasksByNode()).values()];
      const responses = tasks.map((task) => {
        return machine(2).request(`GET /containers/${containerId(taskId(task))}/top`);
      });
      return (await Promise.all(responses)).flatMap(({ status, message }) => {
        return status === 200 ? [] : [String(message)];
      });
    };
    await until(DEADLINE_MS, "an answer for each task", async () => (await missing()).length === 0);
  });

  it("are distinguished from a path that drops large packets", async () => {
    const [program = "", ...args] = [...hosts.inside(3), "nft"];
    const rules = `add table ip hole
      add chain ip hole incoming { type filter hook input priority 0; }
      add rule ip hole incoming ip saddr ${hosts.address(2)} meta length > 1400 drop`;
    await exec(program, [...args, rules]);
    try {
      const text = await until(DEADLINE_MS, "doctor finds it", async () => {
        const found = (await machine(1).skein("doctor")).text;
        return found.includes("MTU") && found;
      });
      expect(text.match(/node.*MTU black hole.*/g)).to.deep.equal([
        "node host-2: MTU black hole: packets of 1400 bytes reach host-3, but larger ones vanish",
      ]);
      expect(text).to.include("ip link set dev eth0 mtu 1400");
    } finally {
      await exec(program, [...args, "delete table ip hole"]);
    }
  });

  it("are reached through the other manager when the one that relays is gone", async () => {
    const onFourth = (await tasksByNode()).get("host-4");
    const relay = (await message(4)).replace("relayed by ", "");
    // Stopping one of two managers loses the quorum. Relaying must work without it.
    await machines.find(({ name }) => name === relay)?.stop();
    const tookMs = await timeUntil(DEADLINE_MS, "a request from one to the other", async () => {
      const task = await request(5);
      return task !== undefined && task === onFourth;
    });
    console.log(`      through the other manager: ${tookMs} ms`);
  });

  const nodes = async (): Promise<readonly unknown[]> => {
    return listAt({ body: (await machine(2).request("GET /nodes")).body }, "body");
  };

  async function message(at: number): Promise<string> {
    const node = (await nodes()).find((entry) => {
      return textAt(entry, "Description", "Hostname") === `host-${at}`;
    });
    return textAt(node, "Status", "Message");
  }

  /** Maps each node's name to the id of its running task. */
  async function tasksByNode(): Promise<ReadonlyMap<string, string>> {
    const filters = { service: ["web"], "desired-state": ["running"] };
    const { body } = await machine(2).request("GET /tasks", { query: { filters } });
    const names = new Map(
      (await nodes()).map((entry) => [
        textAt(entry, "ID"),
        textAt(entry, "Description", "Hostname"),
      ]),
    );
    const running = listAt({ body }, "body").filter((task) => {
      return textAt(task, "Status", "State") === "running";
    });
    return new Map(
      running.map((task) => [names.get(textAt(task, "NodeID")) ?? "", textAt(task, "ID")]),
    );
  }

  /** Requests the published port from inside a host, and returns the id of the answering task. */
  async function request(at: number): Promise<string | undefined> {
    const [command = "", ...inside] = hosts.inside(at);
    const url = `http://${machine(at).address}:${PORT}/`;
    const { stdout } = await exec(command, [...inside, "curl", "-s", "-m", "5", url]).catch(() => {
      return { stdout: "" };
    });
    return /\((\w+)\)/.exec(stdout)?.[1];
  }
});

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
