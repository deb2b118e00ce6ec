import { Readable } from "node:stream";
import { buffer } from "node:stream/consumers";
import type { ListedSet } from "@skein/common/api/volume-set-responses";
import { tar } from "@skein/common/system/fs/tar";
import { expect } from "chai";
import { findArchiveTime } from "./volume-archive-time.ts";
import { findRepeatedSnapshot, type RestoreRequest, repeatsPromotion } from "./volume-join.ts";
import { describeMigrations } from "./volume-migrations.ts";

const HOUR = 3_600_000;
const toSet = (fields: object): ListedSet => Object({ retired: [], ...fields });

describe("a restore, an hour after one of the snapshot of 7:00 began at 9:30", () => {
  const snapshots = [10, 9, 8, 7, 6].map((hour) => {
    return { id: `${hour}:00`, repository: "", takenAt: hour * HOUR, bytes: 0, volumes: [] };
  });
  const at = (hour: number, isRelative = true) => ({ at: { time: hour * HOUR, isRelative } });
  const cases: readonly [string, Partial<RestoreRequest>, boolean, string?][] = [
    ["the same --at 2h, which now selects 8:00", at(8.5), true],
    ["a timestamp that selects it", at(7.5, false), true],
    ["a timestamp that selects 8:00", at(8.5, false), false],
    ["--at 1h", at(9.5), false],
    ["--at 4h", at(6.5), false],
    ["--at now", at(Infinity), false],
    ["--at now, if the first was for 9:00", at(Infinity), true, "9:00"],
    ["another node", { to: "b" }, false],
    ["another name", { as: "copy" }, false],
  ];
  for (const [name, given, joins, snapshotId = "7:00"] of cases) {
    it(`${joins ? "joins" : "does not join"} it with ${name}`, () => {
      const source = { snapshotId, volumes: [{ from: "data", to: "data" }] };
      const operation = { kind: "restore", startedAt: 9.5 * HOUR, target: { nodeId: "a" }, source };
      const request = { volume: "data", as: undefined, to: undefined, snapshots, now: 10.5 * HOUR };
      const found = findRepeatedSnapshot(toSet({ operation }), { ...request, ...at(7), ...given });
      expect(found?.id).to.equal(joins ? snapshotId : undefined);
    });
  }
});

describe("a promotion, while one is running", () => {
  const operation = { kind: "promote", target: { id: "copy" } };
  const retired = [{ id: "copy", identities: ["old"] }];
  const cases: readonly [string, object, string][] = [
    ["the standby", { operation: { ...operation, target: { id: "s", snapshot: {} } } }, "none"],
    ["a retired copy", { operation, retired }, "cop old"],
    ["one that has switched", { operation: { ...operation, previous: {} } }, "cop present"],
    ["a move's old files", { operation, retired, lastOperation: { id: "copy" } }, "none cop old"],
    ["a cancelled one", { operation: { ...operation, isCancelled: true }, retired }, ""],
  ];
  for (const [name, set, joining] of cases) {
    it(`of ${name}, joins it with --copy: ${joining || "never"}`, () => {
      const found = [undefined, "cop", "old", "present"].filter((prefix) =>
        repeatsPromotion(toSet(set), prefix, ["present"]),
      );
      expect(found.map((prefix) => prefix ?? "none").join(" ")).to.equal(joining);
    });
  }
});

describe("the warning about migrations", () => {
  const migrations = [{ service: "s_m", stack: "s", revision: 2, verdict: "ran", link: "depends" }];
  const data = { volumes: ["data"], since: 0 };
  const format = (stack: object, reruns = ["s_m"]): string => {
    const stacks = [{ name: "s", isBack: false, isHistoryShort: false, ...stack }];
    return describeMigrations({ migrations, reruns, stacks }, data).join("\n");
  };

  it("offers a rollback only to a revision that the stack has, and is not at", () => {
    expect(format({ rollbackTo: 1 })).to.contain("skein stack rollback --to 1 s");
    expect(format({ isHistoryShort: true })).to.match(/more may have run.*--force s_m$/s);
    expect(format({ rollbackTo: 1, isBack: true }, [])).to.match(/back at revision 1[^\n]*$/);
  });

  it("is empty without any", () => {
    expect(describeMigrations({ migrations: [], reruns: [], stacks: [] }, data)).to.deep.equal([]);
  });
});

describe("the time of an archive", () => {
  it("is the last change of its data that is not in the future", async () => {
    const pack = tar.pack();
    const times = { "_data/a": 2000, "_data/b": 1000, "_data/c": 4e12, "volume.json": 3000 };
    for (const [name, time] of Object.entries(times))
      pack.entry({ name, mtime: new Date(time) }, Buffer.alloc(100_000));
    pack.finalize();
    expect(await findArchiveTime(Readable.from([await buffer(pack)]))).to.equal(2999);
  });

  it("is unknown for other bytes, which are still read to their end", async () => {
    const chunks = Readable.from(Array.from({ length: 9 }, () => Buffer.alloc(65_536, "x")));
    expect([await findArchiveTime(chunks), chunks.readableEnded]).to.deep.equal([undefined, true]);
  });
});
