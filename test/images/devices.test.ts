/**
 * On a node of root, a container cannot open a device through a node in its image, its volumes or
 * its bind mounts. The nodes here have the numbers of /dev/zero.
 */
import { execFileSync } from "node:child_process";
import fs from "node:fs";
import { join } from "node:path";
import { standaloneNodeId } from "@skein/common/api/standalone-id";
import { resolveBundleDirectory } from "@skein/common/system/bundle/cache-directory";
import { expect } from "chai";
import { BoxMachine } from "./support/box-machine.ts";

function makeZero(path: string): void {
  execFileSync("mknod", ["-m", "666", path, "c", "1", "5"]);
}

/** A script that prints the paths from which it can read. */
function readable(...paths: readonly string[]): string {
  return `for at in ${paths.join(" ")}; do ! head -c 1 $at >/dev/null 2>&1 || echo $at; done`;
}

describe("device nodes on a node of root", function () {
  this.timeout(120_000);
  let box: BoxMachine;
  let volume: string;
  const run = (options: string, script: string) =>
    box.ok(`run --rm --network none ${options} box sh -c`, script);

  before(async function () {
    box = await BoxMachine.start(this, (root) => {
      fs.mkdirSync(join(root, "data"));
      for (const path of ["zero", "data/zero"]) makeZero(join(root, path));
    });
    await box.ok("volume create old");
    volume = (await box.ok("volume inspect old -f {{.Mountpoint}}")).trim();
    makeZero(join(volume, "zero"));
  });
  after(() => box?.remove());

  it("of an image do not open, in its root or below a volume", async () => {
    const script = readable("/zero", "/data/zero", "/dev/zero");
    expect(await run("-v /data", script)).to.equal("/dev/zero\n");
  });

  it("do not open in a volume or a bind mount, unless its source is in /dev", async () => {
    const binds = `-v ${volume}:/bind:ro -v ${volume}/zero:/file -v /:/node:ro -v /dev/zero:/named`;
    const script = readable("/old/zero", "/bind/zero", "/file", "/node/dev/zero", "/named");
    expect(await run(`-v old:/old ${binds}`, script)).to.equal("/named\n");
    expect(await box.ok("run --rm -v old:/old host sh -c", readable("/old/zero"))).to.equal("");
  });

  it("can be created with MKNOD only for harmless devices", async () => {
    // No device has major number 0.
    const script = "mknod /dev/a c 1 3; mknod /dev/b b 0 1; mknod /dev/c c 0 1; mknod /dev/d p";
    expect(await run("--cap-add MKNOD", `${script}; echo /dev/?`)).to.equal("/dev/a /dev/d\n");
  });

  it("do not open in a build step, from its base image or its context", async () => {
    const context = join(box.scratch, "context");
    fs.mkdirSync(context);
    makeZero(join(context, "zero"));
    const step = "test -c /context/zero && ! head -c 1 /context/zero && ! head -c 1 /zero";
    const text = `FROM box\nRUN --mount=type=bind,target=/context ${step}\n`;
    fs.writeFileSync(join(context, "Dockerfile"), text);
    const archive = execFileSync("tar", ["-cf", "-", "-C", context, "."], { encoding: "utf8" });
    const { bytes } = await box.machine.request("POST /build", { text: archive });
    expect(String(bytes)).to.include("Successfully built");
  });

  it("that an earlier release left stop opening when the next one starts", async () => {
    const { directory } = box.machine;
    const cache = resolveBundleDirectory(directory, standaloneNodeId(directory));
    const [layer = ""] = fs.readdirSync(join(cache, "layers"));
    makeZero(join(cache, "layers", layer, "zero"));
    await box.ok("run -d --name old --network none -v old:/old:ro box sleep 600");
    const script = readable("/zero", "/old/zero", "/dev/zero");
    const [task = ""] = fs.readdirSync(join(directory, "containers/tasks")).filter(isTask);
    const files = join(directory, "containers/tasks", task, "container");
    expect(await box.ok("exec old sh -c", script)).to.equal("/zero\n/dev/zero\n");

    // Such a release is stopped with its containers for the upgrade.
    await box.ok("stop old");
    await box.machine.kill();
    fs.rmSync(join(directory, "repaired"));
    makeZero(join(files, "upper/made"));
    await box.machine.start();
    await box.ok("start old");
    expect(await box.ok("exec old sh -c", `${script}; ${readable("/made")}`)).to.equal(
      "/dev/zero\n",
    );
  });
});

function isTask(name: string): boolean {
  return !name.startsWith(".");
}
