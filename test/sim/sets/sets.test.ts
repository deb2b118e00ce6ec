import { expect } from "chai";
import { IS_LONG } from "../../support/tier.ts";
import { itNeedsEachExcuse, itQuotesTheManual } from "../excuse-tests.ts";
import { describeCounts, type SeedReport, sumCounts, sumExcuses, zeros } from "../report.ts";
import { listSeeds } from "../seeds.ts";
import { EXCUSE_EXAMPLES } from "./excuse-examples.ts";
import { EXCUSES } from "./excuses.ts";
import { runRecoverySeed } from "./run-recovery-seed.ts";
import { runSetSeed } from "./run-set-seed.ts";

const SEEDS = listSeeds({ count: 2, variable: "SKEIN_SET_SEEDS" });
const RECOVERY_SEEDS = listSeeds({ count: 3, variable: "SKEIN_RECOVERY_SEEDS" });
/** Any change of the product changes what a seed does, so a rare situation may need more. */
const SEEDS_FOR_COUNTS_MAX = 150;
const RECOVERY_SEEDS_FOR_COUNTS_MAX = 12;

describe("backups, moves, promotions and restores under faults, simulated", () => {
  const reports: SeedReport[] = [];

  for (const seed of SEEDS) {
    it(`loses no write: npm run sim -- --kind sets --seed ${seed}`, () => {
      const report = runSetSeed({ seed });
      expect(report.operations).to.be.above(0);
      reports.push(report);
    });
  }

  if (IS_LONG) {
    it("reaches every action and situation, and every fault in every phase", function () {
      this.timeout(this.timeout() * SEEDS_FOR_COUNTS_MAX);
      for (let seed = reports.length + 1; seed <= SEEDS_FOR_COUNTS_MAX; seed += 1) {
        if (reports.length > 0 && zeros(sumCounts(reports)).length === 0) break;
        console.log(`      also: npm run sim -- --kind sets --seed ${seed}`);
        reports.push(runSetSeed({ seed }));
      }
      console.log(`      ${describeCounts(sumCounts(reports))}`);
      console.log(`      excuses: ${describeCounts(sumExcuses(reports))}`);
      expect(zeros(sumCounts(reports)), "never happened").to.deep.equal([]);
    });

    it("gives the same trace for the same seed", () => {
      const first = reports[0] ?? runSetSeed({ seed: 1 });
      expect(runSetSeed(first).trace).to.deep.equal(first.trace);
    });
  }
});

describe("constraints, returning owners and restored clusters, simulated", () => {
  const reports: SeedReport[] = [];

  for (const seed of RECOVERY_SEEDS) {
    it(`keeps data where it belongs: npm run sim -- --kind recovery --seed ${seed}`, () => {
      reports.push(runRecoverySeed({ seed }));
    });
  }

  it("reaches every situation", function () {
    this.timeout(this.timeout() * RECOVERY_SEEDS_FOR_COUNTS_MAX);
    for (let seed = reports.length + 1; seed <= RECOVERY_SEEDS_FOR_COUNTS_MAX; seed += 1) {
      if (reports.length > 0 && zeros(sumCounts(reports)).length === 0) break;
      console.log(`      also: npm run sim -- --kind recovery --seed ${seed}`);
      reports.push(runRecoverySeed({ seed }));
    }
    console.log(`      ${describeCounts(sumCounts(reports))}`);
    console.log(`      excuses: ${describeCounts(sumExcuses(reports))}`);
    expect(zeros(sumCounts(reports)), "never happened").to.deep.equal([]);
  });

  if (IS_LONG) {
    it("gives the same trace for the same seed", () => {
      const first = reports[0] ?? runRecoverySeed({ seed: 1 });
      expect(runRecoverySeed(first).trace).to.deep.equal(first.trace);
    });
  }
});

describe("the excuses of the set and recovery simulators", () => {
  itQuotesTheManual(EXCUSES);
  itNeedsEachExcuse(EXCUSE_EXAMPLES);
});
