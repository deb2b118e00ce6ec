/** Finds a task that fails its health check, and still counts as ready because it has retries. */
import { containerId } from "@skein/common/api/container";
import { DEFAULT_HEALTH_INTERVAL_MS, NANOSECONDS_PER_MS } from "@skein/common/api/container-health";
import type { TaskId } from "@skein/common/ids";
import { listAt, numberAt, textAt } from "../../api/json-path.ts";
import { pickErrorLine } from "../service/last-output.ts";
import { getTaskSlot, listTasks } from "../shared/requests.ts";
import type { ChaosCluster } from "./view.ts";

export interface ChaosServices extends ChaosCluster {
  readonly services: readonly string[];
  readonly timeoutMs: number;
}

export async function findFailingCheck(app: ChaosServices): Promise<string | undefined> {
  const { api, what, signal } = app;
  for (const service of app.services) {
    for (const task of await listTasks(
      api,
      [`service=${service}`, "desired-state=running"],
      what,
    )) {
      // Only the task's node has the results. If that node is lost, the rollout shows it.
      const path = `/containers/${containerId(task.ID as TaskId)}/json`;
      const container = await api.call({ method: "GET", path, signal, once: true });
      const name = `${service}.${getTaskSlot(task)}`;
      const failure = container.ok && describeFailingCheck(name, container.value, app.timeoutMs);
      if (failure) return failure;
    }
  }
  return undefined;
}

/** A check that does not run again within `timeoutMs` cannot show a recovery, and is ignored. */
export function describeFailingCheck(
  name: string,
  container: unknown,
  timeoutMs: number,
): string | undefined {
  if (numberAt(container, "State", "Health", "FailingStreak") === 0) return undefined;
  const intervalMs = numberAt(container, "Config", "Healthcheck", "Interval") / NANOSECONDS_PER_MS;
  if ((intervalMs || DEFAULT_HEALTH_INTERVAL_MS) >= timeoutMs) return undefined;

  const output = textAt(listAt(container, "State", "Health", "Log").at(-1), "Output");
  const line = pickErrorLine(output.split("\n"));
  return `${name} fails its health check${line && `: ${line}`}`;
}
