import { must } from "@skein/common/assert";
import type { DeploymentFailure, Stack, UndoRow } from "@skein/common/model/stack";
import { expect } from "chai";
import { program, SmallStack } from "../stack/small-stack.testing.ts";
import { explainDeployment, findDeploymentProblems } from "./deployment-problems.ts";

const BACK: UndoRow = { service: "s_worker", action: "returned" };
const STAYS: UndoRow = { service: "s_web", action: "stayed", reason: "why" };
const KEPT: UndoRow = { ...STAYS, isKept: true };
const SETTLE = "settle on revision 1: skein stack rollback s";
const FORCE = "go back to revision 1, which may no longer work: skein stack rollback --to 1 s";
const WEB_STAYS = "exit 1; s_web stays on the new version (why)";

const CASES: readonly [Partial<DeploymentFailure>, string, string][] = [
  [{ undo: [BACK] }, " and was rolled back: exit 1", SETTLE],
  [
    { undo: [{ service: "s_migrate", action: "returned", isJob: true, hasServed: true }, BACK] },
    " and was rolled back: exit 1; s_migrate ran, which is not undone",
    SETTLE,
  ],
  [{ undo: [STAYS] }, `: ${WEB_STAYS}`, "take back s_web: skein stack rollback s"],
  [{ undo: [KEPT, BACK] }, ` and was partly rolled back: ${WEB_STAYS}`, FORCE],
  [
    { undo: [KEPT], wentForward: true },
    `, and went forward again because the site did worse after the rollback: ${WEB_STAYS}`,
    FORCE,
  ],
  [{ cause: "site" }, ": exit 1", SETTLE],
];

function buildStack(fields: Partial<DeploymentFailure>): Stack {
  const failure = { service: "s_worker", reason: "exit 1", ...fields };
  const revisions = [
    { number: 1, outcome: "succeeded" },
    { number: 2, outcome: "failed", failure },
  ];
  return { name: "s", revisions } as unknown as Stack;
}

describe("the problem of a failed deployment", () => {
  for (const [fields, text, remedy] of CASES) {
    it(`says: failed${text}`, () => {
      const found = must(findDeploymentProblems(buildStack(fields))[0], "problem");
      expect(found.problem).to.equal(`the deployment of stack s failed${text}`);
      expect(found.remedy.split("skein stack deploy s, or ")[1]).to.equal(remedy);
    });
  }

  it("is left to the service if nothing was rolled back", () => {
    expect(findDeploymentProblems(buildStack({}))).to.deep.equal([]);
  });

  it("is explained for the changed services only", () => {
    const stack = new SmallStack();
    stack.deploy({ web: program(1), db: program(1) });
    stack.wait();
    const nowhere = { deploy: { placement: { constraints: ["node.hostname==none"] } } };
    stack.deploy({ web: program(2, nowhere), db: program(1) });
    for (let minute = 0; minute < 6; minute += 1) stack.wait();

    const explain = (key: string) => explainDeployment(stack.view, stack.named(key));
    expect(explain("web")[0]).to.include("the deployment of stack s failed and");
    expect(explain("db")).to.deep.equal([]);
  });
});
