/** Packs and unpacks directories on a real file system. */
import { promises as fs } from "node:fs";
import os from "node:os";
import { join } from "node:path";
import { Readable } from "node:stream";
import { expect } from "chai";
import fc from "fast-check";
import type { Headers } from "tar-stream";
import tar from "tar-stream";
import type { BundleEntry } from "../../bundle/archive-rules.ts";
import { removeTree } from "../fs/remove-tree.ts";
import { pollUntil } from "../poll.ts";
import { needLinux } from "../skip.testing.ts";
import { ByteReader } from "./byte-reader.ts";
import { applyDelta, compareArchives, encodeDelta } from "./delta.ts";
import { listBundleDirectory, stampBundlePaths } from "./list-directory.ts";
import { digestArchive, packDirectory } from "./pack.ts";
import { checkBundleArchive, readBundleArchive, readHeader } from "./read-archive.ts";
import { countPadding, measureHeader, TRAILER_BYTES, writeHeader } from "./tar-header.ts";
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
    const listing = listBundleDirectory(root);
    expect(listing.ok ? "" : listing.error).to.include(
      "users is a link that points outside the bundle",
    );
  });

  for (const bytes of [4, 512, 600_000]) {
    it(`notice a file of ${bytes} bytes that shrinks or grows while it is packed`, async () => {
      await plant(root, { "a.js": "1".repeat(bytes) });
      const entries = listEntries(root);
      for (const changed of [bytes - 1, bytes + 1]) {
        await fs.truncate(join(root, "a.js"), changed);
        const packing = digestArchive(packDirectory(root, entries));
        expect(await packing.catch(String)).to.include("a.js changed while it was read");
      }
    });
  }

  it("get a new stamp when a file changes or appears", async () => {
    await plant(root, FILES);
    const paths = listEntries(root).map(({ path }) => path);
    const stamps = new Set([stampBundlePaths(root, paths)]);
    expect(listBundleDirectory(root)).to.have.nested.property("value.stamp", [...stamps][0]);

    for (const path of ["lib/big", "new", "lib/new"]) {
      // A change within the same tick of the file system's clock would leave the ctime as it is.
      const tick = async () => (await fs.stat(join(root, "lib"))).ctimeMs + 20 < Date.now();
      await pollUntil(tick, { timeoutMs: 10_000, intervalMs: 5 });
      await fs.writeFile(join(root, path), Buffer.alloc(600_000, 8));
      stamps.add(stampBundlePaths(root, paths));
    }
    expect(stamps.size).to.equal(4);
  });

  it("come back from several batches, around large files", async () => {
    const [source, copy] = [join(root, "source"), join(root, "copy")];
    const sizes = [0, 1, 511, 400_000, 524_288, 524_289, 400_000, 400_000, 524_288, 7];
    await plant(source, Object.fromEntries(sizes.map((n, at) => [`d/${at}`, `${at}`.repeat(n)])));
    await unpackBundleArchive(await buildArchive(source), copy);
    for (const [at, bytes] of sizes.entries())
      expect((await fs.readFile(join(copy, `d/${at}`), "utf8")) === `${at}`.repeat(bytes)).to.equal(
        true,
      );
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

describe("the headers of a bundle's archive", () => {
  // The lengths are around those of ustar's fields, and those at which a pax record gains a digit.
  const lengths = fc.oneof(
    ...[
      [1, 12],
      [40, 60],
      [85, 104],
      [150, 158],
      [980, 995],
    ].map(([min = 1, max = 1]) => fc.integer({ min, max })),
  );
  const part = fc
    .tuple(fc.constantFrom("a", "a", "a", "é", "😀", "\n", "="), lengths)
    .map(([first, length]) => first.padEnd(length, "b"));
  const paths = fc.array(part, { minLength: 1, maxLength: 4 }).map((parts) => parts.join("/"));
  const entries = fc.oneof(
    fc.record({ kind: fc.constant("directory" as const), path: paths }),
    fc.record({ kind: fc.constant("link" as const), path: paths, target: paths }),
    fc.record({
      kind: fc.constant("file" as const),
      path: paths,
      bytes: fc.nat(5000),
      isExecutable: fc.boolean(),
    }),
  );

  /** Earlier releases wrote the archives with this library. */
  async function packWithLibrary(entry: BundleEntry): Promise<Buffer> {
    const same = { name: entry.path, mode: 0o755, uid: 0, gid: 0, mtime: new Date(0) };
    const pack = tar.pack();
    if (entry.kind === "directory")
      pack.entry({ ...same, name: `${entry.path}/`, type: "directory" });
    if (entry.kind === "link") pack.entry({ ...same, type: "symlink", linkname: entry.target });
    if (entry.kind === "file")
      pack.entry({ ...same, mode: entry.isExecutable ? 0o755 : 0o644 }, Buffer.alloc(entry.bytes));
    pack.finalize();
    return readBytes(pack);
  }

  it("are the bytes that earlier releases wrote, and give their entry back", () =>
    fc.assert(
      fc.asyncProperty(entries, async (entry) => {
        const bytes = entry.kind === "file" ? entry.bytes : 0;
        const archive = encodeArchive([[entry, Buffer.alloc(bytes)]]);
        expect(archive.equals(await packWithLibrary(entry))).to.equal(true);
        const read = await readHeader(new ByteReader(inChunks(archive, 700), "it"));
        expect(read?.entry).to.deep.equal({ ...entry });
        expect(read?.bytes.equals(archive.subarray(0, measureHeader(entry)))).to.equal(true);
      }),
      { numRuns: 500 },
    ));

  it("are refused after a change to any byte of the archive outside a file", () => {
    const archive = encodeFiles({ a: "1", ["é".repeat(60)]: "2" });
    const contents = [archive.indexOf("1\0\0", 512), archive.lastIndexOf("2\0\0")];
    return fc.assert(
      fc.asyncProperty(
        fc.nat(archive.length - 1),
        fc.integer({ min: 1, max: 255 }),
        async (at, bits) => {
          const changed = Buffer.from(archive);
          changed.writeUInt8(archive.readUInt8(at) ^ bits, at);
          // A pax record has no checksum, so another name there is another valid archive.
          const isName = at >= archive.indexOf("é") && at < archive.lastIndexOf("\n");
          const { ok } = await checkBundleArchive(inChunks(changed, 700));
          if (!isName) expect(ok).to.equal(contents.includes(at));
        },
      ),
      { numRuns: 500 },
    );
  });
});

describe("a delta between archives", () => {
  const names = fc.constantFrom("a", "a-b", "a.js", "b", "c".repeat(120), "é");
  const texts = fc
    .tuple(
      fc.constantFrom("", "x", "y"),
      fc.constantFrom(0, 1, 511, 70_000),
      fc.constantFrom("", "x", "y"),
    )
    .map(([head, bytes, tail]) => head + "0".repeat(bytes) + tail);
  const archives = fc.dictionary(names, texts).map(encodeFiles);
  const computeDelta = (base: Buffer, next: Buffer, bytes = 4096): Promise<Buffer> =>
    readBytes(encodeDelta(compareArchives(inChunks(base, bytes), inChunks(next, bytes))));

  it("gives the new archive, however the streams are cut", () =>
    fc.assert(
      fc.asyncProperty(
        archives,
        archives,
        fc.integer({ min: 100, max: 100_000 }),
        async (base, next, bytes) => {
          const delta = await computeDelta(base, next, bytes);
          const applied = await readBytes(
            applyDelta(inChunks(delta, bytes), inChunks(base, bytes)),
          );
          expect(applied.equals(next)).to.equal(true);
        },
      ),
    ));

  it("holds only the entries that were added or changed", async () => {
    const files = Object.fromEntries(Array.from({ length: 1000 }, (_, at) => [`f${at}`, `${at}`]));
    const { f7: _removed, ...rest } = files;
    const next = encodeFiles({ ...rest, f3: "x", f500: "longer", added: "new" });
    expect((await computeDelta(encodeFiles(files), next)).length).to.be.lessThan(4000);
  });

  it("is refused if it is cut off, goes on after its end, or outruns its base", async () => {
    const [base, next] = [encodeFiles({ a: "1", b: "2" }), encodeFiles({ a: "1", b: "3" })];
    const delta = await computeDelta(base, next);
    const apply = (changes: Buffer, old = base) =>
      readBytes(applyDelta(inChunks(changes, 99), inChunks(old, 99))).catch(String);
    for (const length of [0, 3, 5, 100, delta.length - 5, delta.length - 1])
      expect(await apply(delta.subarray(0, length))).to.include("the delta ends early");
    expect(await apply(Buffer.concat([delta, delta]))).to.include("malformed");
    expect(await apply(Buffer.alloc(1000))).to.include("malformed");
    expect(await apply(delta, base.subarray(0, 600))).to.include(
      "the base of the delta ends early",
    );
  });

  it("of random bytes gives no more than it and its base hold", () =>
    fc.assert(
      fc.asyncProperty(fc.uint8Array({ max: 3, maxLength: 40 }), async (noise) => {
        const applied = applyDelta(
          inChunks(Buffer.from(noise), 7),
          inChunks(Buffer.alloc(900), 99),
        );
        const result = await readBytes(applied).catch((error: Error) => error);
        if (result instanceof Error) expect(result.message).to.match(/ends early|malformed/);
        else expect(result.length).to.be.at.most(900 + noise.length);
      }),
    ));
});

function encodeArchive(entries: readonly (readonly [BundleEntry, Buffer])[]): Buffer {
  const parts = entries.flatMap(([entry, contents]) => {
    const header = Buffer.alloc(measureHeader(entry), 0xff);
    writeHeader(entry, header, 0);
    return [header, contents, Buffer.alloc(countPadding(contents.length))];
  });
  return Buffer.concat([...parts, Buffer.alloc(TRAILER_BYTES)]);
}

function encodeFiles(files: Readonly<Record<string, string>>): Buffer {
  return encodeArchive(
    Object.keys(files)
      .sort()
      .map((path) => {
        const contents = Buffer.from(files[path] ?? "");
        return [{ kind: "file", path, bytes: contents.length, isExecutable: false }, contents];
      }),
  );
}

/** Each chunk overwrites the one before, as when a manager reads its disk. */
async function* inChunks(all: Buffer, bytes: number): AsyncIterable<Uint8Array> {
  const chunk = Buffer.alloc(bytes);
  for (let at = 0; at < all.length; at += bytes) yield chunk.subarray(0, all.copy(chunk, 0, at));
}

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
  for await (const part of source) parts.push(Buffer.from(part));
  return Buffer.concat(parts);
}

function listEntries(root: string): readonly BundleEntry[] {
  const listing = listBundleDirectory(root);
  return listing.ok ? listing.value.entries : expect.fail(listing.error);
}

async function buildArchive(root: string): Promise<AsyncIterable<Uint8Array>> {
  return packDirectory(root, listEntries(root));
}

async function computeDigest(root: string): Promise<string> {
  return (await digestArchive(await buildArchive(root))).digest;
}
