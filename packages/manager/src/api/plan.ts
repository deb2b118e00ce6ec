/**
 * `skein plan`: a dry run of creating or updating a service. The real scheduler places hypothetical
 * tasks on the real state, and nothing is proposed.
 */
import type { ServiceChangePlan } from "@skein/common/api/skein-responses";
import { serviceId, type TaskId, taskId } from "@skein/common/ids";
import type { Service, ServiceSpec } from "@skein/common/model/service";
import { getReplicas, isGlobal, isJob } from "@skein/common/model/service-mode";
import type { Slot, Task } from "@skein/common/model/task";
import type { StoreTime } from "@skein/common/time";
import { findMisplacedTasks } from "../leader/orchestrator/enforce.ts";
import { findIneligibleSlots, findNodesWithoutSlot } from "../leader/orchestrator/node-slots.ts";
import { listSlotStates } from "../leader/orchestrator/slot-state.ts";
import { scheduleTasks } from "../leader/scheduler/schedule.ts";
import type { Command } from "../store/command.ts";
import { isDeepEqual } from "../store/compare.ts";
import { nodeName } from "../store/node-name.ts";
import { withoutPlacement } from "../store/task-version.ts";
import type { ClusterView } from "../store/view.ts";
import { explainNodeEligibility } from "./explain/placement.ts";
import { diffServiceSpecs } from "./history/service-history.ts";
import { simulateView } from "./simulated-view.ts";

export interface ServicePlanContext {
  readonly view: ClusterView;
  readonly now: StoreTime;
}

export function planServiceChange(
  context: ServicePlanContext,
  spec: ServiceSpec,
  current?: Service,
): ServiceChangePlan {
  const { view } = context;
  const changes = diffServiceSpecs(current?.spec.engine ?? "{}", spec.engine);
  const { kept, added, removed } = planSlots(view, spec, current);
  const ends = new Set(current === undefined ? [] : findReplaced(view, spec, current));
  const replaced = kept
    .filter((slot) => slot.taskId !== undefined && ends.has(slot.taskId))
    .slice(0, isGlobal(spec.mode) ? undefined : getReplicas(spec.mode));
  const result = simulate(context, spec, { current, slots: [...replaced, ...added], ends });
  const action = current === undefined ? "create" : changes.length === 0 ? "nothing" : "update";
  const counts = { replaced: replaced.length, added: added.length, removed };
  return { service: spec.name, action, changes, ...counts, ...result };
}

/** The scheduler needs the real slot of a task, because a slot follows its volumes. */
type PlannedSlot = Pick<Slot, "slot" | "pinnedTo">;

interface SlotPlan {
  /** The slots that may stay. Any slot of a replicated service may. */
  readonly kept: readonly Slot[];
  readonly added: readonly PlannedSlot[];
  readonly removed: number;
}

function planSlots(view: ClusterView, spec: ServiceSpec, current: Service | undefined): SlotPlan {
  const states = current === undefined ? [] : listSlotStates(view, current);
  const slots = states.map(({ slot }) => slot);
  if (!isGlobal(spec.mode)) {
    const more = (getReplicas(spec.mode) ?? 0) - slots.length;
    const added = listFreeSlots(spec, slots, more).map((slot) => ({ slot }));
    return { kept: slots, added, removed: Math.max(0, -more) };
  }

  const next = { ...EMPTY, ...current, spec };
  const nodes = findNodesWithoutSlot(view, next, states);
  const free = listFreeSlots(spec, slots, nodes.length);
  const leaving = new Set(findIneligibleSlots(view, next, states).map(({ slot }) => slot));
  return {
    kept: slots.filter((slot) => !leaving.has(slot)),
    added: nodes.map(({ id }, at) => ({ slot: free[at] ?? 0, pinnedTo: id })),
    removed: leaving.size,
  };
}

/** The lowest unused slot numbers. A job's slots count from 0. */
function listFreeSlots({ mode }: ServiceSpec, slots: readonly Slot[], count: number): number[] {
  const taken = new Set(slots.map(({ slot }) => slot));
  const free: number[] = [];
  for (let slot = isJob(mode) ? 0 : 1; free.length < count; slot += 1) {
    if (!taken.has(slot)) free.push(slot);
  }
  return free;
}

