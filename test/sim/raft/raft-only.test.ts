/**
 * Runs only Raft with its log, proposals, reads and clients, whose histories must be linearizable.
 * The network loses, duplicates and reorders messages, and disks lose power during calls. Clocks
 * run at half or double speed, and members join and leave.
 */
import { expect } from "chai";
import type { SeedReport } from "../report.ts";
import { describeCounts, OPERATIONS_MIN, sumCounts, VIRTUAL_MS_MIN, zeros } from "../report.ts";
import { listSeeds, runTwice } from "../seeds.ts";
import { runRaftSeed } from "./run-raft-seed.ts";

const SEEDS = listSeeds({ count: 3, variable: "SKEIN_RAFT_SEEDS", regressions: [176] });

/** With this many seeds, every kind of fault occurs at least once. */
const SEEDS_FOR_COUNTS = 24;
const SEEDS_RUN_TWICE = 1;

describe("Raft alone, simulated", () => {
  const reports: SeedReport[] = [];

  after("what happened", () => {
    console.log(`      ${describeCounts(sumCounts(reports))}`);
    // A kind of fault or event that never occurred was not tested, so fail on zero counts.
    if (reports.length < SEEDS_FOR_COUNTS) return;
    expect(zeros(sumCounts(reports)), "never happened").to.deep.equal([]);
  });

  for (const seed of SEEDS) {
    it(`keeps its invariants: npm run sim -- --kind raft --seed ${seed}`, () => {
      const report = runRaftSeed({ seed });
      expect(report.virtualMs).to.be.at.least(VIRTUAL_MS_MIN);
      expect(report.operations).to.be.at.least(OPERATIONS_MIN);
      reports.push(report);
    });
  }

  it("gives the same trace for the same seed", function () {
    this.timeout(900_000);
    for (const first of runTwice(reports, SEEDS_RUN_TWICE)) {
      const second = runRaftSeed(first);
      expect(second.trace).to.deep.equal(first.trace);
      expect(second.events).to.equal(first.events);
    }
  });
});
