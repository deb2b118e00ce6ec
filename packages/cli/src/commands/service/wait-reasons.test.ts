import { expect } from "chai";
import { WaitReasons } from "./wait-reasons.ts";

function problem(text: string) {
  return { object: "service web", problem: text, remedy: "skein explain web" };
}

describe("reasons to wait", () => {
  const pending = { cause: "no-node" };

  it("are due every 3 s while a task gets no node", () => {
    const reasons = new WaitReasons("web");
    const due = [0, 2999, 3000, 3100, 6000].map(
      (now) => reasons.check(now, pending, [problem(String(now))]).length > 0,
    );
    expect(due).to.deep.equal([false, false, true, false, true]);
  });

  it("are not due for tasks that start", () => {
    const reasons = new WaitReasons("web");
    reasons.check(0, pending);
    const lines = [5000, 10_000].flatMap((now) => reasons.check(now, {}, [problem("a")]));
    expect(lines).to.deep.equal([]);
  });

  it("name the earlier run that a job waits for", () => {
    const reasons = new WaitReasons("job");
    const waiting = { cause: "running-job", reason: "waiting for job.0" };
    const lines = [0, 3000, 6000].flatMap((now) => reasons.check(now, waiting));
    expect(lines).to.deep.equal(["job: waiting for job.0"]);
  });

  it("name a dependency that starts, without a remedy", () => {
    const reasons = new WaitReasons("web");
    const waiting = { cause: "dependency", reason: "waiting for db to be healthy (0 of 1)" };
    const lines = [0, 3000].flatMap((now) => reasons.check(now, waiting, [problem("pending")]));
    expect(lines).to.deep.equal(["web: waiting for db to be healthy (0 of 1)"]);
  });

  it("include a slow start at once, and a new output of its check once a minute", () => {
    const reasons = new WaitReasons("web");
    const polls = { 0: undefined, 1: "a", 60000: "b", 60001: "c", 200000: "c", 200001: "d" };
    const lines = Object.entries(polls).flatMap(([now, text]) =>
      reasons.checkSlowStart(Number(now), text),
    );
    expect(lines).to.deep.equal(["web: a", "web: c", "web: d"]);
  });

  it("are printed once each, and five at most", () => {
    const reasons = new WaitReasons("web");
    const lines = ["web: a", "  Remedy: skein explain web"];
    expect(reasons.describe([problem("a")])).to.deep.equal(lines);
    expect(reasons.describe([problem("a")])).to.deep.equal([]);
    for (const text of "bcde") expect(reasons.describe([problem(text)])).to.have.length(2);
    expect(reasons.describe([problem("f")])).to.deep.equal([]);
  });
});
