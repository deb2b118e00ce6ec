import { expect } from "chai";
import { diffLines } from "./diff.ts";

describe("lines that differ", () => {
  it("are none in equal texts", () => expect(diffLines("a\nb\n", "a\nb\n")).to.deep.equal([]));

  it("show removed lines before added ones", () => {
    expect(diffLines("a\nb\nc\n", "a\nx\nc\n")).to.deep.equal([" a", "-b", "+x", " c"]);
  });

  it("have three lines of context on each side", () => {
    const before = "1\n2\n3\n4\n5\n6\n7\n8\n9\n";
    const expected = ["…", " 3", " 4", " 5", "-6", " 7", " 8", " 9"];
    expect(diffLines(before, before.replace("6\n", ""))).to.deep.equal(expected);
  });

  it("have a mark for each run of omitted lines", () => {
    const before = `${[..."abcdefghijklmnop"].join("\n")}\n`;
    const lines = diffLines(before, before.replace("a\n", "").replace("k\n", "k\nx\n"));
    expect(lines.join()).to.equal("-a, b, c, d,…, i, j, k,+x, l, m, n,…");
  });

  it("are found in a long text", () => {
    const long = Array.from({ length: 50_000 }, (_, at) => `a${at}`).join("\n");
    expect(diffLines(long, `${long}b`).join()).to.equal(
      "…, a49996, a49997, a49998,-a49999,+a49999b",
    );
  });

  it("are all lines of texts too different to align", () => {
    const long = Array.from({ length: 50_000 }, (_, at) => `a${at}`).join("\n");
    const lines = diffLines(`same\n${long}`, `same\n${long.replaceAll("a", "b")}`);
    expect(lines).to.have.length(100_002);
    expect([lines[0], lines[50_001]]).to.deep.equal(["-same", "+same"]);
  });
});
