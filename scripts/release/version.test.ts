import { readFileSync } from "node:fs";
import { SKEIN_VERSION } from "@skein/common/api/api-version";
import { expect } from "chai";
import { planVersionChange, VERSIONED_FILES } from "./version.ts";

describe("a change of the version", () => {
  const paths = [...VERSIONED_FILES, "docs/operations/install-on-servers.md"];
  const files: ReadonlyMap<string, string> = new Map(
    paths.map((path) => [path, readFileSync(path, "utf8")]),
  );
  const released = SKEIN_VERSION;

  function change(before: typeof files, current: string, next: string): typeof files {
    const plan = planVersionChange(before, { released, current, next });
    return plan.ok ? new Map([...before, ...plan.value]) : expect.fail(plan.error);
  }

  it("begins a release in every file that has the version", () => {
    const after = change(files, released, "99.1.0");
    const added = paths.flatMap((path) => {
      const known = new Set(files.get(path)?.split("\n"));
      return after
        .get(path)
        ?.split("\n")
        .filter((line) => !known.has(line));
    });
    expect(added).to.deep.equal([
      '  "version": "99.1.0",',
      '  "version": "99.1.0",',
      '      "version": "99.1.0",',
      '  { version: "99.1.0", formats: {}, features: [] },',
      "## 99.1.0",
      `## From ${released}`,
      "tar -xzf skein-99.1.0.tgz",
      "tar -xzf skein-99.1.0.tgz",
    ]);
  });

  it("renames a version that is not released", () => {
    const begun = change(files, released, "99.1.0");
    expect(change(begun, "99.1.0", "99.0.1")).to.deep.equal(change(files, released, "99.0.1"));
  });

  it("rejects a malformed or a past version", () => {
    for (const next of ["", "99.1", "v99.1.0", "99.01.0", "99.1.0 x", "0.9.0", released]) {
      expect(planVersionChange(files, { released, current: released, next }).ok, next).to.equal(
        false,
      );
    }
  });
});
