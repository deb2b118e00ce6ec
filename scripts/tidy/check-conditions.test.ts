import { expect } from "chai";
import { checkConditions } from "./check-conditions.ts";
import { parseSource } from "./check-file.ts";

const PATH = "packages/manager/src/leader/election.ts";
const FROZEN = "packages/manager/src/store/store.ts";
const IF = "if (a) b();";

function check(text: string, path = PATH): readonly string[] {
  const findings = checkConditions(parseSource(path, text), new Set([FROZEN]));
  return findings.map(({ line, advice }) => `line ${line}: ${advice.split(":")[0]}`);
}

const toFunction = (body: string): string => `function f() { ${body} }`;

describe("tidy: the conditions of a function", () => {
  const counted = [
    IF,
    "c = a ? 1 : 2;",
    "c = a && b;",
    "c = a || b;",
    "c = a ?? b;",
    "for (const a of b) c();",
    "while (a) b();",
  ];
  for (const statement of counted) {
    it(`may be 19 of ${statement}`, () => {
      expect(check(toFunction(statement.repeat(19)))).to.deep.equal([]);
      expect(check(toFunction(statement.repeat(20)))).to.deep.equal(["line 1: 20, at most 19"]);
    });
  }

  it("add up, however they are nested", () => {
    const text = toFunction("if (a && (b || c)) { if (d) e = f ? 1 : 2; }".repeat(4));
    expect(check(text)).to.deep.equal(["line 1: 20, at most 19"]);
  });

  it("do not include the cases of a switch, or an optional member", () => {
    const text = toFunction(`switch (a) { ${"case 1: return b?.c;".repeat(30)} }`);
    expect(check(text)).to.deep.equal([]);
  });

  it("are counted apart for an inner function and a method", () => {
    const outer = (inner: number) =>
      toFunction(`${IF.repeat(19)}\nconst g = () => { ${IF.repeat(inner)} };`);
    expect(check(outer(19))).to.deep.equal([]);
    expect(check(outer(20))).to.deep.equal(["line 2: 20, at most 19"]);
    expect(check(`class A { m() { ${IF.repeat(21)} } }`)).to.deep.equal(["line 1: 21, at most 19"]);
  });

  it("are unbounded in a frozen file", () => {
    expect(check(toFunction(IF.repeat(31)), FROZEN)).to.deep.equal([]);
  });
});
