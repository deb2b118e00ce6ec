/**
 * Tasks as `service ps` and `node ps` print them: newest first within a slot, history marked by
 * `\_`.
 */
import type { ApiTask } from "@skein/common/api/objects";
import { hasMessageCode } from "@skein/common/model/message-codes";
import { type Command, Option } from "commander";
import type { ApiClient } from "../../api/client.ts";
import { tryCallRoute } from "../../api/typed-call.ts";
import { fetchReplicasOfApi, type LocalReplica } from "../../local/replica-addresses.ts";
import { formatAge } from "../../output/age.ts";
import { compareNames } from "../../output/order.ts";
import { listRecoveries } from "../resource/volume-set-text.ts";
import { collectValues, parseTimeFlag } from "./flag-parsers.ts";
import {
  buildFilterQuery,
  callRoute,
  connectApi,
  getServiceName,
  getTaskSlot,
  listAtTime,
  listTasks,
  toCommandError,
} from "./requests.ts";
import { type GlobalFlags, print, printJson, printNotice, printTable } from "./target.ts";

export interface ListFlags extends GlobalFlags {
  readonly filter?: readonly string[];
  readonly quiet?: boolean;
  /** A past time, in milliseconds since 1970. */
  readonly at?: number;
  /** False with `--no-trunc`. */
  readonly trunc?: boolean;
}

export function addListFlags<T extends Command>(command: T): T {
  return command
    .option("-f, --filter <key=value>", "Filter the output, such as name=web", collectValues)
    .option("-q, --quiet", "Show only IDs")
    .addOption(
      new Option("--at <time>", "Show the state at a past time, such as 5m or 2026-01-31T12:00:00Z")
        .argParser(parseTimeFlag)
        // Managers cannot apply filters to a past state.
        .conflicts("filter"),
    );
}

const HEADINGS = ["ID", "NAME", "NODE", "DESIRED STATE", "CURRENT STATE", "ERROR"];
/** The addresses in one row of the table, without `--no-trunc`. A service may publish a range. */
const SHOWN_ADDRESSES_MAX = 3;

/** The addresses of the replicas of a local cluster, by the ID of the task that they lead to. */
type TaskAddresses = ReadonlyMap<string, LocalReplica["addresses"]>;

/** `skein service ps` and `skein node ps`. */
export async function printTasksByOwner(
  noun: "service" | "node",
  names: readonly string[],
  flags: ListFlags,
  connected?: ApiClient,
): Promise<void> {
  const what = `list the tasks of ${names.join(", ")}`;
  const api = connected ?? (await connectApi(flags, what));
  const filters: string[] = [];
  for (const name of names) {
    for (const id of noun === "service" ? await expandStack(api, name, what) : [name]) {
      const found = await callRoute(api, `GET /${noun}s/{id}`, what, { id });
      filters.push(`${noun}=${found.ID}`);
    }
  }
  await printTaskTable(api, filters, flags);
}

/** Returns the services of the stack `name`, or else `name`. A service of that name wins. */
export async function expandStack(
  api: ApiClient,
  name: string,
  what: string,
): Promise<readonly string[]> {
  const service = await tryCallRoute(api, "GET /services/{id}", { id: name });
  if (!service.ok && (service.error.status === 0 || hasMessageCode(service.error, "no-leader"))) {
    throw toCommandError(service.error, what);
  }
  if (service.ok ? getServiceName(service.value) === name : service.error.status !== 404) {
    return [name];
  }
  const query = buildFilterQuery([`label=com.docker.stack.namespace=${name}`], what);
  const services = await callRoute(api, "GET /services", what, { query });
  return services.length === 0 ? [name] : services.map(getServiceName);
}

