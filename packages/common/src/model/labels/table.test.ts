import { expect } from "chai";
import fc from "fast-check";
import { countEdits } from "../../edit-distance.ts";
import { formatLabelFault, listLabelFaults } from "./check.ts";
import { findLabelRow, LABEL_ROWS, readSetLabel, toStoredLabels } from "./read.ts";
import type { LabelName } from "./table.ts";

describe("the table of labels", () => {
  it("has valid defaults, and parts only of protections", () => {
    for (const [name, row] of LABEL_ROWS) {
      if (row.default !== undefined) expect(row.parse?.(row.default).ok, name).to.equal(true);
      if (row.partOf) expect(findLabelRow(row.partOf)?.protects, name).to.equal(row.protects);
    }
  });

  it("has no new label that apply reads without a command version", () => {
    const ungated = [...LABEL_ROWS].filter(
      ([name, row]) => /^skein\.(http|lb)\./.test(name) && !row.needs,
    );
    expect(ungated.map(([name]) => name.split(".")[2]).join(" ")).to.equal(
      "policy slow-start proxy-protocol host path sticky trust-forwarded answer-within access-log",
    );
  });

  it("reads any text, and reports each value that it cannot use", () => {
    const part = fc.oneof(
      fc.string(),
      fc.constantFrom(..."1 30 s h d , : / * a.example true @daily =".split(" ")),
    );
    fc.assert(
      fc.property(fc.array(part, { maxLength: 4 }), (parts) => {
        for (const [name, { on, parse, off }] of LABEL_ROWS) {
          const labels = toStoredLabels({ [name]: parts.join("") }, on);
          if (!parse || labels[name] === off || labels[name] === "") continue;
          const isUsed = readSetLabel(labels, name as LabelName) !== undefined;
          expect(listLabelFaults(labels, on), name).to.have.length(isUsed ? 0 : 1);
        }
      }),
    );
  });

  it("finds each name that lacks a letter", () => {
    for (const [name, { on }] of LABEL_ROWS) {
      if (on !== "service" || name.endsWith(".")) continue;
      const [fault] = listLabelFaults({ [name.slice(0, 7) + name.slice(8)]: "" }, on);
      expect(fault?.remedy).to.equal(`The nearest name is ${name}.`);
    }
    const edits = ["ports", "prots", "port", "xports", "", "sport"].map((word) =>
      countEdits("ports", word),
    );
    expect(edits).to.deep.equal([0, 1, 1, 1, 5, 2]);
  });

  it("accepts the fields of ACME's secrets that are named like settings of the cluster", () => {
    const labels = {
      "skein.acme.directory": "x",
      "skein.acme.email": "",
      "skein.acme.managed": "true",
    };
    expect(listLabelFaults(labels, "secret")).to.deep.equal([]);
    expect(listLabelFaults(labels, "service")).to.have.length(3);
  });

  it("bounds its warnings, and prints no control characters", () => {
    const names = Array.from({ length: 1000 }, (_, at) => [`skein.\n${at}${"x".repeat(1000)}`, ""]);
    const warnings = listLabelFaults(Object.fromEntries(names), "service").map(formatLabelFault);
    expect(warnings).to.have.length(10);
    for (const warning of warnings) expect(warning).to.match(/^.{1,250}$/);
  });
});
