/**
 * Adds a careless operator to the faults of the cluster simulator. The operator deploys, renames,
 * scales and rolls back services, runs jobs, drains and removes nodes, and prunes, removes, forgets
 * and restores volumes. Directories vanish and return, and some tasks are slow to stop. Each task
 * appends a line to its volumes when it starts. data-checks.ts says what must hold.
 */
import { expect } from "chai";
import { IS_LONG } from "../../support/tier.ts";
import { itNeedsEachExcuse, itQuotesTheManual } from "../excuse-tests.ts";
import { describeCounts, type SeedReport, sumCounts, sumExcuses, zeros } from "../report.ts";
import { listSeeds } from "../seeds.ts";
import { EXCUSE_EXAMPLES } from "./excuse-examples.ts";
import { EXCUSES } from "./excuses.ts";
import { runVolumeSeed } from "./run-volume-seed.ts";

const SEEDS = listSeeds({ count: 6, variable: "SKEIN_VOLUME_SEEDS" });
/** Any change of the product changes what a seed does, so a rare situation may need more. */
const SEEDS_FOR_COUNTS_MAX = 30;

describe("volumes under a careless operator, simulated", () => {
  const reports: SeedReport[] = [];

  for (const seed of SEEDS) {
    it(`loses no data: npm run sim -- --kind volumes --seed ${seed}`, () => {
      const report = runVolumeSeed({ seed });
      expect(report.operations).to.be.above(0);
      reports.push(report);
    });
  }

  it("reaches every action and situation", function () {
    this.timeout(this.timeout() * SEEDS_FOR_COUNTS_MAX);
    for (let seed = reports.length + 1; seed <= SEEDS_FOR_COUNTS_MAX; seed += 1) {
      if (reports.length > 0 && zeros(sumCounts(reports)).length === 0) break;
      console.log(`      also: npm run sim -- --kind volumes --seed ${seed}`);
      reports.push(runVolumeSeed({ seed }));
    }
    console.log(`      ${describeCounts(sumCounts(reports))}`);
    console.log(`      excuses: ${describeCounts(sumExcuses(reports))}`);
    expect(zeros(sumCounts(reports)), "never happened").to.deep.equal([]);
  });

  if (IS_LONG) {
    it("gives the same trace for the same seed", () => {
      const first = reports[0] ?? runVolumeSeed({ seed: 1 });
      expect(runVolumeSeed(first).trace).to.deep.equal(first.trace);
    });
  }
});

describe("the excuses of the volume simulator", () => {
  itQuotesTheManual(EXCUSES);
  itNeedsEachExcuse(EXCUSE_EXAMPLES);
});
