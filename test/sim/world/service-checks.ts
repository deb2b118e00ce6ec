/**
 * The invariants of services under any fault. They are polled every `POLL_MS`:
 *
 * - A slot has one wanted task. The exceptions are an update that keeps the old task until the new
 *   task serves, a drained node, fallbacks, and old tasks on standby after a blue-green cutover. A
 *   working leader must repair any other state within `ORDER_MS`, including one that an earlier
 *   leader left half done.
 * - A working leader acts on every deadline within `LATE_MS`. A leader change does not restart a
 *   deadline: apart from time without a leader, it expires as scheduled when it was first seen.
 *
 * At the end, `matchesSpec` checks that each service runs as specified or shows why it does not.
 */
import { isDeepStrictEqual } from "node:util";
import { assert } from "@skein/common/assert";
import type { Service } from "@skein/common/model/service";
import { getReplicas } from "@skein/common/model/service-mode";
import type { Slot, Task } from "@skein/common/model/task";
import { isTerminal } from "@skein/common/model/task-state";
import type { Manager } from "@skein/manager/manager";
import type { ClusterView } from "@skein/manager/store/view";
import type { World } from "./world.ts";

const POLL_MS = 25;
const ORDER_MS = 5000;
const LATE_MS = 3000;
/** A leader that commits nothing for this long while entries wait does not count as working. */
const STUCK_MS = 1000;

interface Due {
  /** When the deadline expires, by the world's clock. */
  readonly at: number;
  /** The total time without a working leader (`#countDrop`) when the deadline was first seen. */
  readonly lost: number;
}

export class ServiceChecks {
  readonly #world: World;
  #leader: Manager | undefined;
  #leadsSince = 0;
  #lastCheck = 0;
  #commit = 0;
  /** The last time that the leader committed something or had nothing to commit. */
  #storedAt = 0;
  /** The total time without a working leader, plus an allowance for each leader change. */
  #lost = 0;
  /** Each current violation, with the time at which it was first seen under the current leader. */
  readonly #disorder = new Map<string, number>();
  readonly #due = new Map<string, Due>();

  constructor(world: World) {
    this.#world = world;
    this.#pollServices();
  }

  #pollServices(): void {
    const now = this.#world.clock.now();
    const manager = this.#able(now);
    if (manager !== this.#leader) this.#changed(manager, now);
    if (manager === undefined) this.#lost += now - this.#lastCheck;
    else this.#check(manager, now);
    this.#lastCheck = now;
    this.#world.clock.after(POLL_MS, () => this.#pollServices());
  }

  /**
   * The leader, if it is able to commit. A leader cannot commit while the followers that it needs
   * for a majority are still catching up.
   */
  #able(now: number): Manager | undefined {
    const manager = this.#world.leader()?.liveManager;
    if (manager === undefined) return undefined;
    const { commit, lastIndex } = manager.status().raft;
    if (commit !== this.#commit || commit === lastIndex) this.#storedAt = now;
    this.#commit = commit;
    return now - this.#storedAt < STUCK_MS ? manager : undefined;
  }

