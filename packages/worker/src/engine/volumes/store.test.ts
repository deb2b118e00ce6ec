import { execFileSync, spawnSync } from "node:child_process";
import {
  mkdirSync,
  mkdtempSync,
  readdirSync,
  renameSync,
  rmSync,
  statSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { PassThrough, Readable } from "node:stream";
import { buffer } from "node:stream/consumers";
import { must } from "@skein/common/assert";
import { findServiceUidRange } from "@skein/common/system/process/service-uids";
import { needLinux, needRoot, skip } from "@skein/common/system/skip.testing";
import { expect } from "chai";
import { VolumeStore } from "./store.ts";

describe("the owner of a volume (needs root)", () => {
  const NAMED = 999;
  let root = "";
  let own = 0;
  before(function () {
    if (findServiceUidRange() === undefined) {
      skip(this, "it needs root with the right to switch users");
    }
    own = must(findServiceUidRange(), "own users").first;
    root = mkdtempSync(join(tmpdir(), "skein-volumes-"));
  });
  after(() => rmSync(root, { recursive: true, force: true }));

  async function ownerAfterUse(name: string, uid: number): Promise<number> {
    await new VolumeStore(root, () => 0).create(name, {}, { uid, gid: uid, group: own + 1 });
    return statSync(join(root, name, "_data")).uid;
  }

  it("changes from a service's own user to a named one while the volume is empty", async () => {
    expect(await ownerAfterUse("empty", own)).to.equal(own);
    expect(await ownerAfterUse("empty", NAMED)).to.equal(NAMED);
  });

  it("stays once the volume holds a file", async () => {
    await ownerAfterUse("used", own);
    writeFileSync(join(root, "used", "_data", "file"), "");
    expect(await ownerAfterUse("used", NAMED)).to.equal(own);
  });

  it("stays the group of plain processes when a container mounts the volume", async () => {
    await ownerAfterUse("shared", own);
    await new VolumeStore(root, () => 0).create("shared", {}, { uid: NAMED, gid: NAMED });
    expect(statSync(join(root, "shared", "_data"))).to.include({ uid: own, gid: own + 1 });
  });

  it("stays a named user, who is not in the volume's group", async () => {
    await ownerAfterUse("named", NAMED);
    expect(await ownerAfterUse("named", own)).to.equal(NAMED);
  });
});

describe("the size of a volume", () => {
  const { PATH } = process.env;
  let root = "";
  before(() => {
    root = mkdtempSync(join(tmpdir(), "skein-volumes-"));
    process.env["PATH"] = `${root}:${PATH}`;
  });
  after(() => {
    process.env["PATH"] = PATH;
    rmSync(root, { recursive: true, force: true });
  });

  function measure(...errors: string[]): Promise<number> {
    const lines = errors.map((error) => `echo "du: cannot access 'a': ${error}" >&2`);
    const script = ["#!/bin/sh", ...lines, "echo 8 .", "exit 1"].join("\n");
    writeFileSync(join(root, "du"), script, { mode: 0o755 });
    return new VolumeStore(root, () => 0).size(root);
  }

  it("is known if files were deleted meanwhile, but not if some are unreadable", async () => {
    const deleted = "No such file or directory";
    expect(await measure(deleted, deleted)).to.equal(8192);
    expect(await measure(deleted, "Permission denied")).to.equal(-1);
  });
});

describe("replacing a volume (needs GNU tar)", () => {
  before(function () {
    needLinux(this);
  });
  const replace = { replaces: true, requireUnused: () => undefined };
  let root = "";
  let store: VolumeStore;
  let archive: Buffer;
  const files = () => readdirSync(join(root, "data", "_data"));

  beforeEach(async () => {
    root = mkdtempSync(join(tmpdir(), "skein-volumes-"));
    store = new VolumeStore(root, () => 0);
    await store.create("data", {});
    writeFileSync(join(root, "data", "_data", "saved"), "x".repeat(5000));
    const output = new PassThrough();
    const read = buffer(output);
    await store.send("data", output);
    output.end();
    archive = await read;
    writeFileSync(join(root, "data", "_data", "later"), "");
  });
  afterEach(() => rmSync(root, { recursive: true, force: true }));

  it("leaves only the archive's files", async () => {
    await store.receive("data", Readable.from([archive]), replace);
    expect(files()).to.deep.equal(["saved"]);
    expect(readdirSync(root)).to.deep.equal([".removed", "data"]);
  });

  it("keeps file capabilities and other extended attributes (needs root)", async function () {
    needRoot(this);
    if (spawnSync("python3", ["-V"]).status !== 0) skip(this, "it needs python3");
    // CAP_NET_BIND_SERVICE, permitted and effective, in revision 2 of the kernel's format.
    const capability = "0100000200040000000000000000000000000000";
    const attributes = { "security.capability": capability, "trusted.a": "01", "user.b": "02" };
    const python = (code: string) => {
      const program = `import json, os, sys; path = sys.argv[1]; ${code}`;
      return String(execFileSync("python3", ["-c", program, join(root, "data/_data/saved")]));
    };
    const pairs = JSON.stringify(Object.entries(attributes));
    python(`[os.setxattr(path, key, bytes.fromhex(value)) for key, value in ${pairs}]`);
    const output = new PassThrough();
    const read = buffer(output);
    await store.send("data", output);
    output.end();
    await store.receive("data", Readable.from([await read]), replace);
    const found = "{key: os.getxattr(path, key).hex() for key in os.listxattr(path)}";
    expect(JSON.parse(python(`print(json.dumps(${found}))`))).to.include(attributes);
  });

  it("loses nothing if the archive is cut, its sender aborts, or a task has started", async () => {
    async function* aborted() {
      yield archive;
      throw new Error("wrong checksum");
    }
    const inUse = (): void => {
      throw new Error("in use");
    };
    const attempts = [
      () => store.receive("data", Readable.from([archive.subarray(0, 4096)]), replace),
      () => store.receive("data", Readable.from(aborted()), replace),
      () => store.receive("data", Readable.from([archive]), { ...replace, requireUnused: inUse }),
    ];
    for (const attempt of attempts) {
      expect(await attempt().catch((error) => error)).to.be.an("error");
      expect(files()).to.deep.equal(["later", "saved"]);
      expect(readdirSync(root)).to.deep.equal(["data"]);
    }
  });

  it("is never an archive that has only a link to the files", async () => {
    renameSync(join(root, "data", "_data"), join(root, "elsewhere"));
    symlinkSync(join(root, "elsewhere"), join(root, "data", "_data"));
    const error = await store.send("data", new PassThrough().resume()).catch(String);
    expect(error).to.include("is a symbolic link");
  });

  it("is undone after a crash between the renames", async () => {
    mkdirSync(join(root, ".replaced-x"));
    renameSync(join(root, "data"), join(root, ".replaced-x", "data"));
    expect(await new VolumeStore(root, () => 0).find("data")).to.include({ name: "data" });
    expect(files()).to.deep.equal(["later", "saved"]);
  });
});
