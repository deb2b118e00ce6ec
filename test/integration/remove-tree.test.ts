/** Removes real trees. A script named `rm` on the PATH records each process, and can hold it. */
import { execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import fs from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { deleteEntries } from "@skein/common/system/fs/delete-entries";
import { discardTree, removeTree, resumeRemovals } from "@skein/common/system/fs/remove-tree";
import { findHostTool } from "@skein/common/system/process/host-tool";
import { readProcOrEmpty } from "@skein/common/system/process/proc-file";
import { needRoot, skip } from "@skein/common/system/skip.testing";
import { expect } from "chai";
import { buildSync } from "esbuild";
import { grantIds } from "../images/support/grant-ids.ts";
import { NOBODY } from "../kernel/rootless.ts";
import { asUser } from "../support/machine.ts";
import { until } from "../support/wait.ts";

const { PATH } = process.env;
const RM = findHostTool("rm");
const LARGE = "mkdir -p tree/many; (cd tree/many; touch $(seq 500))";
const ODD = `mkdir -p tree/closed/in; ln -s "$PWD/../kept" tree/link; ln ../kept/rows tree/hard
(cd tree; odd=$(printf '\\377\\n*'); mkdir -- "$odd" -rf; touch "$odd/$odd" closed/in/a; mkfifo pipe
chmod 555 "$odd" .; chmod 0 closed/in closed)`;
/** 600 levels, and a path of 12,000 bytes. */
const DEEP = `part=$(printf 'twenty-bytes-a-name/%.0s' $(seq 100)); mkdir tree
for _ in $(seq 6); do mkdir -p top/$part; mv tree top/$part; mv top tree; done`;

describe("removing a tree (needs root)", function () {
  this.timeout(120_000);
  let [home, parent, tree] = ["", "", ""];
  const mounts: string[] = [];
  const sh = (script: string) => execFileSync("sh", ["-ec", script], { cwd: parent });
  const listStarted = () => fs.readFileSync(join(home, "started"), "utf8").match(/\d+/g) ?? [];
  const expectGone = () => expect(fs.readdirSync(parent)).to.deep.equal([]);

  function install(tool: string, script: string): void {
    fs.writeFileSync(join(home, tool), `#!/bin/sh\n${script}`, { mode: 0o755 });
  }

  function mount(source: string, point: string): void {
    sh(`mkdir -p '${point}'; mount ${source} '${point}'`);
    mounts.push(point);
  }

  function startRemoval(prefix: readonly string[] = []) {
    const outfile = join(home, "remove.cjs");
    const entryPoints = ["packages/common/src/system/fs/remove-tree.ts"];
    buildSync({ entryPoints, outfile, bundle: true, platform: "node" });
    const code = `require("${outfile}").removeTree("${tree}")`;
    const [program = "", ...args] = [...prefix, process.execPath, "-e", code];
    return spawn(program, args, { cwd: home, stdio: "inherit" });
  }

  before(function () {
    needRoot(this);
  });
  beforeEach(() => {
    home = fs.realpathSync(fs.mkdtempSync(join(tmpdir(), "skein-trees-")));
    [parent, tree] = [join(home, "parent"), join(home, "parent/tree")];
    fs.mkdirSync(parent);
    sh("cd ..; mkdir kept; touch started kept/rows; chmod 444 kept/rows");
    const hold = `while [ -e ${home}/hold ]; do sleep 0.05; done`;
    install("rm", `echo $$ >>${home}/started; ${hold}; exec ${RM} "$@"`);
    process.env["PATH"] = `${home}:${PATH}`;
  });
  afterEach(() => {
    process.env["PATH"] = PATH;
    for (const point of mounts.splice(0)) execFileSync("umount", ["-l", point]);
    const kept = fs.statSync(join(home, "kept/rows"), { throwIfNoEntry: false });
    execFileSync(RM, ["-rf", home]);
    expect(kept?.mode, "the file outside the tree").to.equal(0o100444);
  });

  it("starts no process for a small tree, a file, a link or a missing path", async () => {
    sh(`${ODD}; touch file; ln -s ../kept link; ln -s nowhere broken`);
    for (const name of ["tree", "file", "link", "broken", "missing/too"])
      await removeTree(join(parent, name));
    expectGone();
    expect(listStarted()).to.deep.equal([]);
  });

  it("frees a name at once, and deletes two large trees at a time", async () => {
    for (let round = 0; round < 4; round += 1) {
      sh(`touch ../hold; ${LARGE}`);
      const discarded = discardTree(tree);
      expect(fs.existsSync(tree)).to.equal(false);
      await discarded;
    }
    await until(60_000, "two processes run", () => listStarted().length >= 2);
    sh(ODD);
    await removeTree(tree);
    expect([listStarted().length, fs.readdirSync(parent).length]).to.deep.equal([2, 4]);

    fs.rmSync(join(home, "hold"));
    await resumeRemovals(parent);
    expectGone();
  });

  it("ends with a killed parent, and is resumed", async () => {
    sh(`touch ../hold; mkdir .other; ${LARGE}`);
    const child = startRemoval();
    const pid = await until(60_000, "rm runs", () => listStarted()[0]);
    child.kill("SIGKILL");
    await until(60_000, "rm ends", () => readProcOrEmpty(`/proc/${pid}/cmdline`) === "");
    expect(fs.readdirSync(parent)).to.have.length(2).and.not.include("tree");

    fs.rmSync(join(home, "hold"));
    await resumeRemovals(parent);
    expect(fs.readdirSync(parent)).to.deep.equal([".other"]);
  });

  for (const point of ["tree", "tree/many/a b\\\n"]) {
    it(`keeps what the same file system has bound at ${JSON.stringify(point)}`, async () => {
      sh(`${LARGE}; mkdir tre; ln -s parent ../alias`);
      mount("--bind ../kept", join(parent, point));
      expect(await removeTree(join(home, "alias/tree")).catch(String)).to.include("unmount it");
      expect(await deleteEntries(tree, Infinity).catch(String)).to.include("EBUSY");
      await removeTree(join(parent, "tre"));
      expect(fs.readdirSync(parent)).to.deep.equal(["tree"]);
    });
  }

  for (const [tools, script] of Object.entries({
    BusyBox: 'exec busybox "$(basename "$0")" "$@"',
    "tools that fail": "exit 1",
  })) {
    it(`deletes a tree deeper than PATH_MAX with ${tools}`, async () => {
      sh(DEEP);
      for (const tool of ["rm", "find"]) install(tool, script);
      await removeTree(tree);
      expectGone();
    });
  }

  for (const [size, script] of Object.entries({ small: ODD, large: `${LARGE}; ${ODD}` })) {
    it(`deletes an ordinary user's ${size} read-only tree`, async () => {
      sh(`${script}; chmod -R a-w tree; chown -R ${NOBODY} ..`);
      expect(await once(startRemoval(asUser(NOBODY, home)), "exit")).to.deep.equal([0, null]);
      expectGone();
    });
  }

  it("deletes the files of subordinate ids", async function () {
    const prefix = [...grantIds(home, this), ...asUser(NOBODY, home)];
    sh(`${ODD}; chown -R ${NOBODY}:${NOBODY} ..; chown -R 900100:900100 tree`);
    expect(await once(startRemoval(prefix), "exit")).to.deep.equal([0, null]);
    expectGone();
  });

  it("deletes in place with no free block or inode (needs a loop device)", async function () {
    if (!fs.existsSync("/dev/loop-control")) skip(this, "it needs a loop device");
    sh("truncate -s 4M ../image; mkfs.ext4 -q -b 1024 -N 800 -m 0 ../image");
    mount("-o loop,nodelalloc ../image", parent);
    sh(`exec 2>/dev/null; ${LARGE}; touch fill; mkdir more; (cd more; ! touch $(seq 800))
      dd if=/dev/zero of=fill bs=1k || while ln fill $((name += 1)); do :; done`);
    expect(() => fs.renameSync(tree, `${tree}-aside`)).to.throw("ENOSPC");
    expect(fs.statfsSync(parent).ffree).to.equal(0);

    await discardTree(tree);
    expect(fs.existsSync(tree)).to.equal(false);
    expect(fs.statfsSync(parent).ffree).to.be.above(500);
  });
});
