import { expect } from "chai";
import { ExecLoopDetector } from "./exec-loop.ts";

/** Feeds samples of one process until the detector decides. Returns the result and their number. */
function watch(sample: (at: number) => readonly [command: string, stack: number, isBusy: boolean]) {
  const detector = new ExecLoopDetector();
  for (let at = 0; ; at += 1) {
    const [commandLine, stack, isBusy] = sample(at);
    const result = detector.observe([{ pid: 7, commandLine, stack: String(stack) }], isBusy);
    if (result !== "unknown") return [result, at];
  }
}

describe("an entrypoint with a single user id", () => {
  it("loops if it keeps executing itself", () => {
    expect(watch((at) => ["sh /entry", at, true])).to.deep.equal(["looping", 8]);
    expect(watch((at) => ["sh /entry", Math.floor(at / 20), true])[0]).to.equal("looping");
    expect(watch((at) => [at % 2 ? "gosu" : "sh /entry", 1, true])[0]).to.equal("looping");
  });

  it("does not loop if it computes, or executes a chain of programs", () => {
    expect(watch(() => ["gzip", 1, true])).to.deep.equal(["settled", 99]);
    expect(watch((at) => [`step ${at}`, at, true])[0]).to.equal("settled");
    expect(watch((at) => ["sh /entry", Math.min(at, 3), true])[0]).to.equal("settled");
  });

  it("does not loop if it sleeps between its attempts", () => {
    expect(watch((at) => ["sh /wait", Math.floor(at / 10), at % 10 < 3])[0]).to.equal("settled");
  });
});
