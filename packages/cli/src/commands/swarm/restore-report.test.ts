import { expect } from "chai";
import { describeRestore } from "./restore-report.ts";

describe("the report of a restored cluster", () => {
  /** The advice for a backup that lacks the volume `data` of these nodes. */
  function listAdvice(...nodes: readonly string[]): readonly string[] {
    const volumes = nodes.map((node) => ({ name: "data", node }));
    const backup = { cluster: "shop", at: "2026-01-31T12:00:00Z", snapshotId: "0123456789" };
    const cluster = { clusterId: "c1", services: 1, managers: 3, workers: 0 };
    const lines = describeRestore({ ...backup, ...cluster, volumes, missingBundles: [] }, false);
    return lines.flatMap((line) => /skein volume [^#]*\w/.exec(line) ?? []);
  }

  it("names no old node for a volume with one copy", () => {
    expect(listAdvice("s1")).to.deep.equal([
      "skein volume restore --node NODE NAME FILE",
      "skein volume forget NAME",
    ]);
  });

  it("advises --from if several nodes had the volume, since the commands need it", () => {
    expect(listAdvice("s1", "s2")).to.deep.equal([
      "skein volume restore --from OLD-NODE --node NODE NAME FILE",
      "skein volume forget --from OLD-NODE NAME",
    ]);
  });
});
