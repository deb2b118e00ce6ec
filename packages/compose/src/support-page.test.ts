import { readFileSync } from "node:fs";
import { expect } from "chai";
import { renderComposeReference } from "./support-page.ts";

describe("docs/reference/compose.md", () => {
  it("matches the table (npx tsx scripts/compose-page.ts --write)", () => {
    const page = readFileSync(
      new URL("../../../docs/reference/compose.md", import.meta.url),
      "utf8",
    );
    expect(page).to.equal(renderComposeReference());
  });
});
