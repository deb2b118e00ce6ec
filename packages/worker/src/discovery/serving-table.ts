/**
 * The routes that this node serves: those from the leader or, without a leader, the newest that
 * gossip knows. Gossip then adjusts the backends. It removes tasks that their own node reports as
 * draining or not listening, adds expected tasks that listen, and marks suspects. So tables keep
 * converging while all managers are down, and a worker that starts then can serve too.
 *
 * Invariants:
 *   V1. A task is served only if the newest known routes list it. Older routes never come back.
 *   V2. With a live session the leader's routes win, whatever their index. Otherwise the newer
 *       table wins.
 *   V3. If a task's node has gossiped nothing about it, a backend is served and an expected task is
 *       not.
 *   V4. Suspicion alone removes no backend. The tasks of a node that is down or dead are removed
 *       only while this node's own data plane cannot reach that node.
 *   V5. This node's host-mode routes are served whichever table wins.
 *   V6. A listed task on an overlay network that is not served stays in `expected`, so that its
 *       address has a route. It is marked `starting` if it has never been in rotation and its node
 *       is up. Members of a cluster must meet before they are healthy.
 *   V7. A task is `framed` only if its node says so, and if the IPv4 addresses of that node and of
 *       this one identify them. A frame names its two hosts by address.
 */

import { compareIds, type NodeId, type TaskId } from "@skein/common/ids";
import type { BackendSuspicion, RouteBackend, ServiceRoute } from "@skein/common/model/routes";
import { getSuspicionRank, serviceRouteSchema } from "@skein/common/model/routes";
import { joinRoutes } from "@skein/common/model/split-route";
import { isIpv4Address, parseNodeHost } from "@skein/common/relay/node-address";
import { decodeJson } from "@skein/common/schema";
import type { Gossip } from "@skein/gossip/gossip";
import { ROUTES_NAMESPACE } from "@skein/gossip/protocol";
import type { DataPlanePeer, ServedTable } from "../dataplane/protocol.ts";
import { decodeTaskEndpoint, isTaskFramed } from "./endpoints.ts";

export class ServingTable {
  readonly #self: NodeId;
  #unreachable: readonly NodeId[] = [];
  #fromLeader: { readonly routes: readonly ServiceRoute[]; readonly index: number } | undefined;
  /** The JSON of the table that was last returned by `next`. */
  #posted: string | undefined;
  /** Caches decoded routes by their text, since most do not change between rebuilds. */
  #decoded = new Map<string, ServiceRoute | undefined>();

  constructor(self: NodeId) {
    this.#self = self;
  }

  /** Takes the suspect nodes that the data plane cannot reach. Returns true if they changed. */
  setUnreachable(nodes: readonly NodeId[]): boolean {
    const isChanged = nodes.join() !== this.#unreachable.join();
    this.#unreachable = nodes;
    return isChanged;
  }

  /** Takes the leader's whole table and its store index. */
  setLeaderRoutes(routes: readonly ServiceRoute[], index: number): void {
    this.#fromLeader = { routes: joinRoutes(routes), index };
  }

