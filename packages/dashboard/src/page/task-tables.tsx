/** Tables of current tasks with their usage, and of ended tasks with their results. */
import type { ClusterUsage, EndedTask, TaskUsage } from "../details.ts";
import { formatAge } from "../model/format.ts";
import { sortRows } from "../model/sort.ts";
import { NO_VALUE } from "../model/usage.ts";
import type { DashboardTask } from "../protocol.ts";
import { formatLocalTime, RelativeTime, StatusBadge } from "./controls.tsx";
import { NodeLink, RouteLink } from "./link.tsx";
import { canChangeCluster, shownState } from "./store.ts";
import { DataTable, type TableColumn } from "./table.tsx";
import { CPU_COLUMN, DISK_COLUMN, MEMORY_COLUMN } from "./usage.tsx";

export function isFailedTask({ state }: { readonly state: string }): boolean {
  return state === "failed" || state === "rejected";
}

function StateBadge({ state, error }: Pick<EndedTask, "state" | "error">) {
  const tone = state === "running" || state === "complete" ? "good" : "neutral";
  return (
    <>
      <StatusBadge label={state} tone={isFailedTask({ state }) ? "bad" : tone} />{" "}
      <small>{error}</small>
    </>
  );
}

/** A task's last report proves nothing while its node is lost or there is no majority. */
export function TaskStatus({ task }: { readonly task: DashboardTask }) {
  const node = shownState.value?.nodes[task.node ?? ""];
  const isLost = node?.state === "down" || node?.local === "killed";
  const isUnknown = task.state === "running" && (isLost || shownState.value?.cluster.stale);
  const state = task.state === "ready" ? "ready to start" : task.state;
  return <StateBadge state={isUnknown ? "unknown" : state} error={task.error} />;
}

function getNodeName({ node = "" }: DashboardTask): string | undefined {
  return shownState.value?.nodes[node]?.name;
}

/** The slot of a global service is a node's id. Its name is easier to read. */
export function formatTaskName(key: string): string {
  return key.replace(/[^.]+$/, (slot) => shownState.peek()?.nodes[slot]?.name ?? slot);
}

const COLUMNS: readonly TableColumn<DashboardTask & TaskUsage>[] = [
  {
    title: "Task",
    value: ({ key }) => key,
    cell: ({ key }) => (
      <RouteLink to={{ screen: "task", name: key }}>{formatTaskName(key)}</RouteLink>
    ),
  },
  {
    title: "State",
    style: "long",
    value: ({ state }) => state,
    cell: (task) => <TaskStatus task={task} />,
  },
  { title: "Node", value: getNodeName, cell: (task) => <NodeLink name={getNodeName(task)} /> },
  {
    title: "Since",
    descending: true,
    value: ({ since }) => since,
    cell: ({ since }) => <RelativeTime at={since} />,
  },
  CPU_COLUMN,
  MEMORY_COLUMN,
  DISK_COLUMN,
  {
    title: "Open",
    cell: ({ key: name, state }) => (
      <>
        <RouteLink class="inline" to={{ screen: "task", name, tab: "logs" }}>
          Log
        </RouteLink>
        {state === "running" && canChangeCluster.value && (
          <RouteLink class="inline" to={{ screen: "task", name, tab: "terminal" }}>
            Terminal
          </RouteLink>
        )}
      </>
    ),
  },
];

interface Props {
  readonly tasks: readonly DashboardTask[];
  readonly usage: ClusterUsage | undefined;
  /** All tasks are on one node, and the table may fill its screen. */
  readonly isOfNode?: boolean;
}

export function TaskTable({ tasks, usage, isOfNode }: Props) {
  const rows = sortRows(tasks, ({ key }) => key, false).map((task) => ({
    ...task,
    ...usage?.tasks[task.id],
  }));
  const columns = COLUMNS.filter(({ title }) => !isOfNode || title !== "Node");
  return (
    <>
      <h2>Tasks</h2>
      <DataTable
        label="Tasks"
        columns={columns}
        rows={rows}
        pageRows={isOfNode ? 100 : 10}
        empty="No tasks."
      />
    </>
  );
}

interface EndedProps {
  readonly title: "Runs" | "Ended tasks";
  readonly service: string;
  readonly tasks: readonly EndedTask[];
}

export function EndedTaskTable({ title, service, tasks }: EndedProps) {
  const columns: readonly TableColumn<EndedTask>[] = [
    {
      title: "Ended",
      value: ({ endedAt }) => endedAt,
      cell: ({ endedAt }) => formatLocalTime(endedAt),
    },
    {
      title: "Result",
      style: "long",
      value: ({ state }) => state,
      cell: (task) => <StateBadge {...task} />,
    },
    { title: "Task", value: ({ name }) => formatTaskName(name) },
    { title: "Node", value: ({ node }) => node, cell: ({ node }) => <NodeLink name={node} /> },
    {
      title: "Duration",
      style: "numeric",
      value: ({ createdAt, endedAt }) => createdAt && endedAt - createdAt,
      cell: ({ createdAt, endedAt }) => (createdAt ? formatAge(endedAt - createdAt) : NO_VALUE),
    },
    {
      title: "Open",
      cell: ({ id }) => (
        <RouteLink class="inline" to={{ screen: "service", name: service, tab: "logs", task: id }}>
          Log
        </RouteLink>
      ),
    },
  ];
  // The duration counts from a task's creation. After a crash, most of it is the restart delay.
  const shown = columns.filter((column) => title === "Runs" || column.title !== "Duration");
  return (
    <>
      <h2>{title}</h2>
      <DataTable label={title} columns={shown} rows={tasks} pageRows={7} empty="None yet." />
    </>
  );
}
