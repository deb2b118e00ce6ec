import { mkdtempSync, readdirSync, rmSync, statSync, truncateSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { silentLog } from "@skein/common/io/log";
import { flushBackgroundWrites } from "@skein/common/system/fs/background-writes";
import { expect } from "chai";
import { KeptFileStore } from "./kept-files.ts";

describe("the secrets and configs that a node keeps for restarts", () => {
  let root = "";
  const open = (): KeptFileStore =>
    new KeptFileStore({
      configDirectory: join(root, "disk"),
      secretRoot: () => join(root, "memory"),
      log: silentLog,
    });
  const list = (name: string): readonly string[] => readdirSync(join(root, name));

  beforeEach(async () => {
    root = mkdtempSync(join(tmpdir(), "skein-kept-"));
    const files = open();
    files.write(
      { id: "c1", kind: "config" },
      { data: Buffer.from("{{.Node.ID}}"), isTemplate: true },
    );
    files.write({ id: "s1", kind: "secret" }, { data: Buffer.from("") });
    await flushBackgroundWrites();
  });

  afterEach(() => rmSync(root, { recursive: true }));

  it("are read by the next agent, and only a config is on the disk", () => {
    expect(open().read("c1")).to.deep.equal({
      data: Buffer.from("{{.Node.ID}}"),
      isTemplate: true,
    });
    expect(open().read("s1")).to.deep.equal({ data: Buffer.from("") });
    expect([list("disk"), list("memory")]).to.deep.equal([["kept.c1"], ["kept.s1"]]);
    expect(statSync(join(root, "memory", "kept.s1")).mode & 0o777).to.equal(0o600);
  });

  it("count as missing if a crash has cut them off", async () => {
    for (let length = 16; length >= 0; length -= 1) {
      open().write({ id: "c1", kind: "config" }, { data: Buffer.from("{{.Node.ID}}") });
      await flushBackgroundWrites();
      truncateSync(join(root, "disk", "kept.c1"), length);
      expect(open().has("c1")).to.equal(false);
      await flushBackgroundWrites();
      expect(list("disk")).to.deep.equal([]);
    }
  });

  it("are deleted when no task needs them", () => {
    open().keepOnly(new Set(["c1"]));
    expect([list("disk"), list("memory")]).to.deep.equal([["kept.c1"], []]);
  });
});
