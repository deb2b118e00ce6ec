import { expect } from "chai";
import { checkPages } from "./check-pages.ts";

const OTHER = "# B\n## The `x` flag, again\n## Twice\n## Twice\n```\n## Comment\n```";
const DEAD = ["dead-link"];

describe("tidy of pages", () => {
  const rows = [
    { name: "one title and a good link", text: "# A\n[b](b.md)", rules: [] },
    { name: "two titles", text: "# A\n# B", rules: ["one-title"] },
    { name: "a title in a code block", text: "# A\n```\n# not\n```", rules: [] },
    { name: "a missing page", text: "# A\n[b](c.md#d)", rules: DEAD },
    { name: "an external link", text: "# A\n[b](https://x.org)", rules: [] },
    { name: "an anchor with punctuation", text: "# A\n[b](b.md#the-x-flag-again)", rules: [] },
    { name: "a repeated heading", text: "# A\n[b](b.md#twice-1)", rules: [] },
    { name: "a missing anchor", text: "# A\n[b](b.md#twice-2)", rules: DEAD },
    { name: "an anchor in a code block", text: "# A\n[b](b.md#comment)", rules: DEAD },
    { name: "anchors on the same page", text: "# A\n[a](#a) [b](#b)", rules: DEAD },
    { name: "a link that leaves the npm package", text: "# A\n[s](../source.ts)", rules: DEAD },
  ];
  for (const { name, text, rules } of rows) {
    it(`checks ${name}`, () => {
      const pages = new Map(Object.entries({ "docs/a.md": text, "docs/b.md": OTHER }));
      const exists = (path: string): boolean => pages.has(path) || path === "source.ts";
      const found = checkPages({ pages, exists, packaged: ["docs"] });
      expect(found.map(({ rule }) => rule)).to.deep.equal(rules);
    });
  }

  it("checks the README against the npm package", () => {
    const pages = new Map([["README.md", "# A\n[b](docs/b.md)"]]);
    expect(checkPages({ pages, exists: () => true, packaged: ["docs"] })).to.deep.equal([]);
    expect(checkPages({ pages, exists: () => true, packaged: ["doc"] })).to.have.length(1);
  });
});
