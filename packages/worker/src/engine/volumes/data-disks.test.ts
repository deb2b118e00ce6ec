import { execFileSync, execSync, spawnSync } from "node:child_process";
import { mkdirSync, mkdtempSync, realpathSync, rmSync, symlinkSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { skip } from "@skein/common/system/skip.testing";
import { expect } from "chai";
import type { TaskMount } from "../engine.ts";
import { VolumeStore } from "./store.ts";

describe("the disks that hold data (needs root)", () => {
  let root = "";
  let disk = "";
  const mounted = new Set<string>();
  const openStore = () => new VolumeStore(join(root, "state/volumes"), () => 0);
  const bind = (source: string): TaskMount[] => [{ kind: "bind", source, target: "/data" }];
  const volume = (name: string): TaskMount[] => [
    { kind: "volume", name, labels: {}, target: "/data" },
  ];

  function mount(path: string): boolean {
    mkdirSync(path, { recursive: true });
    if (spawnSync("mount", ["-t", "tmpfs", "none", path]).status === 0) mounted.add(path);
    return mounted.has(path);
  }

  function unmount(path: string): void {
    execFileSync("umount", [path]);
    mounted.delete(path);
  }

  beforeEach(function () {
    root = realpathSync(mkdtempSync(join(tmpdir(), "skein-disks-")));
    disk = join(root, "a disk");
    mkdirSync(join(root, "state"));
    if (!mount(disk)) skip(this, "it needs the right to mount");
  });
  afterEach(() => {
    for (const path of [...mounted].reverse()) unmount(path);
    rmSync(root, { recursive: true, force: true });
  });

  it("makes every path on a disk wait for it, also in the next worker", async () => {
    symlinkSync(disk, join(root, "link"));
    expect(await openStore().findMissingDisk(bind(join(root, "link")))).to.equal(undefined);
    unmount(disk);
    const store = openStore();
    for (const path of [disk, join(disk, "not/there"), join(root, "link/db")]) {
      expect(await store.findMissingDisk(bind(path))).to.include(`the disk at ${disk};`);
    }
    expect(await store.findMissingDisk(bind(`${disk}2`))).to.equal(undefined);
    expect(store.inventory.disks.faults()).to.have.length(1);
    // Another file system at the same path, as after a restore of the disk.
    mount(disk);
    expect(await store.findMissingDisk(bind(disk))).to.equal(undefined);
    expect(store.inventory.disks.faults()).to.deep.equal([]);
  });

  it("accepts a change by the command that it prints", async () => {
    const store = openStore();
    await store.create("db", {}, undefined, { type: "none", o: "bind", device: disk });
    await store.findMissingDisk(volume("db"));
    unmount(disk);
    expect(await store.findMissingDisk(volume("db"))).to.include(disk);
    const [fault] = store.inventory.disks.faults();
    execSync(/rm .*/.exec(fault?.remedy ?? "")?.[0] ?? "false");
    expect(await store.findMissingDisk(volume("db"))).to.equal(undefined);
    expect(store.inventory.disks.faults()).to.deep.equal([]);
  });

  it("does not take a bare _data for an empty volume, until the volume is removed", async () => {
    const store = openStore();
    const data = join(store.root, "db/_data");
    await store.create("db", {});
    mount(data);
    expect(store.inventory.inspect("db")?.name).to.equal("db");
    unmount(data);
    expect(await store.findMissingDisk(volume("db"))).to.include(data);
    expect(store.inventory.inspect("db")).to.equal(undefined);
    await store.remove("db");
    expect(await store.findMissingDisk(volume("db"))).to.equal(undefined);
  });

  it("refuses to remove a volume with a mounted disk, and keeps it whole", async () => {
    const store = openStore();
    const data = join(store.root, "db/_data");
    await store.create("db", {});
    mount(data);
    mkdirSync(join(data, "rows"));
    expect(await store.remove("db").catch(String)).to.include("EBUSY");
    expect(store.inventory.inspect("db")?.hasData).to.equal(true);
    expect(spawnSync("mountpoint", [data]).status).to.equal(0);
  });

  it("waits for the inner of two nested disks", async () => {
    const inner = join(disk, "inner");
    mount(inner);
    await openStore().findMissingDisk(bind(join(inner, "db")));
    unmount(inner);
    expect(await openStore().findMissingDisk(bind(join(inner, "db")))).to.include(`at ${inner};`);
    expect(await openStore().findMissingDisk(bind(join(disk, "other")))).to.equal(undefined);
  });

  it("lets the state directory move off its own disk", async () => {
    const store = new VolumeStore(join(disk, "volumes"), () => 0);
    await store.create("db", {});
    await store.findMissingDisk(volume("db"));
    execFileSync("cp", ["-a", disk, join(root, "copy")]);
    unmount(disk);
    execFileSync("cp", ["-aT", join(root, "copy"), disk]);
    expect(await store.findMissingDisk(volume("db"))).to.equal(undefined);
  });
});
