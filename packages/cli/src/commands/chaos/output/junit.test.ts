import { createTextMask } from "@skein/common/mask-values";
import { expect } from "chai";
import fc from "fast-check";
import { DomUtils, parseDocument } from "htmlparser2";
import type { Step } from "../report.ts";
import { buildTrial, CRASH, STRICT } from "../testing.ts";
import { formatJunit } from "./junit.ts";
import { maskRecord, type RunRecord, recordStep } from "./record.ts";
import { buildRecord, HOSTILE_TEXT } from "./testing.ts";

/** The production `Char` of XML 1.0. */
const XML_TEXT = /^[\t\n\r\u0020-\ud7ff\ue000-\ufffd\u{10000}-\u{10ffff}]*$/u;

function read(record: RunRecord) {
  const document = parseDocument(formatJunit(record), { xmlMode: true });
  const [suite] = DomUtils.getElementsByTagName("testsuite", document);
  const cases = DomUtils.getElementsByTagName("testcase", document).map(({ attribs, children }) => {
    const [result] = DomUtils.findAll(() => true, children);
    const [kind, message] = [result?.name, result?.attribs["message"]];
    const body = DomUtils.textContent(result ?? []);
    return { name: attribs["name"], time: attribs["time"], kind, message, body };
  });
  return { totals: suite?.attribs, cases };
}

function recordSteps(...steps: readonly Step[]): RunRecord["rows"] {
  const format = { faults: steps.map(({ fault }) => fault), tolerance: STRICT };
  return steps.map((step) => recordStep(step, format, "skein chaos web"));
}

describe("the JUnit report of a chaos run", () => {
  const crashed = buildTrial("..", { exits: [CRASH] });
  const skipped = { fault: crashed.fault, skip: { cause: "it is a job", remedy: "Wait." } };

  it("has a test case with its own name for each fault, and one for the run", () => {
    const rows = recordSteps(buildTrial("...."), crashed, skipped);
    const { totals, cases } = read(buildRecord({ verdict: "failed", headline: "1 failed", rows }));
    expect(totals).to.include({ tests: "4", failures: "2", errors: "0", skipped: "1" });
    expect(cases.map(({ name, time, kind, message }) => [name, time, kind, message])).to.eql([
      ["kill-task:web", "2.000", "system-out", undefined],
      ["kill-task:web (2)", "1.000", "failure", "crashed"],
      ["kill-task:web (3)", "0.000", "skipped", "skipped: it is a job"],
      ["whole run", "0.000", "failure", "1 failed"],
    ]);
    expect(cases[1]?.body).to.match(/crashed\nCause: web crashed .*\nRepeat: skein chaos web$/);
  });

  it("fails a run without a failed fault, if it has skipped all or ended with an error", () => {
    const skippedAll = buildRecord({ verdict: "failed", rows: recordSteps(skipped) });
    expect(read(skippedAll).totals).to.include({ failures: "1", errors: "0" });
    expect(read(buildRecord({ verdict: "error" })).totals).to.include({ tests: "1", errors: "1" });
    expect(read(buildRecord()).totals).to.include({ failures: "0", errors: "0" });
  });

  it("keeps markup, control characters and the mark of an attachment as text", () => {
    const text = `<a b="c">&amp;]]>\u001b\0\ud800\uffff😀\n[[ATTACHMENT|a.png]]`;
    expect(read(buildRecord({ ending: [text] })).cases[0]?.body).to.equal(
      `<a b="c">&amp;]]>\\x1b\\x00\\ud800\\uffff😀\n[[ ATTACHMENT|a.png]]`,
    );
  });

  it("is the same XML around any text", () => {
    const format = (text: string) => {
      const row = { verdict: "failed", cells: [text], details: [text], period: undefined } as const;
      const texts = { name: text, headline: text, ending: [text] };
      return formatJunit(buildRecord({ ...texts, verdict: "error", rows: [row] }));
    };
    const toSyntax = (xml: string) => xml.replaceAll(/&#\d+;|[^<>"&]/g, "");
    const property = fc.property(HOSTILE_TEXT, (text) => {
      expect(format(text)).to.match(XML_TEXT);
      expect(toSyntax(format(text))).to.equal(toSyntax(format("")));
    });
    fc.assert(property, { seed: 1 });
  });

  it("masks a secret that a program has printed, before it is escaped", () => {
    const rows = recordSteps(buildTrial("..", { exits: [{ ...CRASH, line: "open<sesame" }] }));
    const record = buildRecord({ verdict: "error", headline: "open<sesame", rows });
    const masked = maskRecord(
      { ...record, ending: ["open<sesame"] },
      createTextMask(["open<sesame"]),
    );
    expect(formatJunit(masked)).to.include("********").and.not.include("sesame");
  });
});
