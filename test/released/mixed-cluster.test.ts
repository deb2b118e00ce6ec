/**
 * Upgrades a cluster of the last release to this checkout, node by node and under load. The release
 * is built from the repository's history.
 *
 * No request may fail, and no task may be replaced. In each mix of versions a service is updated,
 * and the managers' digests must agree. A new command version begins only after the last manager.
 */

import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { ApiNode, ApiService, ApiTask } from "@skein/common/api/objects";
import { readBackup } from "@skein/common/system/backup/backup-file";
import {
  findPackageRoot,
  readPackageDirectory,
  writePackage,
} from "@skein/common/system/install/program-package";
import { needRoot } from "@skein/common/system/skip.testing";
import { DIGEST_EVERY_ENTRIES } from "@skein/manager/replication/state-audit";
import { COMMAND_VERSION } from "@skein/manager/store/command-version";
import { expect } from "chai";
import { failures, Load } from "../failures/support/load.ts";
import { commandProgram, PORT, PROGRAM } from "../kernel/program.ts";
import { findFreePort } from "../support/free-port.ts";
import {
  type BuiltRelease,
  buildRelease,
  LAST_RELEASE,
  needRelease,
} from "../support/last-release.ts";
import { Machine } from "../support/machine.ts";
import { waitForRoutes } from "../support/routes.ts";
import { taskDirectory } from "../support/task-directory.ts";
import { until } from "../support/wait.ts";

const DEADLINE_MS = 120_000;
const REPLICAS = 5;
const WRITERS = ["left", "right"];
const WRITES_AT_ONCE = 16;
const PASSPHRASE = "a passphrase for a test";
const SERVER = `const path = process.env.SKEIN_SECRETS_DIR + "/word";
console.log("secret " + require("fs").readFileSync(path));
require("http").createServer((q, s) => s.end("(" + process.env.SKEIN_TASK_ID + ")")).listen(3000)`;

describe("an upgrade, node by node", function upgrade() {
  this.timeout(600_000);
  this.bail(true);
  let scratch: string;

  before("this version's package", async () => {
    scratch = mkdtempSync(join(tmpdir(), "skein-released-"));
    await writePackage(readPackageDirectory(findPackageRoot()), join(scratch, "package"));
    writeFileSync(join(scratch, "word"), "hush");
    writeFileSync(join(scratch, "passphrase"), PASSPHRASE);
  });
  after(() => rmSync(scratch, { recursive: true }));

  describeUpgrade((name) => join(scratch, name));
});

function itAsRoot(title: string, test: () => Promise<void>): void {
  it(title, function () {
    needRoot(this);
    return test();
  });
}

function describeUpgrade(scratch: (name: string) => string): void {
  let built: BuiltRelease | undefined;
  let cluster: MixedCluster;

  before("a cluster of the release (needs the repository's history)", async function start() {
    needRelease(this, LAST_RELEASE);
    built = buildRelease(LAST_RELEASE);
    cluster = new MixedCluster(built.root, scratch);
    await cluster.start();
    if (process.getuid?.() !== 0) return; // Own networks and mounts may need root.
    await cluster.startPeers();
    await cluster.splitVolume();
  });
  afterEach(async function showLogs() {
    if (this.currentTest?.state === "failed") await cluster.printLogs();
  });
  after(async () => {
    await cluster?.remove();
    built?.remove();
  });

  async function upgradeNext(role: "manager" | "worker"): Promise<void> {
    const machine = await cluster.nextOld(role);
    await cluster.underLoad(() => cluster.restart(machine, scratch("package")), machine);
  }

  const expectToWork = (commandVersion: number) => cluster.expectToWork(commandVersion);

  it("upgrades a worker", () => upgradeNext("worker"));
  itAsRoot("carries packets between old and new own networks", () => cluster.expectPackets());
  it("upgrades a follower", () => upgradeNext("manager"));
  it("upgrades the other follower", () => upgradeNext("manager"));
  it("works with an old leader and new followers", () => expectToWork(LAST_RELEASE.commandVersion));
  it("restarts the old leader, which returns as a follower", async () => {
    const machine = await cluster.nextOld("manager");
    await cluster.underLoad(() => cluster.restart(machine, machine.root), machine);
  });
  it("works with a new leader and an old follower", () =>
    expectToWork(LAST_RELEASE.commandVersion));
  it("upgrades the last manager", () => upgradeNext("manager"));
  it("works with the newest commands and an old worker", () => expectToWork(COMMAND_VERSION));
  it("upgrades the last worker", () => upgradeNext("worker"));
  itAsRoot("carries packets of adopted networks", () => cluster.expectPackets());
  itAsRoot("keeps the tasks of a split volume, and reports the split", () => cluster.expectSplit());

  it("has every write in the end", async () => {
    expect(await cluster.missingWrites()).to.deep.equal([]);
  });

  it("shows the stored service's address on ingress, the same at every manager", async () => {
    expect(new Set(await cluster.ingressAddresses()).size).to.equal(1);
  });
}

