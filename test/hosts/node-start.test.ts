/** What a node does when its address, a port or its own worker is not as it was. */

import { type ChildProcess, execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";
import type { ApiTask } from "@skein/common/api/objects";
import type { ManagerStatusResponse } from "@skein/common/api/status-response";
import { readNodeConfigFile } from "@skein/common/system/config/node-file";
import { readStartRecord } from "@skein/common/system/config/start-record";
import { STOP_TASKS_PATH } from "@skein/common/system/install/systemd-units";
import { expect } from "chai";
import { Machine } from "../support/machine.ts";
import { until } from "../support/wait.ts";
import { BridgedHosts } from "./network.ts";

const DEADLINE_MS = 60_000;
const PUBLIC = "203.0.113.2";

describe("the start of a node", function nodeStart() {
  this.timeout(180_000);
  const hosts = new BridgedHosts(2);
  const manager = new Machine(1, { address: hosts.address(1), inside: hosts.inside(1) });
  const worker = new Machine(2, { address: hosts.address(2), inside: hosts.inside(2) });
  const sibling = hosts.address(40);
  const notes = join(worker.directory, "notes");
  const holders: ChildProcess[] = [];

  before("a manager, and a worker with three addresses", async () => {
    await hosts.make();
    sh(`sysctl -q net.ipv4.conf.eth0.promote_secondaries=1; ip address add ${sibling}/24 dev eth0
      ip link add pub type veth peer name uplink; ip address add ${PUBLIC}/24 dev pub
      ip link set pub up; ip link set uplink up`);
    await Promise.all([manager.start(), worker.start()]);
    expect((await manager.init()).status).to.equal(200);
    const { Worker } = await until(DEADLINE_MS, "tokens", () => manager.tokens());
    expect((await worker.join(manager, Worker)).status).to.equal(200);
  });
  after("no trace", async () => {
    for (const holder of holders) holder.kill();
    await worker.remove();
    await manager.remove();
    await hosts.remove();
  });
  afterEach("logs of a failure", function logs() {
    if (this.currentTest?.state === "failed") console.log(worker.output().slice(-5000));
  });

  it("waits for its address beside others that are not new, and says so", async () => {
    await worker.stopWorker();
    sh(`ip address del ${worker.address}/24 dev eth0`);
    await hosts.addAddress(2, hosts.address6(2));
    const started = worker.start();
    await until(DEADLINE_MS, "the reason", () => readStartRecord(worker.socket)?.reason);
    expect((await worker.skein("status")).text).to.include(`for its address ${worker.address}`);
    await hosts.addAddress(2, worker.address);
    await started;
    expect(readConfig().address).to.equal(worker.address);
    expect(readStartRecord(worker.socket)?.reason).to.equal(undefined);
  });

  it("stores a new address of its interface only once it can listen there", async () => {
    const [former, next] = [worker.address, hosts.address(22)];
    const holder = await takePort(4789, next);
    sh(`ip address del ${former}/24 dev eth0`);
    await until(DEADLINE_MS, "the attempt", () => worker.output().includes(`on ${next}:4789`));
    expect(readConfig().address).to.equal(former);
    holder.kill();
    await until(DEADLINE_MS, "the new address", async () => (await readNode())?.address === next);
    worker.address = next;
  });

  it("reports a published port that another program has, and stays ready", async () => {
    const holder = await takePort(8080);
    const trap = `trap 'echo stopped >${notes}; exit 0' USR1; echo started >${notes}`;
    const ContainerSpec = {
      Image: "host",
      User: "root",
      Command: ["sh", "-c", `${trap}; while :; do sleep 1; done`],
      StopSignal: "SIGUSR1",
    };
    const body = {
      Name: "app",
      TaskTemplate: {
        ContainerSpec,
        Placement: { Constraints: ["node.role==worker"] },
        RestartPolicy: { Condition: "on-failure", Delay: 100_000_000 },
      },
      EndpointSpec: { Ports: [{ TargetPort: 3000, PublishedPort: 8080 }] },
    };
    expect((await manager.request("POST /services/create", { body })).status).to.equal(201);
    const { problem } = await until(DEADLINE_MS, "the problem", () => findProblem("node-degraded"));
    expect(problem).to.include("cannot serve a published port: 8080/tcp");
    expect((await readNode())?.state).to.equal("ready");
    holder.kill();
    await until(DEADLINE_MS, "no problem", async () => !(await findProblem("node-degraded")));
  });

  it("stops its tasks at a shutdown without a worker, and does not complete them", async () => {
    await until(DEADLINE_MS, "the task", () => existsSync(notes));
    const stop = () =>
      execFileSync(process.execPath, [join(worker.root, STOP_TASKS_PATH), worker.directory]);
    stop();
    expect(readFileSync(notes, "utf8"), "a worker runs").to.equal("started\n");
    await worker.stopWorker();
    stop();
    expect(readFileSync(notes, "utf8")).to.equal("stopped\n");
    await worker.start();
    await until(DEADLINE_MS, "another task", () => readFileSync(notes, "utf8") === "started\n");
    const tasks = (await manager.request("GET /tasks")).body as readonly ApiTask[];
    expect(tasks.map(({ Status }) => Status.State)).not.to.include("complete");
  });

  it("is down while its worker keeps being killed, and returns once one has lasted", async () => {
    while ((readStartRecord(worker.socket)?.starts ?? 0) < 4) {
      await worker.kill();
      await worker.start();
    }
    const down = await until(DEADLINE_MS, "the reason", async () => {
      const found = await findProblem("node-down");
      return found?.problem.includes("its worker keeps exiting") && found;
    });
    expect(down).to.have.property("problem").that.includes("was killed");
    expect(readStartRecord(worker.socket)?.reason).to.include("was killed");
    await until(DEADLINE_MS, "ready", async () => (await readNode())?.state === "ready");
  });

  it("follows to another interface with --follow-any-interface", async () => {
    await worker.stop();
    worker.setOptions(["--follow-any-interface"]);
    sh("ip address flush dev eth0");
    await worker.start();
    expect(readConfig().address).to.equal(PUBLIC);
  });

  function sh(script: string): void {
    const [program = "", ...args] = [...hosts.inside(2), "sh", "-ec", script];
    execFileSync(program, args);
  }

  /** A given address is added to the worker's interface first. */
  async function takePort(port: number, address?: string): Promise<ChildProcess> {
    const host = address ?? "0.0.0.0";
    const script = `require("net").createServer().listen(${port}, "${host}", console.log)`;
    if (address !== undefined) await hosts.addAddress(2, address);
    const [program = "", ...args] = [...hosts.inside(2), process.execPath, "-e", script];
    const holder = spawn(program, args, { stdio: ["ignore", "pipe", "inherit"] });
    holders.push(holder);
    await once(holder.stdout, "data");
    return holder;
  }

  function readConfig() {
    return readNodeConfigFile(worker.directory) ?? expect.fail("no node.json");
  }

  async function readStatus(): Promise<ManagerStatusResponse> {
    return (await manager.request("GET /skein/v1/status")).body as ManagerStatusResponse;
  }

  async function readNode() {
    return (await readStatus()).nodes.find(({ name }) => name === worker.name);
  }

  async function findProblem(kind: string) {
    return (await readStatus()).problems.find((problem) => problem.kind === kind);
  }
});
