/** The tasks that `skein kill` names. Those on this machine are found without a manager. */
import { tryCallRoute } from "../../api/typed-call.ts";
import type { ClusterFile } from "../../local/cluster-file.ts";
import { formatProcesses } from "../../local/nodes.ts";
import { killTask, listRunningTasks } from "../../local/processes.ts";
import type { RecordedTask } from "../../local/task-records.ts";
import { CommandError, type GlobalFlags, tryConnectApi } from "../shared/target.ts";
import { listJoinedNodes } from "./joined-nodes.ts";

/** A task's id may be shortened to this length, as `skein ps` shows it. */
const SHORT_ID_LENGTH = 12;
/** The wait for a manager, which only improves an error message. */
const LOOKUP_TIMEOUT_MS = 2000;

export type LocalTask = RecordedTask & { readonly nodeName: string };

export interface LocalTaskLookup {
  readonly stateDir: string;
  readonly file: ClusterFile;
  readonly flags: GlobalFlags;
}

/** Finds running tasks by name or id. During an update, two may have the same name. */
export function findLocalTasks(name: string, lookup: LocalTaskLookup): readonly LocalTask[] {
  return listLocalTasks(lookup).filter((task) => hasName(task, name));
}

function hasName(task: Pick<LocalTask, "id" | "name">, name: string): boolean {
  return (
    [task.name, `${task.name}.${task.id}`].includes(name) ||
    (name.length >= SHORT_ID_LENGTH && task.id.startsWith(name))
  );
}

function listLocalTasks({ stateDir, file }: LocalTaskLookup): readonly LocalTask[] {
  return file.nodes.flatMap((node) =>
    listRunningTasks(stateDir, node).map((task) => ({ nodeName: node.name, ...task })),
  );
}

/** Says how to kill a task on a joined machine. Any other name ends the command. */
export async function explainRemoteTask(name: string, lookup: LocalTaskLookup): Promise<string> {
  const { file, flags } = lookup;
  const tasks = listLocalTasks(lookup)
    .map((task) => task.name)
    .toSorted();
  const prefix = `Cannot kill ${name}: `;
  const replica = tasks.find((task) => task.startsWith(`${name}.`));
  if (replica !== undefined) {
    throw new CommandError(
      `${prefix}it is a service. Kill one of its tasks, or remove it with ` +
        `skein service rm ${name}\nRun: skein kill ${replica}`,
    );
  }
  const service = name.replace(/\.[^.]*$/, "");
  const api = await tryConnectApi(flags);
  if (api.ok) {
    const options = { once: true, timeoutMs: LOOKUP_TIMEOUT_MS } as const;
    const query = { id: service, isExact: true, ...options } as const;
    const owner = await tryCallRoute(api.value, "GET /services/{id}", query);
    const all = await tryCallRoute(api.value, "GET /tasks", options);
    const joined = await listJoinedNodes(file);
    for (const { ID, ServiceID, NodeID, Slot = NodeID, Status } of all.ok ? all.value : []) {
      const label = owner.ok && ServiceID === owner.value.ID ? `${service}.${Slot}` : ID;
      const node = joined.find(({ id }) => id === NodeID);
      const pid = Status.State === "running" && Status.ContainerStatus?.PID;
      if (node && pid && hasName({ id: ID, name: label }, name))
        return `${prefix}it runs on another machine\nOn ${node.name}, run: kill -KILL -${pid}`;
    }
    if (owner.ok)
      throw new CommandError(
        `${prefix}it is not running on this machine\nRun: skein ps ${service}`,
      );
  }
  const nodes = file.nodes.map((node) => node.name).join(", ");
  const example = tasks.length === 0 ? "" : `, or a task such as ${tasks[0]}`;
  throw new CommandError(
    `${prefix}no such node or task on this machine\nChoose one of ${nodes}${example}.`,
  );
}

export async function killLocalTask(task: LocalTask): Promise<string> {
  return `killed ${task.name} on ${task.nodeName} (${formatProcesses(await killTask(task))})`;
}
