import { readFileSync } from "node:fs";
import { flattenCommands, getCommandPath } from "@skein/cli/commands/shared/command";
import { createProgram } from "@skein/cli/program";
import { LABEL_ROWS } from "@skein/common/model/labels/read";
import { PREVIOUS_RELEASE } from "@skein/common/model/version-floor";
import { expect } from "chai";
import { findErrorCodes, findLabels, findVariables, readSource } from "./names.ts";
import { generatePages } from "./pages.ts";
import { updateReleaseTable } from "./releases-page.ts";
import { findUndescribed, updateRows } from "./table-page.ts";

describe("the reference pages", () => {
  let pages: ReadonlyMap<string, string>;
  before(() => {
    pages = generatePages();
  });

  it("match the code", () => {
    const stale = [...pages].filter(([path, text]) => readFileSync(path, "utf8") !== text);
    const paths = stale.map(([path]) => path);
    expect(paths, "stale pages. Run: npm run reference").to.deep.equal([]);
  });

  it("describe every name", () => {
    const names = [...pages.values()].flatMap(findUndescribed);
    expect(names, "rows to fill in. Run: npm run reference").to.deep.equal([]);
  });

  it("have every command and flag", async () => {
    const page = pages.get("docs/reference/cli.md");
    for (const command of flattenCommands(await createProgram()).slice(1)) {
      expect(page).to.include(`### ${getCommandPath(command)}\n`);
      for (const { flags } of command.options) expect(page).to.include(`| \`${flags}\` |`);
    }
  });

  it("name each option at its command, or link to a command that has its group", async () => {
    const sections = pages.get("docs/reference/cli.md")?.split("\n### ") ?? [];
    for (const command of flattenCommands(await createProgram()).slice(1)) {
      const path = getCommandPath(command);
      const section = sections.find((text) => text.startsWith(`${path}\n`)) ?? "";
      if (section.includes("Short for")) continue;
      // Only the global options are hidden, and the page has them at its top.
      const own = command.options.filter(({ hidden }) => !hidden);
      const missing = own.filter(({ flags, long, helpGroupHeading }) => {
        const group = helpGroupHeading?.slice(0, -1).toLowerCase();
        const names = [`\`${flags}\``, `\`${long}\``, ...(group ? [group] : [])];
        return !names.some((name) => section.includes(name));
      });
      expect(
        missing.map(({ flags }) => flags),
        path,
      ).to.deep.equal([]);
    }
  });

  it("say on the page of versions which features and labels wait for all managers", () => {
    const heading = "| Upgrade | Command version | Features |\n|---|---|---|\n";
    const page = updateReleaseTable(`${heading}| old | row | here |\n`, [
      { version: "1.0.0", formats: { COMMAND_VERSION: 11 } },
      { version: "1.1.0", formats: { COMMAND_VERSION: 15 }, features: ["One", "two"] },
    ]);
    expect(page).to.include(`${heading}| 1.0.0 to 1.1.0 | 11 to 15 | One; two. Labels: `);
    expect(page).to.include("`skein.http.basic-auth.paths`");
    expect(page).not.to.include("`skein.http.redirect`");
  });

  it("have upgrade steps only from the previous release", () => {
    const sections = pages.get("docs/operations/versions.md")?.match(/^## From .*/gm);
    expect(sections, "Keep of older steps only the notes on stored data").to.deep.equal([
      `## From ${PREVIOUS_RELEASE}`,
      "## From an older release",
    ]);
  });

  it("gain and lose rows with the code, and keep the descriptions", () => {
    const table = (...rows: readonly string[]): string =>
      ["| Name | Type | Text |", "|---|---|---|", ...rows, "", "End."].join("\n");
    const kept = "| `a.<x>` | t | Kept |";
    const page = updateRows(table(kept, "| `gone` | t | Old |"), new Set(["new", "a."]));
    expect(page).to.equal(table(kept, "| `new` | | |"));
    expect(findUndescribed(page)).to.deep.equal(["new"]);
  });

  it("find names in each form that the source uses", () => {
    const codes = `{ code: "a" }; code: "b" | "c"; failure(\n503, "d", x);
      rejectCommand("e", x); x.rejectCommand("f", x); "g-h": { status: 409 }`;
    expect([...findErrorCodes(codes)]).to.deep.equal(["g-h", "a", "b", "c", "d", "e"]);
    expect([...findLabels('"skein.a.b-c" "skein.sock"')]).to.deep.equal(["skein.a.b-c"]);
    const variables = findVariables('const SKEIN_A = env["B_B"]; const { SKEIN_C } = env;');
    expect([...variables])
      .to.include.members(["B_B", "SKEIN_C"])
      .and.not.include("SKEIN_A");
  });
});

describe("the table of labels", () => {
  it("has every label that the source names", () => {
    const known = [...LABEL_ROWS.keys()];
    const isKnown = (name: string) => known.some((label) => `${label}.`.startsWith(`${name}.`));
    const found = [...findLabels(readSource())];
    expect(found.length).to.be.above(60);
    expect(
      found.filter((name) => !isKnown(name)),
      "add it to model/labels/table.ts",
    ).to.deep.equal([]);
  });
});
