import { spawnSync } from "node:child_process";
import { mkdirSync, mkdtempSync, readdirSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setImmediate } from "node:timers/promises";
import { NODE_VOLUMES_MAX } from "@skein/common/model/limits";
import type { VolumeReport } from "@skein/common/model/volume";
import { expect } from "chai";
import { ANONYMOUS_VOLUME_LABEL } from "./inventory.ts";
import { INCOMING, VolumeStore } from "./store.ts";

describe("a node's inventory of volumes", () => {
  let root: string;
  let store: VolumeStore;
  const restart = () => {
    store = new VolumeStore(root, () => 0);
  };
  const scan = () => new Promise<VolumeReport | undefined>((done) => store.inventory.scan(done));
  beforeEach(() => {
    root = mkdtempSync(join(tmpdir(), "skein-inventory-"));
    restart();
  });
  afterEach(() => rmSync(root, { recursive: true }));

  it("gives a volume of 0.2.0 a lasting identity, and notices its files", async () => {
    mkdirSync(join(root, "old/_data"), { recursive: true });
    writeFileSync(join(root, "old/volume.json"), '{"createdAt":1,"labels":{}}');
    const [empty] = (await scan())?.found ?? [];
    expect(empty).to.have.keys("name", "identity");
    writeFileSync(join(root, "old/_data/file"), "");
    restart();
    expect((await scan())?.found).to.deep.equal([{ ...empty, hasData: true }]);
  });

  it("tells a new directory from one that vanished, and does not call that a removal", async () => {
    await store.create("data", {});
    const before = store.inventory.inspect("data");
    renameSync(join(root, "data"), join(root, ".unmounted"));
    expect(await scan()).to.deep.equal({ found: [], removed: [] });
    await store.create("data", {});
    expect(store.inventory.inspect("data")?.identity)
      .to.be.a("string")
      .and.not.equal(before?.identity);
  });

  it("names what has changed, and can report only that and the removals", async () => {
    for (const name of ["gone", "other"]) await store.create(name, {});
    const changed: string[] = [];
    store.inventory.onChange((name) => changed.push(name));
    await store.remove("gone");
    await store.create("new", {});
    expect(changed).to.deep.equal(["gone", "new"]);

    const scanNew = () => new Promise((done) => store.inventory.scan(done, new Set(["new"])));
    const found = [store.inventory.inspect("new")];
    expect(await scanNew()).to.deep.equal({ found, removed: ["gone"], isPartial: true });

    writeFileSync(join(root, "other/_data/file"), "");
    const filled = [...found, store.inventory.inspect("other")];
    expect(await scanNew()).to.deep.include({ found: filled });
    expect(await scanNew()).to.deep.include({ found });
    expect(await scan()).to.deep.include({ found: filled });

    for (let at = 0; at < NODE_VOLUMES_MAX; at += 1) mkdirSync(join(root, `empty-${at}`));
    expect(await scanNew()).to.deep.equal(await scan());
  });

  it("remembers each removal until the leader has confirmed it", async () => {
    await store.create("data", {});
    await store.remove("data");
    restart();
    expect(await scan()).to.deep.equal({ found: [], removed: ["data"] });
    await store.remove("data");
    store.inventory.confirmRemovals(["data"]);
    expect((await scan())?.removed).to.deep.equal(["data"]);
    store.inventory.confirmRemovals(["data"]);
    expect((await scan())?.removed).to.deep.equal([]);
  });

  it("creates a volume only after the removal of its namesake has ended", async () => {
    await store.create("data", {});
    await Promise.all([store.remove("data"), store.create("data", { is: "new" })]);
    expect((await store.find("data"))?.labels).to.deep.equal({ is: "new" });
  });

  it("gives no file of an interrupted removal to the next volume of that name", async () => {
    await store.create("data", {});
    writeFileSync(join(root, "data/_data/file"), "");
    // The volume is no longer listed, and none of its files is deleted yet.
    store.inventory.onChange(() => {
      throw new Error("crash");
    });
    expect(await store.remove("data").catch(String)).to.equal("Error: crash");
    const listFiles = () => spawnSync("find", [root, "-name", "file"], { encoding: "utf8" }).stdout;
    expect(listFiles()).not.to.equal("");
    restart();
    await store.create("data", {});
    expect(readdirSync(join(root, "data/_data"))).to.deep.equal([]);
    while (readdirSync(root).some((name) => name.startsWith(INCOMING))) await setImmediate();
    expect(listFiles()).to.equal("");
  });

  it("leaves out anonymous volumes", async () => {
    const names = ["a".repeat(64), "b".repeat(64)] as const;
    for (const name of names) await store.create(name, { [ANONYMOUS_VOLUME_LABEL]: "" });
    await store.remove(names[0]);
    expect(await scan()).to.deep.equal({ found: [], removed: [] });
  });
});
