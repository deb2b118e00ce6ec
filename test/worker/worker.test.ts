/** Runs a worker on the simulated network and disk, against a fake leader. */
import { clusterId, nodeId, sessionId, taskId } from "@skein/common/ids";
import { silentLog } from "@skein/common/io/log";
import type { Metrics } from "@skein/common/io/metrics";
import type { Link, Network } from "@skein/common/io/network";
import type { NodeConfig } from "@skein/common/model/node-config";
import { decode, encode } from "@skein/common/wire/codec";
import type { MessageFromWorker, MessageToWorker } from "@skein/common/wire/dispatch-messages";
import { fromWorkerSchema } from "@skein/common/wire/dispatch-messages";
import { type LogResponse, logMessageSchema } from "@skein/common/wire/log-messages";
import type { StoredTasks } from "@skein/common/wire/withdrawal-messages";
import { describeTaskStatus } from "@skein/worker/agent/describe";
import { assignment, DESCRIPTION } from "@skein/worker/agent/testing";
import { Worker } from "@skein/worker/agent/worker";
import type { MessageFromDataPlane, MessageToDataPlane } from "@skein/worker/dataplane/protocol";
import type { AdoptedTask, EngineEvent, TaskEngine } from "@skein/worker/engine/engine";
import { expect } from "chai";
import { seededRandom } from "../sim/seeded-random.ts";
import { SimClock } from "../sim/sim-clock.ts";
import { SimDisk } from "../sim/sim-disk.ts";
import { type SimEndpoint, SimNetwork } from "../sim/sim-network.ts";
import { SimRandom } from "../sim/sim-random.ts";

const T1 = taskId("t1");
const CLUSTER = clusterId("c1");

const CONFIG: NodeConfig = {
  schema: 1,
  clusterId: CLUSTER,
  clusterName: "test",
  nodeId: nodeId("node1"),
  name: "worker-1",
  role: "worker",
  availability: "active",
  address: "10.0.0.1",
  managerPort: 2377,
  controlPort: 7946,
  dataPort: 4789,
  apiSocket: "/nowhere",
  plane: "loopback",
  taskPool: "10.65.0.0/16",
  managers: ["10.0.0.9:2377"],
  local: true,
};

/** A fake engine that records its calls and emits the events that the test gives it. */
class PlayedEngine implements TaskEngine {
  readonly calls: string[] = [];
  found: readonly AdoptedTask[] = [];
  #listener: (event: EngineEvent) => void = () => undefined;

  onEvent(listener: (event: EngineEvent) => void): void {
    this.#listener = listener;
  }
  adopt(done: (found: readonly AdoptedTask[]) => void): void {
    done(this.found);
  }
  prepare(spec: { readonly taskId: string }): void {
    this.calls.push(`prepare ${spec.taskId}`);
  }
  start(task: string): void {
    this.calls.push(`start ${task}`);
  }
  check(spec: { readonly taskId: string }): void {
    this.calls.push(`check ${spec.taskId}`);
  }
  stop(task: string): void {
    this.calls.push(`stop ${task}`);
  }
  remove(task: string): void {
    this.calls.push(`remove ${task}`);
  }
  tell(event: EngineEvent): void {
    this.#listener(event);
  }
}

const REMOVED = "this node was removed";

/** The simulated network has no deny list. A link that closes with `REMOVED` stands for it. */
function withRemoval(network: Network): Network {
  return {
    listen: (...args) => network.listen(...args),
    dial: (target, receiver) =>
      network.dial(target, {
        opened: (link) => receiver.opened(link),
        message: (bytes) => receiver.message(bytes),
        closed: (end) =>
          receiver.closed(end.reason === REMOVED ? { ...end, cause: "removed" } : end),
      }),
  };
}

class World {
  readonly clock = new SimClock();
  readonly random = new SimRandom(7);
  readonly network = new SimNetwork({ clock: this.clock, random: this.random });
  readonly disk = new SimDisk({ clock: this.clock, random: seededRandom(1) });
  readonly counted: string[] = [];
  readonly published: (readonly number[])[] = [];
  readonly heard: MessageFromWorker[] = [];
  readonly toPlane: MessageToDataPlane[] = [];
  readonly leader: SimEndpoint;
  readonly kept = new Map<string, { readonly data: Uint8Array }>();
  /** The manager's response at `/withdrawals`. */
  stored: StoredTasks | undefined;
  engine = new PlayedEngine();
  fromPlane: (message: MessageFromDataPlane) => void = () => undefined;
  link: Link | undefined;
  worker: Worker;
  endpoint: SimEndpoint;