  /** The table to serve now, or undefined if it has not changed. */
  next(gossip: Gossip, isConnected: boolean): ServedTable | undefined {
    const suspects = new Map<NodeId, DataPlanePeer>();
    const isReachable = ({ nodeId, dataAddress }: RouteBackend): boolean => {
      if (nodeId !== this.#self) suspects.set(nodeId, { nodeId, dataAddress });
      return !this.#unreachable.includes(nodeId);
    };
    const markFramed = createFramedMarker(gossip, this.#self);
    const routes = this.newest(gossip, isConnected)
      .map((route) => toServedRoute(gossip, route, { isReachable, markFramed }))
      .filter(({ hostMode, backends }) => hostMode !== true || backends.length > 0);
    this.#unreachable = this.#unreachable.filter((node) => suspects.has(node));
    const table =
      suspects.size === 0 ? { routes } : { routes, suspectNodes: [...suspects.values()] };
    const text = JSON.stringify(table);
    if (text === this.#posted || (this.#posted === undefined && routes.length === 0)) {
      return undefined;
    }
    this.#posted = text;
    return table;
  }

  /** The tasks of `node` in the newest table. Undefined until there is a table. */
  listedTasks(gossip: Gossip, isConnected: boolean, node: NodeId): ReadonlySet<TaskId> | undefined {
    const [, , index] = gossip.inspect().spaces.version(ROUTES_NAMESPACE);
    if (this.#fromLeader === undefined && index === 0) return undefined;
    const listed = new Set<TaskId>();
    for (const { backends, expected = [], suspects = [] } of this.newest(gossip, isConnected)) {
      for (const { nodeId, taskId } of [...backends, ...expected, ...suspects]) {
        if (nodeId === node) listed.add(taskId);
      }
    }
    return listed;
  }

  /** The leader's routes, before gossip adjusts them (V2). */
  newest(gossip: Gossip, isConnected: boolean): readonly ServiceRoute[] {
    const [, , index] = gossip.inspect().spaces.version(ROUTES_NAMESPACE);
    if (this.#fromLeader !== undefined && (isConnected || this.#fromLeader.index >= index)) {
      return this.#fromLeader.routes;
    }
    const own = this.#fromLeader?.routes.filter(({ hostMode }) => hostMode) ?? []; // V5
    return [...joinRoutes(this.decodeRoutes(gossip)), ...own].toSorted((a, b) =>
      compareIds(a.serviceId, b.serviceId),
    );
  }

  /** The routes that gossip has, as their manager signed them. */
  decodeRoutes(gossip: Gossip): readonly ServiceRoute[] {
    const decoded = new Map<string, ServiceRoute | undefined>();
    for (const [, value] of gossip.values(ROUTES_NAMESPACE)) {
      const known = this.#decoded.get(value);
      decoded.set(value, known ?? decodeJson(serviceRouteSchema, value));
    }
    this.#decoded = decoded;
    return [...decoded.values()].filter((route) => route !== undefined);
  }
}

interface BackendChecks {
  /** Called for each backend on a node that is down or dead (V4). */
  isReachable(backend: RouteBackend): boolean;
  markFramed(backend: RouteBackend): RouteBackend;
}

function toServedRoute(
  gossip: Gossip,
  { expected = [], suspects = [], ...route }: ServiceRoute,
  { isReachable, markFramed }: BackendChecks,
): ServiceRoute {
  const { members } = gossip.inspect();
  const unserved: RouteBackend[] = [];
  const serve = (task: RouteBackend, serveUnknown: boolean): readonly RouteBackend[] => {
    const listed = markFramed(clearOwnSuspicion(gossip, task));
    const backend = applyGossip(gossip, listed, serveUnknown);
    const isDown = listed.suspect === "node" || members.get(listed.nodeId)?.state === "dead";
    if (backend === undefined || backend.starting) {
      if (listed.networks !== undefined) unserved.push(isDown ? listed : (backend ?? listed)); // V6
      return [];
    }
    if (!isDown) return [backend];
    return isReachable(backend) ? [suspected(backend, "node")] : [];
  };
  const serving = route.backends.flatMap((backend) => serve(backend, true));
  const others = [
    ...suspects.flatMap((backend) => serve(backend, true)),
    ...expected.flatMap((backend) => serve(backend, false)),
  ];
  const backends = others.length === 0 ? serving : sortByTask([...serving, ...others]);
  if (unserved.length === 0) return { ...route, backends };
  return { ...route, backends, expected: sortByTask(unserved) };
}

/**
 * A node that boots alone has routes in which it is down, and declares no other node dead. Its own
 * tasks would rank below those of machines that are off, and get no request.
 */
function clearOwnSuspicion(gossip: Gossip, backend: RouteBackend): RouteBackend {
  if (backend.suspect !== "node") return backend;
  const { self, verdicts } = gossip.inspect();
  if (backend.nodeId !== self || !verdicts.isIsolated()) return backend;
  const { suspect: _, ...cleared } = backend;
  return cleared;
}

function sortByTask(backends: readonly RouteBackend[]): readonly RouteBackend[] {
  return backends.toSorted((a, b) => compareIds(a.taskId, b.taskId));
}

/** Returns a function that adds `framed` to the tasks that frames from `self` reach (V7). */
function createFramedMarker(gossip: Gossip, self: NodeId): BackendChecks["markFramed"] {
  const { spaces } = gossip.inspect();
  let identified: ReadonlySet<NodeId> | undefined;
  return (backend) => {
    const { nodeId, taskId, networks } = backend;
    if (networks === undefined) return backend;
    if (!isTaskFramed((key) => spaces.value(nodeId, key), taskId)) return backend;
    identified ??= listIdentifiedNodes(gossip);
    const isReached = nodeId === self || (identified.has(self) && identified.has(nodeId));
    return isReached ? { ...backend, framed: true } : backend;
  };
}

/** The nodes with an IPv4 address that no other has. Nodes behind different NATs may share one. */
function listIdentifiedNodes(gossip: Gossip): ReadonlySet<NodeId> {
  const owners = new Map<string, NodeId | undefined>();
  for (const { id, facts } of gossip.inspect().members.list()) {
    const host = parseNodeHost(facts.address);
    if (isIpv4Address(host)) owners.set(host, owners.has(host) ? undefined : id);
  }
  return new Set([...owners.values()].filter((id) => id !== undefined));
}

/**
 * Updates or drops a backend by its node's gossip. `serveUnknown` decides if there is none (V3).
 */
function applyGossip(
  gossip: Gossip,
  backend: RouteBackend,
  serveUnknown: boolean,
): RouteBackend | undefined {
  const { spaces } = gossip.inspect();
  const endpoint = decodeTaskEndpoint((key) => spaces.value(backend.nodeId, key), backend.taskId);
  if (endpoint === undefined) return serveUnknown ? backend : { ...backend, starting: true };
  const { state, phase, listens, closedPorts } = endpoint;
  if (state === "out" || phase === "draining") return undefined;
  const known = {
    ...backend,
    ...(phase === "stopping" && { stopping: true as const }),
    ...(listens && { listens: [...listens] }),
    ...(closedPorts && { closedPorts: [...closedPorts] }),
  };
  return state === "in" ? known : suspected(known, state);
}

/** Keeps the more serious suspicion. */
function suspected(backend: RouteBackend, suspect: BackendSuspicion): RouteBackend {
  const isWorse = getSuspicionRank(suspect) > getSuspicionRank(backend.suspect);
  return isWorse ? { ...backend, suspect } : backend;
}
