/**
 * A manager and a worker boot, and get their addresses, clocks, disks and DNS in any order.
 *
 * Both have a second interface, and one has an IPv6 address first. The worker's port 4789 is taken
 * too. libfaketime sets the clock of Skein's processes. The gate runs one seed that reaches every
 * check. The long tier runs four other seeds, and `SEED=N` chooses the first.
 *
 * - At every step, no node stores or listens on another address, and nothing is written to a bare
 *   mount point.
 * - `skein status` names a missing address, a taken port and a missing disk. The tasks on the other
 *   disks run.
 * - At the end no problem is left, and names resolve. Each task and a standalone container have
 *   stopped once and started once.
 */
import type { Socket } from "node:dgram";
import type { ClusterProblem } from "@skein/common/api/status-response";
import { findPackageRoot } from "@skein/common/system/install/program-package";
import { skip } from "@skein/common/system/skip.testing";
import { expect } from "chai";
import { BridgedHosts } from "../hosts/network.ts";
import { needContainerNetworks } from "../images/busybox.ts";
import { FAKETIME_LIBRARY } from "../support/faketime.ts";
import { Server } from "../support/server.ts";
import { IS_LONG, selectRows } from "../support/tier.ts";
import { until } from "../support/wait.ts";
import * as late from "./boot/late-server.ts";
import { RESOLVED_ADDRESS, startNameServer } from "./boot/name-server.ts";
import { type Arrival, DISK_NAMES, DISKS, type Disk, NODE_NEEDS, planBoot } from "./boot/plan.ts";

const DEADLINE_MS = 120_000;
const FIRST_SEED = Number(process.env["SEED"] ?? 1);
/** The fixed one reaches every check. */
const SEEDS = selectRows({ full: [4492], long: [0, 1, 2, 3].map((step) => FIRST_SEED + step) });
const DATA_PORT = 4789;
const BIND = "volume-opt=type=none,volume-opt=o=bind";
const MOUNTS: Readonly<Record<Disk, string>> = {
  device: `--mount src=device,dst=/data,${BIND},volume-opt=device=${DISKS.device}`,
  volume: "--mount src=volume,dst=/data",
  bind: `--mount type=bind,src=${DISKS.bind},dst=/data --label skein.placement.binds=${DISKS.bind}`,
};
const STOP = "--stop-signal SIGUSR1";

/** The image and command of a program that notes its starts and stop signals in this file. */
function formatWriter(file: string): string {
  return `box sh -c 'trap "echo stopped >>/data/${file}; exit" USR1
    echo started >>/data/${file}; sleep 9999 & wait'`;
}

