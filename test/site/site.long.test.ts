/** Builds the manual's site with MkDocs, from the repository and from copies with a broken link. */
import { spawnSync } from "node:child_process";
import {
  appendFileSync,
  cpSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect } from "chai";

const BUILD_MS = 300_000;
const SOURCES = [
  "mkdocs.yml",
  "scripts/site",
  "docs",
  "examples",
  "CHANGELOG.md",
  "CONTRIBUTING.md",
];

function buildSite(root: string, site: string): { status: number | null; stderr: string } {
  return spawnSync("mkdocs", ["build", "--site-dir", site], {
    cwd: root,
    encoding: "utf8",
    env: { ...process.env, PYTHONDONTWRITEBYTECODE: "1" },
    timeout: BUILD_MS,
  });
}

describe("the manual's site", function manualSite() {
  this.timeout(BUILD_MS);
  let directory: string;
  beforeEach(() => {
    directory = mkdtempSync(join(tmpdir(), "skein-site-"));
  });
  afterEach(() => rmSync(directory, { recursive: true, force: true }));

  it("has every page in its search, the diagrams, and the files outside docs/", () => {
    const { status, stderr } = buildSite(".", directory);
    expect(status, stderr).to.equal(0);
    const read = (path: string): string => readFileSync(join(directory, path), "utf8");
    const index: { docs: readonly { location: string }[] } = JSON.parse(
      read("search/search_index.json"),
    );
    const pages = readdirSync("docs", { recursive: true, encoding: "utf8" })
      .filter((path) => path.endsWith(".md"))
      .map((path) => (path === "README.md" ? "" : path.replace(/\.md$/, "/")));
    expect(index.docs.map(({ location }) => location)).to.include.members(pages);
    expect(read("concepts/index.html").match(/class="mermaid"/g)).to.have.length(4);
    expect(read("tutorial/index.html")).to.include('href="../examples/hello/server.js"');
    expect(read("examples/hello/server.js")).to.equal(
      readFileSync("examples/hello/server.js", "utf8"),
    );
  });

  it("fails for a missing page, a missing anchor and a file that it does not have", () => {
    const root = join(directory, "copy");
    mkdirSync(root);
    for (const path of SOURCES) cpSync(path, join(root, path), { recursive: true });
    const links = ["gone.md", "concepts.md#gone", "../README.md"];
    appendFileSync(
      join(root, "docs/tutorial.md"),
      links.map((link) => `\n[a](${link})\n`).join(""),
    );
    const { status, stderr } = buildSite(root, join(directory, "site"));
    expect(status, stderr).to.equal(1);
    for (const link of links) expect(stderr).to.match(new RegExp(`WARNING.*link '${link}'`));
  });
});
