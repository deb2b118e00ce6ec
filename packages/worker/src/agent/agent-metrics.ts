/** The gauges that describe an agent's tasks and session. */
import type { Metrics } from "@skein/common/io/metrics";
import { TASK_STATES, type TaskState } from "@skein/common/model/task-state";
import type { Agent } from "./agent.ts";

const AGENT_STATES = (Object.keys(TASK_STATES) as TaskState[]).filter(
  // `Object.keys` loses the key type. States outside this range never occur on a worker.
  (state) => TASK_STATES[state] >= TASK_STATES.assigned && TASK_STATES[state] < TASK_STATES.remove,
);

export function reportAgentMetrics(agent: Agent, metrics: Metrics): void {
  const counts = new Map<TaskState, number>();
  for (const task of agent.tasks()) {
    const { state } = task.status();
    counts.set(state, (counts.get(state) ?? 0) + 1);
  }
  for (const state of AGENT_STATES) {
    metrics.gauge("skein_worker_tasks", counts.get(state) ?? 0, { state });
  }
  const info = agent.info();
  metrics.gauge("skein_worker_connected", info.connected ? 1 : 0);
  metrics.gauge("skein_worker_waiting_tasks", agent.waitingTasks().length);
  metrics.gauge("skein_worker_unreported_statuses", info.unreported);
}
