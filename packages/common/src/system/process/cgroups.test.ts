import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir, totalmem } from "node:os";
import { join } from "node:path";
import { expect } from "chai";
import { readUsableMemoryBytes } from "./cgroups.ts";

describe("usable memory", () => {
  let root = "";
  beforeEach(() => {
    root = mkdtempSync(join(tmpdir(), "skein-cgroups-"));
  });
  afterEach(() => rmSync(root, { recursive: true }));

  it("is the machine's without cgroups", () => {
    expect(readUsableMemoryBytes(root)).to.equal(totalmem());
  });

  for (const [type, kind, file, none] of [
    ["cgroup", "memory", "memory.limit_in_bytes", "9223372036854771712"],
    ["cgroup2", "", "memory.max", "max"],
  ] as const) {
    it(`is the limit of a parent group in ${type}`, () => {
      mkdirSync(join(root, "slice/unit"), { recursive: true });
      writeFileSync(join(root, "cgroup"), `0:${kind}:/slice/unit\n`);
      writeFileSync(join(root, "mounts"), `cgroup ${root} ${type} rw,${kind} 0 0\n`);
      writeFileSync(join(root, "slice/unit", file), `${none}\n`);
      writeFileSync(join(root, "slice", file), "300000000\n");
      expect(readUsableMemoryBytes(root)).to.equal(300_000_000);
    });
  }
});
