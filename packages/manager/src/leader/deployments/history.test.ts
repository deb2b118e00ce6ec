/** What the history records of a partial rollback, and where a later rollback goes. */
import { must } from "@skein/common/assert";
import { findLastFailure } from "@skein/common/model/stack";
import { expect } from "chai";
import { findStackRollback } from "../../api/stack/repeats.ts";
import { program, type Services, shop } from "../../api/stack/small-stack.testing.ts";
import { app, DATA, live, PUBLISHED, Stack } from "../../api/stack/watched-stack.testing.ts";
import type { Command } from "../../store/command.ts";

/** "web=v2 worker=v1", as the last revision's file has it. */
function describeFile({ revisions }: Stack): string {
  const { services } = JSON.parse(must(revisions.at(-1), "a revision").compose);
  return Object.keys(services)
    .sort()
    .map((key) => `${key}=${services[key].command.at(-1)}`)
    .join(" ");
}

/** A leader of that version recorded no file with a rollback. */
class StackOfVersion17 extends Stack {
  override apply(command: Command): ReturnType<Stack["apply"]> {
    if (command.kind !== "end-release") return super.apply(command);
    const { restored: _restored, ...recorded } = command;
    return super.apply(recorded);
  }
}

const isPartial = ({ revisions }: Stack) => revisions.at(-1)?.isPartial;
const getNote = ({ revisions }: Stack) => revisions.at(-1)?.note;

/** Deploys a good file, and rolls back from it without `--to`. */
function rollBackFrom(stack: Stack, services: Services = app(9), more?: object): readonly string[] {
  const { warnings } = stack.release(services, more).rollBack();
  stack.finish();
  return warnings;
}

