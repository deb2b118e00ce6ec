import { expect } from "chai";
import * as fc from "fast-check";
import { parseEnvFile, parseRawEnvFile } from "./env-file.ts";

const OUTER = new Map([["HOME", "/home/u"]]);

function read(text: string): Readonly<Record<string, string | undefined>> | string {
  const done = parseEnvFile(text, OUTER);
  return done.ok ? Object.fromEntries(done.value) : done.error;
}

describe("compose env files", () => {
  const table: readonly (readonly [string, string, object | string])[] = [
    ["plain", "A=1\nB = two words \n", { A: "1", B: "two words" }],
    ["comments and empty lines", "# x\n\n  # y\nA=1 # z\nB=a#b\nC= #", { A: "1", B: "a#b", C: "" }],
    ["a value that begins with #", "A=#fe0\nB=#one # two", { A: "#fe0", B: "#one" }],
    ["export", "export A=1", { A: "1" }],
    ["single quotes", "A='$HOME \\n # x' # c", { A: "$HOME \\n # x" }],
    ["double quotes", 'A="$HOME\\n\\"x\\" # y"', { A: '/home/u\n"x" # y' }],
    ["quotes within quotes", 'A=\'it\\\'s\'\nB="{\\"a\\": 1}"', { A: "it's", B: '{"a": 1}' }],
    ["an escaped dollar sign", 'A="a\\$HOME"\nB="\\\\$HOME"', { A: "a$HOME", B: "\\/home/u" }],
    ["rare escapes", 'A="\\a\\0101\\q"', { A: "\u0007A\\q" }],
    ["escapes elsewhere", "A=\\t\nB='\\t'", { A: "\\t", B: "\\t" }],
    ["names of every kind", "1st=1\na.b-c[0]=2\nÉ: 3", { "1st": "1", "a.b-c[0]": "2", É: "3" }],
    ["lines of Windows within quotes", 'A="one\r\ntwo"\r\n', { A: "one\ntwo" }],
    ["several lines", "A='one\ntwo'\nB=2", { A: "one\ntwo", B: "2" }],
    ["earlier names", "A=1\nB=${A}2", { A: "1", B: "12" }],
    ["a name alone", "A\nB=", { A: undefined, B: "" }],
    ["Windows line ends and a byte order mark", "\uFEFFA=1\r\nB=2\r\n", { A: "1", B: "2" }],
    ["no name", "=1", "line 1 is not NAME=value: =1"],
    ["an open quote", "A=1\n\nB='x\n", "line 3: the quote ' is not closed"],
    ["a tail", "A='x'y", "line 1: unexpected text after the closing quote"],
  ];
  for (const [name, text, expected] of table) {
    it(name, () => expect(read(text)).to.deep.equal(expected));
  }

  it("takes everything as it is in the format `raw`", () => {
    const text = '# x\r\n A="$HOME" # y\r\nB\r\nC=a=b';
    const expected = { A: '"$HOME" # y', B: undefined, C: "a=b" };
    expect(Object.fromEntries(parseRawEnvFile(text))).to.deep.equal(expected);
  });

  it("(property) reads what was written back as the same", () => {
    const name = fc.stringMatching(/^[A-Za-z_]\w{0,8}$/);
    const value = fc.string({ unit: "grapheme" }).map((text) => text.replaceAll("\r\n", "\n"));
    fc.assert(
      fc.property(fc.dictionary(name, value), (values) => {
        const quoted = Object.entries(values).map(([key, text]) => {
          return `${key}="${text.replaceAll(/[\\"$]/g, "\\$&")}"`;
        });
        expect(read(quoted.join("\n"))).to.deep.equal(values);
      }),
    );
  });

  it("(property) never throws on any text", () => {
    const part = fc.constantFrom(
      "A",
      "=",
      "'",
      '"',
      "\\",
      "$",
      "{",
      "}",
      "#",
      " ",
      "\n",
      "export ",
      ":",
    );
    const text = fc.oneof(
      fc.string({ unit: "binary" }),
      fc.array(part).map((all) => all.join("")),
    );
    fc.assert(
      fc.property(text, (written) => void parseEnvFile(written, OUTER)),
      { numRuns: 1000 },
    );
  });

  it("reads long files and long values", () => {
    const long = "x".repeat(3_000_000);
    expect(read(`A='${long}'`)).to.deep.equal({ A: long });
    expect(read(`${"# c\n\n".repeat(500_000)}A="`)).to.match(/^line 1000001: the quote/);
  });
});
