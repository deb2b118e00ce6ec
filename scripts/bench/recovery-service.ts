/** A web service whose tasks and workers fail. Skein and Swarm get the same requests. */
import { listAt, numberAt, textAt } from "@skein/cli/api/json-path";
import { must } from "@skein/common/assert";
import { killProcess } from "@skein/common/system/process/kill";
import { pause, until } from "../../test/support/wait.ts";
import { timeFirstSuccess } from "./first-success.ts";
import type { BenchMachine, MachineFault } from "./machine.ts";
import type { Orchestrator } from "./orchestrator.ts";
import { timeWork } from "./turns.ts";
import { listProcessIds, readProc } from "./usage.ts";

/** One fewer than the workers. A host port takes one task per node, so one worker is spare. */
const REPLICAS = 2;
const PORT = 3000;
const WAIT_MS_MAX = 90_000;
/** Skein delays the restart of a task that ran for less than ten seconds. */
const STABLE_MS = 11_000;
/** Swarm's heartbeat period, and five of Skein's. A fault comes at a random point of it. */
const HEARTBEAT_MS = 5000;
const PROGRAM = ["httpd", "-f", "-p", `${PORT}`, "-h", "/etc"];
const REQUEST = { method: "GET", path: "/hosts", body: undefined };

interface RunningTask {
  readonly id: string;
  readonly machine: BenchMachine;
  readonly since: number;
}

/** Starts with a task on every worker, so that each has the image before anything fails. */
export async function createRecoveryService(system: Orchestrator, Image: string): Promise<void> {
  const spec = (Replicas: number): object => ({
    Name: "web",
    Mode: { Replicated: { Replicas } },
    TaskTemplate: {
      ContainerSpec: { Image, Args: PROGRAM, Env: ["TASK={{.Task.ID}}"], StopSignal: "SIGKILL" },
      Placement: { Constraints: ["node.role==worker"] },
    },
    // Swarm's routing mesh needs IPVS, which not every kernel has.
    EndpointSpec: { Ports: [{ PublishMode: "host", PublishedPort: PORT, TargetPort: PORT }] },
  });
  await system.call("POST /services/create", spec(system.workers.length));
  await waitForTasks(system, () => true, system.workers.length);
  const version = numberAt(await system.call("GET /services/web"), "Version", "Index");
  await system.call(`POST /services/web/update?version=${version}`, spec(REPLICAS));
  await waitForTasks(system);
}

/** Until the API shows the replacement as running. */
export async function timeTaskKill(system: Orchestrator): Promise<number> {
  const { id, since } = findOldest(await waitForTasks(system));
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

/** Until the replacement responds on the spare worker. */
export async function timeWorkerFault(system: Orchestrator, fault: MachineFault): Promise<number> {
  await pause(Math.random() * HEARTBEAT_MS);
  const tasks = await waitForTasks(system);
  const { machine } = findOldest(tasks);
  const spare = system.workers.find((worker) => tasks.every((task) => task.machine !== worker));
  const target = `${must(spare, "a spare worker").address}:${PORT}`;
  await until(WAIT_MS_MAX, `nothing responds at ${target}`, async () => !(await responds(target)));
  await machine.fail(fault);
  const tookMs = await timeFirstSuccess([target], () => REQUEST);
  await waitForTasks(system, (task) => task.machine !== machine);
  await machine.reboot();
  await system.waitForNodes();
  return tookMs;
}

function responds(target: string): Promise<boolean> {
  return fetch(`http://${target}${REQUEST.path}`, { signal: AbortSignal.timeout(1000) }).then(
    ({ ok }) => ok,
    () => false,
  );
}

function findOldest(tasks: readonly RunningTask[]): RunningTask {
  return must(tasks.toSorted((a, b) => a.since - b.since)[0], "a task");
}

function waitForTasks(
  system: Orchestrator,
  counts: (task: RunningTask) => boolean = () => true,
  replicas = REPLICAS,
): Promise<readonly RunningTask[]> {
  const filters = encodeURIComponent(JSON.stringify({ "desired-state": ["running"] }));
  return until(WAIT_MS_MAX, `${system.name} runs ${replicas} tasks`, async () => {
    const tasks = listAt(await system.call(`GET /tasks?filters=${filters}`))
      .filter((task) => textAt(task, "Status", "State") === "running")
      .map((task) => ({
        id: textAt(task, "ID"),
        machine: system.findMachine(textAt(task, "NodeID")),
        since: Date.parse(textAt(task, "Status", "Timestamp")),
      }))
      .filter(counts);
    return tasks.length === replicas && tasks;
  });
}
