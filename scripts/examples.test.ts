import { readFileSync } from "node:fs";
import { expect } from "chai";

const read = (path: string) => readFileSync(new URL(`../${path}`, import.meta.url), "utf8");

describe("the guide to Traefik", () => {
  it("shows the files that test/real-programs deploys", () => {
    const blocks = [...read("docs/guides/traefik.md").matchAll(/```yaml\n# (\S+)\n([^]*?)```/g)];
    expect(blocks).to.have.lengthOf(4);
    for (const [, path = "", shown] of blocks) expect(shown, path).to.equal(read(path));
  });
});

describe("examples/shop", () => {
  it("has the Compose file that the first page shows", () => {
    const shown = `# compose.yml\n${read("examples/shop/compose.yml")}\`\`\``;
    expect(read("docs/operations/one-server.md")).to.include(shown);
  });

  it("names the version of its package that the tests give it", () => {
    const { dependencies } = JSON.parse(read("examples/shop/package.json"));
    expect(JSON.parse(read("package.json")).devDependencies).to.include(dependencies);
  });
});
