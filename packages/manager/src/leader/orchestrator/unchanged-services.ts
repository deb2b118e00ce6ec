/**
 * Skips unchanged services. A controller that had nothing to do for a service is not run for it
 * again until one of its inputs changes. The store returns the same row and list objects until they
 * change, so the check costs five comparisons per service, however many tasks it has. This only
 * memoizes a pure function, so a new leader with an empty cache decides the same.
 *
 * When much has changed at once, a run visits only some services, and the next run continues
 * round-robin. No run blocks the event loop for long, and no service is starved.
 *
 * Invariants:
 *   Z1. Every input of `decideService` is in `Seen`, or its result says when to run again.
 *   Z2. A run that left services out returns `again: now`. With N services, each service is visited
 *       at least once in N runs.
 */
import type { ServiceId } from "@skein/common/ids";
import type { Cluster } from "@skein/common/model/cluster";
import type { Node } from "@skein/common/model/node";
import type { Service } from "@skein/common/model/service";
import type { Slot, Task } from "@skein/common/model/task";
import type { StoreTime } from "@skein/common/time";
import type { Command } from "../../store/command.ts";
import type { ControllerContext, ControllerDecision } from "../../store/decision.ts";
import { isSameButForSession } from "../../store/session-change.ts";
import type { ClusterView } from "../../store/view.ts";
import { getHoldsRevision } from "../volumes/sets/holds.ts";
import { earlierDeadline } from "./slot-state.ts";

/** Tasks that a controller handles per run (but at least one service): a few milliseconds. */
export const CONTROLLER_RUN_TASKS_MAX = 2000;

interface Seen {
  readonly slots: readonly Slot[];
  readonly tasks: readonly Task[];
  readonly nodes: NodesRevision;
  readonly cluster: Cluster | undefined;
  readonly holds: string;
  readonly again: StoreTime | undefined;
}

/** The cache of one controller. */
export interface UnchangedServiceCache {
  /** Keyed weakly by the service's row, so outdated rows use no memory. */
  readonly seen: WeakMap<Service, Seen>;
  /** The service at which the next run begins, if the last one did not get to it. */
  readonly next: WeakMap<ClusterView, ServiceId>;
}

export function createServiceCache(): UnchangedServiceCache {
  return { seen: new WeakMap(), next: new WeakMap() };
}

/** Calls `decideService` for each changed service, until the run's budget is used up. */
export function decideChangedServices(
  cache: UnchangedServiceCache,
  context: ControllerContext,
  decideService: (service: Service) => ControllerDecision,
): ControllerDecision {
  const { view, now } = context;
  const { cluster } = view;
  const nodes = getNodesRevision(view);
  const holds = getHoldsRevision(view);
  const commands: Command[] = [];
  let again: StoreTime | undefined;
  let visited = 0;
  for (const service of roundRobin(cache, view)) {
    const slots = view.slotsOfService(service.id);
    const tasks = view.tasksOfService(service.id);
    const seen = cache.seen.get(service);
    if (
      seen !== undefined &&
      seen.slots === slots &&
      seen.tasks === tasks &&
      seen.nodes === nodes &&
      seen.cluster === cluster &&
      seen.holds === holds &&
      (seen.again === undefined || now < seen.again)
    ) {
      again = earlierDeadline(again, seen.again);
      continue;
    }
    if (visited >= CONTROLLER_RUN_TASKS_MAX) {
      cache.next.set(view, service.id);
      return { commands, again: now };
    }
    const decided = decideService(service);
    visited += 1 + tasks.length + countItems(decided.commands);
    commands.push(...decided.commands);
    again = earlierDeadline(again, decided.again);
    if (decided.commands.length > 0) continue;
    cache.seen.set(service, { slots, tasks, nodes, cluster, holds, again: decided.again });
  }
  cache.next.delete(view);
  return again === undefined ? { commands } : { commands, again };
}

/** The same object until a node changes in more than its session. */
interface NodesRevision {
  checked: readonly Node[];
}

const revisions = new WeakMap<ClusterView["nodes"], NodesRevision>();

/**
 * No service's controller reads a session. After an election every node gets a new one, and each
 * would make the new leader visit all tasks again.
 */
function getNodesRevision(view: ClusterView): NodesRevision {
  const nodes = view.nodes.list();
  const last = revisions.get(view.nodes);
  if (last?.checked === nodes) return last;
  const isSame =
    last?.checked.length === nodes.length &&
    nodes.every((node, at) => isSameButForSession(node, last.checked[at]));
  const revision = isSame ? last : { checked: nodes };
  revision.checked = nodes;
  revisions.set(view.nodes, revision);
  return revision;
}

/** Counts the commands' items. A new service causes work although it has no tasks yet. */
function countItems(commands: readonly Command[]): number {
  return commands.reduce(
    (sum, command) => sum + ("items" in command ? command.items.length : 1),
    0,
  );
}

/** All services, starting with the service at which the last run stopped. */
function roundRobin({ next }: UnchangedServiceCache, view: ClusterView): readonly Service[] {
  const services = view.services.list();
  const from = next.get(view);
  const at = from === undefined ? 0 : services.findIndex(({ id }) => id === from);
  return at <= 0 ? services : [...services.slice(at), ...services.slice(0, at)];
}
