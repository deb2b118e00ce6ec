import { randomBytes } from "node:crypto";
import fs from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { PassThrough, Readable } from "node:stream";
import { buffer } from "node:stream/consumers";
import { type Pack, tar } from "@skein/common/system/fs/tar";
import { needLinux } from "@skein/common/system/skip.testing";
import { expect } from "chai";
import { ContainerFiles } from "../../engine/container/container-files.ts";
import { extractContainerFiles, packContainerFiles } from "./container-tar.ts";

describe("copying a container's files", () => {
  before(function () {
    needLinux(this); // Containers need Linux.
  });
  let base = "";
  let files: ContainerFiles;
  beforeEach(() => {
    base = fs.mkdtempSync(join(tmpdir(), "skein-copy-"));
    for (const name of ["root", "volume", "outside"]) fs.mkdirSync(join(base, name));
    files = new ContainerFiles({ source: join(base, "root"), readOnly: false }, [
      { target: "/srv/data", source: join(base, "volume"), readOnly: false },
      { target: "/fixed", source: join(base, "outside"), readOnly: true },
    ]);
  });
  afterEach(() => fs.rmSync(base, { recursive: true }));

  /** Resolves with the refusal, or "". */
  async function put(...headers: Parameters<Pack["entry"]>[0][]): Promise<string> {
    const pack = tar.pack();
    for (const header of headers) pack.entry(header, header.type === undefined ? "text" : "");
    pack.finalize();
    return extractContainerFiles(files, "/", Readable.from([await buffer(pack)])).then(
      () => "",
      String,
    );
  }

  it("follows links as the container would", async () => {
    const output = await put(
      { name: "absolute", type: "symlink", linkname: join(base, "outside") },
      { name: "relative", type: "symlink", linkname: "../outside" },
      { name: "absolute/a" },
      { name: "relative/b" },
    );
    expect(output).to.equal("");
    expect(fs.readdirSync(join(base, "outside"))).to.deep.equal([]);
    expect(fs.readdirSync(join(base, "root", base, "outside"))).to.deep.equal(["a"]);
    expect(fs.readdirSync(join(base, "root/outside"))).to.deep.equal(["b"]);
  });

  it("writes into volumes, without a setuid bit", async () => {
    await put({ name: "srv/data/tool", mode: 0o4755 });
    expect(fs.statSync(join(base, "volume/tool")).mode & 0o7777).to.equal(0o755);
  });

  it("refuses devices, paths upward, read-only mounts and loops", async () => {
    expect(await put({ name: "d", type: "character-device" })).to.contain("only files");
    expect(await put({ name: "../outside/a" })).to.contain("invalid path");
    expect(await put({ name: "fixed/a" })).to.contain("read-only");
    expect(await put({ name: "l", type: "symlink", linkname: "l" }, { name: "l/a" })).to.contain(
      "too many links",
    );
  });

  it("resolves a link again after an entry has replaced it", async () => {
    await put(
      { name: "l", type: "symlink", linkname: "/" },
      { name: "l/l", type: "symlink", linkname: "/srv/data" },
      { name: "l/a" },
    );
    expect(fs.readdirSync(join(base, "volume"))).to.deep.equal(["a"]);
  });

  it("opens a directory once for all its files, and leaves none open", async () => {
    const countOpen = () => fs.readdirSync("/proc/self/fd").length;
    const before = countOpen();
    const names = Array.from({ length: 200 }, (_, at) => `d${at}/deep/file`);
    await put(...names.map((name) => ({ name })), {
      name: "d0/link",
      type: "link",
      linkname: "d199/deep/file",
    });
    expect(fs.statSync(join(base, "root/d0/link")).nlink).to.equal(2);

    await files.keepOpen(async () => {
      for (const name of names) expect(files.stat(`/${name}`)?.size).to.equal(4);
      expect(countOpen()).to.be.below(before + 70);
    });
    await files.keepOpen(async () => {
      files.stat("/d0/deep/file");
      // A link that is swapped in is not followed: the open directory still leads to the file.
      fs.renameSync(join(base, "root/d0"), join(base, "root/moved"));
      fs.symlinkSync(join(base, "outside"), join(base, "root/d0"));
      expect(files.stat("/d0/deep/file")?.size).to.equal(4);
    });
    expect(files.stat("/d0/deep/file")).to.equal(undefined);
    expect(countOpen()).to.be.at.most(before);
  });

  it("copies files of any size whole", async () => {
    const contents = [0, 1, 65_536, 65_537, 1_300_000].map((bytes) => randomBytes(bytes));
    fs.mkdirSync(join(base, "root/a"));
    for (const [at, data] of contents.entries()) fs.writeFileSync(join(base, `root/a/${at}`), data);
    const archive = new PassThrough();
    await Promise.all([
      packContainerFiles(files, "/a", "copy", archive),
      extractContainerFiles(files, "/", archive),
    ]);
    for (const [at, data] of contents.entries())
      expect(fs.readFileSync(join(base, `root/copy/${at}`)).equals(data), `${at}`).to.equal(true);
  });

  it("reads back what it wrote", async () => {
    await put({ name: "a/b/c" }, { name: "a/l", type: "symlink", linkname: "b/c" });
    const archive = new PassThrough();
    await Promise.all([
      packContainerFiles(files, "/a", "copy", archive),
      extractContainerFiles(files, "/", archive),
    ]);
    expect(fs.readFileSync(join(base, "root/copy/l"), "utf8")).to.equal("text");
  });
});
