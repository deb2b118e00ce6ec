/** Copies of volumes by patches, with the real copy process and without a cluster. */
import { spawnSync } from "node:child_process";
import { randomBytes } from "node:crypto";
import * as fs from "node:fs";
import { join } from "node:path";
import { PassThrough, Writable } from "node:stream";
import { fail, ok } from "@skein/common/result";
import { needRoot, skip } from "@skein/common/system/skip.testing";
import type { CaptureRequest } from "@skein/worker/volume-jobs/copy/interfaces";
import { expect } from "chai";
import { IS_LONG, selectRows } from "../support/tier.ts";
import { pause, until } from "../support/wait.ts";
import {
  CopyFixture,
  createFreeze,
  expectTree,
  findScript,
  getError,
  listTree,
  PYTHON,
  run,
  unwrap,
} from "./volume-copy/fixture.ts";
import { buildMutant } from "./volume-copy/mutant.ts";
import { runRandomRounds } from "./volume-copy/random-rounds.ts";

const MIB = 1024 * 1024;
const SEED = Number(process.env["SEED"] ?? 1);

/** A file of each kind with each property, a deep path, and a large file with attributes. */
const EVERYTHING = String.raw`import os, stat, struct, sys
os.chdir(sys.argv[1])
acl = struct.pack("<I", 2) + b"".join(struct.pack("<HHi", *e) for e in
    [(1, 7, -1), (2, 4, 999), (4, 5, -1), (16, 7, -1), (32, 0, -1)])
os.mkdir("acl"); open("acl/without", "w").close()
os.setxattr("acl", "system.posix_acl_default", acl)
for name in ["acl/large", "acl/larger", "program", b"new\nline \xff"]:
    with open(name, "wb") as file: file.write(os.urandom(3 << 20 if "large" in str(name) else 9))
os.chown("program", 999, 998); os.chmod("program", 0o6755); os.utime("program", (0, -1.5))
os.setxattr("program", "security.capability", struct.pack("<5I", 0x2000001, 1024, 0, 0, 0))
os.setxattr("program", b"user.a=\n\xff", b"\0\n"); os.setxattr("program", "user.empty", b"")
os.link("program", "second"); os.symlink(b"/\xff" * 200, "link"); os.mkfifo("fifo")
os.setxattr("link", "trusted.a", b"1", follow_symlinks=False)
os.mknod("device", stat.S_IFBLK, os.makedev(60, 70000))
with open("sparse", "wb") as file: file.seek(20 << 20); file.write(b"x"); file.truncate(40 << 20)
for _ in range(40): os.mkdir("d" * 200); os.chdir("d" * 200)
open("deep", "w").write("deep"); os.setxattr("deep", "user.a", b"deep")`;

/** Ends the process at that call of a function that changes files. */
function crashAt(call: number): string {
  return `{ const fs = process.getBuiltinModule("fs"); let calls = 0;
    for (const name of "rename unlink rmdir mkdir link symlink ftruncate chmod".split(" ")) {
      const real = fs[name + "Sync"];
      fs[name + "Sync"] = (...args) => ++calls === ${call} ? process.exit(9) : real(...args);
    }
    process.getBuiltinModule("module").syncBuiltinESMExports(); }`;
}

