/**
 * Reserves a service's virtual address on the network `ingress`. Docker's clients discover services
 * by it. It is not sent to any node, because published ports lead straight to tasks.
 *
 * The address comes from the tasks' pool. A service gets it with its first ingress port, and keeps
 * it until its row is deleted.
 */
import { FEATURES } from "@skein/common/model/features";
import type { Service } from "@skein/common/model/service";
import type { StoreDraft } from "./draft.ts";

export function hasIngressPort({ ports }: Pick<Service, "ports">): boolean {
  return ports.some(({ mode }) => mode === "ingress");
}

/**
 * Returns the service with its address, or the same object if nothing changes. If the pool is
 * exhausted, the service works without the address, and its next update tries again.
 */
export function withIngressAddress(
  draft: StoreDraft,
  service: Service,
  clusterVersion = draft.view.cluster?.clusterVersion ?? 0,
): Service {
  if (clusterVersion < FEATURES.addresses || service.removed === true) return service;
  if (service.ingressAddress !== undefined || !hasIngressPort(service)) return service;
  const ingressAddress = draft.takeAddress();
  return ingressAddress === undefined ? service : { ...service, ingressAddress };
}
