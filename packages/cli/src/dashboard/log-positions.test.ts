import { formatNanoTime } from "@skein/common/api/time";
import { expect } from "chai";
import fc from "fast-check";
import type { TaskLogLine } from "../api/log-frames.ts";
import { LogPositions } from "./log-positions.ts";

const toTime = (ms: number): string => formatNanoTime(`${ms}000000`);
/** The line with this number in a file whose lines have ten bytes each. */
function line(number: number, ms: number, rest: Partial<TaskLogLine> = {}): TaskLogLine {
  const origin = { stream: "stdout", taskId: "t1", nodeId: "n1" } as const;
  const range = [number * 10, number * 10 + 10];
  return { ...origin, time: toTime(ms), range, text: `${number}`, ...rest };
}

/** Passes the lines of several requests through. */
function read(requests: readonly (readonly TaskLogLine[])[], isAccessLog = false): string[] {
  const positions = new LogPositions(isAccessLog);
  return requests.flatMap((lines) => {
    positions.restart();
    const added = lines.flatMap((each) => positions.accept(each));
    return added.map(({ notice, text }) => (notice === undefined ? text : `(${notice})`));
  });
}

describe("positions in a log", () => {
  it("pass on each line once, wherever requests break, also within a burst", () => {
    const times = fc.array(fc.nat(3), { minLength: 1, maxLength: 30 });
    fc.assert(
      fc.property(times, fc.array(fc.nat(30), { maxLength: 5 }), (seconds, cuts) => {
        const all = seconds.toSorted().map((second, at) => line(at, second * 1000));
        const requests = [...cuts.map((cut) => all.slice(0, cut)), all];
        expect(read(requests)).to.deep.equal(all.map(({ text }) => text));
      }),
    );
  });

  it("continue a search across the lines that it left out", () => {
    const skip = (from: number, to: number, ms: number) =>
      line(0, ms, { range: [from * 10, to * 10], isSkipped: true, text: "-" });
    const first = [line(0, 1), skip(1, 4, 1)];
    const later = [skip(2, 9, 9000), line(9, 9000)];
    expect(read([first, [line(0, 1), skip(1, 2, 1), ...later]]).join("")).to.equal("0--9");
    expect(read([first, [skip(6, 9, 2), line(9, 2)]]).join("")).to.equal("0-(lost)-9");
  });

  it("know a line whose time has changed", () => {
    expect(read([[line(0, 1000)], [line(0, 1100), line(1, 1100)]])).to.deep.equal(["0", "1"]);
  });

  it("mark lines that a new request skips, and a file that began again", () => {
    expect(read([[line(0, 1)], [line(5, 2), line(6, 2)]])).to.deep.equal(["0", "(lost)", "5", "6"]);
    const restarted = [line(0, 9000), line(1, 9000)];
    expect(read([[line(7, 1)], restarted])).to.deep.equal(["7", "(lost)", "0", "1"]);
  });

  it("know identical requests of an access log, whose lines get a new time at each reading", () => {
    const text = '10.0.0.1 - - [01/Jan/1970:00:00:01 +0000] "GET / HTTP/1.1" 200 5';
    const requests = (count: number, ms: number) =>
      Array.from({ length: count }, (_, at) => line(at, ms, { text }));
    expect(read([requests(2, 2000), requests(3, 90_000)], true)).to.deep.equal([text, text, text]);
  });

  it("report a silent node once for each loss", () => {
    const text = "skein: incomplete log stream: node w1 is not available: refused";
    const silent = line(0, 5, { notice: "unreachable", text });
    const shown = read([[silent], [silent], [line(0, 9), silent]]);
    expect(shown).to.deep.equal(["(unreachable)", "0", "(unreachable)"]);
  });

  it("begin a new request at the oldest position, but not long before the newest", () => {
    const positions = new LogPositions(false);
    expect(positions.findStart()).to.equal(undefined);
    positions.accept(line(0, 1000));
    positions.accept(line(0, 5000, { taskId: "t2" }));
    expect(positions.findStart()).to.deep.equal({ since: "1.000" });
    positions.accept(line(1, 900_000, { taskId: "t2" }));
    expect(positions.findStart()).to.deep.equal({ since: "840.000" });
  });
});
