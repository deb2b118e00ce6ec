/** The ways between the phases of a deployment. */
import { isSupervised } from "@skein/common/model/stack";
import { expect } from "chai";
import { program, shop } from "../../api/stack/small-stack.testing.ts";
import {
  app,
  DATA,
  NOWHERE,
  PAUSES,
  START_FIRST,
  Stack,
} from "../../api/stack/watched-stack.testing.ts";
import type { Command } from "../../store/command.ts";
import { type Phase, readPhase } from "./phases.ts";

class TracedStack extends Stack {
  /** Undefined until the trace starts. */
  phases: Phase[] | undefined;

  override apply(command: Command): void {
    super.apply(command);
    for (const phase of this.view.stacks.list().map(readPhase))
      if (this.phases?.at(-1) !== phase) this.phases?.push(phase);
  }
}

const WAYS: readonly [string, (stack: Stack) => unknown, readonly Phase[]][] = [
  ["is good", (stack) => stack.release(app(2)), ["running", "over"]],
  ["crashes", (stack) => stack.fail(app(2)), ["running", "rolled-back", "over"]],
  [
    "crashes with a volume",
    (stack) => stack.fail(app(2, DATA)),
    ["running", "awaiting-evidence", "rolled-back", "over"],
  ],
  [
    "has only a service that is blocked",
    (stack) => stack.fail({ ...app(2, DATA), worker: app(1)["worker"] ?? {} }),
    ["running", "awaiting-evidence", "rolled-back", "left-in-place"],
  ],
  ["pauses", (stack) => stack.fail(app(2, PAUSES)), ["running", "left-in-place"]],
  [
    "completes after its deadline",
    (stack) => {
      const { placement } = NOWHERE.deploy;
      const cache = program(2, { deploy: { ...PAUSES.deploy, placement } });
      stack.release({ ...app(2), cache }).finish();
      stack.join("none");
    },
    ["running", "left-in-place", "over"],
  ],
  [
    "leaves the old version unable to work",
    (stack) => {
      stack.watchSite((state) => state.includes("web=v2")).deploy(app(2));
      stack.pass(10).crash("web");
    },
    ["running", "rolled-back", "gone-forward", "left-in-place", "over"],
  ],
];

describe("the phases of a deployment", () => {
  for (const [title, act, phases] of WAYS) {
    it(`that ${title} are ${phases.join(", ")}`, () => {
      const stack = new TracedStack().release(app(1));
      stack.phases = [];
      act(stack);
      expect(stack.finish().phases).to.deep.equal(phases);
    });
  }

  describe("with a service that is kept and paused", () => {
    /** The trial of web v2 has begun, and worker v1 is gone, when the migration of v3 fails. */
    function pause(): Stack {
      const describeShop = (version: number) => {
        const { web = {}, ...rest } = shop(version);
        return { ...rest, web: { ...web, ...START_FIRST }, worker: program(version) };
      };
      const stack = new Stack().release(describeShop(1));
      stack.deploy(describeShop(2));
      stack.end("migrate", "complete");
      stack.advance(15_000);
      stack.deploy({ ...describeShop(3), worker: program(2) });
      stack.end("migrate", "failed");
      expect(stack.undo("web")).to.include("its update is paused");
      return stack;
    }

    it("roll it back if its new task crashes within the trial's length", () => {
      const stack = pause();
      stack.advance(19_000);
      stack.converge();
      expect(stack.crash("web").finish().versions("web")).to.equal("v1,v1,v1");
      expect(stack.undo("web")).to.equal("returned");
    });

    it("end after the trial's length, and leave it paused", () => {
      const stack = pause().finish();
      expect(stack.view.stacks.list().some(isSupervised)).to.equal(false);
      expect(stack.undo("web")).to.include("its update is paused");
    });
  });

  it("stay at running while the superseded one is rolled back", () => {
    const stack = new TracedStack().release(shop(1));
    stack.phases = [];
    stack.deploy(shop(2));
    stack.end("migrate", "complete");
    stack.deploy(shop(3));
    expect(stack.crash("web").state).to.equal("migrate=v3 web=v1");
    stack.end("migrate", "complete");
    expect(stack.finish().state).to.equal("migrate= web=v3");
    expect(stack.phases).to.deep.equal(["running", "over"]);
  });
});
