/**
 * Lists the virtual addresses that a host on the loopback plane listens on, and picks their
 * tasks. There is one socket for each address and port that a task in rotation listens on.
 *
 * Invariants:
 * V1. A socket is wanted exactly as long as some task listens on its port. Each socket keeps the
 *     host's programs from binding that port.
 * V2. Round robin: `next` returns each of the port's least suspect tasks once per round, and skips
 *     those already tried.
 * V3. At the limit of sockets, those that were wanted before stay.
 */
import type { NetworkId, TaskId } from "@skein/common/ids";
import {
  type RouteBackend,
  type ServiceRoute,
  selectPreferredBackends,
} from "@skein/common/model/routes";
import { selectWithinLimit } from "@skein/common/within-limit";
import { DnsNameTable, IDENTITY_ADDRESS_MAPPER } from "../../dns/name-table.ts";

export interface VipPort {
  /** "127.65.128.2:3000" */
  readonly key: string;
  readonly address: string;
  readonly port: number;
}

interface Served extends VipPort {
  readonly backends: readonly RouteBackend[];
  position: number;
}

/** An address that leads to these tasks. */
export interface VipTarget {
  readonly address: string;
  readonly backends: readonly RouteBackend[];
}

/** `mapVip` returns the address at which clients use a virtual IP, if any do. */
export function listServiceTargets(
  routes: readonly ServiceRoute[],
  mapVip: (vip: string, network: NetworkId) => string | undefined,
): readonly VipTarget[] {
  return routes.flatMap(({ names, backends }) =>
    (names?.attachments ?? []).flatMap(({ vip, networkId }) => {
      const address = vip === undefined ? undefined : mapVip(vip, networkId);
      return address === undefined ? [] : [{ address, backends }];
    }),
  );
}

/** `listAddresses` returns the addresses of a task that clients cannot reach directly. */
export function listTaskTargets(
  routes: readonly ServiceRoute[],
  listAddresses: (task: RouteBackend) => readonly string[],
): readonly VipTarget[] {
  return routes
    .flatMap(({ backends }) => backends)
    .flatMap((task) => listAddresses(task).map((address) => ({ address, backends: [task] })));
}

export class VipTable {
  readonly #portsMax: number;
  #ports = new Map<string, Served>();
  /** Whether the last `replace` left sockets out. */
  isOverLimit = false;

  constructor(portsMax: number) {
    this.#portsMax = portsMax;
  }

  /** Replaces all targets. Returns the sockets to listen on, in their order. */
  replace(targets: readonly VipTarget[]): readonly VipPort[] {
    const portsMax = this.#portsMax;
    const previous = this.#ports;
    this.#ports = new Map();
    for (const { address, backends } of targets) this.#serve(address, backends);

    this.isOverLimit = this.#ports.size > portsMax;
    if (this.isOverLimit) {
      const kept = new Set(selectWithinLimit([...this.#ports.keys()], previous, portsMax)); // V3
      this.#ports = new Map([...this.#ports].filter(([key]) => kept.has(key)));
    }
    for (const [key, port] of this.#ports) port.position = previous.get(key)?.position ?? 0;
    return [...this.#ports.values()];
  }

  next(key: string, tried: ReadonlySet<TaskId>): RouteBackend | undefined {
    const served = this.#ports.get(key);
    if (served === undefined) return undefined;
    const { backends } = served;
    for (let step = 0; step < backends.length; step += 1) {
      const at = (served.position + step) % backends.length;
      const backend = backends[at];
      if (backend === undefined || tried.has(backend.taskId)) continue;
      served.position = at + 1;
      return backend;
    }
    return undefined;
  }

  #serve(address: string, backends: readonly RouteBackend[]): void {
    const ports = [...new Set(backends.flatMap(({ listens = [] }) => listens))];
    for (const port of ports.toSorted((a, b) => a - b)) {
      const key = `${address}:${port}`;
      const serving = selectPreferredBackends(
        backends.filter(({ listens }) => listens?.includes(port)),
      );
      this.#ports.set(key, { key, address, port, backends: serving, position: 0 });
    }
  }
}

/** These ports open no sockets, and the serving table bounds their number. */
const INNER_PORTS_MAX = Number.POSITIVE_INFINITY;

/**
 * The serving table as tasks of the inner network see it on the loopback plane: with the cluster's
 * real addresses. Built on first use after a change, so a node without such tasks pays nothing.
 * The kernel hands over only the connections for tasks that no frame reaches, so those come first.
 */
export class InnerNetworkView {
  readonly #relayed = new VipTable(INNER_PORTS_MAX);
  readonly #all = new VipTable(INNER_PORTS_MAX);
  #names = new DnsNameTable([], IDENTITY_ADDRESS_MAPPER);
  #pending: readonly ServiceRoute[] | undefined;

  replace(routes: readonly ServiceRoute[]): void {
    this.#pending = routes;
  }

  names(): DnsNameTable {
    this.#build();
    return this.#names;
  }

  next(key: string, tried: ReadonlySet<TaskId>): RouteBackend | undefined {
    this.#build();
    return this.#relayed.next(key, tried) ?? this.#all.next(key, tried);
  }

  #build(): void {
    if (this.#pending === undefined) return;
    this.#names = new DnsNameTable(this.#pending, IDENTITY_ADDRESS_MAPPER);
    this.#all.replace(listInnerTargets(this.#pending));
    this.#relayed.replace(listInnerTargets(this.#pending.map(withoutFramedTasks)));
    this.#pending = undefined;
  }
}

function listInnerTargets(routes: readonly ServiceRoute[]): readonly VipTarget[] {
  return [
    ...listServiceTargets(routes, (vip) => vip),
    ...listTaskTargets(routes, ({ networks = [] }) => networks.map(({ address }) => address)),
  ];
}

function withoutFramedTasks(route: ServiceRoute): ServiceRoute {
  return { ...route, backends: route.backends.filter(({ framed }) => framed !== true) };
}
