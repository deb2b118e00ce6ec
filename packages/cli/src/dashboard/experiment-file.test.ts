import { EXPERIMENTS } from "@skein/dashboard/experiments/index";
import { expect } from "chai";
import fc from "fast-check";
import { stringify } from "yaml";
import { parseExperiment } from "./experiment-file.ts";

const parse = (text: string) => parseExperiment(Buffer.from(text));
const withStep = (step: string): string => `question: Q\nlesson: L\nsteps:\n  - ${step}\n`;

describe("a teacher's experiment file", () => {
  it("can express every built-in experiment", () => {
    for (const { name: _name, ...experiment } of EXPERIMENTS) {
      const steps = experiment.steps.map((step) => {
        return "predict" in step ? { ...step, right: step.choices[step.right] } : step;
      });
      const read = parse(stringify({ ...experiment, steps }));
      expect(read).to.deep.equal({ ok: true, value: { ...experiment, name: "file" } });
    }
  });

  it("takes numbers as choices", () => {
    const read = parse(withStep("{ predict: P, choices: [1, 2], right: 2, because: B }"));
    expect(read).to.have.nested.property("value.steps[0].right", 1);
  });

  it("may be UTF-16 with a byte order mark, but not Latin-1", () => {
    const text = withStep("{ predict: Käse, choices: [1, 2], right: 2, because: B }");
    const read = parseExperiment(Buffer.from(`\ufeff${text}`, "utf16le"));
    expect(read).to.have.nested.property("value.steps[0].predict", "Käse");
    const refused = parseExperiment(Buffer.from(text, "latin1"));
    expect(refused).to.have.property("error").that.includes("it is not UTF-8");
  });

  const invalidFiles: readonly (readonly [string, RegExp])[] = [
    ["", /must be a map/],
    ["question: [", /^line 1/],
    ["#".repeat(20_000), /longer than 16000 bytes/],
    [withStep("{ act: burn, text: T }"), /^step 1, act: "burn" must be one of: kill, /],
    [withStep("{ act: kill, text: T, at: leader }"), /^step 1, at: is unknown/],
    [withStep("{ until: nobody leads }"), /^step 1, text: is missing/],
    [withStep("{ act: kill, on: workers, text: T }"), /^step 1: only cut can act on workers/],
    [withStep("hello"), /^step 1: needs one of predict, act and until/],
    [withStep("{ predict: P, choices: [a, b], right: c, because: B }"), /one of the choices/],
  ];
  for (const [text, reason] of invalidFiles) {
    it(`is refused with ${reason}`, () => {
      expect(parse(text)).to.have.property("error").that.matches(reason);
    });
  }

  it("is refused with a reason for any invalid step", () => {
    const rejects = fc.property(fc.oneof(fc.json(), fc.string()), (step) => {
      expect(parse(withStep(step)))
        .to.have.property("error")
        .that.matches(/\w/);
    });
    fc.assert(rejects, { numRuns: 200 });
  });
});