describe("servers that boot", function () {
  this.timeout(5 * DEADLINE_MS);
  const hosts = new BridgedHosts(2);
  const servers: Server[] = [];
  let manager: Server;
  let worker: Server;
  let nameServer: Socket | undefined;
  /** The checks that the current boot has reached. */
  const checked = new Set<string>();

  const mount = (disk: Disk) => `mount --bind /var/disks/${disk} ${DISKS[disk]}`;
  const readNotes = (disk: Disk) => worker.sh(`cat /var/disks/${disk}/notes`);
  const readContainerNotes = () => worker.sh("cat /var/disks/bind/alone");
  const readAllNotes = () => Promise.all([...DISK_NAMES.map(readNotes), readContainerNotes()]);
  const readJournal = (server: Server, priority: string) =>
    server.sh(`journalctl --unit=skein --output=cat --priority=${priority}`);

  const waitForTask = (disk: Disk) =>
    until(DEADLINE_MS, `${disk} runs`, async () => (await readNotes(disk)).endsWith("started\n"));
  const waitForContainer = () =>
    until(DEADLINE_MS, "the container runs", async () =>
      (await readContainerNotes()).endsWith("started\n"),
    );

  function waitForProblem(kind: string, text: string): Promise<ClusterProblem> {
    return until(DEADLINE_MS, `a problem ${kind} with ${text}`, async () => {
      const { problems } = await manager.readStatus();
      const found = problems.find((one) => one.kind === kind && one.problem.includes(text));
      if (found === undefined) throw new Error(JSON.stringify(problems));
      return found;
    });
  }

  /** The journal comes first, because each run of the command takes a second of CPU. */
  async function expectOwnStatus(server: Server, priority: string, text: string): Promise<void> {
    await until(DEADLINE_MS, `${server.name} logs: ${text}`, async () =>
      (await readJournal(server, priority)).includes(text),
    );
    await until(DEADLINE_MS, `${server.name} says: ${text}`, async () => {
      const output = await server.sh("skein status || true");
      if (!output.includes("the node on this machine is down")) throw new Error(output);
      return output.includes(text);
    });
  }

  /** What must hold at any moment. */
  async function expectNoHarm(missing: ReadonlySet<Arrival>): Promise<void> {
    for (const server of servers) {
      const stored = JSON.parse(await server.sh("cat /var/lib/skein/node.json"));
      expect(stored.address, `the address of ${server.name}`).to.equal(server.address);
      const sockets = await server.sh("ss -Hlntu");
      expect(sockets).not.to.include(`${late.getPublicAddress(server)}:`);
      expect(sockets).not.to.include(`[${hosts.address6(server.at)}]`);
    }
    for (const disk of DISK_NAMES.filter((name) => missing.has(name))) {
      expect(await worker.sh(`ls -A ${DISKS[disk]}`), `the bare ${DISKS[disk]}`).to.equal("");
    }
  }

  /** Waits until the servers have gone as far as they can, and have said what stops them. */
  async function expectProgress(missing: ReadonlySet<Arrival>): Promise<void> {
    const checkOnce = async (name: string, check: () => Promise<unknown>) => {
      if (!checked.has(name)) await check();
      checked.add(name);
    };
    for (const server of servers.filter(({ name }) =>
      missing.has(`${name}'s address` as Arrival),
    )) {
      const text = `waits for its address ${server.address}`;
      await checkOnce(`${server.name} waits`, () => expectOwnStatus(server, "warning", text));
    }
    if (missing.has("port") && !missing.has("worker's address")) {
      await checkOnce("port on the worker", () => expectOwnStatus(worker, "err", `:${DATA_PORT}`));
    }
    const [first, second] = NODE_NEEDS.filter((need) => missing.has(need));
    if (first === "port" && second === undefined) {
      await checkOnce("port on the manager", expectWorkerDown);
    }
    if (first !== undefined) return;
    for (const disk of DISK_NAMES) {
      if (!missing.has(disk)) await waitForTask(disk);
      else await checkOnce(disk, () => waitForProblem("disk-unmounted", DISKS[disk]));
    }
    const running = DISK_NAMES.find((disk) => !missing.has(disk));
    if (running === undefined) return;
    const hasNames = !missing.has("name server");
    await checkOnce(hasNames ? "names" : "no names", () => expectLookup(running, hasNames));
  }

  async function expectWorkerDown(): Promise<void> {
    await waitForProblem("node-down", `:${DATA_PORT}`);
    const status = await manager.sh("skein status || true");
    expect(status).to.match(/^worker .*\bdown\b/m);
    expect(status).to.match(new RegExp(`^! .*worker.*keeps exiting.*:${DATA_PORT}`, "m"));
  }

  async function expectLookup(service: Disk, hasNames: boolean): Promise<void> {
    const lookUp = "nslookup -type=a -timeout=3 outside.example.";
    const output = await until(DEADLINE_MS, `${service} looks up a name`, () =>
      worker.sh(`docker exec $(docker ps -qf name=${service}.1) sh -c '${lookUp} || true'`),
    );
    expect(output.includes(RESOLVED_ADDRESS), output).to.equal(hasNames);
  }

  /** With the policy `stop`, one task that runs out of memory would end all the others. */
  async function expectTasksToDieAlone(): Promise<void> {
    const shown = await worker.sh("systemctl show -p ActiveState -p OOMPolicy skein-tasks.scope");
    expect(shown).to.include("ActiveState=active").and.not.to.include("OOMPolicy=stop");
  }

  async function waitForHealth(): Promise<void> {
    await until(DEADLINE_MS, "all runs, without a problem", async () => {
      const { problems, nodes, services } = await manager.readStatus();
      if (problems.length > 0) throw new Error(JSON.stringify(problems));
      const running = services.filter((service) => service.running === 1);
      return nodes.every(({ state }) => state === "ready") && running.length === DISK_NAMES.length;
    });
  }

  before("a worker with three disks", async function () {
    needContainerNetworks(this);
    if (FAKETIME_LIBRARY === undefined) skip(this, "it needs libfaketime");
    await hosts.make();
    nameServer = await startNameServer(hosts.address(254));
    manager = new Server("manager", hosts, 1);
    worker = new Server("worker", hosts, 2);
    servers.push(manager, worker);
    const install = `${findPackageRoot()}/packages/cli/bin/skein install`;
    await Promise.all(servers.map((one) => late.prepareLateBoots(one).then(() => one.sh(install))));
    await manager.sh(`docker swarm init --advertise-addr ${manager.address}; ${late.IMPORT_BOX}`);
    const token = (await manager.sh("docker swarm join-token -q worker")).trim();
    await worker.sh(`docker swarm join --token ${token} ${manager.address}:2377
      docker volume create volume`);
    for (const disk of DISK_NAMES) {
      await worker.sh(`mkdir -p /var/disks/${disk} ${DISKS[disk]}; ${mount(disk)}`);
      await manager.sh(`docker service create -qd --name ${disk} --constraint node.role==worker \\
        ${STOP} --stop-grace-period 30s ${MOUNTS[disk]} ${formatWriter("notes")}`);
    }
    for (const disk of DISK_NAMES) await waitForTask(disk);
    const alone = `--restart always ${STOP} -v ${DISKS.bind}:/data ${formatWriter("alone")}`;
    await worker.sh(`${late.IMPORT_BOX}; docker run -d --pull never ${alone}`);
    await waitForContainer();
    await waitForHealth();
    await expectTasksToDieAlone();
    for (const server of servers) await late.giveOwnClock(server);
  });
  afterEach(function () {
    if (this.currentTest?.state !== "failed") return;
    for (const { log } of servers) console.log(log.split("\n").slice(-40).join("\n"));
  });
  after(async () => {
    nameServer?.close();
    for (const server of servers) await server.remove();
    await hosts.remove();
  });

  for (const seed of SEEDS) {
    const { order, daysBehind, withIpv6 } = planBoot(seed);
    it(`seed ${seed}: wait for ${order.join(", ")}, and say so`, async () => {
      const lackAddress = (server: Server) =>
        [server, late.lackAddress(hosts, server, server.name === withIpv6)] as const;
      const lacks: Readonly<Record<Arrival, readonly [Server, late.Lack]>> = {
        "manager's address": lackAddress(manager),
        "worker's address": lackAddress(worker),
        "manager's clock": [manager, late.lackClock(daysBehind)],
        "worker's clock": [worker, late.lackClock(daysBehind)],
        "name server": [worker, late.lackNameServer(hosts.address(254))],
        port: [worker, late.lackPort(DATA_PORT)],
        device: [worker, { end: mount("device") }],
        volume: [worker, { end: mount("volume") }],
        bind: [worker, { end: mount("bind") }],
      };
      for (const [server, { cause }] of Object.values(lacks)) {
        if (cause !== undefined) await late.runAtNextBoot(server, cause);
      }
      const before = await readAllNotes();
      await worker.shutDown();
      await Promise.all([manager.reboot(), worker.boot()]);
      checked.clear();
      const missing = new Set(order);
      for (const arrival of order) {
        await expectProgress(missing);
        await expectNoHarm(missing);
        const [server, { end }] = lacks[arrival];
        await server.sh(end);
        missing.delete(arrival);
      }
      await expectProgress(missing);
      await waitForContainer();
      await waitForHealth();
      await expectNoHarm(missing);
      await expectTasksToDieAlone();
      const after = await readAllNotes();
      expect(after).to.deep.equal(before.map((notes) => `${notes}stopped\nstarted\n`));
      if (IS_LONG) return;
      const ports = ["port on the worker", "port on the manager"];
      const all = ["manager waits", "worker waits", ...ports, ...DISK_NAMES, "no names", "names"];
      expect([...checked]).to.have.members(all);
    });
  }

  if (IS_LONG) return;

  it("give each line of the journal the priority of its level", async () => {
    const levels = { err: "error", warning: "warn", info: "info" };
    for (const [priority, level] of Object.entries(levels)) {
      const lines = await readJournal(worker, `${priority}..${priority}`);
      expect([...new Set(lines.match(/(?<=^\{"time":"[^"]+","level":")\w+/gm))]).to.eql([level]);
    }
  });

  it("give the tasks their stop signal at a reboot after systemctl stop", async () => {
    const before = await readAllNotes();
    await worker.stopNode();
    expect(await readAllNotes()).to.deep.equal(before);
    const from = worker.log.length;
    await worker.reboot();
    const after = await readAllNotes();
    expect(after).to.deep.equal(before.map((notes) => `${notes}stopped\n`));
    expect(worker.log.slice(from)).not.to.match(/timed out|Killing process/);
  });

  it("disk-unmounted: start a task without its disk after the printed command", async () => {
    await worker.sh(`${mount("device")}; ${mount("volume")}`);
    const { remedy } = await waitForProblem("disk-unmounted", DISKS.bind);
    await expectNoHarm(new Set(["bind"]));
    await worker.sh(/run on that node: (.*)/.exec(remedy ?? "")?.[1] ?? expect.fail(remedy));
    await waitForHealth();
    await until(DEADLINE_MS, "it writes there", () => worker.sh(`test -s ${DISKS.bind}/notes`));
  });
});
