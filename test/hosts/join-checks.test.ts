/** What `init`, `join` and `promote` check before they change anything. Each test has new hosts. */
import { execFile } from "node:child_process";
import { X509Certificate } from "node:crypto";
import { existsSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { promisify } from "node:util";
import { must } from "@skein/common/assert";
import { readNodeConfigFile } from "@skein/common/system/config/node-file";
import { requestDialBack } from "@skein/common/system/tls/ca-client";
import { readNodeIdentity } from "@skein/common/system/tls/identity";
import { expect } from "chai";
import { Machine } from "../support/machine.ts";
import { IS_LONG } from "../support/tier.ts";
import { until, within } from "../support/wait.ts";
import { BridgedHosts } from "./network.ts";

const DEADLINE_MS = 60_000;
const hosts = new BridgedHosts(4);
const machines: Machine[] = [];
const cleanups: (() => void)[] = [];

describe("the checks of a join", function joinChecks() {
  this.timeout(240_000);
  beforeEach("hosts", () => hosts.make());
  afterEach("no trace", async function remove() {
    for (const machine of machines.splice(0).reverse()) {
      if (this.currentTest?.state === "failed") console.log(machine.output().slice(-2000));
      await machine.remove();
    }
    for (const cleanup of cleanups.splice(0)) cleanup();
    await hosts.remove();
  });

  if (!IS_LONG) {
    it("refuse a manager behind a closed port, and find its address behind NAT", async () => {
      const [first, second] = await Promise.all([create(), start(2)]);
      const outer = await translate(2);
      await filter(2, "tcp dport 2377 reject with tcp reset");
      expectError(await paste(second, first, "Manager"), `${outer}:2377`, "Open TCP port 2377");
      await filter(2);
      const stated = await paste(second, first, "Manager", "--advertise-addr", second.address);
      expectError(stated, `Run the same line with --advertise-addr ${outer}`);
      expect((await first.request("GET /nodes")).body).to.have.length(1);
      expect(existsSync(join(second.directory, "identity"))).to.equal(false);

      const joined = await paste(second, first, "Manager");
      expect(joined.text).to.include("joined as a manager").and.include(`advertises ${outer}`);
      expect(await countVoters(first)).to.equal(2);
    });
    return;
  }

  it("refuse a promotion behind NAT, until the node has the address that they name", async () => {
    const [first, second] = await Promise.all([create(), start(2)]);
    const outer = await translate(2);
    await enter(second, first, "Worker");
    await until(DEADLINE_MS, "a relay", async () =>
      (await first.skein("status")).text.includes("relayed"),
    );
    expectError(
      await first.skein("node", "promote", "host-2"),
      `skein install -- --advertise-addr ${outer}`,
    );
    await second.stop();
    expectError(await first.skein("node", "promote", "host-2"), "Check that it runs");
    expect((await first.request("GET /nodes/host-2")).body).to.have.nested.property(
      "Spec.Role",
      "worker",
    );

    await second.move(outer);
    await until(
      DEADLINE_MS,
      "the new address",
      async () => Object((await first.request("GET /nodes/host-2")).body).Status.Addr === outer,
    );
    expect((await first.skein("node", "promote", "host-2")).text).to.include("promoted");
    await until(DEADLINE_MS, "two voters", async () => (await countVoters(first)) === 2);
  });

  it("cover each follower in both directions, unless it is down", async () => {
    const [first, second, third, fourth] = await Promise.all([
      create(),
      start(2),
      start(3),
      start(4),
    ]);
    await enter(second, first, "Manager");
    await enter(third, second, "Manager");
    await filter(4, `ip saddr ${third.address} tcp dport 2377 drop`);
    expectError(
      await paste(fourth, second, "Manager"),
      "manager host-3 cannot connect to the node",
    );
    await filter(4);
    await filter(3, `ip saddr ${fourth.address} tcp dport 2377 drop`);
    expectError(await paste(fourth, second, "Manager"), "cannot connect to manager host-3");

    await hosts.setCable(3, "down");
    await enter(fourth, second, "Manager");
    expect(await countVoters(first)).to.equal(4);
    await first.skein("node", "demote", "host-4");
    await until(
      DEADLINE_MS,
      "a worker",
      () => readNodeConfigFile(fourth.directory)?.role === "worker",
    );
    expect((await second.skein("node", "promote", "host-4")).text).to.include("promoted");
    await until(DEADLINE_MS, "four voters", async () => (await countVoters(first)) === 4);
  });

  it("dial nothing for a stranger or a new worker, and no other host for a node", async () => {
    const first = await create();
    const { caPem: ca, certificatePem: cert, privateKeyPem: key } = identityOf(first);
    const manager = { address: `${first.address}:2377` };
    const target = { host: hosts.address(2), port: 2377, key: Buffer.alloc(32).toString("base64") };
    for (const tls of [{ ca }, { ca, cert, key }]) {
      expect(await requestDialBack(manager, tls, { target })).to.have.nested.property(
        "error.code",
        "refused",
      );
    }
    const { Worker, Manager } = await first.tokens();
    const send = (token: string) => requestDialBack(manager, { ca }, { target, token });
    expect(await send(Worker)).to.deep.equal({
      ok: true,
      value: { managers: [], seenAs: hosts.address(254) },
    });
    expect(await send(Manager)).to.have.nested.property("value.failure", "ECONNREFUSED");
    expect(await requestDialBack({ ...manager, nodeId: "other" }, { ca }, {}))
      .to.have.nested.property("error.message")
      .that.includes("another node");
  });

  it("wait for the vote of a manager whose port closes after the check", async () => {
    const [first, second] = await Promise.all([create(), start(2)]);
    // Only the check's connection gets through.
    await filter(2, "tcp dport 2377 tcp flags syn limit rate over 1/hour burst 1 packets drop");
    expectError(await paste(second, first, "Manager"), "has no vote yet");
    expectError(await second.skein("force-new-cluster"), "log is empty");
    await second.stop();
    writeFileSync(join(second.directory, "force-new-cluster"), "");
    await second.start().catch(() => undefined);
    expect(second.output()).to.include("log is empty");
    await second.start();
    await filter(2);
    await until(DEADLINE_MS, "two voters", async () => (await countVoters(first)) === 2);
  });

  it("resolve a DNS name, and do so again at each start", async () => {
    const directory = mkdtempSync(join(tmpdir(), "skein-names-"));
    cleanups.push(() => rmSync(directory, { recursive: true }));
    const file = join(directory, "hosts");
    writeFileSync(file, `${hosts.address(1)} db.test\n127.0.1.1 own.test\n`);
    const script =
      'mount --bind "$0" /etc/hosts; mount --bind /dev/null /etc/resolv.conf; exec "$@"';
    const first = await start(1, { prefix: ["unshare", "--mount", "sh", "-ec", script, file] });
    for (const name of ["own.test", "missing.test"]) {
      expectError(
        await first.skein("swarm", "init", "--advertise-addr", name),
        "has no IPv4 address",
      );
    }
    expect((await first.skein("swarm", "init", "--advertise-addr", "db.test")).text).to.include(
      `${first.address}:2377`,
    );
    expect(new X509Certificate(identityOf(first).certificatePem).checkHost("db.test")).to.equal(
      "db.test",
    );

    await first.stop();
    await hosts.addAddress(1, hosts.address(11));
    writeFileSync(file, `${hosts.address(11)} db.test\n`);
    await first.start();
    expect(readNodeConfigFile(first.directory)?.address).to.equal(hosts.address(11));
  });

  it("refuse IPv6, and a server without IPv4", async () => {
    await run(2, "ip -4 address flush dev eth0");
    await hosts.addAddress(2, hosts.address6(2));
    const [first, second] = await Promise.all([create(), start(2)]);
    expectError(await second.skein("swarm", "init"), "has no IPv4 address", "VPN");
    expectError(await paste(second, first, "Worker"), "has no IPv4 address", "VPN");
    for (const address of [hosts.address6(2), `[${hosts.address6(2)}]:2377`, "eth0"]) {
      expectError(
        await second.skein("swarm", "init", "--advertise-addr", address),
        "only over IPv4",
      );
    }
    expect(existsSync(join(second.directory, "identity"))).to.equal(false);
  });

  it("keep the pool and new bridges off routed networks, or name both ranges", async () => {
    for (const route of ["10.64.0.0/24", "172.18.0.0/16 table 52", "0.0.0.0/1"])
      await run(1, `ip route add ${route} dev eth0`);
    await run(2, "ip route add 10.127.3.0/24 dev eth0");
    const [first, second, third] = await Promise.all([create(), start(2), start(3)]);
    expect((await paste(second, first, "Worker")).text)
      .to.include("joined as a worker")
      .and.include("10.127.0.0/16 overlaps 10.127.3.0/24");
    await run(3, "ip route add 10.70.1.0/24 dev eth0");
    expect((await third.skein("swarm", "init", "--default-addr-pool", "10.70.0.0/16")).text)
      .to.include("is now a manager")
      .and.include("10.70.0.0/16 overlaps 10.70.1.0/24");

    const bridge = async (body: object) =>
      Object(
        (await first.request("POST /networks/create", { body: { Driver: "bridge", ...body } }))
          .body,
      );
    expect((await bridge({ Name: "free" })).Warning).to.equal("");
    expect((await first.request("GET /networks/free")).body).to.have.nested.property(
      "IPAM.Config[0].Subnet",
      "172.19.0.0/20",
    );
    const stated = await bridge({
      Name: "stated",
      IPAM: { Config: [{ Subnet: "172.18.5.0/24" }] },
    });
    expect(stated.Warning).to.include("172.18.5.0/24 overlaps 172.18.0.0/16");
  });

  it("name an MTU black hole", async () => {
    const [first, second] = await Promise.all([create(), start(2)]);
    for (const at of [1, 2]) await filter(at, "meta length > 1280 drop");
    expectError(await paste(second, first, "Worker"), "MTU black hole", "mtu 1280");
  });

  it("admit workers whose path drops TLS, and a manager relays their first request", async () => {
    const [first, second, third] = await Promise.all([create(), start(2), start(3)]);
    await filter(2, `ip saddr ${third.address} meta length > 100 drop`);
    await filter(3, `ip saddr ${second.address} meta length > 100 drop`);
    for (const worker of [second, third]) await enter(worker, first, "Worker");
    const server = 'http.createServer((_, to) => to.end("served")).listen(3000, process.env.HOST)';
    const ContainerSpec = {
      Image: "host",
      User: "root",
      Command: [process.execPath, "-e", server],
    };
    const TaskTemplate = { ContainerSpec, Placement: { Constraints: ["node.hostname==host-3"] } };
    const EndpointSpec = { Ports: [{ PublishedPort: 8000, TargetPort: 3000 }] };
    await first.request("POST /services/create", {
      body: { Name: "web", TaskTemplate, EndpointSpec },
    });
    const visit = ({ address }: Machine) =>
      run(4, `curl -sm 30 --noproxy * http://${address}:8000/`);
    await until(DEADLINE_MS, "the task serves", () => visit(first).catch(() => ""));

    const served = until(DEADLINE_MS, "the port opens", () => visit(second).catch(() => ""));
    expect(await within(8000, "a relay, long before the handshake times out", served)).to.equal(
      "served",
    );
  });
});

interface StartOptions {
  readonly prefix?: readonly string[];
}

function start(at: number, { prefix = [] }: StartOptions = {}): Promise<Machine> {
  const machine = new Machine(at, {
    address: hosts.address(at),
    inside: [...hosts.inside(at), ...prefix],
  });
  machines.push(machine);
  return machine.start();
}

async function create(): Promise<Machine> {
  const first = await start(1);
  expect((await first.init()).status).to.equal(200);
  return first;
}

type Role = "Manager" | "Worker";

async function enter(machine: Machine, manager: Machine, role: Role): Promise<void> {
  const { status, message } = await machine.join(manager, (await manager.tokens())[role]);
  expect(status, String(message)).to.equal(200);
}

async function paste(machine: Machine, manager: Machine, role: Role, ...options: string[]) {
  return machine.skein(
    "swarm",
    "join",
    "--token",
    (await manager.tokens())[role],
    `${manager.address}:2377`,
    ...options,
  );
}

function expectError({ code, text }: { code: number; text: string }, ...parts: string[]): void {
  expect(code, text).to.equal(1);
  for (const part of parts) expect(text).to.include(part);
}

async function countVoters(manager: Machine): Promise<number> {
  return Object((await manager.request("GET /skein/v1/status")).body).quorum.voters;
}

function identityOf({ directory }: Machine) {
  const read = readNodeIdentity(join(directory, "identity"));
  return must(read.ok ? read.value : undefined, "an identity");
}

async function run(at: number, line: string): Promise<string> {
  const [program = "", ...args] = [...hosts.inside(at), ...line.split(" ")];
  return (await promisify(execFile)(program, args)).stdout;
}

/** Replaces the host's rule for incoming packets. */
async function filter(at: number, rule = "accept"): Promise<void> {
  await run(at, "nft add table inet f; add chain inet f in { type filter hook input priority 0; }");
  await run(at, `nft flush chain inet f in; add rule inet f in iifname eth0 ${rule}`);
}

/** Puts 1:1 NAT between the host and host 1. Returns the host's outer address. */
async function translate(at: number): Promise<string> {
  const [inner, outer] = [hosts.address(at), hosts.address(100 + at)];
  await hosts.forward(1, { from: inner, to: hosts.address(4) });
  await hosts.forward(1, { from: outer, to: inner });
  await hosts.translateSource(1, { from: inner, to: outer });
  return outer;
}
