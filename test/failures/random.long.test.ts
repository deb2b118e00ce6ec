/**
 * Injects a seeded sequence of failures under constant requests and writes. The cluster must
 * recover within seconds of each. Each commit draws another sequence. `SKEIN_FAILURES_SEED` selects
 * one, and `SKEIN_FAILURES_SECONDS` makes it longer.
 */

import { textAt } from "@skein/cli/api/json-path";
import { isPidAlive } from "@skein/cli/local/processes";
import { killProcess } from "@skein/common/system/process/kill";
import { expect } from "chai";
import { SimRandom } from "../sim/sim-random.ts";
import { readCommitSeed } from "../support/commit-seed.ts";
import type { LocalCluster, LocalClusterNode } from "../support/local-cluster.ts";
import { pause, timeUntil } from "../support/wait.ts";
import { failures, Load, type SentRequest, send } from "./support/load.ts";
import { recordMeasurement, useCluster } from "./support/suite.ts";
import { getPid, runWeb, type Web } from "./support/web.ts";
import { configNames, Writes } from "./support/writes.ts";

const SEED = Number(process.env["SKEIN_FAILURES_SEED"] ?? readCommitSeed());
const SECONDS = Number(process.env["SKEIN_FAILURES_SECONDS"] ?? 30);
const REPLICAS = 5;
const RECOVERY_MS = 10_000;
/** Ample time for an agent to kill the remaining processes of a dead task. */
const TASK_ENDS_MS = 500;

/** The period in which a process was killed. Requests that overlap it may fail. */
interface Loss {
  readonly at: number;
  readonly until: number;
}

describe("random failures", function randomFailures() {
  this.timeout(SECONDS * 1000 + 120_000);
  const cluster = useCluster(3, 4);

  it(`seed ${SEED}, ${SECONDS} s: no write is lost, no request fails`, async () => {
    console.log(
      `      again: SKEIN_FAILURES_SEED=${SEED} npm test -- test/failures/random.long.test.ts`,
    );
    const web = await runWeb(cluster(), { replicas: REPLICAS });
    const turmoil = new Turmoil(cluster(), web);
    const load = new Load({ port: web.port, perSecond: 30, addresses: () => turmoil.addresses() });
    const writes = new Writes(cluster(), "turmoil");
    const end = performance.now() + SECONDS * 1000;
    while (performance.now() < end) await turmoil.next();
    const acknowledged = await writes.stop();
    const sent = await load.atLeast(0);
    recordMeasurement(`${turmoil.count} random failures`, turmoil.summary());
    const kept = await configNames(cluster());
    const lost = acknowledged.filter((name) => !kept.has(name));
    expect(lost, "acknowledged writes that are gone").to.deep.equal([]);
    expect(failures(turmoil.unexcused(sent)), turmoil.course()).to.deep.equal([]);
    // Each task has a wrapper shell and the program. More processes would mean a duplicate task.
    await timeUntil(20_000, "two processes a task", () => {
      return cluster().taskPids().length === 2 * REPLICAS;
    });
  });
});

class Turmoil {
  count = 0;
  readonly #cluster: LocalCluster;
  readonly #web: Web;
  readonly #random = new SimRandom(SEED);
  readonly #losses: Loss[] = [];
  /** Pids of workers that have served the port. A new worker must first receive its routes. */
  readonly #serving = new Set<number>();
  readonly #doomed = new Set<number>();
  readonly #began = performance.now();
  readonly #course: { readonly at: number; readonly what: string }[] = [];
  #longestMs = 0;

  constructor(cluster: LocalCluster, web: Web) {
    this.#cluster = cluster;
    this.#web = web;
  }

  summary(): string {
    return `whole again after ${this.#longestMs} ms at most`;
  }

  /** A timeline of the failures, in milliseconds since the start. */
  course(): string {
    return this.#course.map(({ at, what }) => `${Math.round(at)} ms: ${what}`).join("\n");
  }

  /** Returns 127.0.0.1 and every node that serves the port and is not about to be killed. */
  addresses(): readonly string[] {
    const living = this.#cluster.nodes().filter(({ pids, address }) => {
      const worker = pids.worker ?? 0;
      if (worker === 0 || this.#doomed.has(worker)) return false;
      if (!this.#serving.has(worker)) this.#poll(worker, address);
      return this.#serving.has(worker);
    });
    return ["127.0.0.1", ...living.map((node) => node.address)];
  }

  /** Injects one failure and waits for the cluster to recover. */
  async next(): Promise<void> {
    const [name, act] = this.#pick(ACTS);
    this.#note(name);
    await act.call(this);
    const tookMs = await timeUntil(RECOVERY_MS, `whole again after: ${name}`, () => {
      return this.#isRecovered();
    });
    this.#longestMs = Math.max(this.#longestMs, tookMs);
    this.count += 1;
  }

