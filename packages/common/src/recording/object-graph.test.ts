import { deepStrictEqual } from "node:assert";
import { expect } from "chai";
import fc from "fast-check";
import { RECORDED_STATE_VALUES_MAX, restoreObjectGraph, saveObjectGraph } from "./object-graph.ts";
import { Redactor } from "./redact.ts";
import { decodeRecordingSegment, encodeRecordingFrame } from "./segment.ts";

const NO_PARTS = { classes: {}, outside: {} };

class Counter {
  count = 0;
  next(): number {
    this.count += 1;
    return this.count;
  }
}

/** Saves, writes to a segment, reads and restores. */
function throughDisk(root: object, saving = NO_PARTS, restoring = saving, redactor?: Redactor) {
  const head = { kind: "head", format: 1, version: "", run: "", offsetMs: 0 } as const;
  const state = saveObjectGraph(root, saving, redactor);
  const frame = { kind: "state", track: 1, machine: "", at: 0, steps: 0, state } as const;
  const read = decodeRecordingSegment(Buffer.concat([head, frame].map(encodeRecordingFrame)));
  return restoreObjectGraph(Object(read).value.frames[0].state, restoring);
}

describe("a machine's saved state", () => {
  it("reads back as it was, whatever plain data it holds", () => {
    const values = [fc.integer(), fc.string(), fc.boolean(), fc.constantFrom(null, undefined)];
    const data = fc.anything({ withMap: true, withSet: true, values });
    fc.assert(
      // Chai sorts the entries of a Set as text, which throws if one has the key "toString".
      fc.property(data, (value) => deepStrictEqual(throughDisk({ value }), { value })),
      { numRuns: 200 },
    );
  });

  it("keeps classes, shared objects, cycles and infinite times", () => {
    const shared = new Counter();
    shared.next();
    const root: Record<string, unknown> = { shared, all: new Set([shared]), at: Infinity };
    root["self"] = root;
    const back = Object(throughDisk(root, { classes: { Counter }, outside: {} }));
    expect(back.shared.next()).to.equal(2);
    expect(back.all.has(back.shared)).to.equal(true);
    expect(back.self).to.equal(back);
    expect(back.at).to.equal(Infinity);
  });

  it("gives a replay its own outside objects", () => {
    const real = { key: "private" };
    const other = () => 1;
    const parts = (random: object) => ({ classes: {}, outside: { random } });
    expect(throughDisk({ random: real }, parts(real), parts(other))).to.deep.equal({
      random: other,
    });
  });

  it("hides payloads wherever they are", () => {
    const redactor = new Redactor((value) => `${value.length}`);
    const root = { files: new Map([["id", Buffer.from("key")]]), task: { env: ["A=secret"] } };
    const back = Object(throughDisk(root, NO_PARTS, NO_PARTS, redactor));
    expect(String(back.files.get("id"))).to.equal("3");
    expect(back.task).to.deep.equal({ env: ["A=#6"] });
  });

  it("takes __proto__ for an ordinary key", () => {
    const back = Object(throughDisk(JSON.parse('{"__proto__":{"admin":true}}')));
    expect(back.admin).to.equal(undefined);
    expect(Object.keys(back)).to.deep.equal(["__proto__"]);
  });

  it("rejects an unnamed class, and skips a large state", () => {
    expect(() => saveObjectGraph([new Counter()], NO_PARTS)).to.throw("an unnamed Counter");
    expect(() => restoreObjectGraph([["constructor"]], NO_PARTS)).to.throw(
      "constructor is missing",
    );
    expect(saveObjectGraph(Array(RECORDED_STATE_VALUES_MAX).fill(0), NO_PARTS)).to.equal(undefined);
  });
});