/**
 * Three managers, two workers, and two services with a secret and a network. `steady` is never
 * changed. `updated` is updated in each mix of versions.
 */
class MixedCluster {
  readonly #first = new Machine(1);
  readonly managers = [this.#first, new Machine(2), new Machine(3)];
  readonly #machines = [...this.managers, new Machine(4), new Machine(5)];
  readonly #scratch: (name: string) => string;
  readonly #ports: number[] = [];
  readonly #written: string[] = [];
  readonly #sockets = taskDirectory("released");
  #originals: readonly string[] = [];
  #peers: readonly string[] = [];
  #writers: readonly string[] = [];

  constructor(root: string, scratch: (name: string) => string) {
    this.#scratch = scratch;
    for (const machine of this.#machines) machine.root = root;
  }

  async start(): Promise<void> {
    await Promise.all(this.#machines.map((machine) => machine.start()));
    await this.#first.init();
    const tokens = await until(DEADLINE_MS, "tokens", () => this.#first.tokens());
    for (const machine of this.#machines.slice(1)) {
      const token = this.managers.includes(machine) ? tokens.Manager : tokens.Worker;
      const joined = await machine.join(this.#first, token);
      expect(joined.status, String(joined.message)).to.equal(200);
    }
    await this.#waitForNodes();
    await this.#skein("secret", "create", "word", this.#scratch("word"));
    await this.#skein("network", "create", "back");
    for (const name of ["steady", "updated"]) {
      const port = await findFreePort();
      const user = process.getuid?.() === 0 ? ["--user", "root"] : [];
      const flags = `--name ${name} --replicas ${REPLICAS} --secret word --network back`.split(" ");
      const command = [process.execPath, "-e", SERVER];
      await this.#skein("run", ...flags, ...user, "-p", `${port}:3000`, "--", ...command);
      this.#ports.push(port);
    }
    await this.#waitForPorts();
    this.#originals = await this.#processesOf("steady");
    expect(this.#originals).to.have.length(REPLICAS);
  }

  /** Starts a task with its own network on each worker. */
  async startPeers(): Promise<void> {
    const name = "peer.$SKEIN_TASK_SLOT";
    const script = `exec "$0" -e "$1" ${name} "$2/${name}"`;
    const flags = "--name peer --replicas 2 --replicas-max-per-node 1 --network back --own-network";
    const options = [...flags.split(" "), "--constraint=node.role==worker", "--workdir=/", "host"];
    const command = ["/bin/sh", "-c", script, process.execPath, PROGRAM, this.#sockets];
    await this.#skein("service", "create", "--detach", ...options, ...command);
    await this.#waitForPeers("get", /./);
    this.#peers = await this.#processesOf("peer");
  }

  /** The original two tasks reach each other by TCP and UDP, and see each other's address. */
  async expectPackets(): Promise<void> {
    for (const kind of ["get", "ask"] as const) await this.#waitForPeers(kind, /^10\./);
    expect(await this.#processesOf("peer")).to.deep.equal(this.#peers);
  }

  async #waitForPeers(kind: "get" | "ask", caller: RegExp): Promise<void> {
    for (const [from, slot] of [
      ["peer.1", 2],
      ["peer.2", 1],
    ] as const) {
      for (const host of ["peer", `${slot}.peer`]) {
        const to = kind === "get" ? `http://${host}:${PORT}/` : host;
        await until(DEADLINE_MS, `${from} reaches peer.${slot} at ${to}`, async () => {
          const [answer = ""] = await commandProgram(join(this.#sockets, from), { kind, to });
          const [name, address = ""] = answer.split(" ");
          return name === `peer.${slot}` && caller.test(address);
        });
      }
    }
  }

  /** Two start-first services write to one volume's name, each on its own worker. */
  async splitVolume(): Promise<void> {
    const start = async (name: string, at: number): Promise<void> => {
      const place = `node.hostname==${this.#machines[3 + at]?.name}`;
      const flags = `--name ${name} --constraint ${place} --update-order start-first --workdir /`;
      const mount = ["--mount", "type=volume,source=files,target=/mnt"];
      const command = ["sh", "-c", `echo ${name} >>/mnt/starts; exec sleep 9999`];
      await this.#skein("run", ...flags.split(" "), ...mount, "--", ...command);
      await this.#skein("service", "update", "--detach", "--constraint-rm", place, name);
    };
    await Promise.all(WRITERS.map(start));
    this.#writers = await this.#listWriters();
  }

  async expectSplit(): Promise<void> {
    expect(await this.#listWriters())
      .to.have.length(2)
      .and.deep.equal(this.#writers);
    const { text } = await this.#first.skein("status");
    expect(text).to.match(/files.*it is split.*\(left\.1\) and .*\(right\.1\)/s);
    // Such a service is stored as stop-first, so no two tasks write at once.
    expect(text).to.not.include("in a start-first update");
    const update = "service update --force --update-monitor 100ms right".split(" ");
    expect(await this.#skein(...update)).to.not.include("otherwise use stop-first");
    await until(DEADLINE_MS, "the new task has the old files", async () => {
      return (await this.#skein("exec", "right.1", "cat", "/mnt/starts")).trim() === "right\nright";
    });
  }

  async #listWriters(): Promise<readonly string[]> {
    return (await Promise.all(WRITERS.map((name) => this.#processesOf(name)))).flat();
  }

  async remove(): Promise<void> {
    await Promise.all(this.#machines.map((machine) => machine.remove()));
    rmSync(this.#sockets, { recursive: true });
  }

  /** The logs do not say that a node was marked down. The timeline does. */
  async printLogs(): Promise<void> {
    for (const machine of this.#machines) {
      console.log(`--- ${machine.name}\n${machine.output().split("\n").slice(-30).join("\n")}`);
    }
    const timeline = await this.#first.request("GET /skein/v1/timeline").catch(() => undefined);
    console.log(`--- timeline\n${timeline?.bytes.toString() ?? "no response"}`);
  }

  /**
   * No request may fail during `act`, and no task of `steady` may be replaced. A node's own ports
   * are closed while its agent restarts, so the load goes to the others.
   */
  async underLoad(act: () => Promise<void>, restarting?: Machine): Promise<void> {
    const others = this.#machines.filter((machine) => machine !== restarting);
    const addresses = () => others.map(({ address }) => address);
    const loads = this.#ports.map((port) => new Load({ port, perSecond: 20, addresses }));
    await act().finally(() => Promise.all(loads.map((load) => load.atLeast(0))));
    for (const load of loads) expect(failures(await load.atLeast(0))).to.deep.equal([]);
    expect(await this.#processesOf("steady")).to.deep.equal(this.#originals);
  }

  async expectToWork(commandVersion: number): Promise<void> {
    await this.underLoad(async () => {
      await this.updateEveryTask();
      await this.compareDigests();
    });
    expect(await this.commandVersion()).to.equal(commandVersion);
  }

  /** Returns a machine of this role that still runs the release. The leader comes last. */
  async nextOld(role: "manager" | "worker"): Promise<Machine> {
    const leader = await this.#leader();
    const old = this.#machines
      .filter((machine) => this.managers.includes(machine) === (role === "manager"))
      .filter(({ root }) => root !== this.#scratch("package"));
    return old.find((machine) => machine !== leader) ?? old[0] ?? expect.fail(`no old ${role}`);
  }

  /** Restarts the node with the programs in `root`. Its tasks keep running. */
  async restart(machine: Machine, root: string): Promise<void> {
    await machine.stopWorker();
    machine.root = root;
    await machine.start();
    await this.#waitForNodes();
    await this.#waitForPorts();
  }

  /** Describes every task that the service has, also those that were replaced. */
  async #processesOf(service: string): Promise<readonly string[]> {
    const tasks = await this.#tasksOf(service);
    const describe = ({ ID, DesiredState, Status }: ApiTask): string =>
      `${ID}: ${Status.State}, desired ${DesiredState}, pid ${Status.ContainerStatus?.PID}`;
    return tasks.map(describe).sort();
  }

  /** Each new task gets its secret, and each manager fetches its output from any node. */
  async updateEveryTask(): Promise<void> {
    const flags = "--force --update-parallelism 3 --update-monitor 100ms".split(" ");
    await this.#skein("service", "update", ...flags, "updated");
    const all = await this.#tasksOf("updated");
    const tasks = all.filter(({ DesiredState }) => DesiredState === "running");
    expect(tasks).to.have.length(REPLICAS);
    for (const manager of this.managers) {
      for (const { ID } of tasks) {
        await until(DEADLINE_MS, `${manager.name} shows the output of ${ID}`, async () => {
          const logs = await manager.request(`GET /tasks/${ID}/logs`, { query: { stdout: "1" } });
          return logs.bytes.includes("secret hush");
        });
      }
    }
    // Old and new command lines search the same lines, through old and new managers.
    const ids = tasks.map(({ ID }) => ID);
    for (const manager of this.managers) {
      const { text } = await manager.skein("logs", "-i", "--grep", "^SECRET|none", ...ids);
      expect(text).to.match(new RegExp(`^(updated\\.\\d@\\S+ +\\| secret hush\\n){${REPLICAS}}$`));
      expect(await manager.skein("logs", "--grep", "none", "updated")).to.eql({
        code: 0,
        text: "",
      });
    }
  }

  /**
   * Writes through every manager until all have sent their digest of a state that includes the
   * changes so far. A manager counts each digest that differs from its own.
   */
  async compareDigests(): Promise<void> {
    const { commit } = (await this.#first.request("GET /skein/v1/status")).body as {
      commit: number;
    };
    const next = (Math.floor(commit / DIGEST_EVERY_ENTRIES) + 1) * DIGEST_EVERY_ENTRIES;
    await until(DEADLINE_MS, `every manager has a digest at index ${next}`, async () => {
      await this.#writeThroughEachManager(WRITES_AT_ONCE);
      return (await this.#metric("skein_state_digest_index")).every((index) => index >= next);
    });
    // The digests travel on the links of Raft, so they arrive before a later write is committed.
    await this.#writeThroughEachManager(1);
    expect(await this.#metric("skein_state_digest_mismatches_total")).to.deep.equal([0, 0, 0]);
  }

  /** The cluster's command version, as a backup records it. */
  async commandVersion(): Promise<number> {
    const path = this.#scratch("backup");
    const flags = ["--force", "--passphrase-file", this.#scratch("passphrase")];
    const { code, text } = await (await this.#leader()).skein("backup", path, ...flags);
    expect(code, text).to.equal(0);
    const backup = await readBackup(path, () => Promise.resolve(PASSPHRASE));
    return backup.ok ? backup.value.head.clusterVersion : expect.fail(backup.error);
  }

  /** The virtual address of `steady` on ingress, as each manager shows it. */
  ingressAddresses(): Promise<readonly string[]> {
    const shown = this.managers.map((manager) =>
      until(DEADLINE_MS, `${manager.name} shows the address`, async () => {
        const { Endpoint } = (await manager.request("GET /services/steady")).body as ApiService;
        return Endpoint?.VirtualIPs?.find(({ NetworkID }) => NetworkID?.startsWith("ingress"))
          ?.Addr;
      }),
    );
    return Promise.all(shown);
  }

  async missingWrites(): Promise<readonly string[]> {
    const listed = await this.#skein("config", "ls");
    return this.#written.filter((name) => !listed.includes(name));
  }

  async #writeThroughEachManager(count: number): Promise<void> {
    const write = async (manager: Machine): Promise<void> => {
      const Name = `write-${this.#written.length}-made`;
      this.#written.push(Name);
      const body = { Name, Data: "aHVzaA==" };
      const { status, message } = await manager.request("POST /configs/create", { body });
      if (status !== 201) expect.fail(`${manager.name}: ${status} ${String(message)}`);
    };
    await Promise.all(
      this.managers.flatMap((one) => Array.from({ length: count }, () => write(one))),
    );
  }

  /** Returns each manager's value. A counter that was never incremented is 0. */
  #metric(name: string): Promise<readonly number[]> {
    const line = new RegExp(`^${name}(?:\\{.*\\})? (\\d+)$`, "m");
    const read = async (manager: Machine): Promise<number> => {
      const { status, bytes } = await manager.request("GET /metrics");
      expect(status).to.equal(200);
      return Number(line.exec(bytes.toString())?.[1] ?? 0);
    };
    return Promise.all(this.managers.map(read));
  }

  #leader(): Promise<Machine> {
    return until(DEADLINE_MS, "a leader", async () => {
      const nodes = (await this.#first.request("GET /nodes")).body as readonly ApiNode[];
      const leader = nodes.find(({ ManagerStatus }) => ManagerStatus?.Leader);
      return this.managers.find(({ name }) => name === leader?.Description.Hostname);
    });
  }

  async #tasksOf(service: string): Promise<readonly ApiTask[]> {
    const query = { filters: { service: [service] } };
    return (await this.#first.request("GET /tasks", { query })).body as readonly ApiTask[];
  }

  async #waitForNodes(): Promise<void> {
    for (const manager of this.managers) {
      await until(DEADLINE_MS, `${manager.name} sees all nodes`, async () => {
        const nodes = (await manager.request("GET /nodes")).body as readonly ApiNode[];
        const ready = nodes.filter(({ Status }) => Status.State === "ready");
        const voters = nodes.filter((node) => node.ManagerStatus?.Reachability === "reachable");
        return ready.length === this.#machines.length && voters.length === this.managers.length;
      });
    }
  }

  async #waitForPorts(): Promise<void> {
    for (const port of this.#ports) {
      await waitForRoutes(this.#machines, { port, limitMs: DEADLINE_MS });
    }
  }

  async #skein(...args: readonly string[]): Promise<string> {
    const { code, text } = await this.#first.skein(...args);
    expect(code, text).to.equal(0);
    return text;
  }
}
