/** Packs and unpacks directories on a real file system. */
import { promises as fs } from "node:fs";
import os from "node:os";
import { join } from "node:path";
import { Readable } from "node:stream";
import { expect } from "chai";
import type { Headers } from "tar-stream";
import tar from "tar-stream";
import { removeTree } from "../fs/remove-tree.ts";
import { needLinux } from "../skip.testing.ts";
import { listBundleDirectory } from "./list-directory.ts";
import { digestArchive, packDirectory } from "./pack.ts";
import { checkBundleArchive, readBundleArchive } from "./read-archive.ts";
import { unpackBundleArchive } from "./unpack.ts";

/**
 * The digest of the directory that `plant` makes. If it changes, every existing bundle counts as
 * damaged on every node, so a change to the archive format needs a migration.
 */
const RECORDED = "sha256:bd49d0ccdaaceba20a5e95649d15f6876802eda5bfd821bd263ca4299b920946";

describe("bundles on disk", () => {
  let root: string;
  beforeEach(async () => {
    root = await fs.mkdtemp(join(os.tmpdir(), "skein-bundle-"));
  });
  afterEach(() => removeTree(root));

  it("give one digest, whatever the times, owners and order of creation", async () => {
    const one = join(root, "one");
    const other = join(root, "other");
    await plant(one, FILES);
    await plant(other, Object.fromEntries(Object.entries(FILES).reverse()));
    await fs.utimes(join(other, "server.js"), 1, 2);
    await fs.chmod(join(other, "server.js"), 0o600);
    expect(await computeDigest(one)).to.equal(RECORDED);
    expect(await computeDigest(other)).to.equal(RECORDED);
    await fs.chmod(join(other, "server.js"), 0o700);
    expect(await computeDigest(other)).not.to.equal(RECORDED);
  });

  it("come back as they were, read-only, and can be checked by packing them again", async () => {
    const source = join(root, "source");
    const copy = join(root, "copy");
    await plant(source, FILES);
    const unpacked = await unpackBundleArchive(await buildArchive(source), copy);
    expect(unpacked).to.deep.include({ ok: true });
    expect(await computeDigest(copy)).to.equal(RECORDED);
    expect(await fs.readFile(join(copy, "bin/run"), "utf8")).to.equal(FILES["server.js"]);
    expect((await fs.stat(join(copy, "server.js"))).mode & 0o777).to.equal(0o444);
    expect((await fs.stat(join(copy, "lib"))).mode & 0o777).to.equal(0o555);
    await removeTree(copy);
    expect(await fs.readdir(root)).to.deep.equal(["source"]);
  });

  it("keep names that are not UTF-8", async function latin() {
    needLinux(this);
    const at = (path: string): Buffer => Buffer.from(join(root, path), "latin1");
    await fs.mkdir(at("source/d\xe9"), { recursive: true });
    await fs.writeFile(at("source/d\xe9/caf\xe9"), "latin");
    await fs.writeFile(at("source/d\xe9/caf\xc3\xa9"), "utf");
    await fs.symlink(Buffer.from("d\xe9/caf\xc3\xa9", "latin1"), at("source/link"));
    const [source, copy] = [join(root, "source"), join(root, "copy")];
    expect(await checkBundleArchive(await buildArchive(source))).to.include({ ok: true });
    await unpackBundleArchive(await buildArchive(source), copy);
    expect(await fs.readFile(at("copy/d\xe9/caf\xe9"), "utf8")).to.equal("latin");
    expect(await fs.readFile(at("copy/link"), "utf8")).to.equal("utf");
    expect(await computeDigest(copy)).to.equal(await computeDigest(source));
  });

  it("refuse a link that leads out through a second spelling of another link", async () => {
    const pack = tar.pack();
    pack.entry({ name: "a", type: "symlink", linkname: "\uFFFD\xc3\uFFFD\xa9/.." });
    pack.entry({ name: "\xe9", type: "symlink", linkname: "." });
    pack.finalize();
    const read = await readBundleArchive(pack, () => Promise.resolve());
    expect(read).to.have.property("error").that.includes("points outside");
  });

  it("refuse a link that leads out of the directory, by name", async () => {
    await plant(root, { "a.js": "" });
    await fs.symlink("/etc/passwd", join(root, "users"));
    const listing = await listBundleDirectory(root);
    expect(listing.ok ? "" : listing.error).to.include(
      "users is a link that points outside the bundle",
    );
  });

  it("notice a file that changes while it is packed", async () => {
    await plant(root, { "a.js": "1234" });
    const listing = await listBundleDirectory(root);
    await fs.writeFile(join(root, "a.js"), "12");
    const packing = digestArchive(packDirectory(root, listing.ok ? listing.value.entries : []));
    expect(await packing.catch(String)).to.include("a.js changed while it was read");
  });

  it("get a new stamp when a file changes", async () => {
    await plant(root, FILES);
    const stamp = async () => {
      const listing = await listBundleDirectory(root);
      return listing.ok && listing.value.stamp;
    };
    const before = await stamp();
    expect(await stamp()).to.equal(before);
    await fs.writeFile(join(root, "lib/big"), Buffer.alloc(600_000, 8));
    expect(await stamp()).not.to.equal(before);
  });

  describe("refuse an unsafe archive", () => {
    const hostile: readonly {
      readonly name: string;
      readonly entries: readonly Headers[];
      readonly wrong: string;
    }[] = [
      { name: "../up", entries: [{ name: "../up" }], wrong: "is outside the bundle" },
      { name: "/abs", entries: [{ name: "/abs" }], wrong: "is outside the bundle" },
      {
        name: "a write through a link",
        entries: [{ name: "a", type: "symlink", linkname: "." }, { name: "a/b" }],
        wrong: "no parent directory",
      },
      {
        name: "a device",
        entries: [{ name: "a", type: "character-device" }],
        wrong: "is not a file",
      },
      {
        name: "a hard link",
        entries: [{ name: "a", type: "link", linkname: "/etc/passwd" }],
        wrong: "is not a file",
      },
      {
        name: "a link out",
        entries: [{ name: "a", type: "symlink", linkname: "../.." }],
        wrong: "points outside",
      },
    ];
    for (const { name, entries, wrong } of hostile) {
      it(`with ${name}`, async () => {
        const pack = tar.pack();
        for (const header of entries) pack.entry(header).end();
        pack.finalize();
        const unpacked = await unpackBundleArchive(pack, join(root, "copy"));
        expect(unpacked.ok ? "" : unpacked.error).to.include(wrong);
        const left = await fs.readdir(join(root, "copy"));
        expect(left.filter((name) => name !== "a")).to.deep.equal([]);
        expect(await fs.readdir(root)).to.deep.equal(["copy"]);
      });
    }

    it("cut off anywhere, or of random bytes", async () => {
      await plant(join(root, "source"), FILES);
      const complete = await readBytes(await buildArchive(join(root, "source")));
      for (const length of [1, 511, 513, 1500, complete.length - 1025, complete.length - 1]) {
        const read = await checkBundleArchive(Readable.from([complete.subarray(0, length)]));
        expect(read.ok, `${length} bytes`).to.equal(false);
      }
      const noise = Buffer.from(Array.from({ length: 4096 }, (_, at) => (at * 7919) % 251));
      expect((await checkBundleArchive(Readable.from([noise]))).ok).to.equal(false);
    });

    it("with an endless header, without buffering it", async () => {
      const header = tar.pack();
      header.entry({ name: "a", type: "pax-header" }).end();
      header.finalize();
      const block = (await readBytes(header)).subarray(0, 512);
      // 4 MiB. tar-stream itself refuses a larger size.
      block.write("00020000000\0", 124);
      block.fill(" ", 148, 156);
      const sum = block.reduce((total, byte) => total + byte, 0);
      block.write(`${sum.toString(8).padStart(6, "0")}\0 `, 148);
      let sent = 0;
      const endless = Readable.from(
        (async function* () {
          yield block;
          for (; sent < 1000; sent += 1) yield Buffer.alloc(64 * 1024, 32);
        })(),
      );
      const read = await readBundleArchive(endless, () => Promise.resolve());
      expect(read.ok ? "" : read.error).to.include("header is too long");
      expect(sent).to.be.lessThan(64);
    });

    it("that skein did not pack, because its digest cannot be verified", async () => {
      const pack = tar.pack();
      pack.entry({ name: "a.js", mtime: new Date(5000) }, "x");
      pack.finalize();
      const read = await checkBundleArchive(pack);
      expect(read.ok ? "" : read.error).to.include("not a Skein bundle archive");
    });
  });
});

const FILES: Readonly<Record<string, string>> = {
  "server.js": "console.log('hello');\n",
  "lib/big": "7".repeat(600_000),
  "lib/empty": "",
  "lib-b/ä.txt": "not ASCII",
  [`lib/${"long".repeat(40)}.txt`]: "a name that tar needs a second header for",
  "bin/run": "-> ../server.js",
};

async function plant(root: string, files: Readonly<Record<string, string>>): Promise<void> {
  for (const [path, content] of Object.entries(files)) {
    const full = join(root, path);
    await fs.mkdir(join(full, ".."), { recursive: true });
    if (content.startsWith("-> ")) await fs.symlink(content.slice(3), full);
    else await fs.writeFile(full, content);
  }
}

async function readBytes(source: AsyncIterable<Uint8Array>): Promise<Buffer> {
  const parts: Uint8Array[] = [];
  for await (const part of source) parts.push(part);
  return Buffer.concat(parts);
}

async function buildArchive(root: string): Promise<AsyncIterable<Uint8Array>> {
  const listing = await listBundleDirectory(root);
  return packDirectory(root, listing.ok ? listing.value.entries : []);
}

async function computeDigest(root: string): Promise<string> {
  return (await digestArchive(await buildArchive(root))).digest;
}
