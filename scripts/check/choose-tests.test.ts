import { expect } from "chai";
import { SUITES } from "../suites.ts";
import { listSuiteFiles } from "../test/select.ts";
import { listAffectedTests, MANUAL_TESTS } from "./choose-tests.ts";

/** A target that starts with "type " is imported for its types only. */
function choose(files: Record<string, readonly string[]>, ...changed: string[]): string[] {
  const toImport = (text: string) => ({
    target: text.replace("type ", ""),
    line: 1,
    isTypeOnly: text.startsWith("type "),
  });
  const graph = new Map(Object.entries(files).map(([file, all]) => [file, all.map(toImport)]));
  return listAffectedTests(graph, changed).map(({ file, distance }) => `${distance} ${file}`);
}

describe("the tests that a change selects", () => {
  const FILES = {
    "a/far.test.ts": ["a/user.ts"],
    "a/near.test.ts": ["b/core.ts", "a/user.ts"],
    "a/types.test.ts": ["type b/core.ts"],
    "a/user.ts": ["b/core.ts"],
    "b/core.test.ts": ["b/core.ts"],
    "b/core.ts": [],
    "b/other.test.ts": [],
  };

  it("load the changed file, and come nearest first", () => {
    expect(choose(FILES, "b/core.ts")).to.deep.equal([
      "1 b/core.test.ts",
      "1 a/near.test.ts",
      "2 a/far.test.ts",
    ]);
  });

  it("include a changed test, but no deleted one", () => {
    const chosen = choose(FILES, "b/other.test.ts", "b/deleted.test.ts", "README.md");
    expect(chosen).to.deep.equal(["0 b/other.test.ts"]);
  });

  it("are found through a cycle", () => {
    const files = { "a.ts": ["b.ts"], "b.ts": ["a.ts"], "a.test.ts": ["a.ts"] };
    expect(choose(files, "b.ts")).to.deep.equal(["2 a.test.ts"]);
  });
});

describe("the tests of the manual", () => {
  it("are in the quick tier", () => {
    const quick = SUITES.filter(({ tier }) => tier === "quick").flatMap(listSuiteFiles);
    expect(MANUAL_TESTS.filter((file) => !quick.includes(file))).to.deep.equal([]);
  });
});