  constructor() {
    this.leader = this.join("manager", "10.0.0.9");
    this.leader.listen(
      "10.0.0.9:2377",
      {
        "/withdrawals": () => ({
          opened: (link) => void (this.stored && link.send(encode(this.stored))),
          message: nothing,
          closed: nothing,
        }),
        "/dispatch": () => ({
          opened: (link) => {
            this.link = link;
          },
          message: (bytes) => {
            const message = decode(fromWorkerSchema, bytes);
            if (message.ok) this.heard.push(message.value);
          },
          closed: () => {
            this.link = undefined;
          },
        }),
      },
      () => undefined,
    );
    [this.worker, this.endpoint] = this.compose();
    this.start();
  }

  join(role: "manager" | "worker", host: string): SimEndpoint {
    const identity = { nodeId: nodeId(`of-${host}`), role, clusterId: CLUSTER };
    return this.network.join({ identity, host, clock: this.clock.process({}) });
  }

  compose(): readonly [Worker, SimEndpoint] {
    const endpoint = this.join("worker", CONFIG.address);
    const metrics: Metrics = {
      count: (name) => this.counted.push(name),
      gauge: () => undefined,
      observeMs: () => undefined,
    };
    const { kept } = this;
    const worker = new Worker({
      keptFiles: {
        has: (id) => kept.has(id),
        read: (id) => kept.get(id),
        write: ({ id }, value) => void kept.set(id, value),
        isEmpty: () => kept.size === 0,
        keepOnly: (ids) => [...kept.keys()].forEach((id) => void (ids.has(id) || kept.delete(id))),
      },
      watchdog: { now: () => 0, deadline: () => undefined, set: () => expect.fail("no singleton") },
      config: CONFIG,
      clock: this.clock,
      random: this.random.fork("worker"),
      network: withRemoval(endpoint),
      disk: this.disk,
      engine: this.engine,
      dataPlane: {
        post: (message) => this.toPlane.push(message),
        onMessage: (listener) => {
          this.fromPlane = listener;
        },
      },
      describe: () => DESCRIPTION,
      taskDefaults: { env: {} },
      startsMax: 2,
      log: silentLog,
      metrics,
      published: (ports) => this.published.push(ports),
    });
    return [worker, endpoint];
  }

  start(): void {
    let response: string | undefined = "never answered";
    this.worker.start((error) => {
      response = error;
    });
    this.run(500);
    expect(response).to.equal(undefined);
  }

  /** Simulates kill -9 of the worker, and starts a new worker on the same disk. */
  restart(found: readonly AdoptedTask[]): void {
    this.endpoint.kill();
    this.worker.close();
    this.disk.crash("nothing");
    this.engine = new PlayedEngine();
    this.engine.found = found;
    this.run(100);
    [this.worker, this.endpoint] = this.compose();
    this.start();
  }

  run(milliseconds: number): void {
    const end = this.clock.now() + milliseconds;
    let isOver = false;
    this.clock.after(milliseconds, () => {
      isOver = true;
    });
    while (!isOver && this.clock.runNext()) expect(this.clock.now()).to.be.at.most(end);
  }

  say(message: MessageToWorker): void {
    this.link?.send(encode(message));
    this.run(50);
  }

  welcome(): void {
    const session = sessionId("s1");
    this.say({ kind: "welcome", version: 1, session, heartbeatMs: 1000, managers: [], index: 0 });
  }

  assign(...tasks: readonly ReturnType<typeof assignment>[]): void {
    const set = { kind: "assignments", complete: true, base: 0, version: 1, remove: [] } as const;
    this.say({ ...set, put: tasks });
  }

  tell(event: EngineEvent): void {
    this.engine.tell(event);
    this.run(50);
  }

  /** Summarizes the worker's messages, such as "hello" or "status t1 running". */
  said(): readonly string[] {
    return this.heard.map((message) => {
      if (message.kind === "hello") return `hello ${message.tasks.map(printed).join()}`.trim();
      if (message.kind === "status") return `status ${message.reports.map(printed).join()}`;
      return message.kind;
    });
  }
}

