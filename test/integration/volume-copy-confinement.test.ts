/** The copy process with bad input from a task or a peer, and on nodes without root. */
import { spawnSync } from "node:child_process";
import * as fs from "node:fs";
import { join } from "node:path";
import { needRoot } from "@skein/common/system/skip.testing";
import type { Entry } from "@skein/worker/volume-jobs/copy/entry";
import { encodeEdit, PATCH_FIRST_LINE, PATCH_RECORD } from "@skein/worker/volume-jobs/copy/patch";
import { RecordWriter } from "@skein/worker/volume-jobs/copy/record-file";
import { expect } from "chai";
import { grantIds } from "../images/support/grant-ids.ts";
import { NOBODY } from "../kernel/rootless.ts";
import { asUser } from "../support/machine.ts";
import {
  CopyFixture,
  findProgram,
  findScript,
  getError,
  listTree,
  PYTHON,
  run,
  unwrap,
} from "./volume-copy/fixture.ts";
import { buildMutant, bundle } from "./volume-copy/mutant.ts";

/** Swaps a directory and a file with links to the outside, as fast as it can. */
const SWAPPER = `import os, sys
os.chdir(sys.argv[1]); input(); print()
while True:
    for name in ["directory", "file"]:
        os.rename(name, "aside"); os.rename(name + ".link", name)
        os.rename("aside", name + ".link")`;

