import { mkdtempSync, readdirSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { silentLog } from "@skein/common/io/log";
import { DEFAULT_INGRESS } from "@skein/common/model/ingress-options";
import { expect } from "chai";
import { ErrorPages } from "./error-pages.ts";

describe("a node's error pages", () => {
  let root: string;
  const open = (): ErrorPages => new ErrorPages(join(root, "pages"), silentLog);
  beforeEach(() => {
    root = mkdtempSync(join(tmpdir(), "skein-pages-"));
  });
  afterEach(() => rmSync(root, { recursive: true, force: true }));

  async function save(...names: readonly string[]): Promise<void> {
    const pages = open();
    for (const name of names) pages.put(name, Buffer.from([0xc3, 0xa4]));
    await pages.settled();
  }

  it("survive a restart, unless a manager sends a newer one", async () => {
    await save("kept", "edited");
    const pages = open();
    pages.put("edited", Buffer.from("new"));
    await pages.settled();
    expect([pages.get("kept"), pages.get("edited")]).to.deep.equal(["\xc3\xa4", "new"]);
  });

  it("are deleted a minute after the routes have stopped naming them", async () => {
    await save("used", "unused");
    const pages = open();
    await pages.settled();
    for (const now of [0, 100_000]) pages.tick(now);
    pages.serve({ services: new Map([["web", { ...DEFAULT_INGRESS, errorPage: "used" }]]) });
    for (const now of [200_000, 259_000]) pages.tick(now);
    expect(pages.get("unused")).to.be.a("string");
    pages.tick(260_000);
    await pages.settled();
    expect(pages.get("unused")).to.equal(undefined);
    expect(readdirSync(join(root, "pages"))).to.deep.equal(["used.html"]);
  });

  it("are served although the disk refuses them", async () => {
    writeFileSync(join(root, "pages"), "no directory");
    const pages = open();
    pages.put("page", Buffer.from("text"));
    await pages.settled();
    expect(pages.get("page")).to.equal("text");
  });
});
