import { readFileSync } from "node:fs";
import { expect } from "chai";
import type { Benchmarks } from "./benchmark.ts";
import { renderBenchmarksPage } from "./page.ts";
import { renderSavedRun } from "./publish.ts";
import type { BenchRecord } from "./published-run.ts";
import { type ReadmeRow, updateReadmeTable } from "./readme-table.ts";
import { BENCHMARKS } from "./registry.ts";
import { summarizeSamples } from "./report.ts";
import { SUMMARY_ROWS } from "./summary.ts";

const run = (): Promise<void> => Promise.resolve();
const argument = { counts: "rounds", full: 9, short: 3 };
const REGISTRY: Benchmarks = {
  a: { measures: "A", argument, page: { title: "The first", method: "\n    One.\n    Two." }, run },
  b: { measures: "B", argument, page: { title: "Second", method: "Three." }, run },
  c: { measures: "C", shortForm: "less", purpose: "Guards D", argument, needs: ["root"], run },
};
const ABOUT = { bench: "a", case: "kill -> a|b", unit: "ms", better: "lower" } as const;
const RECORD: BenchRecord = {
  setup: { date: "2026-01-02", skein: "1.0", machine: "2 cores", software: "etcd 3.4" },
  options: { rounds: 3, short: true },
  seconds: 12,
  load: { others: 2, steal: 0 },
  results: [
    summarizeSamples(ABOUT, [300, 100, 200], { name: "etcd", values: [1000, 3000] }),
    summarizeSamples(ABOUT, [300, 100, 200], { name: "Swarm", values: [400] }),
  ],
};
const FIGURES =
  "ms | 200 (100 to 300, n=3) | etcd: 2,000 (1,000 to 3,000, n=2)<br>Swarm: 400 | 0.1<br>0.5 |";
const SUMMARY = [{ bench: "a", case: ABOUT.case, label: "Kill" }];

describe("the benchmarks page", () => {
  it("shows the setup, method, spread, ratio and command, and lists other benchmarks", () => {
    expect(renderBenchmarksPage(REGISTRY, { a: RECORD }, []).split("\n")).to.include.members([
      "| Machine | 2 cores |",
      "| Software | etcd 3.4 |",
      "Two.",
      `| kill → a\\|b | ${FIGURES}`,
      "`npm run bench -- a 3 --short` took 12 s.",
      "| `c` | C. Short form: less | Guards D | 9 rounds | root |",
    ]);
  });

  it("opens with the summary, whose figures stand nowhere else", () => {
    const page = renderBenchmarksPage(REGISTRY, { a: RECORD }, SUMMARY);
    expect(page.split("\n## ")[0]).to.include(`| [Kill](#the-first) | ${FIGURES}`);
    expect(page.split(FIGURES)).to.have.length(2);
  });

  it("does not lose a row of the summary silently", () => {
    const render = () => renderBenchmarksPage(REGISTRY, { a: { ...RECORD, results: [] } }, SUMMARY);
    expect(render).to.throw('a has no result "kill -> a|b"');
  });

  it("leaves out secondary results, and renders saved results without a value", () => {
    const results = [
      summarizeSamples({ ...ABOUT, case: "minor", secondary: true }, [1]),
      summarizeSamples({ ...ABOUT, case: "small" }, [0.003_141]),
      summarizeSamples({ ...ABOUT, case: "unknown" }, [Number.NaN]),
    ];
    const saved = JSON.parse(JSON.stringify({ a: { ...RECORD, results } }));
    const page = renderBenchmarksPage(REGISTRY, saved, []);
    expect(page).to.include("|---|\n| small | ms | 0.00314 |\n| unknown | ms | n/a |\n");
  });

  it("keeps the heading of a benchmark without results", () => {
    const page = renderBenchmarksPage(REGISTRY, {}, SUMMARY);
    expect(page).to.include("## Second\n\nThree.\n\n`b` has no published results yet.");
  });

  it("says which benchmark ran on another version", () => {
    const b = { ...RECORD, setup: { ...RECORD.setup, skein: "1.1" } };
    const page = renderBenchmarksPage(REGISTRY, { a: RECORD, b }, []);
    expect(page).to.include("| Skein | 1.0 (a); 1.1 (b) |");
  });

  it("is what `npm run bench -- render` writes, as are the README's figures", () => {
    const pages = renderSavedRun();
    expect([...pages.keys()]).to.deep.equal(["docs/reference/benchmarks.md", "README.md"]);
    for (const [path, text] of pages) expect(readFileSync(path, "utf8"), path).to.equal(text);
  });

  it("publishes each benchmark or gives its purpose", () => {
    const unexplained = Object.values(BENCHMARKS).filter(({ page, purpose }) => !page && !purpose);
    expect(unexplained).to.deep.equal([]);
    expect(SUMMARY_ROWS.filter(({ bench }) => !BENCHMARKS[bench]?.page)).to.deep.equal([]);
  });
});

describe("the README's figures", () => {
  const readme = "Before\n\n| Measurement | Old |\n|---|---|\n| a | 1 |\n\nAfter\n";
  const row: ReadmeRow = {
    label: "Kill",
    bench: "a",
    case: ABOUT.case,
    peers: ["Swarm", "etcd"],
    scale: "tenthsOfSeconds",
  };
  const render = (ours: number, better: "lower" | "higher" = "lower"): string => {
    const results = [
      summarizeSamples({ ...ABOUT, better }, [ours], { name: "etcd 3.4.23", values: [2000] }),
      summarizeSamples({ ...ABOUT, better }, [ours], { name: "Swarm", values: [400] }),
    ];
    return updateReadmeTable(readme, { a: { ...RECORD, results } }, [row]);
  };

  it("replace the table, and leave the text around it", () => {
    expect(render(240).split("\n")).to.deep.equal([
      "Before",
      "",
      "| Measurement | Skein | Compared with | Skein is |",
      "|---|---|---|---|",
      "| Kill | 0.2 s | Swarm 0.4 s, etcd 2.0 s | Faster |",
      "",
      "After",
      "",
    ]);
  });

  it("say which systems are better", () => {
    expect(render(500)).to.include("| **Slower** than Swarm |");
    expect(render(500, "higher")).to.include("| **Slower** than etcd |");
    expect(render(3000)).to.include("| **Slower** |");
  });

  it("are not written without a result or a table", () => {
    expect(() => updateReadmeTable(readme, {}, [row])).to.throw("a has no result");
    expect(() => updateReadmeTable("", { a: RECORD }, [row])).to.throw("no table");
  });
});
