/**
 * Chooses the next path that a node checks, and decides when a path counts as dead. The caller
 * checks one path at a time, so the cost does not grow with the cluster.
 */
import type { NodeId } from "@skein/common/ids";
import { type MachineFault, PATH_CHECKS } from "@skein/common/model/machine-fault";
import {
  hasPublishedPorts,
  listAddressedTasks,
  type ServiceRoute,
} from "@skein/common/model/routes";

/** Of the paths that worked, one is checked in this time. */
const ROUTINE_MS = 60_000;
/** The pause after a path's first failure. It outlasts the kernel plane's repair of its rules. */
const CONFIRM_MS = 5000;
/** The pause between checks of a dead path. */
const RETRY_MS = 20_000;
/** Leaves room for other faults in the node's description. */
const FAULTS_MAX = 4;

interface PathState {
  readonly retryAt: number;
  readonly fault: MachineFault | undefined;
  /** Two checks in a row have failed. */
  readonly isDead: boolean;
}

export function isPathFault({ check }: MachineFault): boolean {
  return PATH_CHECKS.includes(check);
}

export class PathSchedule {
  /** In the order of their last checks. */
  readonly #paths = new Map<NodeId, PathState>();
  #routineAt = 0;

  /** Also forgets all nodes but `peers`. */
  next(now: number, peers: ReadonlySet<NodeId>): NodeId | undefined {
    for (const id of this.#paths.keys()) if (!peers.has(id)) this.#paths.delete(id);

    const paths = [...this.#paths];
    const due = paths.filter(([, { fault, retryAt }]) => fault && now >= retryAt);
    const suspect = due.find(([, { isDead }]) => !isDead)?.[0];
    const unchecked = [...peers].find((id) => !this.#paths.has(id));
    const routine = paths.find(([, { fault }]) => !fault && now >= this.#routineAt)?.[0];
    return suspect ?? unchecked ?? routine ?? due[0]?.[0];
  }

  record(now: number, id: NodeId, found: readonly MachineFault[]): void {
    const before = this.#paths.get(id);
    const staysDead = before?.isDead && found.some(({ check }) => check === "unchecked");
    const fault = staysDead ? before.fault : found.find(isPathFault);
    const isDead = fault !== undefined && before?.fault !== undefined;

    this.#paths.delete(id);
    this.#paths.set(id, { retryAt: now + (isDead ? RETRY_MS : CONFIRM_MS), fault, isDead });
    if (fault === undefined) this.#routineAt = now + ROUTINE_MS;
  }

  faults(): readonly MachineFault[] {
    return [...this.#paths]
      .toSorted(([a], [b]) => (a < b ? -1 : 1))
      .flatMap(([, { fault, isDead }]) => (isDead && fault ? [fault] : []))
      .slice(0, FAULTS_MAX);
  }
}

/**
 * Selects the nodes that share a network with `self`. A task with a published port shares the
 * ingress network with every node.
 */
export function selectSharingNodes(
  self: NodeId,
  routes: readonly ServiceRoute[],
): (peer: NodeId) => boolean {
  const published = routes.filter(hasPublishedPorts).flatMap(listAddressedTasks);
  if (published.some(({ nodeId }) => nodeId === self)) return () => true;

  const tasks = routes.flatMap(listAddressedTasks);
  const own = tasks.flatMap(({ nodeId, networks = [] }) => (nodeId === self ? networks : []));
  const ids = new Set(own.map(({ networkId }) => networkId));
  const attached = tasks.filter(({ networks }) => networks?.some((on) => ids.has(on.networkId)));
  const nodes = new Set([...attached, ...published].map(({ nodeId }) => nodeId));
  return (peer) => nodes.has(peer);
}
