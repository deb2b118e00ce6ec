import { expect } from "chai";
import { checkLabels, checkNames } from "./check-tree.ts";

const ROOT = "packages/manager/src/";

function found(check: typeof checkNames, files: Record<string, string>): readonly string[] {
  const sources = new Map(Object.entries(files).map(([path, text]) => [ROOT + path, text]));
  return check(sources).map(({ path }) => path.slice(ROOT.length));
}

describe("tidy, across files", () => {
  it("finds a name that two files of a folder export, but not in builders for tests", () => {
    const files = {
      "raft/a.ts": "export function step(): void;\nexport function step(): void {}",
      "raft/testing.ts": "export const step = 1;",
      "raft/b.ts": "export type step = 1;",
      "wal/b.ts": "export type step = 1;",
    };
    expect(found(checkNames, files)).to.deep.equal(["raft/b.ts"]);
  });

  it("finds a label that two files of one folder define", () => {
    const header = "/**\n * Invariants:\n *   S1. Holds.\n */";
    const files = { "raft/a.ts": header, "raft/b.ts": header, "wal/c.ts": header };
    expect(found(checkLabels, files)).to.deep.equal(["raft/b.ts"]);
  });
});