describe("the history of a partial rollback", () => {
  it("names the kept service and has its version, to which a later rollback goes", () => {
    const stack = live().fail(app(2), "worker");
    expect(getNote(stack)).to.equal("returned to 1, except s_web");
    expect([describeFile(stack), stack.state]).to.deep.equal(Array(2).fill("web=v2 worker=v1"));

    expect(rollBackFrom(stack)).to.deep.equal([]);
    expect([stack.state, getNote(stack)]).to.deep.equal(["web=v2 worker=v1", "rolled back to 3"]);
    stack.rollBack(1);
    expect(stack.finish().state).to.equal("web=v1 worker=v1");
  });

  it("is amended if the kept service is rolled back later", () => {
    const stack = live();
    stack.deploy(app(2));
    expect(getNote(stack.crash("worker"))).to.equal("returned to 1, except s_web");
    expect(isPartial(stack)).to.equal(true);
    expect(getNote(stack.crash("web").finish())).to.equal("returned to 1");
    expect(isPartial(stack)).to.equal(false);
    expect(stack.outcomes).to.equal("succeeded failed returned");
    expect(describeFile(stack)).to.equal("web=v1 worker=v1");
  });

  it("marks a service that stays removed", () => {
    const stack = live();
    stack.deploy(app(2));
    stack.apply({ kind: "remove-service", serviceId: stack.named("web").id });
    const { undo = [] } = findLastFailure(stack.crash("worker").finish().revisions) ?? {};
    const removed = undo.filter(({ isRemoved }) => isRemoved).map(({ service }) => service);
    expect(removed).to.deep.equal(["s_web"]);
  });

  it("keeps the version through more failures than the history holds", () => {
    const stack = live().fail(app(2), "worker");
    for (let version = 3; version < 9; version += 1) stack.fail(app(version));
    rollBackFrom(stack);
    expect(stack.state).to.equal("web=v2 worker=v1");
  });

  it("names a blocked service, whose rollback by hand leaves the kept one in the file", () => {
    const describeStack = (version: number) => ({ ...app(version, {}, DATA), cron: program(1) });
    const stack = live(describeStack(1)).fail({ ...describeStack(2), cache: program(2) }, "worker");
    stack.rollBack();
    expect(stack.finish().state).to.equal("cache=v2 cron=v1 web=v2 worker=v1");
    expect(describeFile(stack)).to.equal(stack.state);
    expect(getNote(stack)).to.equal("rolled back to 1, except s_cache, s_web");

    // A second rollback undoes nothing, and takes nothing more back.
    expect(findStackRollback(must(stack.view.stacks.list()[0], "a stack"))).to.equal(undefined);
    expect(stack.rollBack().command).to.equal(undefined);
  });

  it("has the version in force if the kept service's own change was only held", () => {
    const stack = live(shop(1));
    stack.deploy(shop(2));
    stack.end("migrate", "complete");
    stack.fail(shop(3), "migrate");
    expect(stack.state).to.equal("migrate= web=v2");
    expect(describeFile(stack)).to.equal("migrate=v1 web=v2");
  });

  it("has that version after two deployments whose changes were only held", () => {
    const stack = live(shop(1));
    stack.deploy(shop(2));
    stack.end("migrate", "complete");
    stack.advance(1000);
    stack.deploy(shop(3));
    stack.deploy(shop(4));
    stack.end("migrate", "complete");
    expect(stack.crash("migrate").finish().state).to.equal("migrate= web=v2");
    expect(describeFile(stack)).to.equal("migrate=v1 web=v2");
  });

  it("has a kept service that the failed file had dropped", () => {
    const stack = live();
    stack.deploy({ ...app(2), db: program(2, DATA) });
    stack.fail(app(3), "worker");
    expect(stack.row("db")).to.include({ isKept: true });
    expect(describeFile(stack)).to.equal(stack.state).and.include("db=v2");
  });

  it("has a kept service under its new name only", () => {
    const stack = live().fail({ site: program(2, PUBLISHED), worker: program(2) }, "worker");
    expect(describeFile(stack)).to.equal("site=v2 worker=v1");
    rollBackFrom(stack);
    expect(stack.state).to.equal("site=v2 worker=v1");
  });

  it("has what a kept service refers to, and the old config of the others", () => {
    const stack = new Stack();
    const withConfig = (text: string) => {
      stack.contents = { configs: new Map([["app", Buffer.from(text)]]), secrets: new Map() };
      return { configs: { app: { content: text } } };
    };
    const uses = { configs: ["app"] };
    stack.release(app(1, uses, uses), withConfig("one"));
    const web = { ...uses, networks: ["back"], volumes: ["files:/files"], secrets: ["key"] };
    stack.deploy(app(2, web, uses), {
      ...withConfig("two"),
      networks: { back: {} },
      volumes: { files: {} },
      secrets: { key: { external: true, name: "new" } },
    });
    stack.crash("worker").finish();

    const listSpecs = () => ["web", "worker"].map((key) => stack.named(key).spec);
    const before = listSpecs();
    expect(new Set(before.map(({ task }) => task.process.files?.at(-1)?.name)).size).to.equal(2);
    rollBackFrom(stack, app(3, { ...uses, networks: ["back"] }, uses), {
      ...withConfig("three"),
      networks: { back: {} },
    });
    expect(listSpecs()).to.deep.equal(before);
  });

  it("drops a kept service's dependency on a new one that was removed", () => {
    const needs = { depends_on: { cache: { condition: "service_healthy" } } };
    const stack = live();
    stack.deploy({ ...app(2, needs), cache: program(2, { restart: "no" }) });
    stack.advance(6000);
    stack.converge();
    expect(stack.crash("cache").finish().state).to.equal("web=v2 worker=v2");
    rollBackFrom(stack);
    expect(stack.state).to.equal("web=v2 worker=v2");
  });
});

describe("a later rollback without --to", () => {
  it("leaves a kept version although no service was rolled back, and says so", () => {
    const stack = live(app(1, {}, DATA)).fail(app(2, {}, DATA), "worker");
    expect(stack.outcomes).to.equal("succeeded failed");
    expect(rollBackFrom(stack, app(3, {}, DATA)).join()).to.match(/s_web stays.* --to 1 s/);
    expect(stack.state).to.equal("web=v2 worker=v1");
    expect(getNote(stack)).to.equal("rolled back to 1, except s_web");
  });

  it("does not go to the version from which the stack went forward again", () => {
    const stack = live().watchSite((state) => !state.includes("web=v1"));
    stack.deploy(app(2));
    expect(stack.pass(10).crash("web").finish().outcomes).to.match(/returned succeeded$/);
    const { command, warnings } = stack.rollBack();
    expect([command, stack.state]).to.deep.equal([undefined, "web=v2 worker=v2"]);
    expect(warnings.join()).to.include("--to 3 s");
  });

  it("leaves a kept version that command version 17 did not record", () => {
    const stack = new StackOfVersion17(5, 17).release(app(1)).fail(app(2), "worker");
    expect([getNote(stack), describeFile(stack)]).to.deep.equal([
      "returned to 1",
      "web=v1 worker=v1",
    ]);
    expect(rollBackFrom(stack).join()).to.include("s_web stays");
    expect(stack.state).to.equal("web=v2 worker=v1");
  });
});
