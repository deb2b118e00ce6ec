import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect } from "chai";
import { runTestPlan } from "./test-process.ts";

const AMPLE = { cpuSecondsMax: 3600, fileCpuSecondsMax: 3600 };

describe("the tests before a commit", () => {
  let directory = "";
  beforeEach(() => {
    directory = mkdtempSync(join(tmpdir(), "skein-plan-"));
  });
  afterEach(() => rmSync(directory, { recursive: true }));

  function write(name: string, source: string): string {
    const path = join(directory, `${name}.mjs`);
    writeFileSync(path, source);
    return path;
  }

  it("go on after a file that fails or cannot be loaded", async () => {
    const wrong = write("wrong", 'it("adds", () => { throw new Error("it is 5"); });');
    const broken = write("broken", 'import "./missing.mjs";');
    const right = write("right", 'it("adds", () => console.log("the last ran"));');
    const plan = { required: [wrong], optional: [broken, right], ...AMPLE };
    const { output, ...outcome } = await runTestPlan(plan);
    expect(outcome).to.deep.equal({ failed: [wrong, broken], leftOut: [] });
    expect(output).to.include("it is 5").and.include("missing.mjs").and.include("the last ran");
  });

  it("leave out only optional files when the time is used up", async () => {
    const [first = "", second = ""] = ["first", "second"].map((name) =>
      write(name, `it("runs", () => console.log("${name}"));`),
    );
    const outcome = await runTestPlan({
      required: [first],
      optional: [second],
      ...AMPLE,
      cpuSecondsMax: 0,
    });
    expect(outcome).to.deep.equal({ failed: [], leftOut: [second], output: "first\n" });
  });

  it("cut a slow optional file short, clean up after it, and go on", async () => {
    const source = `describe("a", () => {
      it("one", () => console.log("one"));
      it("two", () => console.log("two"));
      after(() => console.log("after"));
    });`;
    const [whole, slow] = [write("whole", source), write("slow", source)];
    const next = write("next", 'it("runs", () => console.log("next"));');
    const plan = { required: [whole], optional: [slow, next], ...AMPLE, fileCpuSecondsMax: 0 };
    const output = "one\ntwo\nafter\none\nafter\nnext\n";
    expect(await runTestPlan(plan)).to.deep.equal({ failed: [], leftOut: [slow], output });
  });

  it("fail if a test ends their process", async () => {
    const exits = write("exits", 'it("exits", () => process.exit(0));');
    const outcome = await runTestPlan({ required: [exits], optional: [], ...AMPLE });
    expect(outcome.failed).to.deep.equal([exits]);
  });
});
