/** Bugs planted in the orchestrator and the scheduler. */
import type { PlantedBug } from "./planted-bug.ts";

const ORCHESTRATOR = "packages/manager/src/leader/orchestrator";
const SCHEDULER = "packages/manager/src/leader/scheduler";
const SIMULATOR = { kind: "simulator", seeds: 24 } as const;

export const ORCHESTRATOR_BUGS: readonly PlantedBug[] = [
  {
    name: "the previous task of a slot is never stopped",
    edits: [
      {
        file: `${ORCHESTRATOR}/retire.ts`,
        from: "else items.push(...buildShutdownItems(other, stopReason(service, other, task)));",
        to: "else void [stopReason, task];",
      },
    ],
    why: "a slot has two wanted tasks for ever",
    hunt: SIMULATOR,
  },
  {
    name: "marking a node down stops its tasks",
    edits: [
      {
        file: `${ORCHESTRATOR}/restart.ts`,
        from: "const isKept = suspicion !== undefined;",
        to: "const isKept = false;",
      },
    ],
    why: "a node that was only slow or cut off loses its healthy tasks",
    hunt: SIMULATOR,
  },
  {
    name: "a task that is held until a time is held for longer",
    edits: [
      {
        file: `${ORCHESTRATOR}/promote.ts`,
        from: "    if (until > now) again = earlierDeadline(again, until);\n",
        to: "if (until + 30_000 > now) again = earlierDeadline(again, storeTime(until + 30_000));",
      },
    ],
    why: "a stored deadline is missed",
    // The simulator finds this bug too, but not within its first dozen seeds.
    hunt: { kind: "tests", files: [`${ORCHESTRATOR}/restart.test.ts`] },
  },
  {
    name: "a task that finds no node does not say why",
    edits: [
      {
        file: `${SCHEDULER}/place-group.ts`,
        from: "    .filter(({ task, error }) => task.status.error !== error)\n",
        to: "    .filter(() => false)\n",
      },
    ],
    why: "a service waits, and its user sees nothing but that",
    hunt: { kind: "tests", files: [`${SCHEDULER}/schedule.test.ts`] },
  },
  {
    name: "an update takes one task more than it may",
    edits: [
      {
        file: `${ORCHESTRATOR}/update.ts`,
        from: "Math.max(0, parallelism - busy)",
        to: "Math.max(0, parallelism + 1 - busy)",
      },
    ],
    why: "half of a service of two is gone at once",
    hunt: { kind: "tests", files: [`${ORCHESTRATOR}/update.test.ts`] },
  },
  {
    name: "a task of one version goes where another may not",
    edits: [
      {
        file: `${SCHEDULER}/constraint.ts`,
        from: "return values.includes(readKey(key, node).toLowerCase()) === equal;",
        to: "return values.includes(readKey(key, node).toLowerCase()) || !equal;",
      },
    ],
    why: "a constraint is violated",
    hunt: { kind: "tests", files: [`${SCHEDULER}/constraint.test.ts`] },
  },
  {
    name: "a rollout takes a task of the previous spec for a new one",
    edits: [
      {
        file: `${ORCHESTRATOR}/rollout-spec.ts`,
        from: "return known && isServingOrBusy(task);",
        to: "return isServingOrBusy(task);",
      },
    ],
    why: "a deployment succeeds before its update has begun",
    hunt: { kind: "tests", files: ["test/sim/rollout.test.ts"] },
  },
  {
    name: "a rollout waits for a slot whose restart attempts are used up",
    edits: [
      {
        file: `${ORCHESTRATOR}/rollout-slot.ts`,
        from: 'return { state: "failed", why: { cause: "task-ended"',
        to: 'return { state: "blocked", why: { cause: "task-ended"',
      },
    ],
    why: "a command waits for minutes after the cluster has given up",
    hunt: { kind: "tests", files: ["test/sim/rollout.test.ts"] },
  },
];
