import { expect } from "chai";
import { checkLayers, checkMap, checkTestMap } from "./check-layout.ts";
import { isUpward } from "./zones.ts";

const PATHS = ["main.ts", "api/a.ts", "api/shell/routes/b.ts"].map(
  (path) => `packages/cli/src/${path}`,
);

describe("tidy, on layers", () => {
  const found = (...cli: string[]) =>
    checkLayers(PATHS, { cli }).map(({ advice }) => advice.split(":")[0]);

  it("accepts top-level files by name or by pattern", () => {
    expect(found("api", "main.ts")).to.deep.equal([]);
    expect(found("api", "*.ts")).to.deep.equal([]);
  });

  it("finds a folder, a file and a package without a layer", () => {
    expect(found("*.ts")).to.deep.equal(["packages/cli/src/api has no layer"]);
    expect(found("api")).to.deep.equal(["packages/cli/src/main.ts has no layer"]);
    expect(checkLayers(PATHS, {})).to.have.length(2);
  });

  it("finds a layer that is gone", () => {
    expect(found("api", "old", "main.ts")).to.deep.equal(["packages/cli/src/old is gone"]);
  });

  it("checks the imports of top-level files", () => {
    const [file, model] = ["packages/common/src/ids.ts", "packages/common/src/model/task.ts"];
    expect([isUpward(file, model), isUpward(model, file)]).to.deep.equal([true, false]);
  });
});

describe("tidy, on the map of the code", () => {
  const found = (rows: string) =>
    checkMap(PATHS, `## Map of the code\n\n${rows}`).map(({ advice }) => advice);

  it("accepts a folder in its own row or in its parent's", () => {
    expect(found("| `cli/src/api`, `cli/src` | `shell/routes/` | |")).to.deep.equal([]);
  });

  it("finds a missing folder, even if another section names it", () => {
    const rows = "| `cli/src` | `api/` | |\n## Other\n| `cli/src/api/shell/routes` | | |";
    expect(found(rows)).to.deep.equal(["add cli/src/api/shell/routes to the map of the code"]);
  });

  it("finds folders that are gone", () => {
    const rows = "| `cli/src`, `cli/src/a` | `api/`, `api/shell/routes/`, `b/` | |";
    expect(found(rows)).to.deep.equal([
      "cli/src/a is gone: remove it",
      "cli/src/b is gone: remove it",
    ]);
  });
});

describe("tidy, on the map of the tests", () => {
  it("finds a folder without a row of its own, and a row without a folder", () => {
    const paths = ["test/README.md", "test/a/deep/a.ts", "test/b/b.ts", "scripts/test/d/d.ts"];
    const found = checkTestMap(paths, "| `a` | Unlike `b` |\n| `c` | |");
    expect(found.map(({ advice }) => advice)).to.deep.equal([
      "add a row for b",
      "c is gone: remove it",
    ]);
  });
});