/** The tasks to replace: all if the task spec changed, else those that break the new placement. */
function findReplaced(view: ClusterView, spec: ServiceSpec, current: Service): readonly TaskId[] {
  const isDirty = !isDeepEqual(withoutPlacement(current.spec.task), withoutPlacement(spec.task));
  if (isDirty) return view.slotsOfService(current.id).flatMap(({ taskId: id }) => id ?? []);
  const next = { ...current, spec };
  const moved = simulateView(view, { service: next, pending: [] });
  return findMisplacedTasks(moved, next).map(({ taskId: id }) => id);
}

interface Trial {
  readonly current: Service | undefined;
  /** The slots that get a new task. */
  readonly slots: readonly PlannedSlot[];
  /** Tasks that would end and free their resources. */
  readonly ends: ReadonlySet<TaskId>;
}

const PLANNED = serviceId("planned");

/** Runs the scheduler on hypothetical tasks. */
function simulate(context: ServicePlanContext, spec: ServiceSpec, trial: Trial) {
  const { current, slots, ends } = trial;
  const service: Service = { ...EMPTY, ...current, id: current?.id ?? PLANNED, spec };
  const pending = slots.map((slot) => simulatedTask(service, slot));
  const without = (task: Task): boolean => ends.has(task.id);
  const view = simulateView(context.view, { service, pending, without });
  const { commands } = scheduleTasks({ view, now: context.now, wall: 0, newId: () => "" });
  const byNode = new Map<string, number>();
  for (const command of commands) {
    if (command.kind !== "assign-tasks") continue;
    for (const { nodeId } of command.items) byNode.set(nodeId, (byNode.get(nodeId) ?? 0) + 1);
  }
  const placement = [...byNode]
    .map(([id, tasks]) => ({ node: getNodeName(context.view, id), tasks }))
    .sort((a, b) => (a.node < b.node ? -1 : 1));
  const unplaced = slots.length - placement.reduce((sum, { tasks }) => sum + tasks, 0);
  const error = commands.find((command) => command.kind === "explain-tasks")?.items[0]?.error;
  const [first] = pending;
  if (unplaced === 0 || first === undefined) return { placement, unplaced };
  const full = simulateView(view, {
    service,
    pending: [],
    placed: applyAssignments(commands, pending),
  });
  const nodes = explainNodeEligibility(full, first, context.now);
  return { placement, unplaced, ...(error === undefined ? {} : { reason: error }), nodes };
}

function applyAssignments(commands: readonly Command[], tasks: readonly Task[]): readonly Task[] {
  const items = commands.flatMap((cmd) => (cmd.kind === "assign-tasks" ? cmd.items : []));
  const nodes = new Map(items.map(({ taskId: id, nodeId }) => [id, nodeId]));
  return tasks.flatMap((task): readonly Task[] => {
    const nodeId = nodes.get(task.id);
    if (nodeId === undefined) return [];
    return [{ ...task, nodeId, status: { ...task.status, state: "assigned" } }];
  });
}

function getNodeName(view: ClusterView, id: string): string {
  const node = view.nodes.list().find((row) => row.id === id);
  return node === undefined ? id : nodeName(node);
}

/** A placeholder service, with just the fields that the scheduler reads. */
const EMPTY: Service = {
  id: PLANNED,
  version: 0,
  specIndex: 0,
  taskIndex: 1,
  createdAt: 0,
  updatedAt: 0,
  spec: {
    name: "",
    labels: {},
    task: {
      process: { image: "host", command: [], args: [], env: [], labels: {} },
      constraints: [],
      spread: [],
      forceUpdate: 0,
    },
    mode: { kind: "global" },
    endpointMode: "vip",
    ports: [],
    engine: "{}",
  },
  ports: [],
};

function simulatedTask(service: Service, { slot, pinnedTo }: PlannedSlot): Task {
  const { id, spec, taskIndex } = service;
  return {
    id: taskId(`planned-${slot}`),
    version: 0,
    createdAt: 0,
    updatedAt: 0,
    stateSince: 0,
    serviceId: id,
    serviceName: spec.name,
    slot,
    ...(pinnedTo === undefined ? {} : { pinnedTo }),
    generation: 1,
    taskIndex,
    spec: spec.task,
    ports: spec.ports,
    desired: "running",
    status: { state: "pending", at: 0, message: "" },
  };
}