  #changed(manager: Manager | undefined, now: number): void {
    this.#leader = manager;
    this.#leadsSince = now;
    this.#lost += LATE_MS;
    this.#disorder.clear();
  }

  #check(manager: Manager, now: number): void {
    const { view } = manager;
    const seen = new Set<string>();
    for (const service of view.services.list()) {
      if (service.removed === true) continue;
      for (const slot of view.slotsOfService(service.id)) {
        for (const text of disorderIn(view, service, slot)) {
          seen.add(text);
          const since = this.#disorder.get(text) ?? now;
          this.#disorder.set(text, since);
          assert(now - since <= ORDER_MS, () => `${text} for ${now - since} ms`);
        }
      }
    }
    for (const text of [...this.#disorder.keys()]) if (!seen.has(text)) this.#disorder.delete(text);
    this.#checkDeadlines(manager, now);
  }

  #checkDeadlines(manager: Manager, now: number): void {
    const time = manager.storeNow();
    const open = new Map(
      manager.view.services.list().flatMap((one) => listDeadlines(manager.view, one)),
    );
    for (const [what, deadline] of open) {
      const late = time - deadline;
      const isHeard = late <= LATE_MS || now - this.#leadsSince <= LATE_MS;
      assert(isHeard, () => `${what}: its deadline passed ${late} ms ago`);
      // A deadline that is already overdue when first seen passed while no leader was working.
      const inMs = Math.max(0, deadline - time);
      const due = this.#due.get(what) ?? { at: now + inMs, lost: this.#lost };
      this.#due.set(what, due);
      const over = now - due.at - (this.#lost - due.lost);
      assert(over <= LATE_MS, () => `${what}: it lasts ${over} ms longer than it was to`);
    }
    for (const what of [...this.#due.keys()]) if (!open.has(what)) this.#due.delete(what);
  }
}

/** Describes the violation if the slot has more wanted tasks than allowed. */
function disorderIn(view: ClusterView, service: Service, slot: Slot): readonly string[] {
  const wanted = listTasks(view, slot).filter((task) => isWanted(task) && !task.fallback);
  if (wanted.length <= 1 || slot.servesUntil !== undefined) return [];
  const versions = new Set(wanted.map(({ taskIndex }) => taskIndex));
  const name = `slot ${slot.slot} of ${service.spec.name}`;
  if (versions.size < wanted.length) return [`${name}: two wanted tasks of one version`];
  const { update, rollback } = service.spec;
  const isGentle = [update?.order, rollback?.order].some((order) => order === "start-first");
  const isAllowed = versions.size === 2 && (isGentle || service.traffic !== undefined);
  return isAllowed ? [] : [`${name}: ${wanted.length} wanted tasks`];
}

/** The service's pending deadlines in the store, each with a unique description. */
function listDeadlines(
  view: ClusterView,
  service: Service,
): readonly (readonly [string, number])[] {
  if (service.removed === true) return [];
  const { standby, standbyUntil, since } = service.traffic ?? {};
  const isUnswitched = service.traffic?.taskIndex !== service.taskIndex;
  return view.slotsOfService(service.id).flatMap((slot): (readonly [string, number])[] => {
    const { taskId, startAt, servesUntil, generation } = slot;
    const others = listTasks(view, slot).filter(
      (task) => task.id !== taskId && isWanted(task) && !task.fallback,
    );
    const current = taskId === undefined ? undefined : view.tasks.get(taskId);
    const name = `${service.spec.name}.${slot.slot} of generation ${generation}`;
    const stands = others.some(
      (task) => task.taskIndex === standby && task.status.state === "running",
    );
    return [
      ...(startAt !== undefined && current?.desired === "ready"
        ? [[`${name} is held`, startAt] as const]
        : []),
      ...(servesUntil !== undefined && others.length > 0 && service.traffic === undefined
        ? [[`the task before ${name} serves`, servesUntil] as const]
        : []),
      ...(standbyUntil !== undefined && stands && !isUnswitched
        ? [[`the task before ${name} stands by since ${since}`, standbyUntil] as const]
        : []),
    ];
  });
}

/** Whether all slots run as specified or show why not, and no old task is still wanted. */
export function matchesSpec(view: ClusterView, service: Service): boolean {
  if (service.removed === true) return false;
  const slots = view.slotsOfService(service.id);
  if (slots.length !== getReplicas(service.spec.mode)) return false;
  const state = service.updateStatus?.state ?? "completed";
  const isPaused = state.endsWith("paused");
  if (!isPaused && !state.endsWith("completed")) return false;
  return slots.every((slot) => {
    const task = slot.taskId === undefined ? undefined : view.tasks.get(slot.taskId);
    if (task === undefined) return false;
    if (isPaused) return true;
    if (runs(view, service, task)) return isAlone(view, slot);
    // If the new task finds no node, the old task may keep serving (`disorderIn` says when).
    return isExplained(task);
  });
}

function isAlone(view: ClusterView, slot: Slot): boolean {
  return listTasks(view, slot).filter(isWanted).length <= 1;
}

function runs(view: ClusterView, service: Service, task: Task): boolean {
  const node = task.nodeId === undefined ? undefined : view.nodes.get(task.nodeId);
  return (
    task.status.state === "running" &&
    task.desired === "running" &&
    hasSpec(service, task) &&
    (service.ports.length === 0 || task.status.inRotation === true) &&
    node?.status.state === "ready"
  );
}

/** A rollback keeps a serving task of an earlier version whose spec it restores. */
function hasSpec({ taskIndex, spec, ports }: Service, task: Task): boolean {
  if (task.taskIndex === taskIndex) return true;
  // The content of a secret or config may have changed since.
  if (task.spec.process.files?.length) return false;
  return isDeepStrictEqual([task.spec, task.ports], [spec.task, ports]);
}

function isExplained({ status }: Task): boolean {
  return status.state === "pending" && status.error !== undefined;
}

function isWanted({ desired, status }: Task): boolean {
  return (desired === "running" || desired === "ready") && !isTerminal(status.state);
}

function listTasks(view: ClusterView, slot: Slot): readonly Task[] {
  return view.tasksOfService(slot.serviceId).filter((task) => task.slot === slot.slot);
}
