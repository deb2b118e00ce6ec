/** Clusters that were off for longer than their certificates last, or had wrong clocks. */
import { existsSync, mkdtempSync, readdirSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fieldAt, listAt, textAt } from "@skein/cli/api/json-path";
import { skip } from "@skein/common/system/skip.testing";
import { type NodeIdentity, readNodeIdentity } from "@skein/common/system/tls/identity";
import { isValidAt } from "@skein/common/trust/expiry";
import { expect } from "chai";
import { FAKETIME_LIBRARY, listFaketimeVariables } from "../support/faketime.ts";
import { LocalCluster } from "../support/local-cluster.ts";
import { Machine } from "../support/machine.ts";
import { eventually, until } from "../support/wait.ts";

const DEADLINE_MS = 60_000;
const DAY_MS = 86_400_000;

/** One clock for all machines of a case. A running process follows it within a second. */
class Calendar {
  readonly #directory = mkdtempSync(join(tmpdir(), "skein-calendar-"));
  readonly #file = join(this.#directory, "offset");
  readonly #machines: Machine[] = [];
  #days = 0;
  readonly inside = ["env", ...listFaketimeVariables(this.#file)];

  constructor() {
    this.set(0);
  }

  set(days: number): void {
    this.#days = days;
    writeFileSync(`${this.#file}.next`, `${days < 0 ? "" : "+"}${days}d`);
    renameSync(`${this.#file}.next`, this.#file);
  }

  machine(at: number): Machine {
    const address = `127.${100 + (process.pid % 90)}.251.${at}`;
    const machine = new Machine(at, { address, inside: this.inside });
    this.#machines.push(machine);
    return machine;
  }

  hasValidCertificate(machine: Machine): boolean {
    return isValidAt(identityOf(machine), Date.now() + this.#days * DAY_MS);
  }

  async close(): Promise<void> {
    await Promise.all(this.#machines.map((machine) => machine.remove()));
    rmSync(this.#directory, { recursive: true, force: true });
  }
}

function identityOf(machine: Machine): NodeIdentity {
  const identity = readNodeIdentity(join(machine.directory, "identity"));
  if (!identity.ok) throw new Error(identity.error.reason);
  return identity.value;
}

async function run(machine: Machine, ...args: readonly string[]): Promise<string> {
  const { code, text } = await machine.skein(...args);
  expect(code, `${args.join(" ")}: ${text}`).to.equal(0);
  return text;
}

async function form(first: Machine, managers: Machine[], workers: Machine[]): Promise<void> {
  await startAll([first, ...managers, ...workers]);
  expect((await first.init()).status).to.equal(200);
  const { Manager, Worker } = await first.tokens();
  const joins = [
    ...managers.map((machine) => machine.join(first, Manager)),
    ...workers.map((machine) => machine.join(first, Worker)),
  ];
  for (const { status, message } of await Promise.all(joins))
    expect(status, `${message}`).to.equal(200);
  await until(DEADLINE_MS, "every manager votes", async () => {
    const { body } = await first.request("GET /skein/v1/status");
    return fieldAt(body, "quorum", "contact") === 1 + managers.length;
  });
}

const startAll = (machines: Machine[]) => Promise.all(machines.map((machine) => machine.start()));
const stopAll = (machines: Machine[]) => Promise.all(machines.map((machine) => machine.stop()));

/** Asks the node's own worker process, because the store lists a node as ready for a while. */
async function waitUntilBack(calendar: Calendar, asked: Machine, machines: Machine[]) {
  for (const machine of machines) {
    await until(DEADLINE_MS, `${machine.name} is back`, async () => {
      if (!calendar.hasValidCertificate(machine)) return false;
      const { body } = await asked.request(`GET /skein/v1/machines/${identityOf(machine).nodeId}`);
      return fieldAt(body, "connected") === true;
    });
  }
}

async function waitForStatus(machine: Machine, expected: RegExp): Promise<string> {
  let text = "";
  await eventually(DEADLINE_MS, `the status on ${machine.name}`, async () => {
    text = (await machine.skein("status")).text.replaceAll(/\s+/g, " ");
    expect(text).to.match(expected);
  });
  return text;
}

function waitForReadyNodes(manager: Machine): Promise<void> {
  return eventually(DEADLINE_MS, "all nodes are ready", async () => {
    const nodes = listAt({ nodes: (await manager.request("GET /nodes")).body }, "nodes");
    expect(nodes.map((node) => textAt(node, "Status", "State"))).to.deep.equal(["ready", "ready"]);
  });
}

function createJob(manager: Machine): Promise<string> {
  const flags = ["--detach", "--name", "tick", "--schedule", "* * * * *"];
  return run(
    manager,
    "service",
    "create",
    ...flags,
    "--user",
    String(process.getuid?.()),
    "host",
    "true",
  );
}

/** Returns when a run began that has completed, by a clock that is `days` ahead. */
function waitForRun(manager: Machine, days: number, since = 0): Promise<number> {
  return until(2 * DEADLINE_MS, `a run at ${days} days`, async () => {
    const { body } = await manager.request("GET /tasks");
    return (Array.isArray(body) ? body : [])
      .filter((task) => textAt(task, "Status", "State") === "complete")
      .map((task) => Date.parse(textAt(task, "CreatedAt")) - days * DAY_MS)
      .find((at) => at >= since && Math.abs(at - Date.now()) < DAY_MS);
  });
}

describe("a cluster that was off for a year", function () {
  this.timeout(240_000);
  let calendar: Calendar;

  before(function () {
    if (FAKETIME_LIBRARY === undefined) skip(this, "it needs libfaketime");
  });
  beforeEach(() => {
    calendar = new Calendar();
  });
  afterEach(() => calendar.close());

  it("elects a leader by itself, and takes its worker back in one command", async () => {
    const [first, second, third, worker] = [1, 2, 3, 4].map((at) => calendar.machine(at));
    if (!first || !second || !third || !worker) throw new Error("four machines");
    const managers = [first, second, third];
    await form(first, [second, third], [worker]);
    await run(first, "node", "update", "--label-add", "disk=ssd", worker.name);
    const volume = await worker.request("POST /volumes/create", { body: { Name: "data" } });
    const file = join(textAt(volume.body, "Mountpoint"), "row");
    writeFileSync(file, "kept");
    const { nodeId } = identityOf(worker);
    const { Worker: token } = await first.tokens();
    const valid = await worker.join(first, token);
    expect(valid.message).to.include("already part of a swarm");
    await stopAll([...managers, worker]);

    calendar.set(400);
    await startAll([first, worker]);
    const alone = await waitForStatus(first, /node host-1: its certificate expired on \d{4}-/);
    expect(alone).not.to.match(/force-new-cluster|network/);
    await startAll([second, third]);
    await waitUntilBack(calendar, first, managers);

    await waitForStatus(worker, /its certificate expired on .* skein swarm join-token worker/);
    await waitForStatus(second, /host-4: down: its certificate expired on .* join-token worker/);
    const doctor = await worker.skein("doctor");
    expect([doctor.code, doctor.text.includes("its certificate expired")]).to.eql([1, true]);
    const wrong = await worker.join(first, `${token.slice(0, -25)}${"a".repeat(25)}`);
    expect(wrong.message).to.include("is invalid or was rotated");
    const joined = await run(worker, "swarm", "join", "--token", token, `${third.address}:2377`);
    expect(joined).to.include(`joined as a worker (node ${nodeId})`);
    await waitUntilBack(calendar, first, [worker]);
    const nodes = listAt((await first.request("GET /nodes")).body);
    expect(nodes).to.have.length(4);
    const row = nodes.find((node) => textAt(node, "ID") === nodeId);
    expect(fieldAt(row, "Spec", "Labels")).to.eql({ disk: "ssd" });
    expect((await worker.request("GET /volumes/data")).status).to.equal(200);
    expect(existsSync(file)).to.equal(true);
    await waitForStatus(second, /^(?!.*certificate)/);
  });

  it("refuses a removed and a demoted manager, and takes the demoted one back", async () => {
    const [first, second, third, gone, demoted] = [1, 2, 3, 4, 5].map((at) => calendar.machine(at));
    if (!first || !second || !third || !gone || !demoted) throw new Error("five machines");
    await form(first, [second, third, gone, demoted], []);
    await stopAll([gone, demoted]);
    await run(first, "node", "demote", demoted.name);
    await run(first, "node", "demote", gone.name);
    await run(first, "node", "rm", "--force", gone.name);
    await stopAll([first, second, third]);

    calendar.set(400);
    await startAll([first, second, third]);
    await waitUntilBack(calendar, first, [first, second, third]);
    // Another removal drops the expired entry from the deny list.
    const extra = calendar.machine(6);
    await extra.start();
    const { Worker, Manager } = await first.tokens();
    expect((await extra.join(first, Worker)).status).to.equal(200);
    await run(first, "node", "rm", "--force", extra.name);
    await startAll([gone, demoted]);
    await until(DEADLINE_MS, "it learns of its removal", () =>
      gone.output().includes("this node was removed from its cluster"),
    );
    await waitForStatus(first, /host-5: down: its certificate .*expired/);
    await waitForStatus(demoted, /its certificate expired on .* join-token/);
    expect([gone, demoted].map((each) => calendar.hasValidCertificate(each))).to.eql([
      false,
      false,
    ]);

    await eventually(DEADLINE_MS, "the removed node is refused", async () => {
      expect((await gone.join(first, Manager)).message).to.include("was removed from the cluster");
    });
    await eventually(DEADLINE_MS, "the demoted node rejoins", async () => {
      expect((await demoted.join(first, Worker)).status).to.equal(200);
    });
    await waitUntilBack(calendar, first, [demoted]);
    expect(identityOf(demoted).role).to.equal("worker");
    expect(readdirSync(join(demoted.directory, "identity")).join()).not.to.include("store");
    expect(listAt((await first.request("GET /nodes")).body)).to.have.length(4);
  });

  it("comes back after an unlock, and finishes the rotation of its root", async () => {
    const [manager, worker] = [calendar.machine(1), calendar.machine(2)];
    await form(manager, [], [worker]);
    await worker.stop();
    const { caPem: oldRoot } = identityOf(manager);
    await run(manager, "swarm", "ca", "--rotate", "--detach");
    await run(manager, "swarm", "store-key", "--rotate");
    const key = /SWMKEY-1-\S+/.exec(await run(manager, "swarm", "update", "--autolock=true"))?.[0];
    await until(DEADLINE_MS, "locked files", () => manager.output().includes('"locked":true'));
    await manager.stop();

    calendar.set(400);
    await startAll([manager, worker]);
    const unlocked = await manager.request("POST /swarm/unlock", { body: { UnlockKey: key } });
    expect(unlocked.status, `${unlocked.message}`).to.equal(200);
    await waitUntilBack(calendar, manager, [manager]);
    const joined = await worker.join(manager, (await manager.tokens()).Worker);
    expect(joined.status, `${joined.message}`).to.equal(200);
    await until(DEADLINE_MS, "the old root is gone", () =>
      [manager, worker].every((each) => !identityOf(each).caPem.includes(oldRoot)),
    );
  });

  it("recovers from a clock that was years ahead, also while it runs", async () => {
    const [manager, worker] = [calendar.machine(1), calendar.machine(2)];
    await form(manager, [], [worker]);
    await stopAll([manager, worker]);
    calendar.set(3000);
    await manager.start();
    await waitUntilBack(calendar, manager, [manager]);

    calendar.set(0);
    await worker.start();
    await waitUntilBack(calendar, manager, [manager, worker]);
    expect(identityOf(manager).notAfter).to.be.below(Date.now() + 91 * DAY_MS);
  });

  it("takes back a worker that knows none of the present managers", async () => {
    const [old, next, worker] = [calendar.machine(1), calendar.machine(2), calendar.machine(3)];
    await form(old, [], [worker]);
    await Promise.all([worker.stop(), next.start()]);
    expect((await next.join(old, (await old.tokens()).Manager)).status).to.equal(200);
    await waitForStatus(next, /2 of 2 managers/);
    await run(next, "node", "demote", old.name);
    await waitForStatus(next, /leader host-2, .* 1 of 1 manager/);
    await stopAll([old, next]);

    calendar.set(400);
    await startAll([next, worker]);
    await waitUntilBack(calendar, next, [next]);
    const { Worker } = await next.tokens();
    await run(worker, "swarm", "join", "--token", Worker, `${next.address}:2377`);
    await waitUntilBack(calendar, next, [worker]);
  });

  it("comes back with skein up, if it is a local cluster", async () => {
    const cluster = new LocalCluster("year", undefined, calendar.inside);
    try {
      await cluster.up(3, 2);
      const ids = await cluster.skein("node", "ls", "-q");
      await cluster.skein("down");
      calendar.set(400);
      await cluster.up(3, 2);
      expect(await cluster.skein("node", "ls", "-q")).to.equal(ids);
      for (const { name } of cluster.nodes()) {
        const identity = readNodeIdentity(join(cluster.stateDir, name, "identity"));
        expect(identity.ok && identity.value.notAfter, name).to.be.above(Date.now() + 400 * DAY_MS);
      }
      expect(await cluster.skein("status")).not.to.match(/certificate|down/);
    } finally {
      await cluster.down();
    }
  });
});

describe("a cluster whose clocks were wrong", function () {
  this.timeout(240_000);
  let calendar: Calendar;

  before(function () {
    if (FAKETIME_LIBRARY === undefined) skip(this, "it needs libfaketime");
  });
  beforeEach(() => {
    calendar = new Calendar();
  });
  afterEach(() => calendar.close());

  it("is ready by itself, and runs its job, if it was created three days ahead", async () => {
    const machines = [calendar.machine(1), calendar.machine(2)] as const;
    const [manager, worker] = machines;
    calendar.set(3);
    await form(manager, [], [worker]);
    await createJob(manager);
    await stopAll([...machines]);

    calendar.set(0);
    await startAll([...machines]);
    const startedAt = performance.now();
    await waitUntilBack(calendar, manager, [...machines]);
    await waitForReadyNodes(manager);
    console.log(`      ready ${Math.round(performance.now() - startedAt)} ms after the start`);
    await waitForRun(manager, 0);
  });

  it("runs a job at its next time after the clock was a year ahead", async () => {
    const manager = calendar.machine(1);
    await form(manager, [], []);
    await createJob(manager);
    calendar.set(365);
    await waitForRun(manager, 365);

    calendar.set(0);
    // The processes follow within a second.
    const dueAt = Math.ceil((Date.now() + 1000) / 60_000) * 60_000;
    const lateMs = (await waitForRun(manager, 0, dueAt)) - dueAt;
    console.log(`      the job began ${lateMs} ms after its time`);
    expect(lateMs).to.be.below(35_000);
    await waitUntilBack(calendar, manager, [manager]);
  });

  it("takes its worker back by itself after all clocks were 200 days behind", async () => {
    const machines = [calendar.machine(1), calendar.machine(2)] as const;
    const [manager, worker] = machines;
    await form(manager, [], [worker]);
    await stopAll([...machines]);
    calendar.set(-200);
    await startAll([...machines]);
    await waitUntilBack(calendar, manager, [...machines]);

    calendar.set(0);
    const startedAt = performance.now();
    await waitUntilBack(calendar, manager, [...machines]);
    await waitForReadyNodes(manager);
    console.log(`      ready ${Math.round(performance.now() - startedAt)} ms after the correction`);
  });
});
