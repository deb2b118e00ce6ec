import { fail, ok } from "@skein/common/result";
import { expect } from "chai";
import * as fc from "fast-check";
import { type CatchUp, shouldListAgain } from "./catch-up.ts";
import {
  buildFailedCheck,
  classifyWrites,
  compareWrites,
  countListedIds,
  findBaselineFlaw,
  mergeWriteChecks,
  type WriteCheck,
  type WriteHistory,
} from "./comparison.ts";

const prefix = "skein-3f9a1b2c4d-";
const NOTHING = mergeWriteChecks([]);
const toIds = (numbers: readonly number[]): string[] => numbers.map((n) => `${prefix}${n}`);
const remember = (acknowledged: string[], more: Partial<WriteHistory> = {}): WriteHistory => {
  const earlier = mergeWriteChecks(more.checks ?? []).acknowledged;
  return { acknowledged, earlier, checks: [], reads: [], replicas: [], standbys: 0, ...more };
};
const parse = (output: string) => ok(countListedIds(prefix, output));
const compare = (acknowledged: number[], listed: number[], checks: WriteCheck[] = []) =>
  compareWrites(remember(toIds(acknowledged), { checks }), [
    { replica: undefined, ids: parse(toIds(listed).join("\n")) },
  ]);

/** The IDs 1 to 3 are acknowledged. A list is `undefined` if it fails. */
function compareReplicas(lists: (number[] | undefined)[], more: Partial<WriteHistory> = {}) {
  const listings = lists.map((listed, at) => ({
    replica: `db.${at + 1}`,
    ids: listed ? parse(toIds(listed).join()) : fail("exited with 1"),
  }));
  const replicas = listings.map(({ replica }) => replica);
  return compareWrites(remember(toIds([1, 2, 3]), { replicas, ...more }), listings);
}
const ALL = [1, 2, 3];

const FORMATS: readonly ((ids: string[]) => string)[] = [
  (ids) => `\r\n${ids.join("\r\n\r\n")}\r\n`,
  (ids) => ` n | id\n---+---\n${ids.map((id, at) => ` ${at} | ${id}  \n`).join("")}(2 rows)\n`,
  (ids) => JSON.stringify(ids.map((id) => ({ id, price: 1 }))),
  (ids) => ids.map((id, at) => `${at + 1}) "${id}"`).join("\n"),
  (ids) => ids.join(""),
];

describe("the comparison of writes with the app's list", () => {
  it("finds exactly the lost and the duplicated IDs, however the list is printed", () => {
    const write = fc.record({ isAcknowledged: fc.boolean(), copies: fc.nat(2) });
    const writes = fc.array(write, { maxLength: 120, size: "max" });
    const property = fc.property(writes, fc.constantFrom(...FORMATS), (all, format) => {
      const select = (test: (write: (typeof all)[0]) => boolean): string[] =>
        toIds(all.flatMap((write, at) => (test(write) ? at : [])));
      const stored = toIds(all.flatMap(({ copies }, at) => Array(copies).fill(at)));
      const ofOtherRun = all.map((_, at) => `skein-0000000000-${at}`);
      const acknowledged = select(({ isAcknowledged }) => isAcknowledged);

      const output = format([...ofOtherRun, ...stored]);
      expect(
        compareWrites(remember(acknowledged), [{ replica: undefined, ids: parse(output) }]),
      ).to.eql({
        ...NOTHING,
        acknowledged: acknowledged.length,
        lost: select(({ isAcknowledged, copies }) => isAcknowledged && copies === 0),
        lostEarlier: 0,
        duplicated: select(({ copies }) => copies > 1),
      });
    });
    fc.assert(property, { seed: 1, numRuns: 100 });
  });

  it("reports each ID once, for the fault after which it was first wrong", () => {
    const first = compare([1, 2, 3], [1, 1, 2]);
    const second = compare([1, 2, 3, 4, 5], [1, 1, 5, 5], [first]);
    expect(second).to.eql({
      ...NOTHING,
      acknowledged: 2,
      lost: toIds([2, 4]),
      lostEarlier: 1,
      duplicated: toIds([5]),
    });
    expect(mergeWriteChecks([first, second])).to.deep.include({
      acknowledged: 5,
      lost: toIds([3, 2, 4]),
    });
  });

  it("keeps the writes only if some were acknowledged and all were listed", () => {
    const failed = buildFailedCheck(remember(toIds([1])), "no list");
    const checks = [
      compare([1], [1, 2]),
      compare([1], [10, 11]),
      compare([], [1]),
      failed,
      mergeWriteChecks([failed, compare([1], [1])]),
    ];
    expect(checks.map(classifyWrites)).to.eql(["kept", "lost", ...Array(3).fill("not-checked")]);
  });

  it("says what is wrong with the commands before a fault", () => {
    expect(findBaselineFlaw(compare([1, 2], [2, 1]))).to.equal(undefined);
    expect(findBaselineFlaw(compare([1, 2], []))).to.include("none of the 2");
    expect(findBaselineFlaw(compare([1, 2], [2]))).to.include("lacks 1 of 2");
    expect(findBaselineFlaw(compare([1, 2], [1, 2, 2]))).to.include("-2 more than once");
    expect(findBaselineFlaw(compareReplicas([ALL, [1]]))).to.include("list of db.2 lacks 2 of 3");
  });

  it("expects a missing ID again, on every replica, once it has arrived", () => {
    const first = compare([1, 2], [1]);
    const second = compare([1, 2], [1, 2], [first]);
    expect(second.late).to.eql(toIds([2]));
    expect(compare([1, 2], [1, 2], [first, second]).late).to.eql([]);
    expect(compare([1, 2], [1], [first, second]).lost).to.eql(toIds([2]));
    expect(compareReplicas([ALL, [1, 3]], { checks: [first] }).lacking).to.have.length(1);
  });
});

