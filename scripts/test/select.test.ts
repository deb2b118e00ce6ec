/** Which suites a command line selects. */
import { readFileSync } from "node:fs";
import { expect } from "chai";
import { SUITES, type Suite } from "../suites.ts";
import { findFiles } from "./find-files.ts";
import { isLongFile, listSuiteFiles, selectSuites } from "./select.ts";

const unit: Suite = { name: "unit", tier: "quick" };
const images: Suite = { name: "images", tier: "full" };
const hosts: Suite = { name: "five hosts", tier: "full" };
const ALL = [unit, images, hosts];

describe("the selection of suites", () => {
  it("is the tier if no suite is named", () => {
    expect(selectSuites(ALL, "quick", [])).to.deep.equal({ suites: [unit] });
    expect(selectSuites(ALL, "full", [])).to.deep.equal({ suites: [images, hosts] });
  });

  it("leaves no test file out of every tier", () => {
    const covered = new Set(SUITES.flatMap(listSuiteFiles));
    const files = findFiles("**/*.test.ts");
    expect(files).to.include("scripts/test/select.test.ts");
    const missed = files.filter((file) => !covered.has(file));
    expect(missed, "add them to scripts/suites.ts").to.deep.equal([]);
  });

  it("finds named suites in any tier", () => {
    expect(selectSuites(ALL, "quick", ["images"])).to.deep.equal({ suites: [images] });
    expect(selectSuites(ALL, "full", ["images", "unit"])).to.deep.equal({ suites: [unit, images] });
  });

  it("runs no test file twice on a commit, as one user on one Node.js", () => {
    const gate = SUITES.filter(({ tier }) => tier !== "long");
    const files = gate.filter((one) => !one.node && !one.repeatsAsRoot).flatMap(listSuiteFiles);
    expect(files.filter((file, at) => files.indexOf(file) !== at)).to.deep.equal([]);
  });

  it("runs a file on every commit unless its name says long", () => {
    const gate = SUITES.filter(({ tier }) => tier !== "long").flatMap(listSuiteFiles);
    const files = findFiles("**/*.test.ts");
    expect(files.filter((file) => gate.includes(file) === isLongFile(file))).to.deep.equal([]);
  });

  it("runs every file in the long tier that leaves cases to it", () => {
    const long = SUITES.filter(({ env }) => env?.["SKEIN_TEST_LONG"] === "1").flatMap(
      listSuiteFiles,
    );
    const divided = listSuiteFiles({
      name: "",
      tier: "full",
      mocha: ["test/**/*.test.ts"],
      containing: "support/tier.ts",
    });
    expect(divided.filter((file) => !long.includes(file))).to.deep.equal([]);
  });

  it("has a nightly job for each shard of the long tier", () => {
    const long = SUITES.filter(({ tier }) => tier === "long");
    const shards = new Set(long.map(({ name }) => name.split(":")[0]));
    const workflow = readFileSync(".github/workflows/nightly.yml", "utf8");
    const jobs = Array.from(workflow.matchAll(/^ +- long (\S+)$/gm), ([, shard]) => shard);
    expect(jobs).to.have.members([...shards]);
  });

  it("takes a name of two tiers from the tier that was asked for", () => {
    const more = [
      { ...images, tier: "long" },
      { name: "images: new", tier: "long" },
    ] as const;
    const all = [...ALL, ...more];
    expect(selectSuites(all, "quick", ["images"])).to.deep.equal({ suites: [images] });
    expect(selectSuites(all, "long", ["images"])).to.deep.equal({ suites: more });
  });

  it("reduces suites to the named files, and keeps how they run", () => {
    const files = ["test/kernel/planes.test.ts", "test/failures/no-harm.test.ts"];
    const selection = selectSuites(SUITES, "quick", [`./${files[0]}`, `${files[1]}`, "lint"]);
    const suite = (name: string) => SUITES.find((one) => one.name === name);
    expect(selection).to.deep.equal({
      suites: [
        suite("lint"),
        { ...suite("kernel plane"), mocha: [files[0]] },
        { ...suite("failures"), mocha: [files[1]] },
      ],
    });
    expect(selectSuites(SUITES, "quick", ["test/absent.test.ts"])).to.deep.equal({
      error: "Cannot run tests: no suite has the file test/absent.test.ts.",
    });
  });

  it("takes a file of two tiers from the tier that was asked for", () => {
    const tiers = (["quick", "full", "long"] as const).flatMap((tier) => {
      const selection = selectSuites(SUITES, tier, ["test/failures/singleton.test.ts"]);
      return "suites" in selection ? selection.suites.map((suite) => suite.tier) : [];
    });
    expect(tiers).to.deep.equal(["full", "full", "long"]);
  });

  it("finds the parts of a suite by their common name", () => {
    const parts = ["unit: a", "unit: b"].map((name) => ({ ...unit, name }));
    expect(selectSuites([...parts, images], "full", ["unit"])).to.deep.equal({ suites: parts });
  });

  it("lists all suites if one name is unknown", () => {
    expect(selectSuites(ALL, "quick", ["unit", "imags"]))
      .to.have.property("error")
      .that.includes(
        'no suite "imags".\nThe quick tier: unit\nThe full tier: images, "five hosts"\n',
      );
  });
});
