/** Finding files without git. */
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { expect } from "chai";
import { compileGlob, listProjectFiles } from "./find-files.ts";

describe("the project's files", () => {
  it("are found in a source archive, except for what .gitignore names", () => {
    const root = mkdtempSync(join(tmpdir(), "skein-archive-"));
    try {
      const ignored = readFileSync(".gitignore", "utf8").trim().split("\n");
      const left = ignored.map((line) => `a/${line.replace("*", "x").replace(/\/$/, "/x.ts")}`);
      const kept = [".ci/run", "a/b c/d.ts", "a/distance.ts"];
      for (const file of [...left, ...kept]) {
        mkdirSync(dirname(join(root, file)), { recursive: true });
        writeFileSync(join(root, file), "");
      }
      expect(listProjectFiles(root)).to.deep.equal(kept);
    } finally {
      rmSync(root, { recursive: true });
    }
  });

  it("match * within a name, and ** across directories", () => {
    const files = ["a/x.ts", "a/b/x.ts", "a/xxts", "ab/x.ts"];
    const match = (glob: string) => files.filter((file) => compileGlob(glob).test(file));
    expect(match("a/*.ts")).to.deep.equal(["a/x.ts"]);
    expect(match("a/**/*.ts")).to.deep.equal(["a/x.ts", "a/b/x.ts"]);
    expect(match("a/**")).to.deep.equal(["a/x.ts", "a/b/x.ts", "a/xxts"]);
  });
});
