/**
 * Shortens a route update by replacing each unchanged task with its position in the route's last
 * version. The leader and each worker keep a history of the same messages. A worker restores the
 * whole routes at once, so their signature and gossip are not affected.
 */
import type { RouteBackend, ServiceRoute } from "../model/routes.ts";
import { fail, ok, type Result } from "../result.ts";
import type { DecodeError } from "../schema.ts";
import type { MessageToWorker, RoutesPatch } from "./dispatch-messages.ts";

type RoutesMessage = Extract<MessageToWorker, { readonly kind: "routes" }>;

interface TaskLists<Item> {
  readonly backends: readonly Item[];
  readonly expected?: readonly Item[];
  readonly suspects?: readonly Item[];
}

export class RouteHistory {
  readonly #routes = new Map<string, ServiceRoute>();
  #version: number | undefined;

  /** Call it once for each message, in sending order, and after `shorten` or `restore`. */
  record(message: RoutesMessage): void {
    if (!this.#continues(message)) this.#routes.clear();
    this.#version = message.version;
    for (const id of message.remove) this.#routes.delete(id);
    for (const route of message.put) this.#routes.set(route.serviceId, route);
  }

  /** Returns undefined if the message changes no known route. */
  shorten(message: RoutesMessage): RoutesPatch["put"] | undefined {
    const isKnown = ({ serviceId }: ServiceRoute): boolean => this.#routes.has(serviceId);
    if (!this.#continues(message) || !message.put.some(isKnown)) return undefined;
    return message.put.map((route) => {
      const known = this.#listTasks(route.serviceId);
      const positions = new Map(known.map((task, at) => [JSON.stringify(task), at]));
      return mapTasks(route, (task: RouteBackend) => positions.get(JSON.stringify(task)) ?? task);
    });
  }

  restore(patch: RoutesPatch): Result<RoutesMessage, DecodeError> {
    if (!this.#continues(patch)) {
      return fail({ code: "malformed", reason: `no routes of version ${patch.base} to patch` });
    }
    const put: ServiceRoute[] = [];
    for (const route of patch.put) {
      const known = this.#listTasks(route.serviceId);
      const used = new Set<number>();
      // A position counts once, so a short patch cannot grow into a huge route.
      const isValid = (item: RouteBackend | number): boolean =>
        typeof item !== "number" || (item < known.length && used.size < used.add(item).size);
      if (!listTasks(route).every(isValid)) {
        return fail({ code: "malformed", reason: `no such task in route ${route.serviceId}` });
      }
      // The cast is safe: all positions were checked.
      const find = (item: RouteBackend | number) =>
        typeof item === "number" ? (known[item] as RouteBackend) : item;
      put.push(mapTasks(route, find));
    }
    return ok({ ...patch, kind: "routes", put });
  }

  #continues({ complete, base }: Pick<RoutesMessage, "complete" | "base">): boolean {
    return !complete && base === this.#version;
  }

  #listTasks(serviceId: string): readonly RouteBackend[] {
    return listTasks(this.#routes.get(serviceId) ?? { backends: [] });
  }
}

function listTasks<Item>({ backends, expected = [], suspects = [] }: TaskLists<Item>): Item[] {
  return [...backends, ...expected, ...suspects];
}

/** Keeps the order of the route's keys, because the leader signs its JSON text. */
function mapTasks<From, To>(
  route: Omit<ServiceRoute, keyof TaskLists<From>> & TaskLists<From>,
  map: (item: From) => To,
): Omit<ServiceRoute, keyof TaskLists<To>> & TaskLists<To> {
  const { backends, expected, suspects } = route;
  const rest: Omit<ServiceRoute, keyof TaskLists<From>> = route;
  return {
    ...rest,
    backends: backends.map(map),
    ...(expected && { expected: expected.map(map) }),
    ...(suspects && { suspects: suspects.map(map) }),
  };
}
