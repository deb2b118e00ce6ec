/** Finds a task that counts as ready, although its health check fails or has an old result. */
import { containerId } from "@skein/common/api/container";
import { DEFAULT_HEALTH_INTERVAL_MS, NANOSECONDS_PER_MS } from "@skein/common/api/container-health";
import type { TaskId } from "@skein/common/ids";
import { fieldAt, listAt, numberAt, textAt } from "../../api/json-path.ts";
import { pickErrorLine } from "../service/last-output.ts";
import { getTaskSlot, listTasks } from "../shared/requests.ts";
import type { ChaosCluster } from "./view.ts";

export interface ChaosServices extends ChaosCluster {
  readonly services: readonly string[];
  readonly timeoutMs: number;
}

/** Tasks that a fault has frozen or cut off. A check that began before `until` proves nothing. */
export interface StaleChecks {
  readonly taskIds: readonly string[];
  /** Wall milliseconds. */
  readonly until: number;
}

export async function findPendingCheck(
  app: ChaosServices,
  stale?: StaleChecks,
): Promise<string | undefined> {
  const { api, what, signal, timeoutMs } = app;
  for (const service of app.services) {
    const tasks = await listTasks(api, [`service=${service}`, "desired-state=running"], what);
    for (const task of tasks) {
      // Only the task's node has the results. If that node is lost, the rollout shows it.
      const path = `/containers/${containerId(task.ID as TaskId)}/json`;
      const container = await api.call({ method: "GET", path, signal, once: true });
      const since = stale?.taskIds.includes(task.ID) ? stale.until : 0;
      const pending = container.ok && describePendingCheck(container.value, since, timeoutMs);
      if (pending) return `${service}.${getTaskSlot(task)} ${pending}`;
    }
  }
  return undefined;
}

/** Returns undefined if the container's latest check has passed, and began at `since` or later. */
export function describePendingCheck(
  container: unknown,
  since: number,
  timeoutMs: number,
): string | undefined {
  const health = fieldAt(container, "State", "Health");
  const latest = listAt(health, "Log").at(-1);
  const intervalMs = numberAt(container, "Config", "Healthcheck", "Interval") / NANOSECONDS_PER_MS;
  const runsAgainInTime = (intervalMs || DEFAULT_HEALTH_INTERVAL_MS) < timeoutMs;
  if (latest === undefined || !runsAgainInTime) return undefined;

  if (numberAt(health, "FailingStreak") > 0) {
    const line = pickErrorLine(textAt(latest, "Output").split("\n"));
    return `fails its health check${line && `: ${line}`}`;
  }
  const isStale = Date.parse(textAt(latest, "Start")) < since;
  return isStale ? "has passed no health check since the fault" : undefined;
}
