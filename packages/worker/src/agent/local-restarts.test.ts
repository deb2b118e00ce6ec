import { sessionId, taskId } from "@skein/common/ids";
import type { TaskSpec } from "@skein/common/model/service";
import type { TaskStatus } from "@skein/common/model/task";
import { instant, wallTime } from "@skein/common/time";
import { decode, encode } from "@skein/common/wire/codec";
import type { Assignment, MessageToWorker } from "@skein/common/wire/dispatch-messages";
import { expect } from "chai";
import type { AdoptedTask, EngineEvent } from "../engine/engine.ts";
import { LEADERLESS_AFTER_START_MS, LEADERLESS_MS } from "../limits.ts";
import { Agent } from "./agent.ts";
import type { TaskFileValue } from "./file-values.ts";
import { checkAgentInvariants, createAgentHistory } from "./invariants.ts";
import type { AgentEffect, AgentInput } from "./protocol.ts";
import { type RestartGate, RestartHost } from "./restart-gate.ts";
import { type TaskRecord, taskRecordSchema } from "./task-record.ts";
import { assignment, DESCRIPTION, NODE } from "./testing.ts";

const T1 = taskId("t1");
const LOST: AdoptedTask = { taskId: T1, state: "exited", exitCode: 137, isLost: true };

function service(restart?: TaskSpec["restart"], change: Partial<Assignment> = {}): Assignment {
  const base = assignment("t1", { address: "10.65.0.5" });
  const spec = { ...base.spec, ...(restart && { restart }) };
  return { ...base, spec, restartable: true, ...change };
}

/** An agent with its host's gate, a database, and an engine that performs each call at once. */
class Node {
  agent!: Agent;
  now = 0;
  gate: RestartGate = { decide: (_requests, done) => done({ refused: [] }) };
  missingVolume: string | undefined;
  /** The engine's calls are recorded, but it does not respond. */
  isEngineStuck = false;
  readonly records = new Map<string, TaskRecord>();
  readonly kept = new Map<string, TaskFileValue>();
  readonly effects: AgentEffect[] = [];
  readonly startedAt: number[] = [];
  readonly #queue: (AgentInput | { readonly kind: "wake" })[] = [];
  #history = createAgentHistory();
  host!: RestartHost;
  #link = 0;
  #version = 0;

  constructor(...tasks: readonly Assignment[]) {
    this.boot([]);
    this.connect(...tasks);
  }

  boot(found: readonly AdoptedTask[], restartsLocally = true): void {
    this.#history = createAgentHistory();
    this.agent = new Agent({
      nodeId: NODE,
      name: "worker-1",
      availability: "active",
      managers: ["m1"],
      defaults: { env: {} },
      random: { below: () => 0, id: () => "id" },
      wall: () => wallTime(this.now),
      describe: () => DESCRIPTION,
      startsMax: 8,
      restartsLocally,
    });
    const { kept } = this;
    this.host = new RestartHost({
      agent: this.agent,
      gate: { decide: (requests, done) => this.gate.decide(requests, done) },
      files: {
        has: (id) => kept.has(id),
        read: (id) => kept.get(id),
        write: ({ id }, value) => void kept.set(id, value),
        isEmpty: () => kept.size === 0,
        keepOnly: (ids) => [...kept.keys()].forEach((id) => void (ids.has(id) || kept.delete(id))),
      },
      checkVolumes: () => this.missingVolume,
      submit: (input) => this.feed(input),
    });
    this.feed({ kind: "restore", records: [...this.records.values()], managers: [], found });
  }

