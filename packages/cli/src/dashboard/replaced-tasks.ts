/** Keeps the rows of tasks that have lost their slot but have not ended. Their key is their id. */
import type { LiveStreamLine } from "@skein/common/api/live";
import { toDashboardTask } from "./rows.ts";
import type { DashboardStateTracker } from "./state-tracker.ts";

export function applyReplacedTasks(
  tracker: DashboardStateTracker,
  { whole, replacedTasks = {} }: LiveStreamLine,
): void {
  if (whole) {
    for (const { id, isReplaced } of tracker.rows("tasks").values()) {
      if (isReplaced) tracker.setRow("tasks", id, null);
    }
  }
  for (const [id, live] of Object.entries(replacedTasks)) {
    tracker.setRow("tasks", id, live && { ...toDashboardTask(live, undefined), isReplaced: true });
  }
}
