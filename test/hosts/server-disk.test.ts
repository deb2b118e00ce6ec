/** The disk of the power-cut tests. No test here cuts anything but a disk that it has created. */
import { spawn } from "node:child_process";
import { once } from "node:events";
import {
  closeSync,
  existsSync,
  mkdirSync,
  openSync,
  readFileSync,
  renameSync,
  rmSync,
  writeFileSync,
} from "node:fs";
import { dirname, join } from "node:path";
import { skip } from "@skein/common/system/skip.testing";
import { expect } from "chai";
import {
  canUseLoopDisks,
  checkIsRootOfImage,
  DirectoryDisk,
  hasLoopDevice,
  LoopDisk,
} from "../support/server-disk.ts";
import { eventually } from "../support/wait.ts";

function check(path: string, image: string): void {
  const descriptor = openSync(path, "r");
  try {
    checkIsRootOfImage(descriptor, image);
  } finally {
    closeSync(descriptor);
  }
}

describe("a server's loop disk", function loopDisk() {
  this.timeout(120_000);
  let disk: LoopDisk;
  const at = (name: string) => join(disk.path, name);

  before("needs loop devices", async function create() {
    if (!canUseLoopDisks()) skip(this, "it needs loop devices and mkfs.ext4");
    disk = await LoopDisk.create();
  });
  after(() => disk?.remove());

  it("passes the check before a cut only at its own root", async () => {
    check(disk.path, disk.image);
    mkdirSync(at("below"));
    expect(() => check(at("below"), disk.image)).to.throw("not the root");
    const [plain, other] = [new DirectoryDisk(), await LoopDisk.create()];
    try {
      expect(() => check(plain.path, disk.image)).to.throw(/not on (a|the) loop device/);
      expect(() => check(other.path, disk.image)).to.throw("not on the loop device of");
    } finally {
      await plain.remove();
      await other.remove();
    }
  });

  it("counts the flushes of a sync", () => {
    const before = disk.countFlushes();
    writeFileSync(at("synced"), "data", { flush: true });
    expect(disk.countFlushes()).to.be.above(before);
  });

  it("keeps every write without a cut", async () => {
    writeFileSync(at("unsynced"), "data");
    await disk.remount();
    expect(readFileSync(at("unsynced"), "utf8")).to.equal("data");
  });

  it("loses unsynced data, files and renames in a cut", async () => {
    // Any program on the machine may sync all file systems just then, so it gets three tries.
    const outcomes = [];
    for (const name of ["a", "b", "c"]) {
      writeFileSync(at(`${name}.empty`), "data");
      writeFileSync(at(`${name}.synced`), "data", { flush: true });
      renameSync(at(`${name}.synced`), at(`${name}.renamed`));
      writeFileSync(at(`${name}.new`), "data");
      disk.cut();
      await disk.remount();
      const read = (path: string) => (existsSync(path) ? readFileSync(path, "utf8") : "missing");
      outcomes.push(["empty", "synced", "renamed", "new"].map((end) => read(at(`${name}.${end}`))));
    }
    expect(outcomes).to.deep.include(["", "data", "missing", "missing"]);
  });

  it("frees its device when the test is killed, also under a server", async () => {
    const module = new URL("../support/server-disk.ts", import.meta.url).href;
    const script = `import("${module}").then(async ({ LoopDisk }) => {
      const disk = await LoopDisk.create();
      const [program, ...args] = [...disk.enter, "unshare", "--mount", "--pid", "--kill-child"];
      const line = ["sh", "-c", "echo; exec sleep 60"];
      const server = child_process.spawn(program, [...args, ...line], { detached: true });
      server.stdout.once("data", () => console.log(disk.image));
    })`;
    const child = spawn(process.execPath, ["--import", "tsx", "-e", script]);
    const image = String(await once(child.stdout, "data")).trim();
    try {
      expect(hasLoopDevice(image)).to.equal(true);
    } finally {
      child.kill("SIGKILL");
    }
    await eventually(30_000, "it is free", () => expect(hasLoopDevice(image)).to.equal(false));
    rmSync(dirname(image), { recursive: true });
  });
});
