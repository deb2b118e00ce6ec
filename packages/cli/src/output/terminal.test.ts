import { escapeJsonText } from "@skein/common/json";
import { expect } from "chai";
import * as fc from "fast-check";
import { formatTable } from "./table.ts";
import {
  createColours,
  escapeControls,
  renderLine,
  renderProgramLine,
  renderText,
} from "./terminal.ts";

const UNSAFE = /[\p{Cc}\p{Bidi_Control}\p{Zl}\p{Zp}]/u;
const hostile = fc.string({
  unit: fc.constantFrom(
    ..."\u001b\n\r\u0007\u007f\u0085\u009b\u061c\u200f\u2028\u202e\u2066[];38mJKa",
    "\u001b[31m",
  ),
});

describe("text that others wrote", () => {
  const cases = {
    "\u001b]0;title\u0007ok": "\\x1b]0;title\\x07ok",
    "\u001b[2Jgone": "\\x1b[2Jgone",
    "a\rb\u009b5m": "a\\x0db\\x9b5m",
    "\u001b[8mhidden\u001b[0m": "\\x1b[8mhidden\u001b[0m",
    "\u001b[31mred\u001b[39m\tKäse 🧀": "\u001b[31mred\u001b[39m\tKäse 🧀",
  };
  for (const [text, shown] of Object.entries(cases)) {
    it(`is shown, not obeyed: ${JSON.stringify(text)}`, () => {
      expect(escapeControls(text)).to.equal(shown);
    });
  }

  it("(property) leaves no control character but those of colours, tabs and line ends", () => {
    const text = fc.string({
      unit: fc.constantFrom("\u001b", "[", "3", "8", "m", "J", "\u0007", "a"),
    });
    fc.assert(
      fc.property(text, (written) => {
        const shown = escapeControls(written);
        expect(shown).not.to.include("\u0007");
        expect(escapeControls(shown)).to.equal(shown);
      }),
    );
  });
});

describe("a name", () => {
  it("(property) cannot start a line, send a sequence or shift a column", () => {
    const property = fc.property(hostile, (name) => {
      expect(renderLine(name)).not.to.match(UNSAFE);
      expect(renderText(name).replaceAll("\n", "")).not.to.match(UNSAFE);
      const [heading = "", row = ""] = formatTable(["A", "B"], [[`${name}\t`, "B"]]).map(
        renderLine,
      );
      expect(row).not.to.match(UNSAFE);
      expect(row).to.have.length(heading.length);
    });
    fc.assert(property);
  });

  it("(property) keeps its value in JSON, without control characters", () => {
    const property = fc.property(hostile, (name) => {
      const json = escapeJsonText(JSON.stringify({ name }));
      expect(json).not.to.match(UNSAFE);
      expect(JSON.parse(json)).to.deep.equal({ name });
    });
    fc.assert(property);
  });

  it("loses its own colours inside the CLI's", () => {
    const { red, green } = createColours(true);
    expect(renderLine(red("a\u001b[30m\nb"))).to.equal("\u001b[31ma\\x1b[30m\\nb\u001b[39m");
    expect(renderLine(red(`${green("a")}b`))).to.equal(
      "\u001b[31m\u001b[32ma\u001b[39m\u001b[31mb\u001b[39m",
    );
  });
});

describe("a log line on a terminal", () => {
  const cases = {
    plain: "plain",
    "\u001b[1;38;5;8mgrey\u001b[m\u001b[K": "\u001b[1;38;5;8mgrey\u001b[m\u001b[K\u001b[0m",
    "\u001b[38;2;8;8;8mdark": "\u001b[38;2;8;8;8mdark\u001b[0m",
    "\u001b[1;08mhidden": "\\x1b[1;08mhidden",
    "\u001b[1A\u001b[2K\rweb.1 | ok": "\\x1b[1A\\x1b[2K\\x0dweb.1 | ok",
    "\u001b]52;c;eA==\u0007\u202e": "\\x1b]52;c;eA==\\x07\\u202e",
  };
  for (const [text, shown] of Object.entries(cases)) {
    it(`keeps only colours: ${escapeJsonText(JSON.stringify(text))}`, () => {
      expect(renderProgramLine(text)).to.equal(shown);
    });
  }
});
