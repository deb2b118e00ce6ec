/**
 * Runs whole managers and workers under a virtual clock. Links break, slow down or are partitioned
 * in one or both directions. Processes are killed and frozen. Disks fail, are lost, or lose
 * unsynced data, also during a call. Meanwhile users deploy, roll back, scale, constrain and remove
 * services, and drain nodes.
 *
 * - A slot must have one active task besides fallbacks.
 * - No deadline may be missed, or restarted by a new leader.
 * - Marking a node down must stop no task before its replacement serves (no-harm-checks.ts).
 * - With syncs of 2 s, there must be a leader and all sessions within a minute (slow-disks.ts).
 * - After `force-new-cluster`, only the old managers may stop (quorum-recovery.ts).
 * - In the end the tasks must match the specs, or the reason must be shown.
 */
import { expect } from "chai";
import { IS_LONG } from "../support/tier.ts";
import type { SeedReport } from "./report.ts";
import { describeCounts, OPERATIONS_MIN, sumCounts, VIRTUAL_MS_MIN, zeros } from "./report.ts";
import { listSeeds, runTwice } from "./seeds.ts";
import { runSeed } from "./world/run-seed.ts";

const SEEDS = listSeeds({
  count: 3,
  variable: "SKEIN_SIM_SEEDS",
  // In the first, a fallback of an older version crashes without a leader. In the second, an outage
  // meets a replacement of a replacement. In the third, an update waits for a task that no node
  // matches. withdrawals/responder.test.ts, outage.test.ts and enforce.test.ts have the same cases.
  regressions: IS_LONG ? [954781232, 44988706, 539510577] : [],
});

/** With this many seeds, every kind of fault occurs at least once. */
const SEEDS_FOR_COUNTS = 12;
const SEEDS_RUN_TWICE = 1;

describe("whole cluster, simulated", () => {
  const reports: SeedReport[] = [];

  after("what happened", () => {
    console.log(`      ${describeCounts(sumCounts(reports))}`);
    // A kind of fault or event that never occurred was not tested, so fail on zero counts.
    if (reports.length < SEEDS_FOR_COUNTS) return;
    expect(zeros(sumCounts(reports)), "never happened").to.deep.equal([]);
  });

  for (const seed of SEEDS) {
    it(`keeps its invariants: npm run sim -- --kind cluster --seed ${seed}`, () => {
      const report = runSeed({ seed });
      expect(report.virtualMs).to.be.at.least(VIRTUAL_MS_MIN);
      expect(report.operations).to.be.at.least(OPERATIONS_MIN);
      reports.push(report);
    });
  }

  it("gives the same trace for the same seed", function () {
    this.timeout(this.timeout() * SEEDS.length);
    for (const first of runTwice(reports, SEEDS_RUN_TWICE)) {
      const second = runSeed(first);
      expect(second.trace).to.deep.equal(first.trace);
      expect(second.events).to.equal(first.events);
    }
  });
});
