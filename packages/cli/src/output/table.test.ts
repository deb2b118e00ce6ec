import { expect } from "chai";
import { formatTable } from "./table.ts";
import { createColours, renderLine } from "./terminal.ts";

describe("table", () => {
  it("pads every column but the last by three spaces or more", () => {
    const lines = formatTable(
      ["ID", "NAME", "ERROR"],
      [
        ["1", "web.1", "task: non-zero exit (1)"],
        ["22", "longer-name.1", ""],
      ],
    );
    expect(lines).to.deep.equal([
      "ID   NAME            ERROR",
      "1    web.1           task: non-zero exit (1)",
      "22   longer-name.1",
    ]);
  });

  it("ignores colour codes when it measures a cell", () => {
    const [, plain = ""] = formatTable(["A", "B"], [["ok", "x"]]);
    const [, marked = ""] = formatTable(["A", "B"], [[createColours(true).green("ok"), "x"]]);
    const coloured = renderLine(marked);
    expect(coloured.indexOf("x") - coloured.indexOf("\u001b[39m")).to.equal(
      plain.indexOf("x") - plain.indexOf("ok") + 3,
    );
  });

  it("prints the headings alone when there is nothing to list", () => {
    expect(formatTable(["ID", "NAME"], [])).to.deep.equal(["ID   NAME"]);
  });

  it("accepts a row with missing cells", () => {
    expect(formatTable(["A", "B"], [["x"]])).to.deep.equal(["A   B", "x"]);
  });
});
