/** Checks that the tests in the table of Swarm's features exist and run. */

import { existsSync, readFileSync } from "node:fs";
import { expect } from "chai";
import { notShown } from "./parity/shown.ts";
import { PARITY, type ParityRow } from "./parity/table.ts";
import { SUITES } from "./suites.ts";
import { listSuiteFiles } from "./test/select.ts";

const ROOT = new URL("../", import.meta.url);
const STORIES = "test/scenarios/transcripts.test.ts";
const RECORDED = "test/docker/golden.test.ts";
const SESSIONS = "test/fixtures/docker-cli/";

function source(file: string): string {
  return readFileSync(new URL(file, ROOT), "utf8");
}

/** The commands of the recorded sessions that the tests replay. */
function recordedCommands(): readonly string[] {
  const sessions = source(RECORDED).match(/(?<=const SESSIONS = \[)[^;]*/)?.[0] ?? "";
  return [...sessions.matchAll(/"([a-z-]+)"/g)].flatMap(([, name]) => {
    const steps: readonly { readonly argv: readonly string[] }[] = JSON.parse(
      source(`${SESSIONS}${name}.json`),
    );
    return steps.map(({ argv }) => argv.join(" "));
  });
}

/** Whether the row's test exists: as a recorded command, a story file or an unskipped `it`. */
function isThere({ file, title }: ParityRow): boolean {
  if (file === RECORDED) return recordedCommands().some((command) => command.startsWith(title));
  if (file === STORIES) {
    const story = `test/scenarios/transcripts/${title.replaceAll(" ", "-")}.txt`;
    return existsSync(new URL(story, ROOT));
  }
  return (
    existsSync(new URL(file, ROOT)) && /\bit(Unless\w+)?\(["`]$/.test(before(source(file), title))
  );
}

function before(text: string, title: string): string {
  const at = text.indexOf(title);
  return at < 0 ? "" : text.slice(Math.max(0, at - 20), at);
}

const GATE_FILES = SUITES.filter(({ tier }) => tier !== "long").flatMap(listSuiteFiles);

/** Whether the file runs on every commit. */
function isRun(file: string): boolean {
  return GATE_FILES.includes(file);
}

describe("the table of parity with Swarm", () => {
  const rows = PARITY.flatMap((section) => section.rows);

  it("is compared with what passed in a run of tests", () => {
    const row = (file: string, title: string) => ({ feature: title, here: "yes", file, title });
    const table = [row("a", "x"), row("a", "${order}: y"), row("a", "z"), row("b", "w")];
    const passes = [
      { file: "a", title: "x in full" },
      { file: "a", title: "blue-green: y" },
      { file: "b", title: "z" },
    ];
    expect(notShown(["a"], passes, table)).to.deep.equal(["z"]);
    expect(notShown(["a", "b"], passes, table)).to.deep.equal(["z", "w"]);
  });

  it("has a verdict and a test that some suite runs for every feature", () => {
    expect(rows.length).to.be.greaterThan(40);
    for (const row of rows) {
      expect(row.here, row.feature).to.match(/^(yes|limited|no|more)\b/);
      expect(isThere(row), `${row.feature}: no test "${row.title}" in ${row.file}`).to.equal(true);
      expect(isRun(row.file), `${row.feature}: no suite runs ${row.file}`).to.equal(true);
    }
  });
});