  unexcused(sent: readonly SentRequest[]): readonly SentRequest[] {
    return sent.filter(({ from, to, error }) => {
      if (error === undefined || error === "ECONNREFUSED") return true;
      return !this.#losses.some(({ at, until }) => from <= until && to >= at);
    });
  }

  async killLeader(): Promise<void> {
    const leader = await this.#cluster.leader();
    killProcess(leader.pids.manager, "SIGKILL");
    await pause(this.#random.below(1000));
    await this.#cluster.seesEnd(leader.pids.manager);
    await this.#cluster.skein("start", leader.name);
  }

  async freezeLeader(): Promise<void> {
    const leader = await this.#cluster.leader();
    killProcess(leader.pids.manager, "SIGSTOP");
    await pause(this.#random.below(2000));
    killProcess(leader.pids.manager, "SIGCONT");
  }

  async killManagers(): Promise<void> {
    const managers = this.#cluster.managers();
    for (const { pids } of managers) killProcess(pids.manager, "SIGKILL");
    await pause(this.#random.below(1000));
    await this.#cluster.seesEnd(...managers.map(({ pids }) => pids.manager));
    await Promise.all(managers.map(({ name }) => this.#cluster.skein("start", name)));
  }

  async killAgent(): Promise<void> {
    const node = await this.#doom();
    await this.#lose(() => void killProcess(node.pids.worker, "SIGKILL"));
    await pause(this.#random.below(2000));
    await this.#cluster.seesEnd(node.pids.worker);
    await this.#cluster.skein("start", node.name);
  }

  async killMachine(): Promise<void> {
    const node = await this.#doom();
    await this.#lose(() => this.#cluster.skein("kill", node.name));
    await pause(this.#random.below(2000));
    await this.#cluster.skein("start", node.name);
  }

  async killTask(): Promise<void> {
    const task = this.#pick(await this.#cluster.running(this.#web.name));
    await this.#lose(() => {
      if (isPidAlive(getPid(task))) killProcess(getPid(task), "SIGKILL");
    });
    // The task's other processes may accept connections until the agent notices and kills them.
    this.#losses.push({ at: performance.now(), until: performance.now() + TASK_ENDS_MS });
  }

  async drain(): Promise<void> {
    const { name } = this.#worker();
    await this.#cluster.skein("node", "update", "--availability", "drain", name);
    await pause(this.#random.below(1500));
    await this.#cluster.skein("node", "update", "--availability", "active", name);
  }

  #poll(worker: number, address: string): void {
    void send(address, this.#web.port).then(({ error }) => {
      if (error === undefined) this.#serving.add(worker);
    });
  }

  /** Picks a worker, stops sending it requests, and gives those in flight a moment to finish. */
  async #doom(): Promise<LocalClusterNode> {
    const node = this.#worker();
    this.#doomed.add(Number(node.pids.worker));
    await pause(50);
    return node;
  }

  /**
   * Runs `act`, which kills a process. Requests may fail during the whole call, because the command
   * is slow to start and the moment of the kill is unknown.
   */
  async #lose(act: () => unknown): Promise<void> {
    const at = performance.now();
    await act();
    this.#losses.push({ at, until: performance.now() });
    this.#note("  done");
  }

  #note(what: string): void {
    this.#course.push({ at: performance.now() - this.#began, what });
  }

  #worker(): LocalClusterNode {
    return this.#pick(this.#cluster.nodes().filter((node) => node.role === "worker"));
  }

  #pick<T>(from: readonly T[]): T {
    const [picked] = from.slice(this.#random.below(from.length));
    if (picked === undefined) throw new Error("there is nothing to pick from");
    return picked;
  }

  async #isRecovered(): Promise<boolean> {
    const nodes = await this.#cluster.get("/nodes");
    const ready = nodes.filter((node) => textAt(node, "Status", "State") === "ready");
    const running = await this.#cluster.running(this.#web.name);
    return ready.length === this.#cluster.nodes().length && running.length === REPLICAS;
  }
}

const ACTS: readonly (readonly [name: string, act: (this: Turmoil) => Promise<void>])[] = [
  ["leader killed", Turmoil.prototype.killLeader],
  ["leader frozen", Turmoil.prototype.freezeLeader],
  ["all managers killed", Turmoil.prototype.killManagers],
  ["agent killed", Turmoil.prototype.killAgent],
  ["machine killed", Turmoil.prototype.killMachine],
  ["task killed", Turmoil.prototype.killTask],
  ["node drained", Turmoil.prototype.drain],
];
