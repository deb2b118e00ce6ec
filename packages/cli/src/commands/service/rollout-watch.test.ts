import type { Rollout, SpecDigests } from "@skein/common/api/rollout";
import { expect } from "chai";
import { RolloutWatch, type WatchOptions } from "./rollout-watch.ts";

function rollout(state: Rollout["state"], more: Partial<Rollout> = {}): Rollout {
  return { state, desired: 3, ready: 0, completed: 0, ...more };
}

/** One letter per spec, oldest first, at the versions 10, 20 and so on. */
function specs(letters: string, held?: string): SpecDigests {
  const versions = [...letters].map((digest, at) => ({ version: 10 * (at + 1), digest }));
  return { versions: versions.toReversed(), ...(held && { held }) };
}

function check(requested: WatchOptions["requested"], reported: Rollout, digests: SpecDigests) {
  return new RolloutWatch({ requested }, 0).check(reported, digests, 0);
}

/** Polls once a second, and returns the second at which the wait ends, and how. */
function wait(options: WatchOptions, at: (second: number) => Rollout): string {
  const watch = new RolloutWatch(options, 0);
  for (let second = 0; second < 3600; second += 1) {
    const { kind } = watch.check(at(second), specs("a"), second * 1000);
    if (kind !== "waiting") return `${kind} at ${second}`;
  }
  return "waiting";
}

describe("a command's own change", () => {
  const done = rollout("complete");

  it("is superseded by another spec, even before the first poll", () => {
    expect(check({ after: 15 }, done, specs("ab")).kind).to.equal("complete");
    expect(check({ after: 15 }, done, specs("abc")).kind).to.equal("superseded");
    expect(check({ after: 0 }, done, specs("ab")).kind).to.equal("superseded");
  });

  it("is not superseded by an equal spec, or by a change that is still held", () => {
    expect(check({ after: 15 }, done, specs("abb")).kind).to.equal("complete");
    const held = rollout("blocked", { cause: "held", current: done });
    expect(check({ digest: "a" }, held, specs("a", "b")).kind).to.equal("complete");
  });

  it("is followed while it is held, and superseded if it is replaced or discarded", () => {
    const held = rollout("progressing", { cause: "held", current: done });
    expect(check({ digest: "b" }, held, specs("a", "b")).kind).to.equal("waiting");
    expect(check({ digest: "b" }, done, specs("ab")).kind).to.equal("complete");
    expect(check({ digest: "b" }, held, specs("a", "c")).kind).to.equal("superseded");
    expect(check({ digest: "b" }, done, specs("a")).kind).to.equal("superseded");
    expect(check({ digest: null }, held, specs("a")).kind).to.equal("waiting");
    expect(check({ digest: null }, done, specs("a")).kind).to.equal("superseded");
  });

  it("fails once its rollback has ended, but not for the rollback of another change", () => {
    const undone = (current: Rollout) => rollout("failed", { cause: "rolled-back", current });
    expect(check({ after: 15 }, undone(rollout("progressing")), specs("aba")).kind).to.equal(
      "waiting",
    );
    const result = check({ after: 15 }, undone(done), specs("aba"));
    expect([result.kind, result.rollback?.cause]).to.deep.equal(["failed", "rolled-back"]);
    expect(check({ digest: "a" }, undone(done), specs("aba")).kind).to.equal("complete");
  });
});

describe("a command's patience", () => {
  it("lasts while there is progress, and for 300 s of being blocked", () => {
    expect(wait({}, () => rollout("progressing"))).to.equal("waiting");
    const blocked = (second: number) => rollout(second <= 1000 ? "progressing" : "blocked");
    expect(wait({}, blocked)).to.equal("timed-out at 1300");
  });

  it("is renewed by a further replica, but not by one that comes and goes", () => {
    const slow = (second: number) => rollout("blocked", { ready: second < 200 ? 0 : 1 });
    expect(wait({}, slow)).to.equal("timed-out at 500");
    const flapping = (second: number) =>
      second % 2 === 0 ? rollout("progressing", { ready: 1 }) : rollout("blocked");
    expect(wait({}, flapping)).to.equal("timed-out at 599");
  });

  it("is the timeout, if one is given", () => {
    expect(wait({ timeoutMs: 20_000 }, () => rollout("progressing"))).to.equal("timed-out at 20");
    expect(wait({ timeoutMs: 900_000 }, () => rollout("blocked"))).to.equal("timed-out at 900");
    expect(wait({ timeoutMs: 0 }, () => rollout("blocked"))).to.equal("waiting");
  });

  it("is 8 s for a wrong port, and for limits that no node can enforce", () => {
    for (const cause of ["wrong-address", "limits-unsupported"]) {
      expect(wait({}, () => rollout("blocked", { cause }))).to.equal("failed at 8");
    }
  });
});
