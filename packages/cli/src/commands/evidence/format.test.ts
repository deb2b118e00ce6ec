import { LogTimeIndex } from "@skein/common/wire/log-time-index";
import { expect } from "chai";
import fc from "fast-check";
import { readNodeLog } from "../../local/failure-timeline.ts";
import {
  dropPartialLine,
  formatTimeline,
  keepLastLines,
  splitOutput,
  toFileName,
} from "./format.ts";

const NOTE = "(earlier lines are omitted)\n";

describe("the texts of saved evidence", () => {
  const tail = (text: string, offset = 0) => ({ offset, bytes: Buffer.from(text), modifiedAt: 90 });

  it("give a line the time at which its node saw it, or else that of the file", () => {
    const times = new LogTimeIndex();
    times.add({ end: 104, at: 10, late: false });
    times.add({ end: 108, at: 20, late: false });
    expect(
      splitOutput("stdout", dropPartialLine(tail("t\none\ntwo\nfrozen", 98)), times),
    ).to.deep.equal([
      { at: 10, text: "stdout  one" },
      { at: 20, text: "stdout  two" },
      { at: 90, text: "stdout  frozen" },
    ]);
  });

  it("never begin in the middle of a line, which may be the middle of a secret", () => {
    expect(String(dropPartialLine(tail("whole\n")).bytes)).to.equal("whole\n");
    expect(String(dropPartialLine(tail("\0\0cret\nnext\n")).bytes)).to.equal("next\n");
    expect(String(dropPartialLine(tail("cret", 2)).bytes)).to.equal("");
  });

  it("keep the last whole lines within their size", () => {
    const lines = fc.array(fc.string({ unit: fc.constantFrom("a", "é", "😀"), maxLength: 30 }));
    const property = fc.property(lines, fc.integer({ min: 40, max: 400 }), (all, bytesMax) => {
      const text = all.map((line) => `${line}\n`).join("");
      const kept = keepLastLines(text, bytesMax);
      expect(Buffer.byteLength(kept)).to.be.at.most(bytesMax);
      if (Buffer.byteLength(text) <= bytesMax) expect(kept).to.equal(text);
      else
        expect(kept.startsWith(NOTE) && text.endsWith(kept.slice(NOTE.length - 1))).to.equal(true);
    });
    fc.assert(property, { seed: 1 });
  });

  it("merge faults, events and the nodes' logs by time", () => {
    const time = new Date(2).toISOString();
    const timeline = formatTimeline({
      faults: [{ at: 1, text: "skein kill worker-1" }],
      events: [{ at: new Date(3).toISOString(), object: "task web.1", text: "failed" } as never],
      nodeLines: readNodeLog(
        "manager-1",
        JSON.stringify({ time, message: "member is dead", term: 2 }),
      ),
    });
    expect(timeline.replaceAll("1970-01-01T00:00:00.", "").split("\n")).to.deep.equal([
      "001Z  FAULT  skein kill worker-1",
      '002Z  manager-1  member is dead {"term":2}',
      "003Z  task web.1  failed",
      "",
    ]);
  });

  it("leave out the links that a fault has ended, but no other", () => {
    const time = new Date(2).toISOString();
    const log = ["refused", "unreachable", "timeout", "forbidden"].map((kind) =>
      JSON.stringify({ time, message: "link ended", event: "link-ended", kind }),
    );
    const nodeLines = readNodeLog("worker-1", log.join("\n"));
    const timeline = formatTimeline({ faults: [], events: [], nodeLines });
    expect(timeline).to.match(/^.* link ended .*"forbidden"}\n$/);
  });

  it("turn any name into that of one visible file", () => {
    const property = fc.property(
      fc.string({ unit: "binary", maxLength: 300, size: "max" }),
      (name) => {
        expect(toFileName(`../${name}`)).to.match(/^\w[\w.@-]{0,119}$/);
      },
    );
    fc.assert(property, { seed: 1 });
  });
});
