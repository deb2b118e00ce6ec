/** A service whose tasks and workers are killed. Skein and Swarm get the same requests. */
import { listAt, textAt } from "@skein/cli/api/json-path";
import { must } from "@skein/common/assert";
import { killProcess } from "@skein/common/system/process/kill";
import { pause, until } from "../../test/support/wait.ts";
import { callDockerApi, type Orchestrator } from "./orchestrator.ts";
import { timeWork } from "./turns.ts";
import { listProcessIds, readProc } from "./usage.ts";

/** Also the number of workers, so that each has the image before anything is killed. */
export const RECOVERY_REPLICAS = 3;
const WAIT_MS_MAX = 90_000;
/** Skein delays the restart of a task that ran for less than ten seconds. */
const STABLE_MS = 11_000;
const PROGRAM = ["sleep", "1000000"];

interface RunningTask {
  readonly id: string;
  readonly nodeId: string;
  readonly since: number;
}

export async function createRecoveryService(system: Orchestrator, Image: string): Promise<void> {
  await waitForNodes(system);
  await call(system, "POST /services/create", {
    Name: "sleep",
    Mode: { Replicated: { Replicas: RECOVERY_REPLICAS } },
    TaskTemplate: {
      ContainerSpec: { Image, Args: PROGRAM, Env: ["TASK={{.Task.ID}}"], StopSignal: "SIGKILL" },
      Placement: { Constraints: ["node.role==worker"] },
    },
  });
  await waitForTasks(system);
}

export async function timeTaskKill(system: Orchestrator): Promise<number> {
  const { id, since } = await findOldestTask(system);
  await pause(Math.max(0, since + STABLE_MS - Date.now()));
  // The API gives a pid of the node's namespace, so find the process by its task's id.
  const pid = listProcessIds().find(
    (pid) =>
      readProc(`${pid}/cmdline`) === `${PROGRAM.join("\0")}\0` &&
      readProc(`${pid}/environ`).includes(`TASK=${id}\0`),
  );
  return timeWork(() => {
    killProcess(must(pid, `the process of task ${id}`), "SIGKILL");
    return waitForTasks(system, (task) => task.id !== id);
  });
}

export async function timeWorkerKill(system: Orchestrator): Promise<number> {
  const { nodeId } = await findOldestTask(system);
  const worker = system.findWorker(nodeId);
  const tookMs = await timeWork(() => {
    worker.kill();
    return waitForTasks(system, (task) => task.nodeId !== nodeId);
  });
  await worker.restart();
  await waitForNodes(system);
  return tookMs;
}

async function findOldestTask(system: Orchestrator): Promise<RunningTask> {
  return must((await waitForTasks(system)).toSorted((a, b) => a.since - b.since)[0], "a task");
}

function waitForTasks(
  system: Orchestrator,
  counts: (task: RunningTask) => boolean = () => true,
): Promise<readonly RunningTask[]> {
  const filters = encodeURIComponent(JSON.stringify({ "desired-state": ["running"] }));
  return until(WAIT_MS_MAX, `${system.name} runs all replicas`, async () => {
    const tasks = listAt(await call(system, `GET /tasks?filters=${filters}`))
      .filter((task) => textAt(task, "Status", "State") === "running")
      .map((task) => ({
        id: textAt(task, "ID"),
        nodeId: textAt(task, "NodeID"),
        since: Date.parse(textAt(task, "Status", "Timestamp")),
      }))
      .filter(counts);
    return tasks.length >= RECOVERY_REPLICAS && tasks;
  });
}

async function waitForNodes(system: Orchestrator): Promise<void> {
  await until(WAIT_MS_MAX, `all nodes of ${system.name} are ready`, async () => {
    const nodes = listAt(await call(system, "GET /nodes"));
    return nodes.every((node) => textAt(node, "Status", "State") === "ready");
  });
}

function call({ targets }: Orchestrator, what: string, body?: object): Promise<unknown> {
  return callDockerApi(must(targets[0], "a manager"), what, body);
}
