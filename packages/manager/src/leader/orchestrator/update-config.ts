/**
 * The update settings that apply to a service. During a rollback these are its rollback settings.
 */
import type { Service, UpdateConfig } from "@skein/common/model/service";
import { isSingleton } from "@skein/common/model/singleton";
import { isBlueGreen } from "../../store/traffic.ts";

/** Update monitoring period of a service that sets none (Swarm's default). */
export const UPDATE_MONITOR_MS_DEFAULT = 5000;
/** Swarm's defaults. */
export const UPDATE_DEFAULTS: UpdateConfig = {
  parallelism: 1,
  delayMs: 0,
  failureAction: "pause",
  monitorMs: UPDATE_MONITOR_MS_DEFAULT,
  maxFailureRatioMilli: 0,
  order: "stop-first",
};

/** Swarm's default for a rollback would stop the tasks of a start-first service first. */
function getAutomaticRollbackConfig({
  spec,
  specIndex,
  returnIndex,
}: Service): UpdateConfig | undefined {
  if (returnIndex !== specIndex || spec.update === undefined) return undefined;
  return { ...UPDATE_DEFAULTS, order: spec.update.order };
}

export function isRollback({ updateStatus }: Service): boolean {
  return updateStatus?.state.startsWith("rollback") === true;
}

export function isUpdateRunning({ updateStatus }: Service): boolean {
  return updateStatus?.state === "updating" || updateStatus?.state === "rollback_started";
}

/**
 * A service that is updated blue-green is also rolled back blue-green. An update that has completed
 * once is resumed only for late slots, maybe after days, and no failure undoes it then.
 */
export function getUpdateConfig(service: Service): UpdateConfig {
  const { update, rollback = getAutomaticRollbackConfig(service) } = service.spec;
  const stated = (isRollback(service) ? rollback : update) ?? UPDATE_DEFAULTS;
  const hasCompleted = service.updateStatus?.completedAt !== undefined;
  const config: UpdateConfig = hasCompleted ? { ...stated, failureAction: "continue" } : stated;
  if (isBlueGreen(service.spec)) return { ...config, order: "blue-green" };
  const order =
    holdsHostPorts(service) || isSingleton(service.spec.task) ? "stop-first" : config.order;
  return order === config.order ? config : { ...config, order };
}

/**
 * A task holds its host port until it has ended, so a start-first replacement might wait for the
 * port forever (moby#36934). Such services always use stop-first.
 */
function holdsHostPorts({ ports }: Service): boolean {
  return ports.some(({ mode }) => mode === "host");
}
