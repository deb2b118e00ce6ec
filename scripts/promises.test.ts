/** Keeps the table of promises in test/README.md true: its tests run on every commit. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { expect } from "chai";
import { SUITES } from "./suites.ts";
import { listSuiteFiles } from "./test/select.ts";

/** These sections of the README promise no behavior. */
const OTHER_SECTIONS = ["Limits", "Performance", "Alternatives", "Documentation"];
/** `.ci/run` calls it after the tiers. */
const MAIN_JOB = "scripts/main-job/experiment.ts";

const [, table = ""] = readFileSync("test/README.md", "utf8").split(/^\| README \|.*\n.*\n/m);
const ROWS = table.slice(0, table.indexOf("\n\n")).split("\n");

describe("the table of promises", () => {
  it("has each section of the README", () => {
    const readme = readFileSync("README.md", "utf8");
    const sections = Array.from(readme.matchAll(/^## (.*)/gm), ([, title]) => title);
    const covered = ROWS.map((row) => row.split("|")[1]?.trim()).filter(Boolean);
    expect([...covered, ...OTHER_SECTIONS]).to.have.members(sections);
  });

  it("names for each promise tests with real processes that run on every commit", () => {
    const real = SUITES.filter(({ tier, background }) => tier === "full" && !background);
    const gate = [...real.flatMap(listSuiteFiles), MAIN_JOB];
    for (const row of ROWS) {
      const files = Array.from(row.matchAll(/\]\((.*?)\)/g), ([, path = ""]) => join("test", path));
      expect(files, row).not.to.have.length(0);
      expect(files.filter((file) => !gate.includes(file))).to.deep.equal([]);
    }
  });
});
