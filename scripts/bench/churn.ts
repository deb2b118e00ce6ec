/**
 * A soak in which things change. Services are created, updated and removed without a break, the
 * leader's process is killed every five minutes, and each worker carries 5 MB of specs. No request
 * may fail.
 */
import { copyFileSync, mkdtempSync } from "node:fs";
import { join } from "node:path";
import { numberAt, textAt } from "@skein/cli/api/json-path";
import { killProcess } from "@skein/common/system/process/kill";
import { failures, slowest } from "../../test/failures/support/load.ts";
import { getPid, loadOn, runWeb } from "../../test/failures/support/web.ts";
import { LocalCluster, REPOSITORY } from "../../test/support/local-cluster.ts";
import { pause, until } from "../../test/support/wait.ts";
import { createCountReporter } from "./report.ts";
import { watchSoakMemory } from "./soak-memory.ts";

const MINUTE_MS = 60_000;
const KILL_EVERY_MS = 5 * MINUTE_MS;
const ROUND_PAUSE_MS = 1000;
const STEP_LIMIT_MS = 2 * MINUTE_MS;
/** The service under load is redeployed once in this many rounds. */
const WEB_UPDATE_ROUNDS = 10;
const REQUESTS_PER_SECOND = 20;
const WORKERS = 3;
/** Six tasks with seven variables of 120 kB each make 5 MB. */
const HEAVY_REPLICAS = 6 * WORKERS;
const HEAVY_ENV = Array.from({ length: 7 }, (_, at) => `LONG${at}=${"x".repeat(120_000)}`);

const reportCount = createCountReporter("churn");

/** Tracks the time since the soak began, and whether it is still running. */
class Course {
  readonly #began = performance.now();
  readonly lengthMs: number;
  isAborted = false;

  constructor(minutes: number) {
    this.lengthMs = minutes * MINUTE_MS;
  }

  elapsedMs(): number {
    return performance.now() - this.#began;
  }

  goesOn(): boolean {
    return !this.isAborted && this.elapsedMs() < this.lengthMs;
  }

  /** Waits until `atMs`. Returns false if the soak ends first. */
  async reaches(atMs: number): Promise<boolean> {
    while (this.goesOn() && this.elapsedMs() < atMs) await pause(250);
    return this.goesOn();
  }
}

export async function benchChurn(minutes: number): Promise<void> {
  const cluster = new LocalCluster("churn");
  try {
    await cluster.up(3, WORKERS);
    await soak(cluster, minutes);
  } finally {
    await cluster.down();
  }
  reportCount("processes left behind", "", cluster.leftBehind().length);
}

async function soak(cluster: LocalCluster, minutes: number): Promise<void> {
  const web = await runWeb(cluster);
  await create(cluster, "services", sleepers("heavy", HEAVY_REPLICAS, { Env: HEAVY_ENV }));
  await allRun(cluster, "heavy", HEAVY_REPLICAS);
  const heavy = new Set((await cluster.running("heavy")).map(getPid));
  const load = loadOn(cluster, web, REQUESTS_PER_SECOND);
  const course = new Course(minutes);
  // A step that fails ends the soak early. The figures so far are still printed.
  const abort = (error: unknown): number => {
    console.error(error);
    course.isAborted = true;
    process.exitCode = 1;
    return Number.NaN;
  };
  const reportMemory = watchSoakMemory("churn", cluster);
  const [rounds, kills] = await Promise.all([
    changeServices(cluster, course).catch(abort),
    killLeaders(cluster, course).catch(abort),
  ]);
  reportMemory();
  const sent = await load.atLeast(0);
  for (const line of failures(sent).slice(0, 20)) console.error(line);
  const kept = cluster.taskPids().filter((pid) => heavy.has(pid));
  if (course.isAborted || failures(sent).length > 0 || kept.length < heavy.size) {
    await keepLogs(cluster);
  }
  reportCount("services created, updated and removed", "", rounds, "higher");
  reportCount("leaders killed", "", kills, "higher");
  reportCount("requests sent", "", sent.length, "higher");
  reportCount("requests failed", "", failures(sent).length);
  reportCount("slowest request", "ms", slowest(sent));
  reportCount("tasks with large specs that were replaced", "", heavy.size - kept.length);
}

/** Not in the temporary directory, which ends with the benchmark. */
async function keepLogs(cluster: LocalCluster): Promise<void> {
  const directory = mkdtempSync(join(REPOSITORY, "dist", "churn-"));
  await cluster.attempt("incident", "save", join(directory, "churn.incident"));
  for (const { name, log } of cluster.nodes()) copyFileSync(log, join(directory, `${name}.log`));
  console.error(`Something failed. The nodes' logs and recordings are kept in ${directory}`);
}

