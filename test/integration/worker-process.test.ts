/** Runs a real worker process against a fake leader over the real network. */

import { type ChildProcess, fork, spawnSync } from "node:child_process";
import { existsSync, mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { clusterId, nodeId, serviceId, sessionId } from "@skein/common/ids";
import { silentLog } from "@skein/common/io/log";
import { noMetrics } from "@skein/common/io/metrics";
import type { Link } from "@skein/common/io/network";
import type { TaskStatus } from "@skein/common/model/task";
import { ok } from "@skein/common/result";
import { resolveBundleDirectory } from "@skein/common/system/bundle/cache-directory";
import { removeTree } from "@skein/common/system/fs/remove-tree";
import { removeTaskSecrets } from "@skein/common/system/fs/secret-directories";
import { dialLinkStream } from "@skein/common/system/link/link-duplex";
import { createTlsNetwork, type TlsNetwork } from "@skein/common/system/link/tls-network";
import { killProcess } from "@skein/common/system/process/kill";
import { needLinux } from "@skein/common/system/skip.testing";
import { systemClock } from "@skein/common/system/system-clock";
import { systemRandom } from "@skein/common/system/system-random";
import { createRootCa, issueNodeCertificate } from "@skein/common/system/tls/certificates";
import { readNodeIdentity, writeNodeIdentity } from "@skein/common/system/tls/identity";
import { decode, encode } from "@skein/common/wire/codec";
import type {
  Assignment,
  MessageFromWorker,
  MessageToWorker,
} from "@skein/common/wire/dispatch-messages";
import { fromNodeSchema, fromWorkerSchema } from "@skein/common/wire/dispatch-messages";
import { assignment } from "@skein/worker/agent/testing";
import { expect } from "chai";
import type { ApiBackend } from "../../packages/manager/src/api/shell/backend.ts";
import { probeTask, readEntryCounts } from "../../packages/manager/src/api/shell/workers/site.ts";
import { taskDirectory } from "../support/task-directory.ts";
import { requestUdp } from "../support/udp.ts";
import { until, WaitTimeoutError } from "../support/wait.ts";

const ENTRY = fileURLToPath(
  new URL("../../packages/worker/dist/skein-worker.mjs", import.meta.url),
);
const DEADLINE_MS = 10_000;
/** Each run uses its own part of 127.0.0.0/8, derived from the pid. */
const CORNER = `127.${200 + (process.pid % 50)}.${Math.floor(process.pid / 50) % 250}`;

class Bench {
  readonly directory = taskDirectory("wp");
  readonly state = join(this.directory, "worker");
  readonly clock = systemClock();
  readonly random = systemRandom();
  readonly node = nodeId(this.random.id());
  readonly statuses = new Map<string, TaskStatus>();
  readonly received: MessageFromWorker[] = [];
  readonly output: string[] = [];
  readonly children = new Set<ChildProcess>();
  tasks: readonly Assignment[] = [];
  network: TlsNetwork | undefined;
  link: Link | undefined;
  version = 0;

  async open(): Promise<void> {
    const cluster = clusterId(this.random.id());
    const now = this.clock.wall();
    const authority = await createRootCa({ clusterId: cluster, now });
    for (const [name, role, id] of [
      ["leader", "manager", nodeId(this.random.id())],
      ["worker", "worker", this.node],
    ] as const) {
      const identity = join(this.directory, name, "identity");
      mkdirSync(identity, { recursive: true, mode: 0o700 });
      const addresses = [`${CORNER}.1`, `${CORNER}.2`];
      const node = { nodeId: id, role, clusterId: cluster, addresses, now };
      writeNodeIdentity(identity, await issueNodeCertificate(authority, node));
    }
    writeFileSync(join(this.state, "node.json"), JSON.stringify(this.#config(cluster)));
    await this.#lead();
  }

  #config(cluster: string): object {
    return {
      schema: 1,
      clusterId: cluster,
      clusterName: "test",
      nodeId: this.node,
      name: "worker-1",
      role: "worker",
      availability: "active",
      address: `${CORNER}.2`,
      managerPort: 2377,
      controlPort: 7946,
      dataPort: 4789,
      apiSocket: join(this.state, "api.sock"),
      plane: "loopback",
      taskPool: "10.65.0.0/16",
      managers: [`${CORNER}.1:2377`],
      local: true,
    };
  }

  async #lead(): Promise<void> {
    const identity = readNodeIdentity(join(this.directory, "leader", "identity"));
    if (!identity.ok) throw new Error(identity.error.reason);
    const ports = { clock: this.clock, log: silentLog, metrics: noMetrics };
    const network = createTlsNetwork({ identity: identity.value, ...ports });
    this.network = network;
    const accept = () => ({
      opened: (link: Link) => {
        this.link = link;
      },
      message: (bytes: Uint8Array) => this.#message(bytes),
      closed: () => undefined,
    });
    const error = await new Promise<string | undefined>((ready) => {
      network.listen(`${CORNER}.1:2377`, { "/dispatch": accept }, ready);
    });
    expect(error).to.equal(undefined);
  }

  #message(bytes: Uint8Array): void {
    const decoded = decode(fromWorkerSchema, bytes);
    // This leader leaves the calls about volumes unanswered.
    if (!decoded.ok && decode(fromNodeSchema, bytes).ok) return;
    if (!decoded.ok) throw new Error(decoded.error.reason);
    const message = decoded.value;
    this.received.push(message);
    if (message.kind === "hello") {
      for (const { taskId, status } of message.tasks) this.statuses.set(taskId, status);
      const session = sessionId(this.random.id());
      this.send({
        kind: "welcome",
        version: 1,
        session,
        heartbeatMs: 1000,
        managers: [],
        index: 0,
      });
      this.assign(this.tasks);
    }
    if (message.kind === "status") {
      for (const { taskId, status } of message.reports) this.statuses.set(taskId, status);
      this.send({ kind: "status-stored", sequence: message.sequence });
    }
  }

  send(message: MessageToWorker): void {
    this.link?.send(encode(message));
  }

  assign(tasks: readonly Assignment[]): void {
    this.tasks = tasks;
    this.version += 1;
    const set = { kind: "assignments", complete: true, base: 0, remove: [] } as const;
    this.send({ ...set, version: this.version, put: tasks });
  }

  /** Starts a worker, and resolves when it is ready or has exited. */
  async start(...args: readonly string[]): Promise<ChildProcess> {
    const child = fork(ENTRY, ["--state-dir", this.state, ...args], {
      stdio: ["ignore", "pipe", "pipe", "ipc"],
      execArgv: [],
    });
    this.children.add(child);
    child.once("exit", () => this.children.delete(child));
    let isReady = false;
    child.on("message", () => {
      isReady = true;
    });
    for (const stream of [child.stdout, child.stderr]) {
      stream?.on("data", (chunk) => this.output.push(String(chunk)));
    }
    await this.until(() => isReady || child.exitCode !== null, "ready worker");
    return child;
  }

  task(name: string, script: string, options: Partial<Assignment> = {}): Assignment {
    const process = { args: ["/bin/sh", "-c", script], env: [`PATH=${globalPath()}`] };
    const id = `${name}-${this.random.id()}`;
    return { ...assignment(id, { process }), nodeId: this.node, ...options };
  }

  /** The leader's view of this worker, and of a second node that it cannot reach. */
  backend(): ApiBackend {
    const network = this.network ?? expect.fail("no network");
    const target = { address: `${CORNER}.2:7946`, path: "/node", expect: this.node } as const;
    const dialNode: ApiBackend["dialNode"] = (id) =>
      new Promise((resolve) => {
        if (id !== this.node) return;
        const stream = dialLinkStream(network, target, () => resolve(ok(stream)));
        stream.on("error", () => undefined);
      });
    const list = () => [this.node, "silent"].map((id) => ({ id, status: { state: "ready" } }));
    return { dialNode, view: { nodes: { list } } } as unknown as ApiBackend;
  }

  getState(task: Assignment): string | undefined {
    return this.statuses.get(task.taskId)?.state;
  }

  async reaches(task: Assignment, state: string): Promise<TaskStatus> {
    await this.until(() => this.getState(task) === state, `${task.taskId} ${state}`);
    return this.statuses.get(task.taskId) ?? { state: "new", at: 0, message: "" };
  }

  async until(isTrue: () => boolean, what: string): Promise<void> {
    const end = Date.now() + DEADLINE_MS;
    while (!isTrue()) {
      if (Date.now() > end) throw new WaitTimeoutError(`no ${what}\n${this.output.join("")}`);
      await new Promise((done) => setTimeout(done, 10));
    }
  }

  /** Processes of this node's tasks. */
  processes(): readonly number[] {
    const mark = `SKEIN_NODE_ID=${this.node}`;
    const pids = readdirSync("/proc").map(Number).filter(Number.isInteger);
    return pids.filter((pid) => {
      try {
        return readFileSync(`/proc/${pid}/environ`, "latin1").includes(mark);
      } catch {
        return false;
      }
    });
  }

  /**
   * Waits for the workers to exit, since the next test reuses their addresses. Kills and returns
   * any leftover task processes.
   */
  async close(): Promise<readonly number[]> {
    const all = [...this.children].map((child) => ended(child));
    for (const child of this.children) child.kill("SIGKILL");
    await Promise.all(all);
    this.network?.close("the test is over");
    const left = this.processes();
    for (const pid of left) killProcess(pid, "SIGKILL");
    await removeTree(resolveBundleDirectory(this.directory, this.node));
    rmSync(this.directory, { recursive: true });
    removeTaskSecrets(this.node, { isEnd: true });
    return left;
  }
}

