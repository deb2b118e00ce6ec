import { expect } from "chai";
import fc from "fast-check";
import { formatBindLabel, parseBindLabel } from "./bind-label.ts";

describe("the label of bind sources", () => {
  it("gives back the paths that it was made of", () => {
    const pieces = fc.array(fc.constantFrom("a", "/", ",", "%", "2C", "25", " "));
    const paths = fc.array(pieces.map((list) => `/${list.join("")}`));
    const check = (value: string[]): void => {
      expect(parseBindLabel(formatBindLabel(value))).to.deep.equal({ ok: true, value });
    };
    fc.assert(fc.property(paths, check), { seed: 1, numRuns: 200 });
  });

  it("refuses a relative path", () => {
    const error = 'it must list absolute paths, not "./data"';
    expect(parseBindLabel("/a,./data")).to.deep.equal({ ok: false, error });
  });
});