describe("the comparison with every replica", () => {
  it("tells a lost ID from one that a replica lacks, and names that replica once", () => {
    const first = compareReplicas([[1, 2], [1]]);
    expect(first).to.deep.include({
      lost: toIds([3]),
      lacking: [{ replica: "db.2", ids: toIds([2]) }],
    });
    expect(compareReplicas([[1, 2], [1]], { checks: [first] }).lacking).to.eql([]);
    expect(compareReplicas([[1], [1]], { checks: [first] }).lost).to.eql(toIds([2]));
  });

  it("passes only if every list is complete, except as many as failed without a fault", () => {
    const list = fc.option(fc.subarray(ALL), { nil: undefined, freq: 3 });
    const lists = fc.array(fc.oneof(fc.constant(ALL), list), { minLength: 3, maxLength: 3 });
    const property = fc.property(lists, fc.nat(2), (all, standbys) => {
      const failed = all.flatMap((listed, at) => (listed ? [] : `db.${at + 1}`));
      const isComplete = all.every((listed = ALL) => listed.length === 3);
      const check = compareReplicas(all, { standbys });
      expect(classifyWrites(check) === "kept").to.equal(isComplete && failed.length <= standbys);
      expect(check.unchecked).to.eql(failed);
    });
    fc.assert(property, { seed: 1, numRuns: 300 });
  });

  it("calls no ID lost that a replica without a list may have", () => {
    const check = compareReplicas([[1, 2], undefined]);
    expect(check).to.deep.include({ lost: [], error: "the list of db.2 exited with 1" });
  });

  it("counts the stale reads by replica, without those that lacked only lost IDs", () => {
    const read = (replica: string, missing: number[]) => ({
      replica,
      startedAt: 0,
      endedAt: 1,
      missing: toIds(missing),
    });
    const reads = [read("db.1", [3]), read("db.2", [2, 3]), read("db.2", [1]), read("db.2", [])];
    expect(
      compareReplicas(
        [
          [1, 2],
          [1, 2],
        ],
        { reads },
      ).stale,
    ).to.eql([{ replica: "db.2", reads: 2 }]);
  });
});

describe("the wait for missing IDs", () => {
  const [kept, lost] = [compareReplicas([ALL, ALL]), compareReplicas([[1], [1]])];
  const [lagging, broken] = [compareReplicas([ALL, [1]]), compareReplicas([ALL, undefined])];
  const ago = (check: WriteCheck, ageMs = 100_000) => ({ check, ageMs });
  const waits = (check: WriteCheck, more: Partial<CatchUp> = {}): boolean => {
    const times = { elapsedMs: 5000, quietMs: 5000, timeoutMs: 60_000 };
    return shouldListAgain({ check, earlier: [], standbys: 0, isLast: false, ...times, ...more });
  };

  it("lasts the whole timeout for replicas that disagree, until that has failed once", () => {
    for (const check of [lagging, broken]) {
      expect(waits(check, { elapsedMs: 59_000, quietMs: 59_000 })).to.equal(true);
      expect(waits(check, { elapsedMs: 60_000 })).to.equal(false);
      expect(waits(check, { earlier: [ago(check)] })).to.equal(false);
    }
    expect(waits(lagging, { earlier: [ago(broken)] })).to.equal(true);
    expect(waits(lagging, { earlier: [ago(broken)], quietMs: 15_000 })).to.equal(false);
  });

  it("lasts only while IDs arrive, if a later comparison can still find them", () => {
    expect([waits(kept), waits(lost), waits(lost, { quietMs: 500 })]).to.eql([false, false, true]);
  });

  it("gives the oldest missing ID the timeout at the end, and the newest half of it", () => {
    const newer = { ...kept, lost: toIds([9]) };
    const waitsLast = (check: WriteCheck, ...earlier: CatchUp["earlier"]) =>
      waits(check, { isLast: true, earlier });
    expect(waitsLast(lost)).to.equal(true);
    expect(waitsLast(kept, ago(lost, 59_000))).to.equal(true);
    expect(waitsLast(kept, ago(lost), ago(newer, 29_000))).to.equal(true);
    expect(waitsLast(kept, ago(lost), ago(newer, 30_000))).to.equal(false);
    expect(waitsLast({ ...kept, late: lost.lost }, ago(lost), ago(newer, 59_000))).to.equal(true);
    expect(waitsLast({ ...kept, late: lost.lost }, ago(lost, 6000))).to.equal(false);
  });
});