/** `filters` holds words like "service=<id>" or "node=<id>". Those of `--filter` are added. */
export async function printTaskTable(
  api: ApiClient,
  filters: readonly string[],
  flags: ListFlags,
): Promise<void> {
  const what = "list tasks";
  const allFilters = [...filters, ...(flags.filter ?? [])];
  if (flags.json === true && flags.at === undefined) {
    const query = buildFilterQuery(allFilters, what);
    const found = await callRoute(api, "GET /tasks", what, { query });
    const addresses = await fetchTaskAddresses(api);
    return printJson(found.map((task) => withAddresses(task, addresses)));
  }
  const tasks =
    flags.at === undefined
      ? await listTasks(api, allFilters, what)
      : (await listAtTime(api, { list: "tasks", time: flags.at }, what)).filter((task) =>
          matchesAny(task, filters),
        );
  if (flags.json === true) return printJson(tasks);
  const names = await fetchTaskNames(api);
  const sorted = [...tasks].sort(
    (a, b) =>
      compareNames(names.task(a), names.task(b)) ||
      Date.parse(b.CreatedAt) - Date.parse(a.CreatedAt),
  );
  if (flags.quiet === true) return sorted.forEach((task) => print(task.ID));
  let previous = "";
  const rows = sorted.map((task) => {
    const name = names.task(task);
    const shown = name === previous ? ` \\_ ${name}` : name;
    previous = name;
    const id = task.ID;
    return [flags.trunc === false ? id : id.slice(0, 12), shown, names.node(task), ...state(task)];
  });
  const addresses: TaskAddresses =
    flags.at === undefined ? await fetchTaskAddresses(api) : new Map();
  const cells = sorted.map(({ ID }) => formatAddresses(addresses.get(ID) ?? [], flags));
  if (cells.every((cell) => cell === "")) printTable(HEADINGS, rows);
  else
    printTable(
      [...HEADINGS, "ADDRESS"],
      rows.map((row, at) => [...row, cells[at] ?? ""]),
    );
  const troubled = sorted.filter(
    (task) => task.DesiredState === "running" && (task.Status.Err || names.isNodeDown(task)),
  );
  if (troubled.length > 0 && flags.at === undefined) {
    await printRecoveries(api, troubled.map(names.task));
  }
}

async function fetchTaskAddresses(api: ApiClient): Promise<TaskAddresses> {
  const replicas = await fetchReplicasOfApi(api);
  return new Map(replicas.map(({ taskId, addresses }) => [taskId, addresses]));
}

function withAddresses(task: ApiTask, addresses: TaskAddresses): object {
  const ReplicaAddresses = addresses
    .get(task.ID)
    ?.map(({ publishedPort, address }) => ({ PublishedPort: publishedPort, Address: address }));
  return ReplicaAddresses === undefined ? task : { ...task, ReplicaAddresses };
}

function formatAddresses(addresses: LocalReplica["addresses"], { trunc }: ListFlags): string {
  const all = addresses.map(({ address }) => address);
  const isWhole = trunc === false || all.length <= SHOWN_ADDRESSES_MAX;
  return (isWhole ? all : [...all.slice(0, SHOWN_ADDRESSES_MAX), "…"]).join(",");
}

/** A task's stored error cannot have the age of a snapshot. Prints nothing if the request fails. */
async function printRecoveries(api: ApiClient, slots: readonly string[]): Promise<void> {
  const listed = await tryCallRoute(api, "GET /skein/v1/volume-sets");
  for (const set of listed.ok ? listed.value.sets : []) {
    if (set.recovery.length === 0 || !set.slots.some((slot) => slots.includes(slot))) continue;
    printNotice([`${set.slots.join(", ")}: ${set.fault}`, ...listRecoveries(set)].join("\n  "));
  }
}

export interface TaskNameResolver {
  /** "web.1" */
  task(task: ApiTask): string;
  /** The host name of the task's node, or "" if it has none. */
  node(task: ApiTask): string;
  isNodeDown(task: ApiTask): boolean;
}

export async function fetchTaskNames(api: ApiClient): Promise<TaskNameResolver> {
  const nodes = await callRoute(api, "GET /nodes", "list nodes");
  const services = await callRoute(api, "GET /services", "list services");
  const nodeNames = new Map(nodes.map((node) => [node.ID, node.Description.Hostname]));
  const serviceNames = new Map(services.map((service) => [service.ID, getServiceName(service)]));
  return {
    task: (task) => {
      const id = task.ServiceID;
      return `${serviceNames.get(id) ?? id}.${getTaskSlot(task)}`;
    },
    node: (task) => nodeNames.get(task.NodeID ?? "") ?? "",
    isNodeDown: (task) => nodes.some((n) => n.ID === task.NodeID && n.Status.State === "down"),
  };
}

function state(task: ApiTask): readonly string[] {
  const since = Date.parse(task.Status.Timestamp);
  const when = Number.isNaN(since) ? "" : ` ${formatAge(Date.now() - since)} ago`;
  return [
    capitalize(task.DesiredState),
    `${capitalize(task.Status.State)}${when}`,
    task.Status.Err ?? "",
  ];
}

function capitalize(text: string): string {
  return text.slice(0, 1).toUpperCase() + text.slice(1);
}

/** True if the task matches any of the "service=<id>" or "node=<id>" filters. */
function matchesAny(task: ApiTask, filters: readonly string[]): boolean {
  const ids = [`service=${task.ServiceID}`, `node=${task.NodeID ?? ""}`];
  return filters.length === 0 || ids.some((id) => filters.includes(id));
}
