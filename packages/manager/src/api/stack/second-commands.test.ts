/** Repeated rollbacks, deployments that overtake each other, and the merge of an edit by hand. */
import { must } from "@skein/common/assert";
import { expect } from "chai";
import { mergeEdit } from "./merge-edit.ts";
import { readStart } from "./precedence.ts";
import { findServiceRollback, findStackRollback } from "./repeats.ts";
import { program, SmallStack, shop } from "./small-stack.testing.ts";

class Stack extends SmallStack {
  constructor(...versions: number[]) {
    super();
    for (const version of versions) this.release(version).finish();
  }
  release(version: number): this {
    this.deploy({ web: program(version, { ports: ["80:80"] }) });
    return this;
  }
  finish(): this {
    for (let minute = 0; minute < 2; minute += 1) this.wait();
    return this;
  }
  get rollbacks() {
    const stack = must(this.view.stacks.list()[0], "the stack");
    return [findStackRollback(stack), findServiceRollback(this.view, this.named("web"))];
  }
}

describe("a second rollback", () => {
  it("of a stack joins the first, and undoes it only once that has finished", () => {
    const stack = new Stack(1, 2);
    expect(stack.rollbacks).to.deep.equal([undefined, undefined]);
    stack.rollBack();
    expect(stack.rollbacks).to.deep.equal(["running", "running"]);
    const { command, warnings } = stack.rollBack();
    expect([command, warnings.join()]).to.deep.equal([
      undefined,
      "a rollback of stack s still runs, and this command joins it",
    ]);

    expect(stack.finish().rollbacks).to.deep.equal(["finished", "finished"]);
    stack.rollBack();
    expect(stack.finish().versions("web")).to.equal("v2");
  });

  it("of a stack undoes nothing if the first cancelled a deployment", () => {
    const stack = new Stack(1).release(2);
    stack.rollBack();
    expect(stack.finish().rollbacks[0]).to.equal(undefined);
  });

  it("of a service joins an automatic one, and would undo it afterwards", () => {
    const stack = new Stack(1).release(2);
    stack.end("web", "failed");
    expect(stack.rollbacks).to.deep.equal([undefined, "running"]);
    expect(stack.finish().rollbacks).to.deep.equal([undefined, "finished"]);
    stack.scale("web", 2);
    expect(stack.rollbacks).to.deep.equal([undefined, undefined]);
  });
});

describe("a restart of a database during its migration", () => {
  it("acts at once, and names the migration", () => {
    const stack = new SmallStack();
    const needsDb = { depends_on: { db: { condition: "service_healthy" } } };
    stack.deploy({ ...shop(1), db: program(1), migrate: { ...shop(1)["migrate"], ...needsDb } });
    const [task] = stack.running("db");
    expect(stack.restart("db").join()).to.include("s_migrate.0 is running and depends on s_db");
    expect(stack.running("db")).to.not.deep.include(task);
  });
});

describe("a running migration", () => {
  it("holds a change to a database that it needs through another service", () => {
    const stack = new SmallStack();
    const needs = (name: string) => ({ depends_on: [name] });
    const migrate = { ...shop(1)["migrate"], ...needs("pool") };
    const file = (version: number) => ({
      migrate,
      pool: program(1, needs("db")),
      db: program(version),
    });
    for (const version of [1, 2]) stack.deploy(file(version));
    expect(stack.versions("db")).to.equal("v1");
    stack.end("migrate", "complete");
    expect(stack.versions("db")).to.equal("v2");
  });

  it("outlasts the drain of its node, even if it depends on no service", () => {
    const stack = new SmallStack();
    stack.deploy(shop(1));
    const running = stack.running("migrate");
    stack.join("w2");
    stack.setNode("w1", { availability: "drain" });
    stack.wait();
    expect(stack.running("migrate")).to.have.length(1).and.deep.equal(running);
  });
});

describe("a deployment with a slow build", () => {
  const BETWEEN: readonly [string, (stack: Stack) => unknown, string | undefined][] = [
    ["a later deployment", (stack) => stack.release(4), "a deployment that started after"],
    ["a manual rollback", (stack) => stack.rollBack(), "a rollback that started after"],
    ["a later deployment of the same file", (stack) => stack.release(3), undefined],
    ["a scale", (stack) => stack.scale("web", 2), undefined],
  ];
  for (const [title, act, refusal] of BETWEEN) {
    it(`${refusal ? "stops" : "goes on"} after ${title}`, () => {
      const stack = new Stack(1, 2);
      const started = stack.readClock();
      stack.advance(1);
      act(stack);
      stack.started = started;
      if (refusal) expect(() => stack.release(3)).to.throw(refusal);
      else expect(stack.release(3).finish().versions("web")).to.equal("v3");
    });
  }

  it("goes on after one that started earlier, and after its automatic rollback", () => {
    const stack = new Stack(1);
    stack.started = stack.readClock();
    stack.advance(1);
    const later = stack.readClock();
    stack.release(2).end("web", "failed");
    stack.started = later;
    expect(stack.finish().release(3).finish().versions("web")).to.equal("v3");
  });

  it("starts now without a reading of the clock, or with one from the future", () => {
    const now = { index: 5, time: 100 };
    const starts = [undefined, "6.0", "5.99", "x"].map((text) => readStart(text, now));
    expect(starts.map((start) => start.ok && start.value)).to.deep.equal([
      now,
      now,
      { index: 5, time: 99 },
      false,
    ]);
  });
});

describe("an edit of the new version, applied to the old one", () => {
  const base = { ContainerSpec: { Image: "v2", Args: ["b"], Env: ["A=2", "B=1"] }, Replicas: 3 };
  const onto = { ContainerSpec: { Image: "v1", Args: ["a"], Env: ["A=1", "B=1"] }, Replicas: 2 };
  const edit = (spec: typeof base, fields: object) => ({
    ...spec,
    ContainerSpec: { ...spec.ContainerSpec, ...fields },
  });

  const CASES: readonly [string, object, object | undefined][] = [
    ["only reorders", edit(base, { Env: ["B=1", "A=2"], DNSConfig: {} }), onto],
    [
      "changes a variable",
      edit(base, { Env: ["A=2", "B=2"] }),
      edit(onto, { Env: ["A=1", "B=2"] }),
    ],
    ["removes a variable", edit(base, { Env: ["A=2"] }), edit(onto, { Env: ["A=1"] })],
    ["scales", { ...base, Replicas: 6 }, { ...onto, Replicas: 6 }],
    ["forces", { ...base, ForceUpdate: 2n ** 60n }, { ...onto, ForceUpdate: 2n ** 60n }],
    ["replaces the image", edit(base, { Image: "v3" }), undefined],
    ["replaces the deployment's variable", edit(base, { Env: ["A=3", "B=1"] }), undefined],
    ["extends the deployment's command", edit(base, { Args: ["b", "c"] }), undefined],
  ];
  for (const [title, edited, merged] of CASES) {
    it(`${merged ? "is kept" : "conflicts"} if it ${title}`, () => {
      expect(mergeEdit({ base, edited, onto })).to.deep.equal(merged);
    });
  }
});
