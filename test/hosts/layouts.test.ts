/**
 * Builds a cluster on each layout of layouts.ts, with the lines that the first host prints. It has
 * a manager and a worker, or three managers. A row either works, or says why it cannot.
 */
import { mkdtempSync, readFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import type { ManagerStatusResponse } from "@skein/common/api/status-response";
import { killProcess } from "@skein/common/system/process/kill";
import { expect } from "chai";
import { needContainerNetworks } from "../images/busybox.ts";
import { makeImage } from "../support/image.ts";
import { Machine } from "../support/machine.ts";
import { removeScratch } from "../support/remove-scratch.ts";
import { selectRows } from "../support/tier.ts";
import { eventually, until } from "../support/wait.ts";
import { LAYOUTS, RoutedHosts, toCloudAddress, toPublicAddress } from "./layouts.ts";

const DEADLINE_MS = 120_000;
const FILE_BYTES = 200_000;

interface Expectation {
  /** What the last join and `skein status` say of the path between containers. */
  readonly dead?: RegExp;
  /** The error of the last join. */
  readonly refused?: RegExp;
  readonly more?: (cluster: Cluster) => void;
}
type Row = readonly [keyof typeof LAYOUTS, "loopback" | "kernel", managers: 1 | 3, Expectation?];

const NAT = /cannot reach those on host-\d.* behind NAT.*VXLAN is never relayed.*VPN/s;
const UDP = /cannot reach those on host-\d.* a firewall drops UDP.*Open UDP port 4789/s;
const MTU = /MTU black hole: small VXLAN packets reach host-\d.*ip link set dev eth0 mtu/s;
const PORT = /2377/;

const ROWS = selectRows<Row, Row>({
  full: [["one VPC", "kernel", 1, { more: testPrivateAddress }]],
  long: [
    ["flat", "loopback", 1, { more: testLaterBlackHole }],
    ["flat", "loopback", 3],
    ["flat", "kernel", 1, { more: testBusyNode }],
    ["flat", "kernel", 3],
    ["one VPC", "loopback", 1],
    ["one VPC", "loopback", 3],
    ["one VPC", "kernel", 3],
    ["two clouds", "loopback", 1],
    ["two clouds", "loopback", 3],
    ["two clouds", "kernel", 1, { dead: NAT, more: testForeignAddress }],
    ["two clouds", "kernel", 3],
    ["home NAT", "loopback", 1],
    ["home NAT", "loopback", 3, { refused: PORT }],
    ["home NAT", "kernel", 1, { dead: NAT }],
    ["home NAT", "kernel", 3, { refused: PORT }],
    ["UDP closed", "loopback", 1],
    ["UDP closed", "loopback", 3],
    ["UDP closed", "kernel", 1, { dead: UDP, more: testRecovery }],
    ["UDP closed", "kernel", 3, { dead: UDP }],
    ["small MTU", "loopback", 1],
    ["small MTU", "loopback", 3],
    ["small MTU", "kernel", 1],
    ["small MTU", "kernel", 3],
    ["UDP black hole", "kernel", 1, { dead: MTU }],
  ],
});

class Cluster {
  readonly hosts = new RoutedHosts();
  readonly all: readonly number[];
  readonly #row: Row;
  readonly #machines: Machine[] = [];
  lastJoin = { code: 0, text: "" };

  constructor(row: Row) {
    this.#row = row;
    this.all = row[2] === 1 ? [1, 2] : [1, 2, 3];
  }

  async start(): Promise<void> {
    const [layout, plane, managers] = this.#row;
    await this.hosts.make(this.all.map((at) => LAYOUTS[layout](at, at === this.all.length)));
    for (const at of this.all) {
      const where = { address: toPublicAddress(at), inside: this.hosts.inside(at) };
      this.#machines.push(new Machine(at, { ...where, options: ["--plane", plane] }));
    }
    await Promise.all(this.#machines.map((machine) => machine.start()));

    await this.skein(1, `swarm init --advertise-addr ${toPublicAddress(1)}`);
    const printed = await this.skein(1, `swarm join-token ${managers > 1 ? "manager" : "worker"}`);
    const [line = ""] = /swarm join --token \S+ \S+/.exec(printed) ?? [];
    if (managers > 1) await this.skein(2, line);
    this.lastJoin = await this.machine(this.all.length).skein(...line.split(" "));
  }

  async remove(): Promise<void> {
    await Promise.all(this.#machines.map((machine) => machine.remove()));
    await this.hosts.remove();
  }

  machine(at: number): Machine {
    return this.#machines[at - 1] ?? expect.fail(`no host ${at}`);
  }

  async skein(at: number, line: string, ...more: readonly string[]): Promise<string> {
    const { code, text } = await this.machine(at).skein(...line.split(" "), ...more);
    expect(code, `${line}: ${text}`).to.equal(0);
    return text;
  }

  /** Runs the web server `wN` on each host N. */
  async deploy(): Promise<void> {
    const scratch = mkdtempSync(join(tmpdir(), "skein-layouts-"));
    const files = { "www/file": "x".repeat(FILE_BYTES) };
    const { archive } = makeImage(scratch, { files, programs: ["busybox"] });
    await this.skein(1, `image load ${archive}`).finally(() => removeScratch(scratch));
    await this.skein(1, "network create --driver overlay app");
    const server = "--network app --stop-signal SIGKILL tools:v1 busybox httpd -f -h /www";
    const create = (at: number): Promise<string> =>
      this.skein(
        1,
        `service create --name w${at} --constraint node.hostname==host-${at} ${server}`,
      );
    await Promise.all(this.all.map(create));
  }

  async expectTraffic(among: readonly number[] = this.all): Promise<void> {
    for (const from of among) {
      const urls = among.filter((to) => to !== from).map((to) => `http://w${to}/file`);
      const script = `busybox timeout 10 busybox wget -qO- ${urls.join(" ")} | busybox wc -c`;
      await eventually(DEADLINE_MS, `w${from} downloads from the others`, async () => {
        const text = await this.skein(among[0] ?? 1, `exec w${from}.1 sh -c`, script);
        expect(text.trim()).to.equal(String(urls.length * FILE_BYTES));
      });
    }
  }

  async readStatus(at = 1): Promise<ManagerStatusResponse> {
    return (await this.machine(at).request("GET /skein/v1/status")).body as ManagerStatusResponse;
  }

  async readDeadPaths(): Promise<string> {
    const dead = (await this.readStatus()).problems.filter(({ kind }) => kind === "path-dead");
    return dead.map(({ object, problem, remedy }) => `${object}: ${problem}. ${remedy}`).join("\n");
  }

  waitForDeadPath(): Promise<string> {
    return until(DEADLINE_MS, "a dead path", async () => (await this.readDeadPaths()) || undefined);
  }

  /** The sources that the host's tunnel admits. */
  async listAdmitted(at: number): Promise<readonly string[]> {
    const [set = ""] =
      /set machines {[^}]*/.exec(await this.hosts.run(at, "nft list ruleset")) ?? [];
    return set.match(/(\d+\.){3}\d+/g) ?? [];
  }
}

for (const row of ROWS) {
  const [layout, plane, managers, { dead, refused, more } = {}] = row;
  const size = managers === 1 ? "one manager" : "three managers";

  describe(`${layout}, on the ${plane} plane, with ${size}`, function suite() {
    this.timeout(2 * DEADLINE_MS);
    const cluster = new Cluster(row);

    before("a cluster", function start() {
      needContainerNetworks(this);
      return cluster.start();
    });
    after("no trace", () => cluster.remove());
    afterEach("logs of a failure", function logs() {
      if (this.currentTest?.state !== "failed") return;
      for (const at of cluster.all) console.log(cluster.machine(at).output().slice(-3000));
    });

    if (refused) return testRefusal(cluster, refused);
    testJoin(cluster, dead);
    if (dead) testDeadPath(cluster, dead);
    else testTraffic(cluster);
    more?.(cluster);
    if (managers === 3) testLeaderLoss(cluster, dead === undefined);
  });
}

function testRefusal(cluster: Cluster, message: RegExp): void {
  it("refuses the last manager, and says why", async () => {
    const { code, text } = cluster.lastJoin;
    expect(code, text).to.equal(1);
    expect(text, text).to.match(message);
    expect((await cluster.readStatus()).nodes).to.have.length(2);
  });
}

function testJoin(cluster: Cluster, dead: RegExp | undefined): void {
  it(dead ? "names the dead path at the join" : "joins without a dead path", () => {
    const { code, text } = cluster.lastJoin;
    expect(code, text).to.equal(0);
    if (dead)
      expect(text, text)
        .to.match(dead)
        .and.not.match(/managers relay its|relaying is expected/);
    else expect(text, text).to.not.match(/tasks cannot reach|MTU/);
  });

  it("runs the first exec on every node", async () => {
    await cluster.deploy();
    for (const at of cluster.all) {
      expect(await cluster.skein(1, `exec w${at}.1 busybox echo here`)).to.equal("here\n");
    }
  });
}

function testTraffic(cluster: Cluster): void {
  it("carries traffic between containers in both directions", () => cluster.expectTraffic());

  it("passes the checks of doctor", async () => {
    const text = await until(DEADLINE_MS, "every path is checked", async () => {
      const report = await cluster.skein(1, "doctor");
      return !/its (path .*|machine) was not checked/.test(report) && report;
    });
    expect(text, text).to.not.match(/tasks cannot reach|MTU/);
  });
}

function testDeadPath(cluster: Cluster, message: RegExp): void {
  it("reports the path in the status, and stops no task", async () => {
    const problem = await cluster.waitForDeadPath();
    expect(problem, problem)
      .to.match(message)
      .and.match(/^node host-\d/);
    const { body } = await cluster.machine(1).request("GET /tasks");
    const states = (body as { Status: { State: string } }[]).map(({ Status }) => Status.State);
    expect(states).to.deep.equal(cluster.all.map(() => "running"));
  });
}

function testLeaderLoss(cluster: Cluster, hasTraffic: boolean): void {
  it("survives the loss of the leader", async () => {
    const { name } = await until(
      DEADLINE_MS,
      "a leader",
      async () => (await cluster.readStatus()).leader ?? undefined,
    );
    const [first = 0, second = 0] = cluster.all.filter((at) => `host-${at}` !== name);
    for (const end of ["iif", "oif"])
      await cluster.hosts.addRule(`path ${end} p${name.at(-1)} drop`);

    await until(DEADLINE_MS, "another leader", async () => {
      return ((await cluster.readStatus(first)).leader?.name ?? name) !== name;
    });
    await cluster.skein(first, "network create --driver overlay later");
    if (hasTraffic) await cluster.expectTraffic([first, second]);
  });
}

function testPrivateAddress(cluster: Cluster): void {
  it("admits only the nodes' addresses, also after a restart without its peer", async () => {
    const expected = [toCloudAddress(1), toPublicAddress(1)];
    expect(await cluster.listAdmitted(1)).to.deep.equal([toCloudAddress(2)]);
    expect(await cluster.listAdmitted(2)).to.have.members(expected);

    await Promise.all(cluster.all.map((at) => cluster.machine(at).stopWorker()));
    try {
      await cluster.hosts.run(2, "nft flush ruleset");
      await cluster.machine(2).start();
      await eventually(DEADLINE_MS, "the rules are back", async () => {
        expect(await cluster.listAdmitted(2)).to.have.members(expected);
      });
    } finally {
      await cluster.machine(1).start();
    }
    await cluster.expectTraffic();
  });
}

function testForeignAddress(cluster: Cluster): void {
  it("does not admit a node's private address in another cloud", async () => {
    expect(await cluster.listAdmitted(2)).to.deep.equal([toPublicAddress(1)]);
  });
}

function testRecovery(cluster: Cluster): void {
  it("ends the problem once the path works", async () => {
    await cluster.hosts.openFirewall();
    await until(DEADLINE_MS, "no problem", async () => (await cluster.readDeadPaths()) === "");
    await cluster.expectTraffic();
  });
}

function testLaterBlackHole(cluster: Cluster): void {
  it("notices by itself that the data port loses large packets", async () => {
    await cluster.hosts.addRule("path tcp dport 4789 meta length > 1400 drop");
    const problem = await cluster.waitForDeadPath();
    expect(problem, problem).to.match(/MTU black hole: packets of 1400 bytes reach host-\d/);
  });
}

function testBusyNode(cluster: Cluster): void {
  it("does not blame the path for an agent that is slow", async () => {
    const pid = Number(readFileSync(join(cluster.machine(2).directory, "ready"), "utf8"));
    const state = { isChecking: true };
    const report = cluster
      .machine(1)
      .skein("doctor", "--machine")
      .finally(() => {
        state.isChecking = false;
      });
    while (state.isChecking) {
      killProcess(pid, "SIGSTOP");
      await sleep(2800);
      killProcess(pid, "SIGCONT");
      await sleep(100);
    }
    expect((await report).text).to.not.match(/tasks cannot reach|MTU/);
  });
}
