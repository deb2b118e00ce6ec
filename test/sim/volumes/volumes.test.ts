import { expect } from "chai";
import { describeCounts, type SeedReport, sumCounts, zeros } from "../report.ts";
import { listSeeds } from "../seeds.ts";
import { runVolumeSeed } from "./run-volume-seed.ts";

/** With this many seeds, every action and situation occurs at least once. */
const SEEDS_FOR_COUNTS = 16;
const SEEDS = listSeeds({ count: SEEDS_FOR_COUNTS, variable: "SKEIN_VOLUME_SEEDS" });

describe("volumes under a careless operator, simulated", () => {
  const reports: SeedReport[] = [];

  after("what happened", () => {
    console.log(`      ${describeCounts(sumCounts(reports))}`);
    if (reports.length < SEEDS_FOR_COUNTS) return;
    expect(zeros(sumCounts(reports)), "never happened").to.deep.equal([]);
  });

  for (const seed of SEEDS) {
    it(`loses no data: npm run sim -- --kind volumes --seed ${seed}`, () => {
      const report = runVolumeSeed({ seed });
      expect(report.operations).to.be.above(0);
      reports.push(report);
    });
  }

  it("gives the same trace for the same seed", () => {
    const first = reports[0] ?? runVolumeSeed({ seed: 1 });
    expect(runVolumeSeed(first).trace).to.deep.equal(first.trace);
  });
});
