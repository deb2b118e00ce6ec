import fs from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { expect } from "chai";
import { isSearchDue, searchMount } from "./unnamed-mounts.ts";

describe("the search for data in a mount", () => {
  let path = "";
  const search = (filledAt = Date.now() + 1000) =>
    searchMount({ mount: { name: "db:/data" }, path, filledAt, searchAt: 0 });

  beforeEach(() => {
    path = fs.mkdtempSync(join(tmpdir(), "skein-mount-"));
    fs.mkdirSync(join(path, "a"));
    fs.writeFileSync(join(path, "a/seed"), "from the image");
    fs.utimesSync(join(path, "a/seed"), 1, 1);
  });
  afterEach(() => fs.rmSync(path, { recursive: true, force: true }));

  it("skips the image's files, empty files and links, until a file changes", async () => {
    fs.writeFileSync(join(path, "lock"), "");
    fs.symlinkSync(".", join(path, "loop"));
    expect(await search()).to.equal(false);
    fs.appendFileSync(join(path, "a/seed"), "a row");
    expect(await search()).to.equal(true);
  });

  for (const file of ["new", "a/new", "a/seed"]) {
    it(`is not repeated until ${file} is written`, async () => {
      const watched = { mount: { name: "db:/data" }, path, filledAt: Infinity, searchAt: 0 };
      await sleep(20); // The kernel's file times are coarse.
      expect((await searchMount(watched)) || (await searchMount(watched))).to.equal(false);
      expect(isSearchDue({ ...watched, searchAt: 0 })).to.equal(false);
      fs.writeFileSync(join(path, file), "of equal size.");
      expect(isSearchDue({ ...watched, searchAt: 0 })).to.equal(true);
    });
  }

  it("finds a file that came later with an old time, and nothing in a missing path", async () => {
    expect(await search(0)).to.equal(true);
    fs.rmSync(path, { recursive: true });
    expect(await search(0)).to.equal(false);
  });
});
