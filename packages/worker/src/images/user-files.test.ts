import { spawnSync } from "node:child_process";
import { mkdirSync, mkdtempSync, symlinkSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { removeTree } from "@skein/common/system/fs/remove-tree";
import { needLinux } from "@skein/common/system/skip.testing";
import { expect } from "chai";
import { unpackLayer } from "./unpack-layer.ts";
import { readPasswdFiles } from "./user-files.ts";

describe("an image's user files", () => {
  let directory: string;
  before(function () {
    directory = mkdtempSync(join(tmpdir(), "skein-user-files-"));
    needLinux(this); // Layers are unpacked with GNU tar.
  });
  // For a user with subordinate ids, the unpacked layers belong to one of those ids.
  after(() => removeTree(directory));

  /** Unpacks a layer whose /etc has these files. Each file holds the layer's name. */
  async function layer(name: string, ...files: readonly string[]): Promise<string> {
    const source = join(directory, `${name}.source`);
    mkdirSync(join(source, "etc"), { recursive: true });
    for (const file of files) writeFileSync(join(source, "etc", file), name);
    expect(spawnSync("tar", ["-cf", `${source}.tar`, "-C", source, "etc"]).status).to.equal(0);
    await unpackLayer(`${source}.tar`, join(directory, name));
    return join(directory, name);
  }

  it("come from the highest layer that has them, but not from below an opaque /etc", async () => {
    const [base, plain, opaque] = await Promise.all([
      layer("base", "passwd", "group"),
      layer("plain", "hosts"),
      layer("opaque", ".wh..wh..opq", "group"),
    ]);
    expect(await readPasswdFiles([plain, base])).to.deep.equal({ passwd: "base", group: "base" });
    const hidden = await readPasswdFiles([plain, opaque, base]);
    expect(hidden).to.deep.equal({ passwd: "", group: "opaque" });
  });

  it("may be symlinks, which are followed only within the image", async () => {
    const links = join(directory, "links");
    mkdirSync(join(links, "etc"), { recursive: true });
    symlinkSync("../../../etc/users", join(links, "etc/passwd"));
    symlinkSync("/etc/hostname", join(links, "etc/group"));
    const files = await readPasswdFiles([links, await layer("store", "users", "group")]);
    expect(files).to.deep.equal({ passwd: "store", group: "" });
  });
});
