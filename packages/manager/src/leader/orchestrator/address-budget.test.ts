import { networkId } from "@skein/common/ids";
import type { UpdateConfig } from "@skein/common/model/service";
import { expect } from "chai";
import { findServiceProblems } from "../../api/status/service-problems.ts";
import { getRollout } from "./rollout.ts";
import { isServing, isTaskWanted } from "./slot-state.ts";
import { type ServiceShape, SmallCluster } from "./small-cluster.testing.ts";
import { UPDATE_DEFAULTS } from "./update-config.ts";

const networks = [{ networkId: networkId("blue"), aliases: [] }];
const ORDERS = ["stop-first", "start-first"] as const;

/** Runs services in a /28, which has 13 addresses. Each service takes one for itself. */
function start(sizes: Record<string, number>, update: Partial<UpdateConfig>, task = {}) {
  const cluster = new SmallCluster();
  cluster.join("w1");
  const flags = { internal: false, attachable: false, encrypted: false };
  const spec = { name: "blue", labels: {}, options: {}, ...flags, subnet: "10.64.128.0/28" };
  cluster.apply({ kind: "create-network", networkId: networkId("blue"), spec });
  for (const [name, replicas] of Object.entries(sizes)) {
    const config = { ...UPDATE_DEFAULTS, parallelism: 4, ...update };
    cluster.create(name, { replicas, update: config, task: { networks, ...task } });
  }
  cluster.converge();
  return cluster;
}

/** Updates the services, in steps of five seconds, until none is updating. */
function update(cluster: SmallCluster, names = ["web"], shape: ServiceShape = {}) {
  for (const name of names) cluster.change(name, { task: { forceUpdate: 1 }, ...shape });
  const getStates = () => names.map((name) => cluster.service(name).updateStatus?.state);
  const seen = { servingMin: Infinity, waitingMax: 0, seconds: 0 };
  do {
    cluster.settle();
    const tasks = names.flatMap((name) => cluster.tasks(name)).filter(isTaskWanted);
    const waiting = tasks.filter(({ status }) => status.state === "new");
    seen.servingMin = Math.min(seen.servingMin, tasks.filter(isServing).length);
    seen.waitingMax = Math.max(seen.waitingMax, waiting.length);
    cluster.oblige();
    cluster.advance(5000);
    seen.seconds += 5;
  } while (getStates().includes("updating") && seen.seconds < 2000);
  return { ...seen, states: getStates().join() };
}

describe("an update in a small subnet (O28)", () => {
  it("keeps its parallelism while addresses are free", () => {
    const result = update(start({ web: 6 }, {}));
    expect(result).to.include({ states: "completed", servingMin: 2, waitingMax: 0 });
    expect(result.seconds).to.be.below(60);
  });

  for (const order of ORDERS) {
    const stopped = order === "stop-first" ? 1 : 0;

    it(`lowers its parallelism to the free addresses, ${order}`, () => {
      expect(update(start({ web: 10 }, { order }))).to.include({
        states: "completed",
        servingMin: 10 - 2 * stopped,
        waitingMax: 0,
      });
    });

    it(`waits for the cooldown before it stops a task, ${order}`, () => {
      expect(update(start({ web: 11 }, { order }))).to.include({
        states: "completed",
        servingMin: 11 - stopped,
        waitingMax: 0,
      });
    });

    it(`replaces one task at a time if no address is free, ${order}`, () => {
      expect(update(start({ web: 12 }, { order }))).to.include({
        states: "completed",
        servingMin: 11,
        waitingMax: 1,
      });
    });

    it(`shares the last address with another service's update, ${order}`, () => {
      expect(update(start({ web: 5, api: 5 }, { order }), ["web", "api"])).to.include({
        states: "completed,completed",
        servingMin: 10 - stopped,
        waitingMax: 0,
      });
    });
  }

  it("gets the address of a task whose restart attempts are limited", () => {
    const cluster = start({ web: 12 }, {}, { restart: { condition: "any", maxAttempts: 3 } });
    expect(update(cluster)).to.include({ states: "completed", servingMin: 11 });
  });

  it("uses the addresses that scaling down frees in the same change", () => {
    const result = update(start({ web: 12 }, {}), ["web"], { replicas: 11 });
    expect(result).to.include({ states: "completed", waitingMax: 0 });
  });

  it("says why it waits, in the rollout and in the status", () => {
    const cluster = start({ web: 11 }, {});
    cluster.change("web", { task: { forceUpdate: 1 } });
    cluster.converge();
    const { view, now } = cluster;
    const reason =
      "the update waits: no address free in network blue (10.64.128.0/28): " +
      "12 in use, 1 in cooldown for up to 60 s";
    const rollout = getRollout(view, cluster.service("web"), now);
    expect(rollout).to.include({ state: "progressing", cause: "no-address", reason });
    expect(findServiceProblems(view, cluster.service("web"), now)[0]).to.include({
      kind: "update-waiting",
      problem: reason,
      remedy: "wait, or use a larger subnet",
    });
  });

  it("pauses rather than stop the only replica of a start-first service", () => {
    const cluster = start({ web: 1, api: 10 }, { order: "start-first" });
    expect(update(cluster)).to.include({ states: "paused", servingMin: 1 });
    expect(cluster.service("web").updateStatus?.reason).to.include("no address is free");
  });

  it("pauses rather than stop a task that has no address to pass on", () => {
    const cluster = start({ api: 12 }, {});
    cluster.create("web", { replicas: 2, endpointMode: "dnsrr" });
    cluster.converge();
    const result = update(cluster, ["web"], { task: { networks } });
    expect(result).to.include({ states: "paused", servingMin: 2 });
  });
});
