import { mkdirSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect } from "chai";
import { listMaskedPaths } from "./masked-paths.ts";

describe("a container's masked paths", () => {
  it("include the thermal counters of each CPU that has them", () => {
    const root = mkdtempSync(join(tmpdir(), "skein-cpus-"));
    const counters = ["cpu0", "cpu12"].map((cpu) => join(root, cpu, "thermal_throttle"));
    for (const path of [...counters, join(root, "cpu1")]) mkdirSync(path, { recursive: true });
    const masked = listMaskedPaths(root);
    rmSync(root, { recursive: true });

    expect(masked).to.have.members([...listMaskedPaths(root), ...counters]);
    expect(masked).to.include("/proc/interrupts");
  });
});
