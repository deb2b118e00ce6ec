/** For tests only: random commands that hold a service's change, release it, or drop old specs. */
import { FEATURES, hasFeature } from "@skein/common/model/features";
import type { Service } from "@skein/common/model/service";
import type { Command } from "./command.ts";
import type { ClusterView } from "./view.ts";

interface Numbers {
  readonly a: number;
  readonly b: number;
}

function pickService(services: readonly Service[], n: number): Service | undefined {
  return services[n % Math.max(1, services.length)];
}

function hold(view: ClusterView, { a, b }: Numbers): Command {
  const service = pickService(view.services.list(), a);
  if (service === undefined || !hasFeature(view.cluster, "heldChanges")) {
    return { kind: "raise-version", version: FEATURES.heldChanges };
  }
  const target = { serviceId: service.id, version: service.version };
  // Another service's ports make the release fail.
  const { ports } = (pickService(view.services.list(), b) ?? service).spec;
  const spec = { ...service.spec, ports, task: { ...service.spec.task, forceUpdate: b } };
  if (b % 8 < 2)
    return { kind: "update-service", ...target, spec, rollback: false, run: b % 2 === 0 };
  if (b === 7) return { kind: "hold-service", ...target };
  const change = { dependsOn: "web=service_healthy", isStarted: a % 2 === 0 };
  return { kind: "hold-service", ...target, change: b === 15 ? change : { ...change, spec } };
}

function release(view: ClusterView, { a, b }: Numbers): Command {
  const service = pickService(
    view.services.list().filter(({ held }) => held),
    a,
  );
  if (service?.held === undefined) return hold(view, { a, b });
  const index = service.held.index + (b % 8 === 7 ? 1 : 0);
  return { kind: "release-service", serviceId: service.id, index };
}

function dropSpecs(view: ClusterView, { a, b }: Numbers): Command {
  const service = pickService(view.services.list(), a % 2);
  if (service === undefined || b % 8 === 0) {
    return {
      kind: "raise-version",
      version: b === 0 ? FEATURES.droppedSpecs : FEATURES.messageCodes,
    };
  }
  const { id: serviceId, version } = service;
  const spec = { ...service.spec, task: { ...service.spec.task, forceUpdate: b } };
  return { kind: "update-service", serviceId, version, spec, rollback: false, historyMax: 1 };
}

export const HOLD_MAKERS = [hold, release, release, dropSpecs];
