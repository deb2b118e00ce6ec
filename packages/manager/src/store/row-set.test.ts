import { compareIds } from "@skein/common/ids";
import { expect } from "chai";
import fc from "fast-check";
import { GroupedRows, RowSet } from "./row-set.ts";
import { type IncrementalWork, runWorkToCompletion, SORT_STEP_ROWS } from "./sort-in-steps.ts";

interface Row {
  readonly id: string;
  readonly value: number;
}

const make = () => new RowSet<string, Row>((row) => row.id, compareIds);

describe("RowSet", () => {
  it("lists like a sorted map, whatever was listed between the writes", () => {
    const step = fc.record({
      id: fc.nat({ max: 300 }).map(String),
      value: fc.nat({ max: 3 }),
      isListed: fc.boolean(),
    });
    fc.assert(
      fc.property(fc.array(step, { maxLength: 250, size: "max" }), (steps) => {
        const rows = make();
        const oracle = new Map<string, Row>();
        for (const { id, value, isListed } of steps) {
          if (value === 0) rows.delete(id);
          else rows.put({ id, value });
          if (value === 0) oracle.delete(id);
          else oracle.set(id, { id, value });
          if (!isListed) continue;
          const sorted = [...oracle.values()].toSorted((a, b) => compareIds(a.id, b.id));
          const print = (list: readonly Row[]) =>
            list.map((row) => `${row.id}=${row.value}`).join();
          expect(print(rows.list())).to.equal(print(sorted));
          expect(rows.size).to.equal(oracle.size);
        }
      }),
      { numRuns: 25 },
    );
  });

  it("lists in steps the rows as of the call, whatever is written or listed meanwhile", () => {
    const count = fc.integer({ min: SORT_STEP_ROWS - 2, max: 2 * SORT_STEP_ROWS });
    const change = fc.record({
      id: fc.nat({ max: 3 * SORT_STEP_ROWS }).map(String),
      isPut: fc.boolean(),
      also: fc.constantFrom("step", "list", "list in steps", "nothing"),
    });
    fc.assert(
      fc.property(count, fc.array(change, { maxLength: 60, size: "max" }), (rowCount, changes) => {
        const rows = make();
        const value = { now: 0 };
        for (let at = 0; at < rowCount; at += 1) rows.put({ id: String(at * 2), value: 0 });
        const oracle = new Map(rows.list().map((row) => [row.id, row]));
        const sorted = () => [...oracle.values()].sort((a, b) => compareIds(a.id, b.id));
        const begun: { steps: IncrementalWork<readonly Row[]>; expected: readonly Row[] }[] = [];
        const begin = (): void => {
          begun.push({ steps: rows.listInSteps(), expected: sorted() });
        };
        for (let at = 0; at < rowCount; at += 1) {
          const row = { id: String(at * 3), value: -1 };
          rows.put(row);
          oracle.set(row.id, row);
        }
        begin();
        for (const { id, isPut, also } of changes) {
          value.now += 1;
          if (isPut) rows.put({ id, value: value.now });
          else rows.delete(id);
          if (isPut) oracle.set(id, { id, value: value.now });
          else oracle.delete(id);
          const last = begun.at(-1);
          const step = also === "step" ? last?.steps.next() : undefined;
          if (step?.done === true) {
            expect(step.value).to.deep.equal(last?.expected);
            begun.pop();
          }
          if (also === "list") expect(rows.list()).to.deep.equal(sorted());
          if (also === "list in steps") begin();
        }
        for (const { steps, expected } of begun)
          expect(runWorkToCompletion(steps)).to.deep.equal(expected);
        expect(rows.list()).to.deep.equal(sorted());
      }),
      { numRuns: 15 },
    );
  });

  it("hands out the same list until something changes, and never touches it", () => {
    const rows = make();
    rows.put({ id: "b", value: 1 });
    const first = rows.list();
    expect(rows.list()).to.equal(first);
    rows.delete("nothing");
    expect(rows.list()).to.equal(first);
    rows.put({ id: "a", value: 2 });
    expect(rows.list().map(({ id }) => id)).to.deep.equal(["a", "b"]);
    expect(first.map(({ id }) => id)).to.deep.equal(["b"]);
  });

  it("bounds the changed keys by the number of rows when it is never listed", () => {
    const rows = make();
    rows.put({ id: "kept", value: 1 });
    for (let at = 0; at < 10_000; at += 1) {
      rows.put({ id: `k${at}`, value: at });
      rows.delete(`k${at}`);
    }
    expect(rows.changedKeys).to.be.lessThan(100);
    expect(rows.list()).to.deep.equal([{ id: "kept", value: 1 }]);
  });
});

describe("GroupedRows", () => {
  it("drops a group with its last row", () => {
    const groups = new GroupedRows<string, string, Row>(make);
    groups.put("g", { id: "a", value: 1 });
    groups.delete("g", "a");
    groups.delete("other", "a");
    expect(groups.list("g")).to.deep.equal([]);
    expect(groups.groups).to.equal(0);
  });
});
