/** Follows the committed log for services and placements. Rows of volumes go only to the trace. */
import { must } from "@skein/common/assert";
import type { ServiceId, TaskId } from "@skein/common/ids";
import type { Service, ServiceSpec, TaskSpec } from "@skein/common/model/service";
import type { Task } from "@skein/common/model/task";
import type { Manager } from "@skein/manager/manager";
import type { ClusterView } from "@skein/manager/store/view";
import type { World } from "../world/world.ts";
import { isShared, listSources, SLOT_TEMPLATE } from "./specs.ts";

export interface Placement {
  readonly task: Task;
  readonly machine: string;
  readonly createdAt: number;
  readonly at: number;
  /** Counts the placements, since one entry holds several. */
  readonly order: number;
  /** The service whose data the task uses. For a one-off job, that is the original. */
  readonly owner: ServiceSpec;
  /** "db.1". All tasks of a job are one replica, because they run one at a time. */
  readonly replica: string;
  readonly volumes: readonly string[];
  /** Has the constraints that applied. */
  readonly rules: TaskSpec;
  /** The services that the scheduler may have seen. */
  readonly services: readonly ServiceSpec[];
}

/** An entry may be this long on its way, so the scheduler may not have seen a removal before it. */
const PROPOSAL_MS = 1000;

export class History {
  readonly placements = new Map<TaskId, Placement>();
  readonly waitReasons = new Set<string>();
  readonly removedAt = new Map<ServiceId, number>();
  /** Until when a service allowed its tasks to overlap. */
  readonly sharedUntil = new Map<ServiceId, number>();
  /** Called when the leader lets a task start that it held back. */
  promoted: ((placement: Placement) => void) | undefined;
  readonly #createdAt = new Map<TaskId, number>();
  readonly #removals: { readonly at: number; readonly spec: ServiceSpec }[] = [];
  readonly #world: World;
  #view: ClusterView | undefined;
  #index = 0;

  constructor(world: World) {
    this.#world = world;
  }

  /** The newest state that any manager has applied. */
  get view(): ClusterView {
    return must(this.#view, "a view");
  }

  get services(): readonly Service[] {
    return this.view.services.list().filter(({ removed }) => removed !== true);
  }

  follow(manager: Manager): void {
    manager.store.onChange((changes) => {
      const index = changes[0]?.index ?? 0;
      if (index <= this.#index) return;
      this.#index = index;
      this.#view = manager.view;
      // The casts are safe: a change has the rows of its table.
      for (const { table, before, after } of changes) {
        if (table === "service") this.#serviceChanged((after ?? before) as Service, !after);
        if (table === "task" && after) this.#taskChanged(before as Task | undefined, after as Task);
        if (table === "volume") this.#world.note(describeRow(after ?? before, !after));
      }
    });
  }

  /** The tasks that were ever placed on this copy. */
  listPlacements(name: string, machine: string): readonly Placement[] {
    return [...this.placements.values()].filter(
      (other) => other.machine === machine && other.volumes.includes(name),
    );
  }

  /** True if a service of this name had been removed by then. */
  wasRemoved(name: string, by: number): boolean {
    return this.#removals.some(({ at, spec }) => spec.name === name && at <= by);
  }

  #serviceChanged({ id, spec, removed }: Service, isGone: boolean): void {
    const now = this.#world.clock.now();
    if ((removed || isGone) && !this.removedAt.has(id)) {
      this.removedAt.set(id, now);
      this.#removals.push({ at: now, spec });
    }
    if (isShared(spec)) this.sharedUntil.set(id, Infinity);
    else if (this.sharedUntil.get(id) === Infinity) this.sharedUntil.set(id, now);
  }

  #taskChanged(before: Task | undefined, task: Task): void {
    const { id, nodeId, desired, status } = task;
    if (before === undefined) this.#createdAt.set(id, this.#world.clock.now());
    if (status.state === "pending" && status.error) this.waitReasons.add(status.error);
    const text = describeTask(task);
    if (!before || describeTask(before) !== text) this.#world.note(text);
    const known = this.placements.get(id);
    if (known && before?.desired === "ready" && desired === "running") this.promoted?.(known);
    if (!known && nodeId && status.state === "assigned") this.placements.set(id, this.#place(task));
  }

  #place(task: Task): Placement {
    const { view } = this;
    const { spec } = must(view.services.get(task.serviceId), "the service");
    const machine = must(task.nodeId && view.nodes.get(task.nodeId), "a node").description.hostname;
    const original = view.serviceByName(spec.labels["skein.one-off"] ?? "");
    const owner = original?.spec ?? spec;
    // A one-off job uses the data of the first replica, and scaling down may have removed slot 1.
    const [first] =
      original && owner.mode.kind === "replicated" ? view.slotsOfService(original.id) : [];
    const number = spec.mode.kind === "replicated" ? task.slot : (first?.slot ?? 1);
    // A restored cluster begins with tasks.
    const createdAt = this.#createdAt.get(task.id) ?? 0;
    const now = this.#world.clock.now();
    const unseen = this.#removals.filter(({ at }) => at > Math.max(createdAt, now - PROPOSAL_MS));
    return {
      task,
      machine,
      createdAt,
      at: now,
      order: this.placements.size,
      owner,
      replica: `${owner.name}.${owner.mode.kind === "global" ? task.nodeId : number}`,
      volumes: listMountedVolumes(task),
      rules: getRules(view, task),
      services: [...this.services, ...unseen].map((service) => service.spec),
    };
  }
}

export function listMountedVolumes({ spec, slot }: Task): readonly string[] {
  return listSources(spec).map((source) => source.replace(SLOT_TEMPLATE, String(slot)));
}

/** A change of constraints alone makes no new version of a task. */
export function getRules(view: ClusterView, task: Task): TaskSpec {
  const service = view.services.get(task.serviceId);
  return service?.taskIndex === task.taskIndex ? service.spec.task : task.spec;
}

export function labelTask({ serviceName, slot, id }: Task): string {
  return `${serviceName}.${slot} (${id.slice(0, 5)})`;
}

export function describeTask(task: Task): string {
  const { nodeId = "no node", desired, status } = task;
  const error = status.error === undefined ? "" : `: ${status.error}`;
  return `${labelTask(task)} on ${nodeId}, desired ${desired}, is ${status.state}${error}`;
}

function describeRow(row: unknown, isDeleted: boolean): string {
  const keys = ["id", "identity", "slots", "hasData", "isMissing", "isRetired"];
  return `${isDeleted ? "deleted row" : "row"} ${JSON.stringify(row, keys)}`;
}