describe("the copy of a volume", () => {
  let fixture: CopyFixture;
  beforeEach(() => {
    fixture = new CopyFixture();
  });
  afterEach(() => fixture.close());

  const write = (name: string, content: Buffer | string): void =>
    fs.writeFileSync(join(fixture.data, name), content);
  const expectCopy = (): void => expectTree(fixture.standby, listTree(fixture.root));

  const seeds = selectRows({ full: [1], long: [1, 2, 3].map((at) => SEED + at) });
  for (const seed of seeds) {
    it(`equals the frozen source under random changes, seed ${seed}`, () =>
      runRandomRounds(fixture, seed, IS_LONG ? 12 : 3));
  }

  it("is completed by a replay after a crash at any step", async () => {
    const writer = fixture.startPython(findScript("random-writer.py"), fixture.data, `${SEED}`);
    await writer.ask("300");
    await fixture.transfer({ mode: "final" });
    for (let round = 0; round < (IS_LONG ? 5 : 1); round++) {
      await writer.ask("15");
      // These make directories, with their contents, go through a replacement.
      const mark = `import os\nfor at, _, _ in os.walk(os.sys.argv[1]):
        try: os.setxattr(at, "user.round", b"${round}")\n        except OSError: pass`;
      run(PYTHON, "-c", mark, fixture.data);
      const freeze = createFreeze((at) => at > 1 && writer.ask("15"));
      const { digest } = unwrap(await fixture.capture({ freeze }));
      let crashes = 0;
      for (let call = 4 + round; ; call += IS_LONG ? 5 + crashes : 3 * call) {
        const crashing = await buildMutant(
          fixture.scratch,
          "copy-main.ts",
          "let doneBytes",
          `${crashAt(call)} let doneBytes`,
        );
        const result = await crashing.applyPatch(fixture.patch, fixture.standby);
        if (result.ok) break;
        expect(result.error).to.contain("code 9");
        crashes++;
      }
      expect(crashes).to.be.above(1);
      expectCopy();
      fixture.commit(digest);
    }
  });

  if (IS_LONG) {
    it("keeps the instant of the pause with reflinks", async function () {
      needRoot(this);
      if (spawnSync("mkfs.xfs", ["-V"]).error) skip(this, "it needs mkfs.xfs");
      fixture.mountImage("mkfs.xfs");
      const content = randomBytes(8 * MIB);
      const overwrite = (bytes: Buffer): void =>
        fs.writeFileSync(join(fixture.data, "file"), bytes, { flag: "r+" });
      write("file", "");
      const freeze = createFreeze(
        () => overwrite(content),
        () => overwrite(randomBytes(8 * MIB)),
      );
      // Without clones, this pause would need the spool.
      fixture.copier = await buildMutant(
        fixture.scratch,
        "record-file.ts",
        "this.#spool.requireRoom(",
        "process.exit(9); (",
      );
      await fixture.transfer({ freeze });
      expect(fs.readFileSync(join(fixture.copy, "file")).equals(content)).to.equal(true);
      await runRandomRounds(fixture, SEED, 3);
    });
    return;
  }

  it("keeps every kind of file and property, also through a stream", async function () {
    needRoot(this);
    run(PYTHON, "-c", EVERYTHING, fixture.data);
    fixture.addVolume("other");
    const stream = new PassThrough();
    const applying = fixture.copier.applyStream(stream, fixture.standby);
    const { digest, bytes } = unwrap(await fixture.capture({ output: stream }));
    stream.end();
    expect(unwrap(await applying)).to.include({ digest, bytes });
    fixture.commit(digest);
    expectCopy();
    expect(fs.readdirSync(join(fixture.standby, "data"))).to.have.members(["_data", "volume.json"]);
    expect(fs.statSync(join(fixture.copy, "sparse")).blocks).to.be.below(100);

    run("fallocate", "--punch-hole", "--length", "2M", join(fixture.data, "acl/large"));
    fs.rmSync(join(fixture.root, "other"), { recursive: true });
    await fixture.transfer();
    expectCopy();
    expect(fs.statSync(join(fixture.copy, "acl/large")).blocks * 512).to.be.below(2 * MIB);
  });

  it("can be applied if a directory replaces other files while attributes are read", async () => {
    const create = `${EVERYTHING.split("\nos.mkdir")[0]}
os.mkdir("acl"); open("file", "w").close(); os.mkfifo("fifo"); os.symlink("file", "link")
for name in ["system.posix_acl_default", "system.posix_acl_access", "user.a"]:
    os.setxattr("acl", name, acl)`;
    run(PYTHON, "-c", create, fixture.data);
    fixture.copier = await buildMutant(
      fixture.scratch,
      "scan.ts",
      "readAttributes(inodes)",
      `readAttributes(inodes.map((one) =>
        /^(file|fifo|link)$/.test(one.name) ? { ...one, name: "acl" } : one))`,
    );
    await fixture.transfer({ mode: "prepare" });
    expect(fs.readdirSync(fixture.copy)).to.have.members(["acl", "file", "fifo", "link"]);
  });

  it("sends only changed blocks, and repairs a damaged standby", async () => {
    write("file", randomBytes(MIB));
    await fixture.transfer();
    fs.writeFileSync(join(fixture.data, "file"), "changed", { flag: "r+" });
    const { digest, dataBytes } = await fixture.transfer();
    expect(dataBytes).to.equal(16_384);
    fs.writeFileSync(join(fixture.copy, "file"), "damaged", { flag: "r+" });
    fs.mkdirSync(join(fixture.copy, "stray/directory"), { recursive: true });
    expect(await fixture.reindex()).not.to.equal(digest);
    expect(await fixture.transfer()).to.include({ digest, dataBytes: 16_384 });
    expectCopy();
    fs.truncateSync(fixture.index, 100);
    expect(getError(await fixture.capture())).to.equal(
      "the index cannot be used: it is incomplete",
    );
  });

  it("moves a volume off a disk that is nearly full, and then full", async function () {
    needRoot(this);
    fixture.mount("-t", "tmpfs", "-o", "size=9M", "test");
    write("file", randomBytes(8 * MIB));
    await fixture.transfer({ mode: "prepare", reserveBytes: 100 * MIB });
    expect(() => write("more", randomBytes(2 * MIB))).to.throw("ENOSPC");
    await fixture.transfer({ mode: "final" });
    expectCopy();
  });

  it("thaws and fails if the pause is too short, and its patch is never valid", async () => {
    let frozen = 0;
    const freeze = createFreeze(
      () => frozen++,
      () => frozen--,
    );
    expect(getError(await fixture.capture({ maxPauseMs: 0, freeze }))).to.match(
      /^no consistent snapshot in 3 attempts: .* raise .* skein.snapshot.max-pause/,
    );
    expect(frozen).to.equal(0);
    expect(getError(await fixture.copier.verifyPatch(fixture.patch))).to.contain("incomplete");
  });

  it("says why it cloned no file, if the pause is too short for a large one", async () => {
    // The mutant's clone fails with this code, and from then on no pause is long enough.
    for (const [code, cause] of [
      ["EXDEV", "reflinks need Linux 5.18"],
      ["ENOTSUP", "this file system made no reflink"],
    ]) {
      fixture.copier = await buildMutant(
        fixture.scratch,
        "capture.ts",
        "fs.copyFileSync(",
        `let late = performance.now(); performance.now = () => (late += 1e6);
        if (path) throw Object.assign(new Error(), { code: "${code}" }); fs.copyFileSync(`,
      );
      write("file", "");
      const rewrite = () => fs.writeFileSync(join(fixture.data, "file"), randomBytes(2 * MIB));
      const freeze = createFreeze(rewrite, () => undefined);
      const error = getError(await fixture.capture({ freeze }));
      expect(error).to.include(`max-pause. Large files are not cloned, because ${cause}`);
    }
  });

  it("takes no snapshot without a pause, and repeats a pause that ended early", async () => {
    const refuse = async () => fail("no freezer");
    expect(getError(await fixture.capture({ freeze: refuse }))).to.contain("no freezer");
    await fixture.transfer({ mode: "prepare", freeze: refuse });
    let pauses = 0;
    const thaw = async () => {
      if (++pauses > 2) return ok(1);
      write("file", `before thaw ${pauses}`);
      return pauses === 1 ? ok(1) : fail("the guard thawed");
    };
    await fixture.transfer({ freeze: async () => ok({ thaw }) });
    expectCopy();
  });

  it("does not wait for the receiver in a pause, and leaves the reserve free", async () => {
    let isFrozen = false;
    const waiting: (() => void)[] = [];
    const chunks: Buffer[] = [];
    const output = new Writable({
      write(chunk: Buffer, _, done) {
        chunks.push(chunk);
        if (isFrozen) waiting.push(done);
        else done();
      },
    });
    const createBusyFreeze = (): CaptureRequest["freeze"] =>
      createFreeze(
        () => {
          isFrozen = true;
          write("file", randomBytes(6 * MIB));
        },
        () => {
          isFrozen = false;
          for (const done of waiting.splice(0)) done();
        },
      );
    unwrap(await fixture.capture({ output, freeze: createBusyFreeze() }));
    await new Promise((done) => output.end(done));
    fs.writeFileSync(fixture.patch, Buffer.concat(chunks));
    unwrap(await fixture.copier.applyPatch(fixture.patch, fixture.standby));
    expectCopy();
    const reserveBytes = Number.MAX_SAFE_INTEGER;
    const refused = await fixture.capture({ reserveBytes, freeze: createBusyFreeze() });
    expect(getError(refused)).to.contain("do not fit on the disk beside its reserve");
  });

  it("thaws when it is cancelled in a pause, and ends when the receiver goes away", async () => {
    const abort = new AbortController();
    let thaws = 0;
    const freeze = createFreeze(
      () => {
        abort.abort();
        return pause(50);
      },
      () => thaws++,
    );
    const cancelled = await fixture.capture({ freeze, signal: abort.signal });
    expect([getError(cancelled), thaws]).to.deep.equal(["the copy was cancelled", 1]);
    write("file", randomBytes(8 * MIB));
    const output = new PassThrough();
    const capturing = fixture.capture({ output });
    await until(60_000, "the patch has begun", () => output.readableLength > 0);
    output.destroy(new Error("reset"));
    expect(getError(await capturing)).to.equal("the transfer was interrupted (reset)");
    expect(fs.existsSync(join(fixture.disk, "work"))).to.equal(false);
  });
});
