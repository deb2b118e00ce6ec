/**
 * The running migrations that a drain or a volume's move waits for. A migration needs the services
 * in its `depends_on`, and those that they depend on, such as a database behind a connection pool.
 *
 * Invariant J6: no drain or move stops a running migration, or a task that it needs. The wait has
 * no deadline, because half a migration is worse than a late drain. So it is always reported, with
 * the command that ends it.
 */
import type { Service } from "@skein/common/model/service";
import type { Task } from "@skein/common/model/task";
import { addStoreTime, type StoreTime } from "@skein/common/time";
import type { ControllerDecision } from "../../store/decision.ts";
import type { ClusterView } from "../../store/view.ts";
import { isLeftToFinish, isMigration, listFinishingTasks } from "./job-policy.ts";
import { isTaskLive, isTaskWanted, isUnhealthy } from "./slot-state.ts";

/** A migration's end changes no input of the services that it needs, so their controllers poll. */
const MIGRATION_POLL_MS = 1000;

type NeededServices = ReadonlyMap<Service, ReadonlySet<Service>>;

const needs = new WeakMap<readonly Service[], NeededServices>();

/** The services that each migration needs. */
export function getNeededServices(view: ClusterView): NeededServices {
  const services = view.services.list();
  const known = needs.get(services);
  if (known !== undefined) return known;

  const migrations = services.filter((service) => !service.removed && isMigration(view, service));
  const found = new Map(migrations.map((job) => [job, collectDependencies(view, job)]));
  needs.set(services, found);
  return found;
}

function collectDependencies(view: ClusterView, job: Service): ReadonlySet<Service> {
  // A set visits what is added during the loop, and each service only once.
  const found = new Set([job]);
  for (const { spec } of found) {
    for (const entry of spec.labels["skein.depends_on"]?.split(",") ?? []) {
      const dependency = view.serviceByName(entry.trim().replace(/=.*/, ""));
      if (dependency !== undefined) found.add(dependency);
    }
  }

  found.delete(job);
  return found;
}

/** A running migration that needs this task. A task that does not run is of no use to one. */
export function findDependentMigration(
  view: ClusterView,
  task: Task,
  now: StoreTime,
): Service | undefined {
  const service = view.services.get(task.serviceId);
  if (service === undefined || service.job !== undefined) return undefined;
  if (!isTaskWanted(task) || task.status.state !== "running") return undefined;

  for (const [job, needed] of getNeededServices(view)) {
    if (needed.has(service) && listFinishingTasks(view, job, now).length > 0) return job;
  }
  return undefined;
}

/** The migration for which this task stays on its drained node. It may be the task's own job. */
export function findDrainMigration(
  view: ClusterView,
  task: Task | undefined,
  now: StoreTime,
): Service | undefined {
  const node = task?.nodeId && view.nodes.get(task.nodeId);
  if (task === undefined || node?.spec.availability !== "drain") return undefined;

  // Such a task would be replaced on an active node too.
  if (!isTaskLive(view, task) || isUnhealthy(task)) return undefined;

  const service = view.services.get(task.serviceId);
  if (service !== undefined && isLeftToFinish(view, service, task)) return service;
  return findDependentMigration(view, task, now);
}

/** When to decide again about a service, if a migration keeps one of its tasks. */
export function findMigrationPollTime(
  view: ClusterView,
  service: Service,
  now: StoreTime,
): Pick<ControllerDecision, "again"> {
  if (getNeededServices(view).size === 0) return {};

  const isKept = view
    .tasksOfService(service.id)
    .some((task) => findDrainMigration(view, task, now));
  return isKept ? { again: addStoreTime(now, MIGRATION_POLL_MS) } : {};
}

/** The job then runs again, but only after the move or the drain (scheduler/migrations.ts). */
export function formatMigrationStop({ spec }: Service): string {
  return `skein service update --force ${spec.name}`;
}

/** Follows "waiting for". */
export function describeMigrationWait(job: Service): string {
  return `the migration ${job.spec.name} to end (to stop it: ${formatMigrationStop(job)})`;
}
