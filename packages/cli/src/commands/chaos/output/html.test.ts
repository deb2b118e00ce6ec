import { expect } from "chai";
import fc from "fast-check";
import { DomUtils, parseDocument } from "htmlparser2";
import { drawFaultNames } from "./fault-names.ts";
import { formatPage } from "./html.ts";
import { buildLanes } from "./lanes.ts";
import { buildLongRun, buildRecord, buildTimeline, HOSTILE_TEXT } from "./testing.ts";

const TEN_SECONDS = { from: 0, to: 10_000 };

function listElements(page: string) {
  return DomUtils.findAll(() => true, parseDocument(page).children);
}

describe("the page of a chaos run", () => {
  it("has a lane for each replica, and else for each URL, the checks and the writes", () => {
    const kinds = [
      { replica: "kv.10", isWrite: true },
      { replica: "kv.2" },
      { url: "http://127.0.0.1:8080/" },
      { isWrite: true },
      { replica: "kv.3", isWrite: true, isAstray: true },
      {},
    ];
    const samples = kinds.map((kind) => ({ startedAt: 1, endedAt: 2, ...kind }));
    const names = buildLanes(buildTimeline({ samples }), TEN_SECONDS, 1).map(({ name }) => name);
    expect(names).to.eql(["any replica", "checks", "http://127.0.0.1:8080/", "kv.2", "kv.10"]);
  });

  it("shows each request by its outcome, for as long as it was open", () => {
    const samples = [
      { startedAt: 0, endedAt: 20 },
      { startedAt: 50, endedAt: 90, id: "lost" },
      { startedAt: 100, endedAt: 2600 },
      { startedAt: 4000, endedAt: 4005, error: "500" },
      { startedAt: 6000, endedAt: 6007, error: "500", isExpected: true },
      { startedAt: 8000, abortedAt: 10_000 },
      { startedAt: 9990, abortedAt: 10_000 },
      { startedAt: 11_000, endedAt: 11_001 },
    ].map((sample) => ({ ...sample, replica: "kv.1" }));
    const staleReads = [{ replica: "kv.1", startedAt: 7000 }];
    const timeline = buildTimeline({ samples, staleReads, lost: new Set(["lost"]) });
    expect(buildLanes(timeline, TEN_SECONDS, 5)).to.eql([
      {
        name: "kv.1",
        columns: {
          ok: [40, 0, 0, 0, 0],
          slow: [2500, 2500, 0, 0, 2000],
          failed: [0, 0, 5, 0, 0],
          expected: [0, 0, 0, 7, 0],
        },
        marks: { lost: [0], stale: [3] },
        counts: { ok: 2, slow: 2, failed: 1, expected: 1 },
      },
    ]);
  });

  it("names the failed one among faults that are too close for all names", () => {
    const rounds = ["first", "failed", "third", "far"].map((name, at) => ({
      startedAt: name === "far" ? 100 : at * 5,
      names: [name],
      hasFailed: name === "failed",
    }));
    const names = drawFaultNames(rounds, (at) => at, 1000).markup;
    expect(names.map(({ text }) => /<title>(\w+)/.exec(text)?.[1])).to.eql(["failed", "far"]);
  });

  it("stays below 300 kB for ten minutes of 20 replicas, and loads nothing", () => {
    const page = formatPage(...buildLongRun(20, 25));
    expect(page.length).to.be.below(300_000);
    expect(page).not.to.match(/NaN|Infinity|undefined|<script|href=|src=|url\([^#]/);
    const elements = listElements(page);
    const count = (tag: string): number => elements.filter(({ name }) => name === tag).length;
    expect({ rows: count("tbody"), pictures: count("svg") }).to.eql({ rows: 25, pictures: 6 });
    expect(page).to.include("kv.20").and.include("12 lost");
  });

  it("has the error of a run that sent no request", () => {
    const page = formatPage(buildRecord({ verdict: "error", headline: "gone" }), buildTimeline());
    expect(page).to.include("ended with an error").and.include("gone").and.not.include("<svg");
  });

  it("has the same elements and attributes around any text", () => {
    const listTags = (text: string): readonly string[] => {
      const row = {
        verdict: "failed",
        cells: [text],
        details: [text],
        period: TEN_SECONDS,
      } as const;
      const fault = { kind: "cut-node", service: text, target: text, tasks: [] } as const;
      const page = formatPage(
        buildRecord({ name: text, headline: text, ending: [text], rows: [row, row] }),
        buildTimeline({
          samples: [{ startedAt: 1, endedAt: 2, url: text }],
          spans: [{ fault, startedAt: 1 }],
        }),
      );
      return listElements(page).map(({ name, attribs }) => `${name} ${Object.keys(attribs)}`);
    };
    const plain = listTags("web");
    const property = fc.property(HOSTILE_TEXT, (text) => void expect(listTags(text)).to.eql(plain));
    fc.assert(property, { seed: 1, numRuns: 30 });
  });
});