describe("the confinement of a volume's copy", () => {
  let fixture: CopyFixture;
  /** Outside the volume, but within what the process sees. So only its own care protects it. */
  let outside: string;
  beforeEach(() => {
    fixture = new CopyFixture();
  });
  afterEach(() => fixture.close());

  function createOutside(parent: string): void {
    outside = join(parent, "outside");
    fs.mkdirSync(outside, { recursive: true });
    fs.writeFileSync(join(outside, "inner"), "PRIVATE");
    run(
      PYTHON,
      "-c",
      'import os; os.setxattr(os.sys.argv[1], "user.a", b"PRIVATE")',
      `${outside}/inner`,
    );
  }

  it("reads nothing through a link that a task swaps in", async () => {
    createOutside(join(fixture.root, "data"));
    fs.mkdirSync(join(fixture.data, "directory"));
    for (const name of ["directory/inner", "file"])
      fs.writeFileSync(join(fixture.data, name), "public!");
    fs.symlinkSync(outside, join(fixture.data, "directory.link"));
    fs.symlinkSync(join(outside, "inner"), join(fixture.data, "file.link"));
    await fixture.startPython("-c", SWAPPER, fixture.data).ask();
    // One process makes many passes, and the patch has all that they read.
    const [once, often] = ["passes < 2; passes++) {", "passes < 40; passes++) { this.#readLive();"];
    fixture.copier = await buildMutant(fixture.scratch, "capture.ts", once, `${often} continue;`);
    await fixture.transfer({ mode: "prepare" });
    expect(fs.readFileSync(fixture.patch, "latin1"))
      .to.contain("public!")
      .and.not.contain("PRIVATE");
  });

  it("refuses a volume whose _data is a link", async () => {
    createOutside(join(fixture.root, "data"));
    fs.rmdirSync(fixture.data);
    fs.symlinkSync(outside, fixture.data);
    expect(getError(await fixture.capture({ mode: "final" }))).to.contain("lacks _data");
  });

  it("writes nothing through a link, whatever a patch says", async () => {
    createOutside(join(fixture.standby, ".other"));
    fs.symlinkSync(outside, join(fixture.data, "link"));
    fs.symlinkSync(join(outside, "inner"), join(fixture.data, "file"));
    await fixture.transfer({ mode: "final" });
    const before = listTree(join(fixture.standby, ".other"));
    const base = { mode: 0o777, uid: 0, gid: 0, mtimeUs: 0, size: 0 };
    const put = (path: string, kind: Entry["kind"], isNew: boolean, more = {}) => ({
      entry: { ...base, path: `data${path}`, kind, ...more },
      isNew,
      ...(kind === "file" && { file: 0 }),
    });
    const linkAsDirectory = put("/_data/link", "directory", false);
    const cases: readonly (readonly [string, ...unknown[]])[] = [
      ["ENOTDIR|not the file", linkAsDirectory, put("/_data/link/inner", "file", true)],
      ["ENOTDIR|not the file", linkAsDirectory, "data/_data/link/inner"],
      ["not the file", put("/_data/file", "file", false, { attributes: [["user.b", "1"]] })],
      ["ENOTDIR", put("/_data/hard", "link", true, { target: "data/_data/link/inner" })],
      ["cannot have", put("/_data/../../.other/outside/inner", "file", true)],
    ];
    for (const [error, ...changes] of cases) {
      const fd = fs.openSync(fixture.patch, "w");
      const writer = new RecordWriter(fd, PATCH_FIRST_LINE);
      writer.write(PATCH_RECORD.write, encodeEdit(0, 0, 1), Buffer.from("x"));
      for (const change of [
        put("", "directory", false),
        put("/_data", "directory", false),
        ...changes,
      ])
        writer.writeJson(
          typeof change === "string" ? PATCH_RECORD.remove : PATCH_RECORD.put,
          change,
        );
      const digest = fixture.copier.emptyDigest;
      writer.writeJson(PATCH_RECORD.summary, { baseDigest: digest, digest, bytes: 0 });
      writer.end();
      fs.closeSync(fd);
      const result = await fixture.copier.applyPatch(fixture.patch, fixture.standby);
      expect(getError(result)).to.match(new RegExp(error));
      expect(listTree(join(fixture.standby, ".other"))).to.deep.equal(before);
      expect(fs.statSync(join(outside, "inner")).nlink).to.equal(1);
    }
  });

  it("sees only its volume, which it cannot change", async function () {
    needRoot(this);
    fixture.addVolume("other");
    const look = `let written = "written";
      try { fs.writeFileSync(order.root + "/data/_data/new", ""); } catch (e) { written = e.code; }
      const pids = fs.readdirSync("/proc").filter(Number);
      const seen = [order.root, "${fixture.scratch}", "/etc"].map((it) => fs.readdirSync(it));
      throw new Error(JSON.stringify([written, pids, ...seen]));`;
    const at = "const writer = new";
    fixture.copier = await buildMutant(fixture.scratch, "capture.ts", at, `${look} ${at}`);
    const seen = getError(await fixture.capture({ volumes: ["data"] }));
    expect(JSON.parse(seen)).to.deep.equal([
      "EROFS",
      ["1"],
      ["data"],
      ["disk", "mutant.mjs"],
      ["ld.so.cache"],
    ]);
  });

  describe("as an ordinary user", () => {
    async function runAsUser(prefix: readonly string[]): Promise<unknown> {
      const { scratch } = fixture;
      fs.writeFileSync(join(fixture.data, "owned"), "");
      fs.chownSync(join(fixture.data, "owned"), 999, 999);
      unwrap(await fixture.capture({ mode: "final" }));
      await bundle(findScript("rootless-main.ts"), join(scratch, "main.mjs"));
      run("cp", findProgram(), findScript("list-tree.py"), findScript("random-writer.py"), scratch);
      run("chmod", "-R", "a+rX", scratch);
      const command = [...prefix, ...asUser(NOBODY, "/"), process.execPath, "main.mjs"];
      const { status, stdout, stderr } = spawnSync("env", command, {
        cwd: scratch,
        encoding: "utf8",
      });
      expect(status, stderr).to.equal(0);
      return JSON.parse(stdout);
    }

    it("keeps owners with subordinate IDs", async function () {
      const prefix = grantIds(fixture.scratch, this);
      expect(await runAsUser(prefix)).to.deep.equal({ uid: 900_998 });
    });

    it("copies read-only files with one ID, and warns that owners are lost", async function () {
      needRoot(this);
      expect(await runAsUser([])).to.deep.equal({
        uid: NOBODY,
        warning:
          'this node cannot keep the owner of "data/_data/owned"; ' +
          "give its user subordinate IDs in /etc/subuid",
      });
    });
  });
});
