/** Checks the task state transitions, and that docs/internals/orchestration.md matches them. */
import { readFileSync } from "node:fs";
import { fileURLToPath } from "node:url";
import type { TaskState, TransitionOwner } from "@skein/common/model/task-state";
import { isTerminal, TASK_STATES, TASK_TRANSITIONS } from "@skein/common/model/task-state";
import { expect } from "chai";

const PAGE = fileURLToPath(new URL("../../docs/internals/orchestration.md", import.meta.url));

// The cast restores the key type, which `Object.keys` widens to string.
const STATES = Object.keys(TASK_STATES) as TaskState[];

function rows(): readonly string[] {
  const head = ["| State | Number | May become |", "| --- | --- | --- |"];
  return [
    ...head,
    ...STATES.map((state) => `| ${state} | ${TASK_STATES[state]} | ${next(state)} |`),
  ];
}

function next(from: TaskState): string {
  const byOwner = new Map<TransitionOwner, TaskState[]>();
  for (const edge of TASK_TRANSITIONS) {
    if (edge.from !== from) continue;
    byOwner.set(edge.owner, [...(byOwner.get(edge.owner) ?? []), edge.to]);
  }
  const parts = [...byOwner].map(([owner, states]) => `${states.join(", ")} (${owner})`);
  return parts.length === 0 ? "nothing" : parts.join("; ");
}

describe("the life of a task", () => {
  it("is documented as the code has it", () => {
    const page = readFileSync(PAGE, "utf8").split("\n");
    const first = page.indexOf(rows()[0] ?? "");
    expect(page.slice(first, first + rows().length)).to.deep.equal(rows());
  });

  it("only goes forward, and ends", () => {
    for (const { from, to } of TASK_TRANSITIONS) {
      expect(TASK_STATES[to], `${from} -> ${to}`).to.be.above(TASK_STATES[from]);
      expect(isTerminal(from), from).to.equal(false);
    }
  });

  it("has one owner for each edge", () => {
    const edges = TASK_TRANSITIONS.map((edge) => `${edge.from} -> ${edge.to}`);
    expect(edges).to.deep.equal([...new Set(edges)]);
  });

  it("reaches every state but the one that is only desired", () => {
    const reached = new Set(TASK_TRANSITIONS.map((edge) => edge.to));
    const never = STATES.filter((state) => !reached.has(state));
    expect(never).to.deep.equal(["new", "remove"]);
  });
});
