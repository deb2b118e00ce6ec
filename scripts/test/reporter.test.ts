/** The reporter under the real Mocha: how it classifies each kind of failure. */
import { spawnSync } from "node:child_process";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { expect } from "chai";
import type { TestRun } from "./retry.ts";

const TESTS = `
const never = () => new Promise(() => undefined);
describe("tests", () => {
  it("hangs", never).timeout(1);
  it("is wrong", () => { throw new Error("Timeout of 1ms exceeded"); });
  it("is late and wrong", async function () {
    this.timeout(1);
    for (const end = Date.now() + 5; Date.now() < end; );
    throw new Error("lost write");
  });
});
describe("hooks", () => {
  before("up", function () { this.timeout(1); return never(); });
  it("is not reached", () => undefined);
});`;

describe("the test reporter", () => {
  it("marks Mocha's own timeouts, in tests and hooks, and no wrong result", () => {
    const directory = mkdtempSync(join(tmpdir(), "skein-reporter-"));
    try {
      const file = join(directory, "sample.cjs");
      const outcome = join(directory, "outcome.json");
      writeFileSync(file, TESTS);
      const reporter = resolve("scripts/test-reporter.ts");
      const args = ["node_modules/mocha/bin/mocha.js", "--reporter", reporter, file];
      spawnSync(process.execPath, args, { env: { ...process.env, SKEIN_TEST_OUTCOME: outcome } });
      const { failures }: TestRun = JSON.parse(readFileSync(outcome, "utf8"));
      expect(failures.map((test) => [test.fullTitle, test.timedOut, test.isHook])).to.deep.equal([
        ["tests hangs", true, false],
        ["tests is wrong", false, false],
        ["tests is late and wrong", false, false],
        ['hooks "before all" hook: up for "is not reached"', true, true],
      ]);
      expect(failures.map((test) => test.file)).to.deep.equal(Array(4).fill(file));
    } finally {
      rmSync(directory, { recursive: true });
    }
  });
});
