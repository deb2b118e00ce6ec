import fs from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { decodeFileName, encodeFileName } from "@skein/common/system/fs/file-names";
import { needLinux } from "@skein/common/system/skip.testing";
import { expect } from "chai";
import fc from "fast-check";
import { listChanges } from "./layer-changes.ts";
import { type LayerEntry, listLayer } from "./layer-listing.ts";

describe("the changes in a writable layer", () => {
  before(function () {
    needLinux(this); // The listing needs GNU tar.
  });
  let base = "";
  beforeEach(() => {
    base = fs.mkdtempSync(join(tmpdir(), "skein-layer-"));
  });
  afterEach(() => fs.rmSync(base, { recursive: true }));

  it("lists any name, link and mode as the file system has it", async () => {
    const names = fc
      .uint8Array({ min: 1, minLength: 1, maxLength: 12 })
      .map((bytes) => decodeFileName(Buffer.from(bytes.filter((byte) => byte !== 0x2f))));
    const awkward = ['" -> "', "a\\", " user.overlay.opaque", "\n", "é??"];
    const modes = fc.sample(fc.nat(0o7777), { seed: 1, numRuns: 305 });
    const all = [...awkward, ...fc.sample(names, { seed: 1, numRuns: 300 })];
    const expected = all.map((name, at) => {
      const [directory, link] = [`/d${at}${name}`, `/l${at}${name}`];
      const permissions = (modes[at] ?? 0) | 0o700;
      fs.mkdirSync(encodeFileName(base + directory));
      fs.chmodSync(encodeFileName(base + directory), permissions);
      fs.symlinkSync(encodeFileName(`${name}.`), encodeFileName(base + link));
      return { directory, link, permissions, linkTarget: `${name}.` };
    });

    const layer = await listLayer(base);
    expect(layer.size).to.equal(2 * all.length + 1);
    for (const { directory, link, permissions, linkTarget } of expected) {
      expect(layer.get(directory)).to.include({ kind: "directory", permissions, isOpaque: false });
      expect(layer.get(link)).to.include({ kind: "link", linkTarget });
    }
  });

  it("reads no content", async () => {
    fs.writeFileSync(join(base, "disk"), "");
    fs.truncateSync(join(base, "disk"), 2 ** 40);
    expect((await listLayer(base)).get("/disk")).to.include({ kind: "file", bytes: 2 ** 40 });
  });

  it("follows whiteouts and opaque directories, but no link of the image", () => {
    for (const path of ["etc/motd", "gone/a", "new/old", "new/sub/old", "new/sub/kept"]) {
      fs.mkdirSync(dirname(join(base, path)), { recursive: true });
      fs.writeFileSync(join(base, path), "");
    }
    fs.symlinkSync("etc", join(base, "link"));
    const { mode, uid, gid } = fs.statSync(join(base, "etc"));
    const plain = { permissions: mode & 0o7777, uid, gid, bytes: 0, linkTarget: "" };
    const entry = (kind: LayerEntry["kind"], isOpaque = false) => ({ ...plain, kind, isOpaque });
    const layer = Object.entries({
      "/": entry("directory"),
      "/etc": entry("directory"),
      "/etc/hosts": entry("file"),
      "/gone": entry("whiteout"),
      "/link": entry("directory", true),
      "/link/motd": entry("file"),
      "/never": entry("whiteout"),
      "/new": entry("directory", true),
      "/new/sub": entry("directory"),
      "/new/sub/kept": entry("file"),
    });
    const changes = [...listChanges(new Map(layer), base)];
    expect(changes.map(({ Kind, Path }) => `${"CAD"[Kind]} ${Path}`).join()).to.equal(
      "D /gone,C /link,A /link/motd,C /new,D /new/old,C /new/sub,D /new/sub/old,C /new/sub/kept",
    );
  });
});