function printed(report: {
  readonly taskId: string;
  readonly status: Parameters<typeof describeTaskStatus>[0];
}): string {
  return `${report.taskId} ${describeTaskStatus(report.status)}`;
}

describe("a worker", () => {
  let world: World;
  beforeEach(() => {
    world = new World();
  });

  it("greets, runs what it is assigned, and tells how it goes", () => {
    world.welcome();
    world.assign(assignment("t1"));
    expect(world.engine.calls).to.deep.equal(["prepare t1"]);
    world.tell({ kind: "prepared", taskId: T1 });
    world.tell({ kind: "started", taskId: T1, pid: 7 });
    world.say({ kind: "status-stored", sequence: 1 });
    expect(world.engine.calls).to.deep.equal(["prepare t1", "start t1"]);
    expect(world.said()).to.deep.equal([
      "hello",
      "taken",
      "status t1 preparing",
      "status t1 running in-rotation",
    ]);
    expect(world.worker.info()).to.deep.equal({
      connected: true,
      managers: CONFIG.managers,
      running: 1,
      ended: 0,
    });
  });

  it("asks the engine for nothing before the record is durable", () => {
    world.welcome();
    let synced = false;
    world.disk.observe((call) => {
      if (call.kind === "sync") synced = world.engine.calls.length === 0;
    });
    world.assign(assignment("t1"));
    expect(synced).to.equal(true);
    expect(world.engine.calls).to.deep.equal(["prepare t1"]);
  });

  it("knows what it ran, before any manager answers, when its agent comes back", () => {
    world.welcome();
    world.assign(assignment("t1"), assignment("t2"));
    world.tell({ kind: "prepared", taskId: T1 });
    world.tell({ kind: "started", taskId: T1, pid: 7 });
    world.heard.length = 0;
    world.restart([{ taskId: T1, state: "running", pid: 7 }]);
    expect(world.said()).to.deep.equal(["hello t1 running in-rotation,t2 accepted"]);
    expect(world.engine.calls, "nothing starts unconfirmed").to.deep.equal([]);
    world.welcome();
    world.assign(assignment("t1"), assignment("t2"));
    expect(world.engine.calls).to.deep.equal(["prepare t2"]);
  });

  it("gives up a new task when its database fails, and goes on", () => {
    world.welcome();
    world.disk.setFault((call) => (call.kind === "sync" ? "io" : undefined));
    world.assign(assignment("t1"));
    expect(world.worker.task(T1)?.status()).to.include({
      state: "rejected",
      errorCode: "disk-failed",
    });
    expect(world.said()).to.include("description");
    expect(world.engine.calls).to.deep.equal([]);
  });

  it("refuses, counts and survives a malformed message", () => {
    world.welcome();
    world.link?.send(Uint8Array.of(1, 2, 3));
    world.run(500);
    expect(world.counted).to.include("skein_frames_refused_total");
    expect(world.said()).to.deep.equal(["hello", "hello"]);
  });

  it("begins no session with a leader below the version floor", () => {
    const session = sessionId("s1");
    world.say({ kind: "welcome", version: 1, session, heartbeatMs: 1000, managers: [] });
    world.run(1500);
    expect(world.said()).to.deep.equal(["hello", "hello"]);
  });

  it("does not talk to a worker that poses as a manager", () => {
    world.leader.kill();
    const impostor = world.join("worker", "10.0.0.9");
    let requests = 0;
    impostor.listen(
      "10.0.0.9:2377",
      { "/dispatch": () => ({ opened: nothing, message: () => (requests += 1), closed: nothing }) },
      nothing,
    );
    world.run(5000);
    expect(requests).to.equal(0);
  });

  it("passes to the launcher which published ports it serves", () => {
    world.fromPlane({ kind: "listening", publishedPort: 8080 });
    world.fromPlane({ kind: "listening", publishedPort: 80 });
    world.fromPlane({ kind: "unlistened", publishedPort: 8080 });
    expect(world.published).to.deep.equal([[8080], [80, 8080], [80]]);
  });

  it("ends as planned: the tasks first, then itself", () => {
    world.welcome();
    world.assign(assignment("t1"));
    world.tell({ kind: "prepared", taskId: T1 });
    world.tell({ kind: "started", taskId: T1, pid: 7 });
    let left = false;
    world.worker.leave({ keepTasks: false, backWithinMs: 0 }, () => {
      left = true;
    });
    world.run(50);
    expect(world.engine.calls.at(-1)).to.equal("stop t1");
    expect(left).to.equal(false);
    world.tell({ kind: "exited", taskId: T1, exitCode: 143, stopped: true });
    world.run(2000);
    expect(left).to.equal(true);
  });

  describe("that has started a task without a leader", () => {
    const file = { id: "s1", name: "key", target: "key", uid: "0", gid: "0", mode: 0o400 };
    const process = { files: [{ ...file, kind: "secret" as const }] };
    const task = { ...assignment("t1", { process }), restartable: true, index: 10 };

    function runTask(): void {
      world.tell({ kind: "prepared", taskId: T1 });
      world.tell({ kind: "started", taskId: T1, pid: 7 });
    }

    function restartAndWithdraw(): readonly string[] {
      world.restart([{ taskId: T1, state: "running", pid: 7 }]);
      world.stored = { kind: "tasks", index: 11, tasks: [{ taskId: T1, withdrawn: "drained" }] };
      world.run(20_000);
      return world.engine.calls;
    }

    beforeEach(() => {
      world.welcome();
      world.assign(task);
      world.say({ kind: "file", id: "s1", data: Uint8Array.of(1) });
      runTask();
      world.link?.close("no leader");
      world.tell({ kind: "exited", taskId: T1, exitCode: 1, stopped: false });
      world.run(6000);
      runTask();
      expect(world.engine.calls.filter((call) => call === "start t1")).to.have.length(2);
    });

    it("goes on asking the managers about it after its own restart", () => {
      expect(restartAndWithdraw()).to.deep.equal(["stop t1"]);
    });

    it("leaves it to the leader once one has assigned it again", () => {
      world.restart([{ taskId: T1, state: "running", pid: 7 }]);
      world.welcome();
      world.assign(task);
      expect(restartAndWithdraw()).to.deep.equal([]);
    });

    it("keeps none of its secrets once the node is removed", () => {
      expect(world.kept.size).to.equal(1);
      world.restart([{ taskId: T1, state: "running", pid: 7 }]);
      world.link?.close(REMOVED);
      world.run(1000);
      world.tell({ kind: "exited", taskId: T1, exitCode: 0, stopped: true });
      expect(world.engine.calls).to.deep.equal(["stop t1"]);
      expect(world.kept.size).to.equal(0);
    });
  });

  describe("asked for logs", () => {
    it("answers a manager, and closes", () => {
      const { messages, end } = readLogs(world.leader);
      world.run(1000);
      expect(messages).to.deep.equal([{ kind: "blocks", blocks: [] }, { kind: "end" }]);
      expect(end(), "the manager closes the link").to.equal(undefined);
    });

    it("refuses another worker", () => {
      const { messages, end } = readLogs(world.join("worker", "10.0.0.2"));
      world.run(1000);
      expect(messages).to.deep.equal([]);
      expect(end()).to.include("only managers read logs");
    });

    it("refuses a malformed request", () => {
      const { end } = readLogs(world.leader, Uint8Array.of(7));
      world.run(1000);
      expect(end()).to.include("not a log request");
      expect(world.counted).to.include("skein_frames_refused_total");
    });
  });
});

function nothing(): void {}

function readLogs(
  from: SimEndpoint,
  request = encode({ taskIds: ["t9"], follow: false, stdout: true, stderr: true, blocks: true }),
): { readonly messages: LogResponse[]; readonly end: () => string | undefined } {
  const messages: LogResponse[] = [];
  let reason: string | undefined;
  from.dial(
    { address: `${CONFIG.address}:${CONFIG.controlPort}`, path: "/logs" },
    {
      opened: (link) => link.send(request),
      message: (bytes) => {
        const message = decode(logMessageSchema, bytes);
        if (message.ok) messages.push(message.value);
      },
      closed: (end) => {
        reason = end.reason;
      },
    },
  );
  return { messages, end: () => reason };
}