  connect(...put: readonly Assignment[]): void {
    this.feed({ kind: "opened", link: this.#link });
    const session = sessionId("s");
    this.receive({ kind: "welcome", version: 1, session, heartbeatMs: 1000, managers: [] });
    this.#version = 1;
    this.receive({ kind: "assignments", complete: true, base: 0, version: 1, put, remove: [] });
  }

  assign(...put: readonly Assignment[]): void {
    const base = this.#version;
    this.#version += 1;
    const versions = { base, version: base + 1 };
    this.receive({ kind: "assignments", complete: false, ...versions, put, remove: [] });
  }

  receive(message: MessageToWorker): void {
    this.feed({ kind: "received", link: this.#link, message });
    if (message.kind === "file") this.host.keep([message]);
  }

  /** The session ends, and the next dial hangs until `connect`. */
  disconnect(): this {
    this.run(1000);
    this.feed({ kind: "closed", link: this.#link, end: { kind: "closed", reason: "gone" } });
    return this;
  }

  engine(event: EngineEvent): void {
    this.feed({ kind: "engine", event });
  }

  exit(exitCode = 1): void {
    this.engine({ kind: "exited", taskId: T1, exitCode, stopped: false });
  }

  run(milliseconds: number): this {
    const end = this.now + milliseconds;
    for (let at = this.agent.wakeAt(); at !== undefined && at <= end; at = this.agent.wakeAt()) {
      this.now = Math.max(this.now, at);
      this.feed({ kind: "wake" });
    }
    this.now = end;
    return this;
  }

  state(id = "t1"): string | undefined {
    return this.agent.task(taskId(id))?.status().state;
  }

  reasons(): readonly string[] {
    return this.agent.waitingTasks().map(({ reason }) => reason);
  }

  /** The first task of the last `hello`. */
  hello(): { readonly status: TaskStatus; readonly needsFiles?: true } | undefined {
    const sent = this.effects.flatMap((one) => (one.kind === "send" ? one.message : []));
    return sent.flatMap((one) => (one.kind === "hello" ? [one.tasks[0]] : [])).at(-1);
  }

  feed(input: AgentInput | { readonly kind: "wake" }): void {
    if (this.#queue.push(input) > 1) return;
    for (const next of this.#queue) {
      const effects = this.agent.step(instant(this.now), next);
      checkAgentInvariants(this.agent, effects, this.#history);
      for (const effect of effects) this.#perform(effect);
      this.host.prune();
    }
    this.#queue.length = 0;
  }

  #perform(effect: AgentEffect): void {
    const isSend = effect.kind === "send";
    this.effects.push(
      isSend ? { ...effect, message: this.host.addFileRequests(effect.message) } : effect,
    );
    if (isSend && effect.message.kind === "heartbeat") this.receive({ kind: "heartbeat" });
    if (effect.kind === "dial") this.#link = effect.link;
    if (effect.kind === "ask-gate") this.host.ask(effect.requests);
    if (effect.kind === "save" && effect.entry.kind === "task") {
      const record = decode(taskRecordSchema, encode(effect.entry.record));
      if (!record.ok) throw new Error("a record cannot be read back");
      this.records.set(record.value.assignment.taskId, record.value);
    }
    if (this.isEngineStuck) return;
    if (effect.kind === "prepare") this.engine({ kind: "prepared", taskId: effect.spec.taskId });
    if (effect.kind !== "start") return;
    this.startedAt.push(this.now);
    this.engine({ kind: "started", taskId: effect.taskId, pid: 7 });
    this.engine({ kind: "settled", taskId: effect.taskId });
  }
}

/** A node that has been without a leader for long enough. */
function alone(...tasks: readonly Assignment[]): Node {
  return new Node(...tasks).disconnect().run(LEADERLESS_MS);
}

function rebooted(node: Node, found: readonly AdoptedTask[] = [LOST]): Node {
  node.boot(found);
  return node.run(LEADERLESS_AFTER_START_MS);
}

describe("a task that ends while its node has no leader", () => {
  it("starts again under its id and address, and reports why to the returning leader", () => {
    const node = alone(service());
    node.exit(3);
    expect(node.run(0).state()).to.equal("running");
    const specs = node.effects.flatMap((one) => (one.kind === "prepare" ? one.spec : []));
    expect(specs[1]).to.deep.equal(specs[0]);
    node.connect(service());
    expect(node.hello()?.status).to.include({
      state: "running",
      message: "restarted by its node without a leader after exit code 3",
    });
    const reported = node.effects.flatMap((one) =>
      one.kind === "send" && one.message.kind === "status" ? one.message.reports : [],
    );
    expect(reported.map(({ status }) => status.state)).not.to.include("failed");
    expect([node.run(60_000).state(), node.startedAt.length]).to.deep.equal(["running", 2]);
  });

  it("is left to the leader during a session, and across an election", () => {
    const node = new Node(service());
    node.exit();
    node.run(60_000).disconnect();
    node.run(LEADERLESS_MS - 1).connect(service());
    expect(node.hello()?.status.state).to.equal("failed");
    expect(node.run(60_000).startedAt).to.have.length(1);
  });

  it("starts again if its end was reported, but no order followed", () => {
    for (const isAcknowledged of [false, true]) {
      const node = new Node(service());
      node.receive({ kind: "status-stored", sequence: 1 });
      node.exit();
      if (isAcknowledged)
        for (const sequence of [2, 3]) node.receive({ kind: "status-stored", sequence });
      expect(node.disconnect().run(LEADERLESS_MS).state()).to.equal("running");
    }
  });

  it("stays down once the leader has ordered it to stop", () => {
    const node = new Node(service());
    node.exit();
    node.assign(service(undefined, { desired: "shutdown" }));
    expect(node.disconnect().run(60_000).state()).to.equal("failed");
    expect(rebooted(node, []).state()).to.equal("failed");
  });

  it("follows the restart condition", () => {
    const outcomes = (["any", "on-failure", "none"] as const).map((condition) =>
      [0, 1].map((exitCode) => {
        const node = alone(service({ condition }));
        node.exit(exitCode);
        return node.run(1000).state();
      }),
    );
    expect(outcomes).to.deep.equal([
      ["running", "running"],
      ["complete", "running"],
      ["complete", "failed"],
    ]);
  });

  it("backs off in a crash loop, and starts at once after a long run", () => {
    const node = alone(service());
    const delays = [0, 0, 0, 0, 10_000].map((runMs) => {
      node.run(runMs).exit();
      const endedAt = node.now;
      while (node.run(0).state() !== "running") node.run(50);
      return node.now - endedAt;
    });
    expect(delays).to.deep.equal([0, 250, 500, 1000, 0]);
  });

  it("keeps to the delay and the attempts, also across a restart of the agent", () => {
    const node = alone(service({ condition: "any", delayMs: 2000, maxAttempts: 2 }));
    node.exit();
    expect([node.run(1999).state(), node.run(1).state()]).to.deep.equal(["failed", "running"]);
    rebooted(node, [{ taskId: T1, state: "running", pid: 7 }]).exit();
    expect(node.run(2000).state()).to.equal("running");
    node.exit();
    expect(node.run(60_000).state()).to.equal("failed");
    expect(rebooted(node, []).state()).to.equal("failed");
  });

  it("counts only the attempts within the window", () => {
    const node = alone(service({ condition: "any", maxAttempts: 1, windowMs: 20_000 }));
    node.exit();
    node.run(21_000).exit();
    expect(node.run(1000).state()).to.equal("running");
    node.exit();
    expect(node.run(60_000).state()).to.equal("failed");
  });

  it("waits and says why if it is a singleton, a job's, or from an earlier release", () => {
    const labels = { "skein.singleton.lease": "5000ms" };
    const singleton = { ...assignment("t1", { process: { labels } }), restartable: true };
    const tasks = [singleton, service(undefined, { restartable: false }), assignment("t1")];
    const reasons = tasks.flatMap((task) => {
      const node = alone(task);
      node.exit();
      expect(rebooted(node.run(60_000), []).startedAt).to.have.length(1);
      return node.reasons();
    });
    expect(reasons).to.deep.equal([
      "a singleton starts only under a leader's lease",
      "only a leader starts a job's task",
      "it was assigned by a release without local restarts",
    ]);
  });

  it("waits after a reboot while its volumes have a standby, but not after a crash", () => {
    const guarded = service(undefined, { hasStandby: true });
    const crashed = alone(guarded);
    crashed.exit();
    expect(crashed.run(60_000).startedAt).to.have.length(2);

    const node = new Node(service());
    node.assign(guarded);
    expect(rebooted(node.disconnect()).startedAt).to.have.length(1);
    expect(node.reasons()).to.deep.equal(["its standby may have been promoted on another node"]);

    const both = new Node(guarded).run(1000);
    both.exit();
    expect(rebooted(both, []).startedAt).to.have.length(1);

    const released = new Node(guarded);
    released.assign(service());
    expect(rebooted(released.disconnect()).startedAt).to.have.length(2);
  });

  it("can restart once a new leader has marked its assignment", () => {
    const node = new Node(assignment("t1"));
    node.disconnect().connect(service());
    expect(rebooted(node).state()).to.equal("running");
  });

  it("is asked about again while the gate refuses it or does not respond", () => {
    const node = alone(service());
    const open = node.gate;
    node.gate = { decide: (_, done) => done({ refused: [{ taskId: T1, reason: "locked" }] }) };
    node.exit();
    expect(node.run(60_000).reasons()).to.deep.equal(["locked"]);
    const notes = node.effects.filter((one) => one.kind === "note" && /waits/.test(one.message));
    expect(notes).to.have.length(1);
    node.gate = { decide: () => undefined };
    expect(node.run(20_000).state()).to.equal("failed");
    node.gate = open;
    expect([node.run(15_000).state(), node.reasons()]).to.deep.equal(["running", []]);
  });

  it("is left to the next agent if the node stops it for a change of address", () => {
    const node = alone(service());
    node.host.suspend("the address is changing");
    node.engine({ kind: "exited", taskId: T1, exitCode: 143, stopped: true });
    expect(node.run(60_000).reasons()).to.deep.equal(["the address is changing"]);
    expect(rebooted(node, []).state()).to.equal("running");
  });

  it("does not start on a response of the gate that comes after a leader", () => {
    const node = alone(service());
    let respond = (): void => undefined;
    node.gate = { decide: (_, done) => void (respond = () => done({ refused: [] })) };
    node.exit();
    node.run(0).connect(service());
    respond();
    expect(node.state()).to.equal("failed");
  });

  it("requires the copies of volumes that it ran with", () => {
    const node = new Node();
    node.isEngineStuck = true;
    node.assign(service());
    node.isEngineStuck = false;
    const volumes = [{ name: "data", identity: "a" }];
    node.engine({ kind: "prepared", taskId: T1, volumes });
    node.missingVolume = "volume data on worker-1 is missing";
    expect(rebooted(node).reasons()).to.deep.equal([node.missingVolume]);
    node.missingVolume = undefined;
    expect(node.run(5000).state()).to.equal("running");
    expect(node.agent.task(T1)?.assignment()?.requiredVolumes).to.deep.equal(volumes);
  });
});

describe("a restarted task's secrets", () => {
  const file = { id: "s1", name: "key", target: "key", uid: "0", gid: "0", mode: 0o400 };
  const process = { files: [{ ...file, kind: "secret" as const }] };
  const task = { ...assignment("t1", { process }), restartable: true };
  const value = { id: "s1", data: Uint8Array.of(1, 2) };

  function withSecret(): Node {
    const node = new Node(task);
    node.receive({ kind: "file", ...value });
    node.assign();
    return node;
  }

  it("are at hand after a crash, and are dropped when the task is no longer wanted", () => {
    const node = withSecret().disconnect().run(LEADERLESS_MS);
    node.exit();
    node.run(0);
    const specs = node.effects.flatMap((one) => (one.kind === "prepare" ? one.spec : []));
    expect(specs[1]?.files?.[0]?.data).to.deep.equal(value.data);
    node.connect({ ...task, desired: "shutdown" });
    expect(node.kept.size).to.equal(0);
  });

  it("make it wait after a reboot, until the gate supplies them", () => {
    const node = withSecret();
    node.kept.clear();
    expect(rebooted(node).reasons()).to.deep.equal([
      "this node does not have the secret key, because a node keeps secrets only in memory",
    ]);
    node.gate = { decide: (_, done) => done({ refused: [], files: [value] }) };
    expect(node.run(5000).state()).to.equal("running");
  });

  it("are requested from the leader for an adopted task, if the node lacks them", () => {
    const node = withSecret();
    node.disconnect().connect(task);
    expect(node.hello()?.needsFiles).to.equal(undefined);
    node.kept.clear();
    node.disconnect().connect(task);
    expect(node.hello()?.needsFiles).to.equal(true);
  });
});

describe("a node that boots without a leader", () => {
  it("waits for one, and then starts its last assignments", () => {
    const node = new Node(service({ condition: "on-failure", delayMs: 60_000, maxAttempts: 1 }));
    for (let boots = 0; boots < 3; boots += 1) {
      node.boot([LOST]);
      expect(node.run(LEADERLESS_AFTER_START_MS - 1).state()).to.equal("failed");
      expect(node.run(1).state()).to.equal("running");
    }
    node.connect(service());
    expect(node.hello()?.status.message).to.match(/3 times, last after its machine's reboot$/);
  });

  it("starts nothing with the restart condition none, or with local restarts off", () => {
    expect(rebooted(new Node(service({ condition: "none" }))).state()).to.equal("failed");
    const node = new Node(service());
    node.boot([LOST], false);
    expect(node.run(60_000).state()).to.equal("failed");
  });

  it("loses nothing if it is interrupted while it waits or prepares", () => {
    const node = new Node(service());
    node.boot([LOST]);
    node.isEngineStuck = true;
    expect(rebooted(node).state()).to.equal("preparing");
    node.isEngineStuck = false;
    expect(rebooted(node, []).state()).to.equal("running");
  });

  it("asks the gate before the first start of a task too", () => {
    const node = new Node();
    node.isEngineStuck = true;
    node.assign(service());
    node.isEngineStuck = false;
    node.boot([]);
    expect(node.run(LEADERLESS_AFTER_START_MS - 1).state()).to.equal("accepted");
    expect(node.run(1).state()).to.equal("running");
  });

  it("starts what the machine's shutdown stopped, but not what a stop of the worker did", () => {
    const states = [true, false].map((machineStops) => {
      const node = new Node(service());
      node.feed({ kind: "leave", keepTasks: false, backWithinMs: 0, machineStops });
      if (machineStops) node.assign(service(undefined, { desired: "shutdown" }));
      node.engine({ kind: "exited", taskId: T1, exitCode: 0, stopped: true });
      return rebooted(node, [{ taskId: T1, state: "exited", exitCode: 0 }]).state();
    });
    expect(states).to.deep.equal(["running", "shutdown"]);
  });

  it("completes no service by an exit with 0 that a shutdown may have caused", () => {
    const onFailure = { condition: "on-failure" } as const;
    const states = [true, false].flatMap((restartable) => {
      const published = assignment("t1", { address: "10.65.0.5", ports: [80] });
      const task = service(onFailure, { ports: published.ports, restartable });
      const draining = new Node(task);
      draining.feed({ kind: "data-plane", message: { kind: "in-rotation", taskId: T1 } });
      draining.feed({ kind: "leave", keepTasks: false, backWithinMs: 0, machineStops: true });
      draining.exit(0);
      return [draining.state(), rebooted(new Node(task), [{ ...LOST, exitCode: 0 }]).state()];
    });
    expect(states).to.deep.equal(["shutdown", "running", "complete", "complete"]);
    const seed = new Node(service(onFailure));
    seed.exit(0);
    expect(rebooted(seed, [{ ...LOST, exitCode: 0 }]).state()).to.equal("complete");
  });

  it("counts no failure for a task that crashes while its machine shuts down", () => {
    const node = new Node(
      service(undefined, assignment("t1", { address: "10.65.0.5", ports: [80] })),
    );
    node.feed({ kind: "data-plane", message: { kind: "in-rotation", taskId: T1 } });
    node.feed({ kind: "leave", keepTasks: false, backWithinMs: 0, machineStops: true });
    node.exit(1);
    const status = node.agent.task(T1)?.status();
    expect(status).to.include({ state: "shutdown", message: "node shut down" });
  });

  it("starts a task that had not started at the shutdown, and would never be replaced", () => {
    const node = new Node();
    node.isEngineStuck = true;
    node.assign(service({ condition: "none" }));
    node.feed({ kind: "leave", keepTasks: false, backWithinMs: 0, machineStops: true });
    node.engine({ kind: "prepared", taskId: T1 });
    expect(node.run(1000).effects.map(({ kind }) => kind))
      .to.include("left")
      .and.not.include("start");
    node.isEngineStuck = false;
    expect(rebooted(node, []).state()).to.equal("running");
  });

  it("stops a task for good when a peer knows that it was withdrawn", () => {
    const node = rebooted(new Node(service()));
    node.feed({ kind: "withdrawn", taskId: T1, reason: "replaced" });
    expect(node.agent.task(T1)?.status().message).to.match(/draining|stopping/);
    expect(rebooted(node).state()).to.equal("shutdown");
  });
});

describe("a leader that returns to a restarted task", () => {
  it("gets no earlier state, and no rejection", () => {
    const node = alone(service());
    node.isEngineStuck = true;
    node.exit();
    node.run(0).connect(service());
    expect(node.hello()?.status).to.include({ state: "running", inRotation: false });
    node.engine({ kind: "rejected", taskId: T1, error: "no such image" });
    node.disconnect().connect(service());
    expect(node.hello()?.status).to.include({ state: "failed", error: "no such image" });
  });

  it("looks only at the successor of each task that ends, however many wait", () => {
    const create = (prefix: string) =>
      Array.from({ length: 20 }, (_, slot) => assignment(`${prefix}${slot}`, { slot }));
    const old = create("old").map((task) => ({ ...task, restartable: true }));
    const node = rebooted(new Node(...old), []);
    node.connect(...create("new"));
    const other = node.agent.task(taskId("new1")) ?? expect.fail();
    other.advance = () => expect.fail("a task was advanced for another's predecessor");
    node.engine({ kind: "exited", taskId: taskId("old0"), exitCode: 0, stopped: true });
    expect([node.state("new0"), node.state("new1")]).to.deep.equal(["running", "accepted"]);
  });

  const hostPort = { protocol: "tcp", targetPort: 80, publishedPort: 80, mode: "host" } as const;
  const mounts = [{ kind: "volume" as const, source: "data", target: "/data" }];
  const { spec } = assignment("t0", { process: { mounts } });
  const shared: Record<string, Partial<Assignment>> = {
    "its slot": { slot: 1 },
    "its address": { address: "10.65.0.5" },
    "a host port": { ports: [hostPort] },
    "a writable volume": { spec },
  };
  for (const [what, change] of Object.entries(shared)) {
    it(`starts a task that shares ${what} only after it has ended`, () => {
      for (const isListed of [true, false]) {
        const old = service(undefined, change);
        const node = rebooted(new Node(old));
        const successor = { ...assignment("t0", { slot: 2 }), ...change };
        const others = [successor, assignment("t2", { slot: 3 })];
        node.connect(...others, ...(isListed ? [{ ...old, desired: "shutdown" as const }] : []));
        node.run(5000);
        expect([node.state("t0"), node.state("t2")]).to.deep.equal(["accepted", "running"]);
        node.engine({ kind: "exited", taskId: T1, exitCode: 0, stopped: true });
        expect(node.state("t0")).to.equal("running");
      }
    });
  }
});
