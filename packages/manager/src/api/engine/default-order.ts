/**
 * A new service with a domain updates start-first, unless it states an order or its tasks must not
 * overlap. The stored spec has that order, so no controller needs a special case. The `engine` text
 * of any service states an update order only if the client did, because a stated stop-first also
 * applies outside updates (orchestrator/overlap.ts).
 */
import { decodeGoStruct } from "@skein/common/api/go-decode";
import { formatGoJson } from "@skein/common/api/go-json";
import { readLabel } from "@skein/common/model/labels/read";
import type { ServiceSpec, UpdateConfig } from "@skein/common/model/service";
import { isJob } from "@skein/common/model/service-mode";
import { isSingleton } from "@skein/common/model/singleton";
import { UPDATE_DEFAULTS } from "../../leader/orchestrator/update-config.ts";
import { serviceSpecToEngine } from "./service.ts";
import {
  type EngineServiceSpec,
  type EngineUpdateConfig,
  serviceSpecShape,
} from "./service-shape.ts";

/** `spec` was read from the request's `body`. `before` is absent for a new service. */
export function withDefaultOrder(
  spec: ServiceSpec,
  body: unknown,
  before?: ServiceSpec,
): ServiceSpec {
  const startsFirst =
    spec.domain !== undefined &&
    canOverlap(spec) &&
    (before === undefined || hasDefaultOrder(before));
  if (!startsFirst && spec.update === undefined) return spec;

  // Reading the spec filled in stop-first, as Docker does. Only the body shows what was sent.
  const sent = decodeGoStruct(serviceSpecShape, body);
  if (!sent.ok || statesUpdateOrder(sent.value.value)) return spec;
  const engine = serviceSpecToEngine(spec, false);
  const { UpdateConfig: update, RollbackConfig: rollback } = engine;
  const rollsBackStartFirst = startsFirst && !hasOrder(sent.value.value.RollbackConfig);
  return {
    ...spec,
    ...(startsFirst && { update: toStartFirst(spec.update) }),
    ...(rollsBackStartFirst && { rollback: toStartFirst(spec.rollback) }),
    engine: formatGoJson({
      ...engine,
      ...(update && { UpdateConfig: { ...update, Order: "" } }),
      ...(rollback && rollsBackStartFirst && { RollbackConfig: { ...rollback, Order: "" } }),
    }),
  };
}

/** Users may not expect the change: Docker's CLI sends stop-first with any other update option. */
export function listDefaultOrderWarnings(
  before: ServiceSpec,
  spec: ServiceSpec,
): readonly string[] {
  const isStopFirst = (spec.update ?? UPDATE_DEFAULTS).order === "stop-first";
  if (!isStopFirst || !hasDefaultOrder(before)) return [];
  return [`service ${spec.name}: its update order changes from start-first to stop-first`];
}

/** A tmpfs belongs to one task, so it does not count as a writable mount. */
function canOverlap({ mode, task, ports }: ServiceSpec): boolean {
  const writes = (task.process.mounts ?? []).some(
    ({ kind, readOnly }) => (kind === "bind" || kind === "volume") && readOnly !== true,
  );
  const holdsHostPort = ports.some((port) => port.mode === "host");
  return !writes && !holdsHostPort && !isSingleton(task) && !isJob(mode);
}

function hasDefaultOrder(stored: ServiceSpec): boolean {
  if (stored.update?.order !== "start-first") return false;
  return !statesUpdateOrder(serviceSpecToEngine(stored, false));
}

function statesUpdateOrder({ UpdateConfig: config, Labels = {} }: EngineServiceSpec): boolean {
  return hasOrder(config) || readLabel(Labels, "skein.update.order") !== undefined;
}

function hasOrder(config: EngineUpdateConfig | undefined): boolean {
  return (config?.Order ?? "") !== "";
}

function toStartFirst(config: UpdateConfig = UPDATE_DEFAULTS): UpdateConfig {
  return { ...config, order: "start-first" };
}
