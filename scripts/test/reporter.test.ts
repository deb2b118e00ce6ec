/** The reporter under the real Mocha: how it classifies each kind of failure and skip. */
import { spawnSync } from "node:child_process";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { pathToFileURL } from "node:url";
import { expect } from "chai";
import { SKIP_FILE } from "../tidy/rules.ts";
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

const SKIP_URL = JSON.stringify(pathToFileURL(SKIP_FILE));
const SKIPS = `
import { skip, skipSuite } from ${SKIP_URL};
const fail = () => { throw new Error("ran"); };
it("test", async function () { await 0; skip(this, "no a"); fail(); });
describe("before", () => {
  before(function () { skip(this, "no b"); });
  describe("nested", () => { it("one", fail); });
});
describe("each", () => {
  beforeEach(function () { skip(this, "no c"); });
  it("one", fail);
  it("two", fail);
});
describe("suite", function () { skipSuite(this, "no d"); after(fail); it("one", fail); });`;

function runMocha(tests: string): TestRun & { file: string; stdout: string } {
  const directory = mkdtempSync(join(tmpdir(), "skein-reporter-"));
  try {
    const file = join(directory, "sample.mjs");
    const outcome = join(directory, "outcome.json");
    writeFileSync(file, tests);
    const reporter = resolve("scripts/test-reporter.ts");
    const args = ["node_modules/mocha/bin/mocha.js", "--reporter", reporter, file];
    const env = { ...process.env, SKEIN_TEST_OUTCOME: outcome };
    const { stdout } = spawnSync(process.execPath, args, { env, encoding: "utf8" });
    return { ...JSON.parse(readFileSync(outcome, "utf8")), file, stdout };
  } finally {
    rmSync(directory, { recursive: true });
  }
}

describe("the test reporter", () => {
  it("marks Mocha's own timeouts, in tests and hooks, and no wrong result", () => {
    const { failures, file } = runMocha(TESTS);
    expect(failures.map((test) => [test.fullTitle, test.timedOut, test.isHook])).to.deep.equal([
      ["tests hangs", true, false],
      ["tests is wrong", false, false],
      ["tests is late and wrong", false, false],
      ['hooks "before all" hook: up for "is not reached"', true, true],
    ]);
    expect(failures.map((test) => test.file)).to.deep.equal(Array(4).fill(file));
  });

  it("has the reason of every skipped test, which is also printed once", () => {
    const { pending, failures, stdout } = runMocha(SKIPS);
    expect(failures).to.deep.equal([]);
    expect(pending.map(({ fullTitle, reason }) => `${fullTitle}: ${reason}`)).to.deep.equal([
      "test: no a",
      "before nested one: no b",
      "each one: no c",
      "each two: no c",
      "suite one: no d",
    ]);
    const printed = stdout.match(/(?<=skipped: ).*/g);
    expect(printed).to.deep.equal(["suite: no d", "test: no a", "before: no b", "each: no c"]);
  });
});
