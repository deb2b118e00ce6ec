/**
 * Runs zero-downtime updates under load and kills the leader during each. No request may fail.
 * `SKEIN_UNDER_FIRE=10000` sends that many requests per update order, repeating the update until
 * all are sent.
 */

import { listAt, numberAt, textAt } from "@skein/cli/api/json-path";
import { killProcess } from "@skein/common/system/process/kill";
import { expect } from "chai";
import type { LocalCluster } from "../support/local-cluster.ts";
import { selectRows } from "../support/tier.ts";
import { pause, until } from "../support/wait.ts";
import { failures, type SentRequest, slowest } from "./support/load.ts";
import { recordMeasurement, useCluster } from "./support/suite.ts";
import { loadOn, runWeb, type Web } from "./support/web.ts";

const REQUESTS = Number(process.env["SKEIN_UNDER_FIRE"] ?? 160);
const PER_SECOND = REQUESTS > 1000 ? 100 : 20;
const REPLICAS = 3;
/** The test's limit for one update, generous for a busy machine. Updates have their own limits. */
const UPDATE_MS = 60_000;

describe("updates under fire", function underFire() {
  this.timeout(120_000 + REQUESTS * 60);
  const cluster = useCluster(3, 2);

  for (const order of selectRows({ full: ["blue-green"], long: ["start-first", "blue-green"] })) {
    it(`${order}: the leader is killed in the middle of the update; no request fails`, async () => {
      const flags = ["--update-order", order, "--update-monitor", "1s", "--env", "A=0"];
      const web = await runWeb(cluster(), { name: order, replicas: REPLICAS, flags });
      const load = loadOn(cluster(), web, PER_SECOND);
      await pause(500);
      let updates = 0;
      do {
        updates += 1;
        await updateWithoutLeader(cluster(), web, updates);
      } while (load.count() < REQUESTS);
      const sent = await load.atLeast(REQUESTS);
      recordMeasurement(`${order}: ${sent.length} requests over ${updates} updates`, summary(sent));
      expect(failures(sent).slice(0, 9)).to.deep.equal([]);
      const last = sent.slice(-4).map(({ taskId }) => taskId);
      const tasks = await tasksOf(cluster(), web, `A=${updates}`);
      expect(tasks, "who answers last").to.include.members(last);
    });
  }

  it("blue-green: rollback returns at once to the same tasks; no request fails", async () => {
    const web = { name: "blue-green", port: await portOf(cluster(), "blue-green") };
    const load = loadOn(cluster(), web, PER_SECOND);
    const standing = await previous(cluster(), web);
    expect(standing).to.have.length(REPLICAS);
    await pause(500);
    const { body } = await cluster().request(`GET /services/${web.name}`);
    const version = numberAt(body, "Version", "Index");
    const since = performance.now();
    const query = `version=${version}&rollback=previous`;
    const output = await cluster().request(`POST /services/${web.name}/update?${query}`, {
      body: Reflect.get(Object(body), "Spec"),
    });
    expect(output.status, String(output.message)).to.equal(200);
    recordMeasurement("rollback -> accepted", ms(performance.now() - since));
    const sent = await load.atLeast(100);
    const first = sent.find(({ taskId }) => standing.includes(taskId));
    const last = sent.findLast(({ taskId }) => taskId !== "" && !standing.includes(taskId));
    recordMeasurement("rollback -> first answer of the former set", ms((first?.to ?? 0) - since));
    recordMeasurement("rollback -> last request taken by the other", ms((last?.from ?? 0) - since));
    expect(failures(sent)).to.deep.equal([]);
    expect(standing).to.include.members(sent.slice(-4).map(({ taskId }) => taskId));
  });
});

/** Starts an update, kills the leader, waits for completion, and restarts the killed manager. */
async function updateWithoutLeader(
  cluster: LocalCluster,
  web: Web,
  version: number,
): Promise<void> {
  const leader = await cluster.leader();
  const command = ["service", "update", "-d", "--env-add", `A=${version}`, web.name];
  await cluster.skein(...command);
  await until(UPDATE_MS, "a task of the new version", async () => {
    return (await tasksOf(cluster, web, `A=${version}`)).length > 0;
  });
  const { manager } = leader.pids;
  if (manager === undefined) throw new Error(`${leader.name} has no manager process`);
  killProcess(manager, "SIGKILL");
  await until(UPDATE_MS, "the update is complete", async () => {
    const { body } = await cluster.request(`GET /services/${web.name}`);
    const state = textAt(body, "UpdateStatus", "State");
    expect(state).to.not.match(/paused|rollback/);
    return state === "completed";
  });
  await cluster.seesEnd(manager);
  await cluster.skein("start", leader.name);
  await until(UPDATE_MS, "three managers in contact", async () => {
    const { body } = await cluster.request("GET /skein/v1/status", {
      node: await cluster.leader(),
    });
    return numberAt(body, "quorum", "contact") === 3;
  });
}

/** Ids of the service's running tasks that have `env` in their environment. */
async function tasksOf(cluster: LocalCluster, web: Web, env: string): Promise<readonly string[]> {
  const tasks = await cluster.running(web.name);
  return tasks
    .filter((task) => listAt(task, "Spec", "ContainerSpec", "Env").includes(env))
    .map((task) => textAt(task, "ID"));
}

/** Ids of the running tasks that have the previous spec. */
async function previous(cluster: LocalCluster, web: Web): Promise<readonly string[]> {
  const { body } = await cluster.request(`GET /services/${web.name}`);
  const env = listAt(body, "PreviousSpec", "TaskTemplate", "ContainerSpec", "Env");
  return tasksOf(cluster, web, String(env[0]));
}

async function portOf(cluster: LocalCluster, name: string): Promise<number> {
  const { body } = await cluster.request(`GET /services/${name}`);
  const [port] = listAt(body, "Endpoint", "Ports");
  return Number(Reflect.get(Object(port), "PublishedPort"));
}

function summary(sent: readonly SentRequest[]): string {
  const kinds = new Map<string, number>();
  for (const { error } of sent) {
    if (error !== undefined) kinds.set(error, (kinds.get(error) ?? 0) + 1);
  }
  const errors = [...kinds].map(([kind, count]) => `${count} ${kind}`).join(", ");
  return `${failures(sent).length} failed (${errors}), slowest ${slowest(sent)} ms`;
}

function ms(time: number): string {
  return `${Math.round(time)} ms`;
}
