/** Resolves the references that users type: a full id, an exact name or an id prefix. */

import { badRequest, type Checked, notFound } from "@skein/common/api/api-error";
import type { Config } from "@skein/common/model/config";
import type { Node } from "@skein/common/model/node";
import type { Secret } from "@skein/common/model/secret";
import type { Service } from "@skein/common/model/service";
import type { Task } from "@skein/common/model/task";
import { ok } from "@skein/common/result";
import { nodeName } from "../store/node-name.ts";
import type { ClusterView } from "../store/view.ts";

/** A removed service is not found, even while its last tasks are still stopping. */
export function resolveService(view: ClusterView, reference: string): Checked<Service> {
  const named = view.serviceByName(reference);
  if (named !== undefined && named.removed !== true) return ok(named);
  const live = view.services.list().filter((service) => service.removed !== true);
  return resolve(live, { kind: "service", reference, name: (service) => service.spec.name });
}

export function resolveNode(view: ClusterView, reference: string): Checked<Node> {
  return resolve(view.nodes.list(), { kind: "node", reference, name: nodeName });
}

/** Tasks are found by id only, since "web.1" is a different task after each replacement. */
export function resolveTask(view: ClusterView, reference: string): Checked<Task> {
  return resolve(view.tasks.list(), { kind: "task", reference, name: () => undefined });
}

export interface SlotName {
  readonly service: Service;
  /** A replica's number, or in a global service a node's id. The slot need not exist. */
  readonly place: string;
}

/** Reads a slot's name: "web.1", or in a global service "web.<node>" with a node's name or id. */
export function resolveSlotName(view: ClusterView, reference: string): SlotName | undefined {
  const [, serviceName = "", suffix = ""] = /^(.+)\.([^.]+)$/.exec(reference) ?? [];
  const service = view.serviceByName(serviceName);
  if (service === undefined) return undefined;

  const pinned = view.slotsOfService(service.id).find(({ pinnedTo }) => {
    if (pinnedTo === undefined) return false;
    const node = view.nodes.get(pinnedTo);
    return pinnedTo.startsWith(suffix) || (node !== undefined && nodeName(node) === suffix);
  });
  return { service, place: pinned?.pinnedTo ?? suffix };
}

/** True if a slot, or a task of it, has this place in its service. */
export function isAtPlace(row: Pick<Task, "slot" | "pinnedTo">, place: string): boolean {
  return String(row.pinnedTo ?? row.slot) === place;
}

export function resolveConfig(view: ClusterView, reference: string): Checked<Config> {
  const named = view.configByName(reference);
  if (named !== undefined) return ok(named);
  const rows = view.configs.list();
  return resolve(rows, { kind: "config", reference, name: (config) => config.spec.name });
}

export function resolveSecret(view: ClusterView, reference: string): Checked<Secret> {
  const named = view.secretByName(reference);
  if (named !== undefined) return ok(named);
  const rows = view.secrets.list();
  return resolve(rows, { kind: "secret", reference, name: (secret) => secret.spec.name });
}

interface Query<Row> {
  readonly kind: string;
  readonly reference: string;
  readonly name: (row: Row) => string | undefined;
}

function resolve<Row extends { readonly id: string }>(
  rows: readonly Row[],
  query: Query<Row>,
): Checked<Row> {
  const { kind, reference, name } = query;
  const exact = rows.find((row) => row.id === reference);
  if (exact !== undefined) return ok(exact);
  const tests = [
    (row: Row) => name(row) === reference,
    (row: Row) => reference !== "" && row.id.startsWith(reference),
  ];
  for (const test of tests) {
    const [first, ...others] = rows.filter(test);
    if (first === undefined) continue;
    if (others.length === 0) return ok(first);
    return badRequest(`${kind} ${reference} is ambiguous (${others.length + 1} matches found)`);
  }
  return notFound(kind, reference);
}
