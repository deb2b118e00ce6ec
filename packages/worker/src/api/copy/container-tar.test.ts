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
