/** On a node of root, other users and other services cannot use the files of an image. */
import { spawnSync } from "node:child_process";
import fs from "node:fs";
import { join } from "node:path";
import { standaloneNodeId } from "@skein/common/api/standalone-id";
import { resolveBundleDirectory } from "@skein/common/system/bundle/cache-directory";
import { findHostTool } from "@skein/common/system/process/host-tool";
import { expect } from "chai";
import { BoxMachine } from "./support/box-machine.ts";

const OTHER = 61_235;

describe("the files of images on a node of root", function () {
  this.timeout(120_000);
  let box: BoxMachine;
  let cache: string;

  before(async function () {
    box = await BoxMachine.start(this, (root) => {
      fs.mkdirSync(join(root, "data"));
      fs.copyFileSync(findHostTool("id"), join(root, "data/id"));
      fs.chmodSync(join(root, "data/id"), 0o4755);
    });
    const { directory } = box.machine;
    // A state directory that the operator created may be open to all.
    fs.chmodSync(directory, 0o755);
    cache = resolveBundleDirectory(directory, standaloneNodeId(directory));
    await box.ok("run -d --name kept --network none -v shared:/data box sleep 600");
    await box.ok("exec kept sh -c", "cp -p /data/id /id && chmod 4755 /id");
  });
  after(() => box?.remove());

  /** Every copy of the setuid program on the machine, and whether another user can run it. */
  function copies(): readonly (readonly [string, boolean])[] {
    const { stdout } = spawnSync("find", [box.machine.directory, cache, "-perm", "-4000"]);
    const paths = String(stdout).trim().split("\n");
    return paths.map((path) => [path, spawnSync(path, { uid: OTHER, gid: OTHER }).status === 0]);
  }

  it("are inaccessible to other users: in a layer, a container and a volume", () => {
    expect(copies()).to.have.length(3);
    expect(copies().filter(([, runs]) => runs)).to.deep.equal([]);
  });

  it("are made private at the next start if an earlier release left them open", async () => {
    const modes = () => box.ok("exec --user 1000 kept stat -c", "%a %u", "/data", "/data/id");
    const before = await modes();
    await box.machine.kill();
    fs.rmSync(join(box.machine.directory, "repaired"));
    fs.chmodSync(join(cache, "layers"), 0o711);
    fs.chmodSync(join(box.machine.directory, "volumes"), 0o755);
    expect(copies().filter(([, runs]) => runs)).to.have.length(2);
    await box.machine.start();
    expect(copies().filter(([, runs]) => runs)).to.deep.equal([]);
    expect(await modes())
      .to.equal(before)
      .and.include("4755 0");
  });

  it("give no privileges to a plain process that shares a volume with a container", async () => {
    const run = `run --rm --user ${OTHER} -v shared:/data host /data/id -u`;
    expect(await box.ok(run)).to.equal(`${OTHER}\n`);
  });
});
