import { expect } from "chai";
import fc from "fast-check";
import { parsePids, parseProcessStat, selectPids } from "./proc-stat.ts";

/** Each field from the fourth on holds its own number in proc(5), except the count of threads. */
function formatStat(pid: number, name: string, state: string, threads: number): string {
  const fields = Array.from({ length: 49 }, (_, at) => (at + 4 === 20 ? threads : at + 4));
  return `${pid} (${name}) ${state} ${fields.join(" ")}\n`;
}

describe("processes in /proc", () => {
  it("have the same fields, whatever their name", () => {
    const names = fc
      .array(fc.constantFrom(" ", "(", ")", "\n", ") Z 1", "a", "7"))
      .map((parts) => parts.join(""));
    const holds = fc.property(fc.nat(), names, fc.constantFrom(..."RSDTt"), (pid, name, state) => {
      expect(parseProcessStat(formatStat(pid, name, state, 1))).to.deep.equal({
        pid,
        name,
        state,
        parent: 4,
        group: 5,
        session: 6,
        flags: 9,
        startTime: 22,
        cpuMs: 620,
        kernelMs: 320,
        ownCpuMs: 290,
        stackStart: 28,
        environmentStart: 50,
        environmentEnd: 51,
        isInExec: false,
        isOver: false,
      });
    });
    fc.assert(holds);
  });

  it("are over only when their last thread has ended", () => {
    for (const state of "ZX") {
      expect(parseProcessStat(formatStat(7, "a", state, 1))?.isOver).to.equal(true);
      expect(parseProcessStat(formatStat(7, "a", state, 2))?.isOver).to.equal(false);
    }
  });

  it("have no status if the text is cut short", () => {
    for (const text of ["", "42 (x", "42 (x) S 7 41"])
      expect(parseProcessStat(text)).to.equal(undefined);
  });

  it("are found in lists and among other names", () => {
    const holds = fc.property(fc.array(fc.nat()), fc.constantFrom(" ", "\n"), (pids, gap) => {
      expect(parsePids(pids.map((pid) => pid + gap).join(""))).to.deep.equal(pids);
      expect(selectPids(["self", ...pids.map(String), "net"])).to.deep.equal(pids);
    });
    fc.assert(holds);
  });
});
