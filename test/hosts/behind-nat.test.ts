/**
 * A manager and a worker whose advertised addresses are on no interface, as in a cloud. Neither is
 * given a listen address, and neither can reach its own advertised address. Host 3 is a client.
 */
import { execFile } from "node:child_process";
import { promisify } from "node:util";
import { expect } from "chai";
import { Machine } from "../support/machine.ts";
import { eventually } from "../support/wait.ts";
import { BridgedHosts } from "./network.ts";

const DEADLINE_MS = 60_000;
/** Answers HTTP on the last of 100 target ports, and datagrams on port 3000. */
const SERVER = `
const { HOST } = process.env;
require("http").createServer((_, to) => to.end("served")).listen(3099, HOST);
const udp = require("dgram").createSocket("udp4").bind(3000, HOST);
udp.on("message", (_, from) => udp.send("served", from.port, from.address));`;
const UDP_CLIENT = `
const socket = require("dgram").createSocket("udp4");
socket.connect(Number(process.argv[2]), process.argv[1], () => socket.send("?"));
socket.on("message", (reply) => process.stdout.write(reply, () => process.exit()));
setTimeout(() => process.exit(1), 2000);`;

describe("nodes behind NAT", function behindNat() {
  this.timeout(180_000);
  const hosts = new BridgedHosts(3);
  const plane = process.env["SKEIN_TEST_PLANE"] ?? "loopback";
  const user = plane === "rootless" ? { uid: 65_534 } : {};
  const on = (at: number) => ({ address: hosts.address(at), inside: hosts.inside(at), ...user });
  const manager = new Machine(1, { ...on(1), options: ["--plane", plane] });
  const worker = new Machine(2, on(2));
  const advertised = (at: number): string => hosts.address(100 + at);

  before("a cluster", async () => {
    await hosts.make();
    for (const at of [1, 2]) {
      const [inner, outer, other] = [hosts.address(at), advertised(at), 3 - at];
      for (const from of [other, 3]) await hosts.forward(from, { from: outer, to: inner });
      await hosts.translateSource(other, { from: inner, to: outer });
      await run(at, "sysctl", "net.ipv4.ip_unprivileged_port_start=0");
    }
    await Promise.all([manager.start(), worker.start()]);
    await accept(manager, "POST /swarm/init", { AdvertiseAddr: advertised(1) });
    await accept(worker, "POST /swarm/join", {
      AdvertiseAddr: advertised(2),
      RemoteAddrs: [`${advertised(1)}:2377`],
      JoinToken: (await manager.tokens()).Worker,
    });
  });
  after("no trace", async () => {
    await worker.remove();
    await manager.remove();
    await hosts.remove();
  });
  afterEach("logs of a failure", function logs() {
    if (this.currentTest?.state !== "failed") return;
    for (const machine of [manager, worker]) console.log(machine.output().slice(-4000));
  });

  it("serve TCP and UDP ports in both publish modes, and a domain", async () => {
    const ports = (PublishMode: string, first: number) => [
      ...Array.from({ length: 100 }, (_, at) => {
        return { PublishMode, PublishedPort: first + at, TargetPort: 3000 + at };
      }),
      { PublishMode, PublishedPort: first, TargetPort: 3000, Protocol: "udp" },
    ];
    await accept(manager, "POST /services/create", {
      Name: "mesh",
      Labels: { "skein.domain": "shop.test:3099" },
      TaskTemplate: { ...task(), Placement: { Constraints: ["node.role==worker"] } },
      EndpointSpec: { Ports: ports("ingress", 8000) },
    });
    await accept(manager, "POST /services/create", {
      Name: "each",
      TaskTemplate: task(),
      Mode: { Global: {} },
      EndpointSpec: { Ports: ports("host", 9000) },
    });
    for (const address of [advertised(1), advertised(2)]) {
      for (const first of [8000, 9000]) await serves(address, first + 99, first);
      const curl = ["curl", "-si", "-m", "5", "-H", "Host: shop.test", `http://${address}/`];
      expect(await run(3, ...curl)).to.match(/served|https:\/\/shop\.test\//);
    }
  });

  it("serve the ports of a standalone container", async () => {
    const PortBindings = { "3099/tcp": [{ HostPort: "7000" }], "3000/udp": [{ HostPort: "7000" }] };
    const { Command: Cmd, Image, User } = task().ContainerSpec;
    const body = { Image, User, Cmd, Env: ["HOST=0.0.0.0"], HostConfig: { PortBindings } };
    const { Id } = Object(await accept(worker, "POST /containers/create", body));
    await accept(worker, `POST /containers/${Id}/start`);
    await serves(advertised(2), 7000, 7000);
  });

  function task() {
    const Command = [process.execPath, "-e", SERVER];
    return { ContainerSpec: { Image: "host", User: plane === "rootless" ? "" : "root", Command } };
  }

  async function run(at: number, ...command: readonly string[]): Promise<string> {
    const [program = "", ...args] = [...hosts.inside(at), ...command];
    return (await promisify(execFile)(program, args)).stdout;
  }

  function serves(address: string, tcp: number, udp: number): Promise<void> {
    return eventually(DEADLINE_MS, `${address} serves ${tcp} and ${udp}/udp`, async () => {
      expect(await run(3, "curl", "-s", "-m", "5", `http://${address}:${tcp}/`)).to.equal("served");
      expect(await run(3, process.execPath, "-e", UDP_CLIENT, address, `${udp}`)).to.equal(
        "served",
      );
    });
  }
});

async function accept(machine: Machine, what: string, body?: object): Promise<unknown> {
  const response = await machine.request(what, body === undefined ? {} : { body });
  expect(response.status, `${what}: ${response.message}`).to.be.below(300);
  return response.body;
}
