/**
 * Kills a worker with `kill -9`, alternately its process alone and together with its tasks.
 * Measures the time until the tasks run elsewhere and until they answer there. Also counts healthy
 * tasks that were replaced needlessly.
 */

import { textAt } from "@skein/cli/api/json-path";
import { killProcess } from "@skein/common/system/process/kill";
import { send } from "../../test/failures/support/load.ts";
import { LocalCluster, type LocalClusterNode } from "../../test/support/local-cluster.ts";
import { pause, until } from "../../test/support/wait.ts";
import { report, reportTimes } from "./report.ts";

const PORT = 18_081;
const REPLICAS = 3;
const LIMIT_MS = 30_000;

interface Times {
  readonly running: number[];
  readonly served: number[];
}

export async function benchFailover(kills: number): Promise<void> {
  const cluster = new LocalCluster("bench");
  const times = { agent: newTimes(), machine: newTimes() };
  let falseFailovers = 0;
  try {
    await cluster.up(3, 5);
    const program = ["node", "examples/hello/server.js"];
    const what = ["--replicas", `${REPLICAS}`, "-p", `${PORT}:3000`, "--", ...program];
    await cluster.skein("run", "--name", "web", ...what);
    for (let round = 0; round < kills; round += 1) {
      const kind = round % 2 === 0 ? "agent" : "machine";
      falseFailovers += await lose(cluster, kind, times[kind]);
    }
  } finally {
    await cluster.down();
  }
  const all = (what: keyof Times): number[] => [...times.agent[what], ...times.machine[what]];
  reportTimes("failover", "worker killed -> tasks running elsewhere", all("running"));
  reportTimes("failover", "worker killed -> tasks answer elsewhere", all("served"));
  for (const kind of ["agent", "machine"] as const) {
    const name = kind === "agent" ? "its process alone" : "with its tasks";
    reportTimes("failover", `worker killed, ${name} -> tasks answer elsewhere`, times[kind].served);
  }
  const name = "tasks of other nodes replaced meanwhile";
  const base = { bench: "failover", case: name, unit: "times", better: "lower" } as const;
  report({ ...base, ours: falseFailovers, samples: kills, peer: null });
}

function newTimes(): Times {
  return { running: [], served: [] };
}

/** Returns how many healthy tasks on other nodes were replaced. */
async function lose(
  cluster: LocalCluster,
  kind: "agent" | "machine",
  times: Times,
): Promise<number> {
  const victim = await nodeWithTask(cluster);
  const survivors = await listTaskIds(cluster, victim);
  const tasks = kind === "machine" ? cluster.taskPids(victim) : [];
  const since = performance.now();
  killProcess(victim.pids.worker, "SIGKILL");
  for (const pid of tasks) killProcess(pid, "SIGKILL");
  const now = await until(LIMIT_MS, "tasks run elsewhere", async () => {
    const ids = await listTaskIds(cluster, victim);
    return ids.length >= REPLICAS && ids;
  });
  times.running.push(Math.round(performance.now() - since));
  const fresh = now.filter((id) => !survivors.includes(id));
  await until(LIMIT_MS, "tasks answer elsewhere", () => allRespond(fresh));
  times.served.push(Math.round(performance.now() - since));
  await cluster.skein("start", victim.name);
  await pause(1000);
  const after = await listTaskIds(cluster);
  return survivors.filter((id) => !after.includes(id)).length;
}

async function allRespond(ids: readonly string[]): Promise<boolean> {
  const sent = await Promise.all(Array.from({ length: 6 }, () => send("127.0.0.1", PORT)));
  const responded = new Set(sent.map(({ taskId }) => taskId));
  return ids.every((id) => responded.has(id));
}

/** The ids of the running tasks, except those on one node. */
async function listTaskIds(
  cluster: LocalCluster,
  except?: LocalClusterNode,
): Promise<readonly string[]> {
  return (await cluster.running("web", except?.id)).map((task) => textAt(task, "ID"));
}

/** Waits until all tasks run, and returns a node that has one. */
function nodeWithTask(cluster: LocalCluster): Promise<LocalClusterNode> {
  return until(LIMIT_MS, "all tasks run", async () => {
    const tasks = await cluster.running("web");
    const node = cluster.nodes().find((node) => node.id === textAt(tasks[0], "NodeID"));
    return tasks.length === REPLICAS && node?.pids.worker !== undefined && node;
  });
}