/** Each round has its own service, network and config. Returns the number of rounds. */
async function changeServices(cluster: LocalCluster, course: Course): Promise<number> {
  let round = 0;
  for (; course.goesOn(); round += 1) {
    const name = `round-${round}`;
    await create(cluster, "networks", { Name: name, Driver: "overlay" });
    await create(cluster, "configs", { Name: name, Data: btoa(name) });
    const ConfigID = textAt(await inspect(cluster, `configs/${name}`), "ID");
    const File = { Name: name, UID: "0", GID: "0", Mode: 0o444 };
    const Configs = [{ ConfigID, ConfigName: name, File }];
    await create(cluster, "services", sleepers(name, WORKERS, { Configs }, [{ Target: name }]));
    await allRun(cluster, name, WORKERS);
    await rollOut(cluster, name);
    if (round % WEB_UPDATE_ROUNDS === 0) await rollOut(cluster, "web");
    for (const kind of ["services", "configs", "networks"]) {
      await insist(cluster, `DELETE /${kind}/${name}`, 404);
    }
    await pause(ROUND_PAUSE_MS);
  }
  return round;
}

/** The kills fall halfway between the five-minute marks, at which memory is compared. */
async function killLeaders(cluster: LocalCluster, course: Course): Promise<number> {
  const everyMs = Math.min(KILL_EVERY_MS, course.lengthMs);
  let kills = 0;
  for (; await course.reaches((kills + 0.5) * everyMs); kills += 1) {
    const { name, pids } = await cluster.leader();
    killProcess(pids.manager, "SIGKILL");
    await cluster.seesEnd(pids.manager);
    await cluster.skein("start", name);
  }
  return kills;
}

function sleepers(Name: string, Replicas: number, more: object, Networks: readonly object[] = []) {
  const ContainerSpec = { Image: "host", Args: ["sleep", "1000000"], ...more };
  return {
    Name,
    TaskTemplate: { ContainerSpec, Networks },
    Mode: { Replicated: { Replicas } },
    UpdateConfig: { Parallelism: 0, Monitor: 1e9 },
  };
}

/** Replaces every task of a service, and waits until the update is complete. */
async function rollOut(cluster: LocalCluster, name: string): Promise<void> {
  const before = new Set((await inspectTasks(cluster, name)).map((task) => textAt(task, "ID")));
  await until(STEP_LIMIT_MS, `the update of ${name} is accepted`, async () => {
    const service = await inspect(cluster, `services/${name}`);
    const body = Object(service).Spec;
    body.TaskTemplate.ForceUpdate = numberAt(body, "TaskTemplate", "ForceUpdate") + 1;
    const query = { version: String(numberAt(service, "Version", "Index")) };
    return (await cluster.request(`POST /services/${name}/update`, { query, body })).status === 200;
  });
  await until(STEP_LIMIT_MS, `${name} is updated`, async () => {
    await pause(ROUND_PAUSE_MS);
    const state = textAt(await inspect(cluster, `services/${name}`), "UpdateStatus", "State");
    const tasks = await cluster.running(name);
    return state === "completed" && !tasks.some((task) => before.has(textAt(task, "ID")));
  });
}

function inspectTasks(cluster: LocalCluster, name: string): Promise<readonly unknown[]> {
  return until(STEP_LIMIT_MS, `the tasks of ${name}`, () => cluster.running(name));
}

async function allRun(cluster: LocalCluster, name: string, count: number): Promise<void> {
  await until(STEP_LIMIT_MS, `${count} tasks of ${name} run`, async () => {
    await pause(ROUND_PAUSE_MS);
    // Ask for the service's task counts: a list of its tasks would repeat the spec for each.
    const filters = encodeURIComponent(JSON.stringify({ name: [name] }));
    const [service] = await cluster.get(`/services?status=true&filters=${filters}`);
    return numberAt(service, "ServiceStatus", "RunningTasks") === count;
  });
}

function inspect(cluster: LocalCluster, path: string): Promise<unknown> {
  return insist(cluster, `GET /${path}`, 200);
}

function create(cluster: LocalCluster, kind: string, body: object): Promise<unknown> {
  return insist(cluster, `POST /${kind}/create`, 409, body);
}

/**
 * Retries a request across the loss of a leader. `doneBefore` is the status that means an earlier
 * attempt succeeded but its answer was lost.
 */
async function insist(cluster: LocalCluster, what: string, doneBefore: number, body?: object) {
  const answer = await until(STEP_LIMIT_MS, what, async () => {
    const tried = await cluster.request(what, body === undefined ? {} : { body });
    if (tried.status < 300 || tried.status === doneBefore) return tried;
    await pause(ROUND_PAUSE_MS / 4);
    throw new Error(`${tried.status} ${String(tried.message)}`);
  });
  return answer.body;
}
