import { expect } from "chai";
import type { Benchmarks } from "./benchmark.ts";
import { renderBenchmarksPage } from "./page.ts";
import type { BenchRecord } from "./published-run.ts";
import { summarizeSamples } from "./report.ts";

const run = (): Promise<void> => Promise.resolve();
const argument = { counts: "rounds", full: 9, short: 3 };
const REGISTRY: Benchmarks = {
  a: { measures: "A", argument, page: { title: "First", method: "\n    One.\n    Two." }, run },
  b: { measures: "B", page: { title: "Second", method: "Three." }, run },
  c: { measures: "C", shortForm: "less", argument, needs: ["root"], run },
};
const ABOUT = { bench: "a", case: "kill -> a|b", unit: "ms", better: "lower" } as const;
const RECORD: BenchRecord = {
  setup: { date: "2026-01-02", skein: "1.0", machine: "2 cores", software: "etcd 3.4" },
  options: { rounds: 3, short: true },
  seconds: 12,
  load: { others: 2, steal: 0 },
  results: [summarizeSamples(ABOUT, [300, 100, 200], { name: "etcd", values: [1000, 3000] })],
};
const listHeadings = (page: string): readonly string[] => page.match(/^#.*/gm) ?? [];

describe("the benchmarks page", () => {
  it("shows the setup, method, spread, ratio and command, and lists other benchmarks", () => {
    expect(renderBenchmarksPage(REGISTRY, { a: RECORD }).split("\n")).to.include.members([
      "| Machine | 2 cores |",
      "| Software | etcd 3.4 |",
      "Two.",
      "| kill → a\\|b | ms | 200 (100 to 300, n=3) | etcd | 2,000 (1,000 to 3,000, n=2) | 0.1 |",
      "`npm run bench -- a 3 --short` took 12 s.",
      "| `c` | C. Short form: less | 9 rounds | root |",
    ]);
  });

  it("leaves out secondary results, and renders saved results without a value", () => {
    const results = [
      summarizeSamples({ ...ABOUT, case: "minor", secondary: true }, [1]),
      summarizeSamples({ ...ABOUT, case: "small" }, [0.003_141]),
      summarizeSamples({ ...ABOUT, case: "unknown" }, [Number.NaN]),
    ];
    const saved = JSON.parse(JSON.stringify({ a: { ...RECORD, results } }));
    const page = renderBenchmarksPage(REGISTRY, saved);
    expect(page).to.include("|---|\n| small | ms | 0.00314 |\n| unknown | ms | n/a |\n");
  });

  it("keeps the headings of failed and missing benchmarks, but shows no figures", () => {
    const page = renderBenchmarksPage(REGISTRY, { a: { ...RECORD, failure: "it was busy" } });
    expect(listHeadings(page)).to.include.members(["## First", "## Second"]);
    expect(page).to.include("`a`: it was busy.").and.include("`b`: it was not run.");
    expect(page).not.to.include("etcd");
  });

  it("says which benchmark ran on another version", () => {
    const b = { ...RECORD, setup: { ...RECORD.setup, skein: "1.1" } };
    const page = renderBenchmarksPage(REGISTRY, { a: RECORD, b });
    expect(page).to.include("| Skein | 1.0 (a); 1.1 (b) |");
  });
});
