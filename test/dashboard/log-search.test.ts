import { compileSearch } from "@skein/dashboard/model/log-lines";
import { buildSearchPattern, stripTerminalEscapes } from "@skein/dashboard/model/terminal";
import { expect } from "chai";
import fc from "fast-check";

describe("the pattern that nodes get for a search", () => {
  const matches = (search: string, line: string) =>
    new RegExp(buildSearchPattern(search), "i").test(line);

  it("matches every line in which the page finds the text", () => {
    const pieces = [
      "a",
      "B",
      "É",
      ".",
      "[",
      "😀",
      "\r",
      "\u001b",
      "\u001b[31m",
      "\u001b]0;a\u0007",
    ];
    const line = fc.array(fc.constantFrom(...pieces), { maxLength: 30 }).map((all) => all.join(""));
    fc.assert(
      fc.property(line, fc.nat(5), fc.nat(30), (text, start, length) => {
        const shown = stripTerminalEscapes(text);
        const search = shown.slice(start, start + length).toLowerCase();
        expect(compileSearch(search).test(shown)).to.equal(true);
        expect(matches(search, text)).to.equal(true);
      }),
    );
  });

  it("does not match other lines, with or without colours", () => {
    expect(matches("a.c", "\u001b[31mabc\u001b[0m")).to.equal(false);
  });
});
