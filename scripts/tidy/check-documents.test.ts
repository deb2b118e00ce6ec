import { expect } from "chai";
import { checkLimits, renderLimits } from "./check-documents.ts";

const LIMITS = new Map([
  [
    "packages/common/src/limits.ts",
    "/** Top. */\n\n// Section\n/** Why it is. */\nexport const A_MAX = 4 * 1024;\n" +
      "/**\n * Two\n * lines.\n */\nexport const B_MS: number = 5;\n",
  ],
]);

describe("tidy of documents", () => {
  it("renders the limits with their reasons", () => {
    const lines = renderLimits(LIMITS).split("\n");
    expect(lines).to.include("| `A_MAX` | `4 * 1024` | Why it is. |");
    expect(lines).to.include("| `B_MS` | `5` | Two lines. |");
  });

  it("finds limit and document in step", () => {
    expect(checkLimits(LIMITS, renderLimits(LIMITS))).to.deep.equal([]);
  });

  it("finds a limit without a row, and a row without a limit", () => {
    const document = "| `A_MAX` | 1 | x |\n| `OLD_MAX` | 1 | x |";
    const found = checkLimits(LIMITS, document).map(({ advice }) => advice);
    expect(found).to.have.length(2);
    expect(found[0]).to.contain("B_MS");
    expect(found[1]).to.contain("OLD_MAX");
  });
});
