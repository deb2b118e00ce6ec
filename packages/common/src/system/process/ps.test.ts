import { expect } from "chai";
import * as fc from "fast-check";
import { parsePsRow } from "./ps.ts";

describe("a line of ps", () => {
  it("gives parent, group, start time and command, however the columns are padded", () => {
    const gaps = fc.stringMatching(/^ {1,6}$/);
    const holds = fc.property(fc.nat(), gaps, fc.string(), (pid, gap, command) => {
      const row = parsePsRow(["", pid, "Ss+", 7, 9, "Fri Jan  2 00:00:01 1970", command].join(gap));
      expect(row).to.include({ pid, command: command.trimStart() });
      expect(row).to.include({
        state: "S",
        parent: 7,
        group: 9,
        session: 9,
        startTime: 86_401,
        isOver: false,
      });
    });
    fc.assert(holds);
  });

  it("is undefined for any other text", () => {
    fc.assert(fc.property(fc.string(), (line) => parsePsRow(line) === undefined));
  });
});