function globalPath(): string {
  return process.env["PATH"] ?? "/usr/bin:/bin";
}

function ended(child: ChildProcess): Promise<number | null> {
  if (child.exitCode !== null) return Promise.resolve(child.exitCode);
  return new Promise((done) => child.once("exit", (code) => done(code)));
}

describe("a worker process", function () {
  this.timeout(30_000);
  let bench: Bench;

  before(function () {
    needLinux(this);
    expect(existsSync(ENTRY), "the bundle (npm run build)").to.equal(true);
  });
  beforeEach(async () => {
    bench = new Bench();
    await bench.open();
  });
  afterEach(async () => {
    expect(await bench.close(), "processes left behind").to.deep.equal([]);
  });

  it("runs tasks and tells how they end", async () => {
    await bench.start();
    const good = bench.task("good", "exit 0");
    const bad = bench.task("bad", "exit 9");
    const none = { ...bench.task("none", ""), spec: buildSpec("nosuchprogram") };
    bench.assign([good, bad, none]);
    await bench.reaches(good, "complete");
    expect((await bench.reaches(bad, "failed")).error).to.equal("task: non-zero exit (9)");
    const { error } = await bench.reaches(none, "rejected");
    expect(error).to.match(
      /^nosuchprogram is not on .+: no such program in PATH; check the name, install it, or use /,
    );
    bench.assign([]);
    const left = (): readonly string[] =>
      readdirSync(join(bench.state, "tasks")).filter((name) => name !== ".boot");
    await bench.until(() => left().length === 0, "removal of every task's files");
  });

  it("adopts after kill -9: the task runs on, and its exit code is known", async () => {
    const first = await bench.start();
    const go = join(bench.directory, "go");
    const task = bench.task("adopted", `while [ ! -e ${go} ]; do sleep 0.02; done; exit 5`);
    bench.assign([task]);
    const { pid } = await bench.reaches(task, "running");
    first.kill("SIGKILL");
    await ended(first);
    bench.statuses.clear();
    await bench.start();
    expect((await bench.reaches(task, "running")).pid).to.equal(pid);
    writeFileSync(go, "");
    expect((await bench.reaches(task, "failed")).exitCode).to.equal(5);
  });

  it("learns how a task ended while no agent ran", async () => {
    const first = await bench.start();
    const go = join(bench.directory, "go");
    const task = bench.task("ended", `while [ ! -e ${go} ]; do sleep 0.02; done; exit 6`);
    bench.assign([task]);
    await bench.reaches(task, "running");
    first.kill("SIGKILL");
    await ended(first);
    writeFileSync(go, "");
    await bench.until(() => bench.processes().length === 0, "end of the task");
    await bench.start();
    expect((await bench.reaches(task, "failed")).exitCode).to.equal(6);
  });

  it("stops what is no longer assigned when it comes back", async () => {
    const first = await bench.start();
    const task = bench.task("unwanted", "setsid sleep 1000 & sleep 1000");
    bench.assign([task]);
    await bench.reaches(task, "running");
    first.kill("SIGKILL");
    await ended(first);
    bench.tasks = [];
    await bench.start();
    await bench.until(() => bench.processes().length === 0, "end of the task");
  });

  it("stops and reports every task on SIGTERM, then exits", async () => {
    const child = await bench.start();
    const tasks = ["a", "b"].map((name) => bench.task(name, "setsid sleep 1000 & sleep 1000"));
    bench.assign(tasks);
    for (const task of tasks) await bench.reaches(task, "running");
    child.kill("SIGTERM");
    expect(await ended(child)).to.equal(0);
    expect(bench.processes()).to.deep.equal([]);
    // The worker's last messages may arrive after its exit is seen.
    for (const task of tasks) await bench.reaches(task, "shutdown");
    expect(bench.received.some((message) => message.kind === "leaving")).to.equal(true);
  });

  it("leaves the tasks running when it is told to, and says when it is back", async () => {
    const child = await bench.start("--keep-tasks");
    const task = bench.task("kept", "sleep 1000");
    bench.assign([task]);
    await bench.reaches(task, "running");
    child.send({ kind: "stop", reason: "upgrade" });
    expect(await ended(child)).to.equal(0);
    await bench.until(() => bench.received.at(-1)?.kind === "leaving", "its leave");
    expect(bench.received.at(-1)).to.deep.equal({
      kind: "leaving",
      restarting: true,
      backWithinMs: 60_000,
    });
    expect(bench.processes()).to.not.deep.equal([]);
    await bench.start();
    bench.assign([]);
    await bench.until(() => bench.processes().length === 0, "end of the task");
  });

  it("serves a task's UDP port, in ingress and in host mode", async () => {
    await bench.start();
    const program = `require("dgram").createSocket("udp4").on("message", function (bytes, from) {
      this.send("heard " + bytes, from.port, from.address) }).bind(5300)`;
    const port = { protocol: "udp", targetPort: 5300 } as const;
    const ports = [
      { ...port, publishedPort: 5353, mode: "ingress" },
      { ...port, publishedPort: 5354, mode: "host" },
    ] as const;
    const address = `10.${64 + (process.pid % 60)}.${Math.floor(process.pid / 60) % 250}.9`;
    const options = { ports: [...ports], address };
    const task = bench.task("udp", `exec "${process.execPath}" -e '${program}'`, options);
    bench.assign([task]);
    await bench.reaches(task, "running");
    const { taskId, serviceName: name } = task;
    const backend = { taskId, nodeId: bench.node, dataAddress: `${CORNER}.2:4789`, address };
    const udpPorts = [{ publishedPort: 5353, targetPort: 5300 }];
    const route = { serviceId: serviceId("s"), name, ports: [], udpPorts, backends: [backend] };
    const set = { kind: "routes", complete: true, base: 0, version: 1, remove: [] } as const;
    bench.send({ ...set, index: 1, put: [route] });
    for (const [host, number] of [
      [`${CORNER}.2`, 5353],
      ["127.0.0.1", 5353],
      [`${CORNER}.2`, 5354],
    ] as const) {
      const response = await until(DEADLINE_MS, `a response from ${host}:${number}`, async () => {
        return (await requestUdp(host, number, "it")) || undefined;
      });
      expect(response, `${host}:${number}`).to.equal("heard it");
    }
    bench.assign([]);
    await bench.until(() => bench.processes().length === 0, "end of the task");
  });

  it("tells the leader its requests per port, and probes a task for it", async () => {
    await bench.start();
    const program = `require("http").createServer((_, response) => response.end()).listen(5300)`;
    const published = { publishedPort: 5380, targetPort: 5300 };
    const ports = [{ protocol: "tcp", mode: "ingress", ...published } as const];
    const address = `10.${64 + (process.pid % 60)}.${Math.floor(process.pid / 60) % 250}.10`;
    const task = bench.task("web", `exec "${process.execPath}" -e '${program}'`, {
      ports,
      address,
    });
    bench.assign([task]);
    await bench.until(() => bench.statuses.get(task.taskId)?.inRotation === true, "rotation");

    const { taskId, serviceName: name } = task;
    const backends = [{ taskId, nodeId: bench.node, dataAddress: `${CORNER}.2:4789`, address }];
    const route = { serviceId: serviceId(task.serviceId), name, ports: [published], backends };
    bench.send({
      kind: "routes",
      complete: true,
      base: 0,
      version: 1,
      index: 1,
      remove: [],
      put: [route],
    });
    const visit = () => fetch(`http://${CORNER}.2:5380/`).catch(() => undefined);
    await until(DEADLINE_MS, "a response", async () => (await visit())?.ok);

    const backend = bench.backend();
    const probed = await probeTask(backend, bench.node, { taskId, port: 5380 });
    expect(probed).to.deep.equal({ outcome: "answered", page: "answered" });
    const counts = await until(DEADLINE_MS, "the counts", async () => {
      const found = await readEntryCounts(backend);
      return found.size > 0 ? found : undefined;
    });
    expect([...counts.keys()]).to.deep.equal([bench.node]);
    expect(counts.get(bench.node)?.[0]).to.include({ service: name, port: 5380, answered: 1 });

    bench.assign([]);
    await bench.until(() => bench.processes().length === 0, "end of the task");
  });

  it("lives on when the launcher dies", async () => {
    const child = await bench.start();
    child.disconnect();
    const task = bench.task("after", "exit 0");
    bench.assign([task]);
    await bench.reaches(task, "complete");
  });

  it("rejects a state directory that is in use, and one that is damaged", async () => {
    const first = await bench.start();
    const second = await bench.start();
    expect(await ended(second)).to.equal(1);
    expect(bench.output.join("")).to.include(`locked by process ${first.pid}`);
    writeFileSync(join(bench.directory, "leader", "node.json"), "{}");
    const args = [ENTRY, "--state-dir", join(bench.directory, "leader")];
    const third = spawnSync(process.execPath, args, { encoding: "utf8" });
    expect(third.status).to.equal(1);
    expect(third.stderr).to.match(/^Cannot start worker: .*node\.json: /);
    const mistyped = spawnSync(process.execPath, [...args, "--keep-task"], { encoding: "utf8" });
    expect(mistyped.status).to.equal(2);
    expect(mistyped.stderr).to.match(/^Cannot start worker: unknown option --keep-task; /);
  });
});

function buildSpec(program: string): Assignment["spec"] {
  return assignment("x", { process: { args: [program] } }).spec;
}
