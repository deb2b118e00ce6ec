/** The tasks that `skein kill` names. Those on this machine are found without a manager. */
import { tryCallRoute } from "../../api/typed-call.ts";
import type { ClusterFile } from "../../local/cluster-file.ts";
import { formatProcesses } from "../../local/nodes.ts";
import { killTask, listRunningTasks } from "../../local/processes.ts";
import type { RecordedTask } from "../../local/task-records.ts";
import { CommandError, type GlobalFlags, tryConnectApi } from "../shared/target.ts";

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

/** Finds at least one running task by name or id. During an update, two may have the same name. */
export async function findLocalTasks(
  name: string,
  lookup: LocalTaskLookup,
): Promise<readonly LocalTask[]> {
  const running = lookup.file.nodes.flatMap((node) =>
    listRunningTasks(lookup.stateDir, node).map((task) => ({ nodeName: node.name, ...task })),
  );
  const found = running.filter(
    (task) =>
      [task.name, `${task.name}.${task.id}`].includes(name) ||
      (name.length >= SHORT_ID_LENGTH && task.id.startsWith(name)),
  );
  if (found.length > 0) return found;
  const names = running.map((task) => task.name).toSorted();
  throw new CommandError(`Cannot kill ${name}: ${await explainUnknownName(name, names, lookup)}`);
}

async function explainUnknownName(
  name: string,
  tasks: readonly string[],
  { file, flags }: LocalTaskLookup,
): Promise<string> {
  const replica = tasks.find((task) => task.startsWith(`${name}.`));
  if (replica !== undefined) {
    return (
      `it is a service. Kill one of its tasks, or remove it with skein service rm ${name}\n` +
      `Run: skein kill ${replica}`
    );
  }
  const service = name.replace(/\.[^.]*$/, "");
  if (await isService(service, flags))
    return `it is not running on this machine\nRun: skein ps ${service}`;
  const nodes = file.nodes.map((node) => node.name).join(", ");
  const example = tasks.length === 0 ? "" : `, or a task such as ${tasks[0]}`;
  return `no such node or task on this machine\nChoose one of ${nodes}${example}.`;
}

async function isService(id: string, flags: GlobalFlags): Promise<boolean> {
  const api = await tryConnectApi(flags);
  const options = { id, isExact: true, once: true, timeoutMs: LOOKUP_TIMEOUT_MS } as const;
  return api.ok && (await tryCallRoute(api.value, "GET /services/{id}", options)).ok;
}

export async function killLocalTask(task: LocalTask): Promise<string> {
  return `killed ${task.name} on ${task.nodeName} (${formatProcesses(await killTask(task))})`;
}
