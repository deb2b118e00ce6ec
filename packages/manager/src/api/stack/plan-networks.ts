/** Plans a stack's networks: creates the missing ones, and removes those that it no longer uses. */

import { badRequest, type Checked } from "@skein/common/api/api-error";
import type { NetworkId } from "@skein/common/ids";
import type { OverlayNetwork } from "@skein/common/model/network";
import type { Service } from "@skein/common/model/service";
import { STACK_LABEL } from "@skein/common/model/stack";
import { ok } from "@skein/common/result";
import type { StackNetwork } from "@skein/compose/networks";
import { buildNetworkCreate, createNetworkResolver } from "../networks.ts";
import {
  belongsToStack,
  findStack,
  type StackContext,
  type StackPlanPart,
  type StackRequest,
} from "./types.ts";

export interface StackNetworkPlan {
  /** Networks are created before the services change. */
  readonly before: StackPlanPart;
  /** Keyed by the network's key in the Compose file. */
  readonly names: ReadonlyMap<string, { readonly name: string; readonly id: NetworkId }>;
}

export function planStackNetworks(
  networks: readonly StackNetwork[],
  request: StackRequest,
  context: StackContext,
): Checked<StackNetworkPlan> {
  const names = new Map<string, { readonly name: string; readonly id: NetworkId }>();
  const steps: StackPlanPart["steps"][number][] = [];
  const changes: StackPlanPart["changes"][number][] = [];
  for (const network of networks) {
    const name =
      network.name ?? (network.external ? network.key : `${request.name}_${network.key}`);
    const found = context.view.networkByName(name);
    if (network.external) {
      const id = resolveExternal(request, name, context);
      if (!id.ok) return id;
      names.set(network.key, { name, id: id.value });
      continue;
    }
    const error = requireOwned(request, name, found);
    if (error !== undefined) return error;
    if (found !== undefined) {
      names.set(network.key, { name, id: found.id });
      changes.push({ kind: "network", name, action: "keep" });
      continue;
    }
    const labels = { ...Object(network.engine["Labels"]), [STACK_LABEL]: request.name };
    const body = { ...network.engine, Name: name, Labels: labels };
    const created = buildNetworkCreate(context.view, body, context.newId());
    if (!created.ok) return created;
    const { command } = created.value;
    steps.push(command);
    changes.push({ kind: "network", name, action: "create" });
    names.set(network.key, { name, id: command.networkId });
  }
  return ok({ before: { steps, changes }, names });
}

const BUILT_IN_NETWORKS = ["host", "bridge", "none", "ingress"];

function resolveExternal(
  request: StackRequest,
  name: string,
  { view }: StackContext,
): Checked<NetworkId> {
  if (BUILT_IN_NETWORKS.includes(name)) return createNetworkResolver(view)(name);
  const found = view.networkByName(name);
  if (found !== undefined) return ok(found.id);
  return badRequest(
    `Cannot deploy stack ${request.name}: network ${name} is external and does not exist\nRun: ` +
      `skein network create -d overlay ${name}`,
  );
}

/** Rejects a network that exists but does not belong to the stack (K2). */
function requireOwned(request: StackRequest, name: string, found: OverlayNetwork | undefined) {
  if (found === undefined || belongsToStack(request.name, found.spec.labels)) return undefined;
  return badRequest(
    `Cannot deploy stack ${request.name}: network ${name} does not belong to the stack\n` +
      "Mark it external, or use another name.",
  );
}

/** A network that an old version may still need is left to a later deployment. */
export function planUnusedNetworks(
  request: StackRequest,
  { view }: StackContext,
  { names }: StackNetworkPlan,
  unchanged: readonly Service[],
): StackPlanPart {
  if (request.only !== undefined) return { steps: [], changes: [] };
  const { changes = [] } = findStack(view, request.name)?.release ?? {};
  const specs = [
    ...unchanged.map(({ spec }) => spec),
    ...(changes.some(({ returns }) => returns)
      ? changes.flatMap(({ before }) => before ?? [])
      : []),
  ];
  const used = new Set([
    ...[...names.values()].map(({ id }) => id),
    ...specs.flatMap(({ task }) => task.networks ?? []).map(({ networkId }) => networkId),
  ]);
  const obsolete = view.networks.list().filter((network) => {
    const isOurs = belongsToStack(request.name, network.spec.labels);
    return isOurs && network.removedAt === undefined && !used.has(network.id);
  });
  return {
    steps: obsolete.map(({ id }) => ({ kind: "remove-network", networkId: id })),
    changes: obsolete.map(({ spec }) => ({ kind: "network", name: spec.name, action: "remove" })),
  };
}
