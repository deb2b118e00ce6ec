import { readdirSync, readFileSync } from "node:fs";
import { expect } from "chai";
import { findRaggedRows, findStaleMessages } from "./check-tables.ts";
import { readSource } from "./names.ts";

const HEADING = "| Code | Message |\n|---|---|\n";

describe("the manual's tables", () => {
  it("have as many cells in each row as in the heading", () => {
    expect(findRaggedRows(`${HEADING}| a | b \\| c |\n| d | e | f |\n`)).to.deep.equal(["d"]);
    const pages = readdirSync("docs", { recursive: true, encoding: "utf8" });
    const ragged = pages
      .filter((path) => path.endsWith(".md"))
      .flatMap((path) =>
        findRaggedRows(readFileSync(`docs/${path}`, "utf8")).map((row) => `${path}: ${row}`),
      );
    expect(ragged).to.deep.equal([]);
  });

  it("quote only error messages that the source has", () => {
    const page = `${HEADING}| a | volume NAME is in use: … |\n| b | FILE is no backup |\n`;
    const source = '`volume ${name} is in ` +\n  "use"; "not a backup"';
    expect(findStaleMessages(page, source)).to.deep.equal(["b: is no backup"]);
    const errors = readFileSync("docs/reference/errors.md", "utf8");
    expect(findStaleMessages(errors, readSource())).to.deep.equal([]);
  });
});
