/** Finds a task that counts as ready, although its health check fails or has an old result. */
import { containerId } from "@skein/common/api/container";
import { DEFAULT_HEALTH_INTERVAL_MS, NANOSECONDS_PER_MS } from "@skein/common/api/container-health";
import type { TaskId } from "@skein/common/ids";
import type { Result } from "@skein/common/result";
import type { ApiCallError } from "../../api/client.ts";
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
    for (const task of tasks.filter(({ Status }) => Status.State === "running")) {
      // Only the task's node has the results.
      const path = `/containers/${containerId(task.ID as TaskId)}/json`;
      const response = await api.call({ method: "GET", path, signal, once: true });
      const since = stale?.taskIds.includes(task.ID) ? stale.until : undefined;
      const pending = describePendingCheck(response, since, timeoutMs);
      if (pending) return `${service}.${getTaskSlot(task)} ${pending}`;
    }
  }
  return undefined;
}

/** With `since`, the task must show a pass that began then or later. Without, only no failure. */
export function describePendingCheck(
  response: Result<unknown, ApiCallError>,
  since: number | undefined,
  timeoutMs: number,
): string | undefined {
  const needsProof = since !== undefined;
  if (!response.ok) {
    const [cause] = response.error.message.split("\n");
    return needsProof ? `cannot be inspected: ${cause}` : undefined;
  }

  const container = response.value;
  const health = fieldAt(container, "State", "Health");
  const intervalMs = numberAt(container, "Config", "Healthcheck", "Interval") / NANOSECONDS_PER_MS;
  const runsAgainInTime = (intervalMs || DEFAULT_HEALTH_INTERVAL_MS) < timeoutMs;
  if (health === undefined || !runsAgainInTime) return undefined;

  // The log is empty after a restart of the node, and if a manager answers in the node's place.
  const latest = listAt(health, "Log").at(-1);
  if (numberAt(health, "FailingStreak") > 0) {
    const line = pickErrorLine(textAt(latest, "Output").split("\n"));
    return `fails its health check${line && `: ${line}`}`;
  }
  if (!needsProof) return undefined;

  const isNewPass =
    fieldAt(latest, "ExitCode") === 0 && Date.parse(textAt(latest, "Start")) >= since;
  return isNewPass ? undefined : "has passed no health check since the fault";
}
