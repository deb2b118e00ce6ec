/** The dashboard's files stay small, so that it loads at once, even over a tunnel. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { gzipSync } from "node:zlib";
import { expect } from "chai";
import { PAGE } from "./browser.ts";

const FIRST_SIGHT = ["index.html", "app.js", "app.css", "icon.svg", "geist.woff2"];
const BYTES_MAX = 100_000;

describe("dashboard: the page's weight", () => {
  it("is at most 100 kB at first sight, compressed", () => {
    const sizes = FIRST_SIGHT.map((name) => gzipSync(readFileSync(join(PAGE, name))).length);
    expect(sizes.reduce((sum, size) => sum + size, 0)).to.be.below(BYTES_MAX);
  });
});
