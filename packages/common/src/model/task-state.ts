/**
 * Task states with Swarm's numbers (swarmkit api/types.proto). A task only moves forward. Code,
 * tests and docs/internals/orchestration.md share the table below.
 */
import * as v from "valibot";

export const TASK_STATES = {
  new: 0,
  pending: 64,
  assigned: 192,
  accepted: 256,
  preparing: 320,
  ready: 384,
  starting: 448,
  running: 512,
  complete: 576,
  shutdown: 640,
  failed: 704,
  rejected: 768,
  remove: 800,
  orphaned: 832,
} as const;

export type TaskState = keyof typeof TASK_STATES;
export const taskStateSchema = v.picklist(Object.keys(TASK_STATES) as TaskState[]);

/** Desired states written by managers: `remove` means stop, then delete the row. */
export const DESIRED_STATES = ["ready", "running", "shutdown", "remove"] as const;
export type DesiredState = (typeof DESIRED_STATES)[number];
export const desiredStateSchema = v.picklist(DESIRED_STATES);

export function isActiveState(desired: DesiredState): boolean {
  return desired === "ready" || desired === "running";
}

export type TransitionOwner = "orchestrator" | "allocator" | "scheduler" | "agent" | "leader";

export interface TaskTransition {
  readonly from: TaskState;
  readonly to: TaskState;
  readonly owner: TransitionOwner;
}

const AGENT_STATES: readonly TaskState[] = [
  "assigned",
  "accepted",
  "preparing",
  "ready",
  "starting",
  "running",
];
const TERMINAL: readonly TaskState[] = ["complete", "shutdown", "failed", "rejected"];

/**
 * Every legal change of state, with the one component that may make it. An agent may skip its own
 * states, but never go back.
 */
export const TASK_TRANSITIONS: readonly TaskTransition[] = [
  { from: "new", to: "pending", owner: "allocator" },
  { from: "pending", to: "assigned", owner: "scheduler" },
  // The orchestrator shuts down an unwanted task that was never assigned to a node.
  { from: "new", to: "shutdown", owner: "orchestrator" },
  { from: "pending", to: "shutdown", owner: "orchestrator" },
  ...AGENT_STATES.flatMap((from, position) => [
    ...AGENT_STATES.slice(position + 1).map((to): TaskTransition => ({ from, to, owner: "agent" })),
    ...TERMINAL.map((to): TaskTransition => ({ from, to, owner: "agent" })),
    // The node is gone for good, so no agent can report.
    { from, to: "orphaned", owner: "leader" } as const,
  ]),
];

const LEGAL = new Map(TASK_TRANSITIONS.map((edge) => [`${edge.from}>${edge.to}`, edge.owner]));

/** The component that may make this change of state, or undefined if the change is illegal. */
export function transitionOwner(from: TaskState, to: TaskState): TransitionOwner | undefined {
  return LEGAL.get(`${from}>${to}`);
}

export function isTerminal(state: TaskState): boolean {
  return TASK_STATES[state] > TASK_STATES.running;
}
