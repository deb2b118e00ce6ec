import { expect } from "chai";
import { IS_LONG } from "../../support/tier.ts";
import { itNeedsEachExcuse, itQuotesTheManual } from "../excuse-tests.ts";
import { describeCounts, type SeedReport, sumCounts, sumExcuses, zeros } from "../report.ts";
import { listSeeds } from "../seeds.ts";
import { EXCUSE_EXAMPLES } from "./excuse-examples.ts";
import { EXCUSES } from "./excuses.ts";
import { runDeploymentSeed } from "./run-deployment-seed.ts";

const SEEDS = listSeeds({ count: IS_LONG ? 60 : 2, variable: "SKEIN_DEPLOYMENT_SEEDS" });

describe("commands and faults during a deployment, simulated", () => {
  const reports: SeedReport[] = [];

  for (const seed of SEEDS) {
    it(`break no rule: npm run sim -- --kind deployments --seed ${seed}`, () => {
      reports.push(runDeploymentSeed({ seed }));
    });
  }

  if (IS_LONG) {
    it("reach every situation", () => {
      console.log(`      ${describeCounts(sumCounts(reports))}`);
      console.log(`      excuses: ${describeCounts(sumExcuses(reports))}`);
      expect(zeros(sumCounts(reports)), "never happened").to.deep.equal([]);
    });

    it("give the same trace for the same seed", () => {
      const first = reports[0] ?? runDeploymentSeed({ seed: 1 });
      expect(runDeploymentSeed({ seed: first.seed }).trace).to.deep.equal(first.trace);
    });
  }
});

describe("the excuses of the deployment simulator", () => {
  itQuotesTheManual(EXCUSES);
  if (IS_LONG) itNeedsEachExcuse(EXCUSE_EXAMPLES);
});
