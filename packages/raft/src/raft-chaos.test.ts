/**
 * Runs seeded fault storms against the Raft core (testing/chaos.ts). `SKEIN_SEED=n` runs only that
 * seed. A failing seed prints its transcript.
 *
 * The faults are loss, duplication, reordering across elections, slow disks, crashes that keep a
 * prefix of the write in flight, partitions (also one-way), paused processes, false `peer-gone`
 * reports, forced elections against a live leader, and configuration changes. The invariants are
 * checked at every step. At the end all faults are removed, and the cluster must serve requests.
 */
import { expect } from "chai";
import { runChaos } from "./testing/chaos.ts";
import type { ChaosReport } from "./testing/chaos-report.ts";

const SEEDS = 300;
const TRANSCRIPT_LINES = 80;

describe("raft under random faults", () => {
  const chosen = process.env["SKEIN_SEED"];

  it("keeps every invariant and recovers", () => {
    const first = chosen === undefined ? 1 : Number(chosen);
    const last = chosen === undefined ? SEEDS : first;
    const reports: ChaosReport[] = [];
    for (let seed = first; seed <= last; seed += 1) reports.push(runSeed(seed));
    const sum = (of: (report: ChaosReport) => number): number =>
      reports.reduce((total, report) => total + of(report), 0);
    const changes = {
      added: sum((r) => r.changes["add-learner"]),
      promoted: sum((r) => r.changes.promote),
      demoted: sum((r) => r.changes.demote),
      removed: sum((r) => r.changes.remove),
      refused: sum((r) => r.changes.refused),
    };
    console.log(
      `      seeds ${first}-${last}: ${sum((r) => r.steps)} messages, ` +
        `${sum((r) => r.committed)} entries committed, ${sum((r) => r.term)} terms, ` +
        `${sum((r) => r.crashes)} crashes, ${sum((r) => r.snapshotsSent)} snapshots, ` +
        `${sum((r) => r.readsAnswered)} reads, ` +
        `changes: ${Object.entries(changes)
          .map(([kind, count]) => `${count} ${kind}`)
          .join(", ")}`,
    );
    // Check that the runs did real work. An idle run would also find no violation.
    if (chosen !== undefined) return;
    expect(sum((r) => r.term)).to.be.above(SEEDS * 3);
    expect(sum((r) => r.committed)).to.be.above(SEEDS * 20);
    expect(sum((r) => r.crashes)).to.be.above(SEEDS);
    expect(sum((r) => r.snapshotsSent)).to.be.above(SEEDS / 10);
    expect(sum((r) => r.readsAnswered)).to.be.above(SEEDS * 10);
    for (const [kind, count] of Object.entries(changes)) {
      expect(count, kind).to.be.above(SEEDS / 10);
    }
  });

  it("gives the same trace for the same seed", () => {
    for (const seed of [1, 2, 3, 4, 5]) expect(runChaos(seed)).to.deep.equal(runChaos(seed));
  });
});

/** Reruns a failing seed to record its transcript. Runs are deterministic, so it fails alike. */
function runSeed(seed: number): ChaosReport {
  try {
    return runChaos(seed);
  } catch (error) {
    const lines: string[] = [];
    try {
      runChaos(seed, (line) => lines.push(line));
    } catch {
      // The rerun is expected to fail. Only its transcript matters.
    }
    console.log(lines.slice(-TRANSCRIPT_LINES).join("\n"));
    const file = "packages/raft/src/raft-chaos.test.ts";
    const repeat = `SKEIN_SEED=${seed} npx mocha ${file}`;
    throw new Error(`seed ${seed} failed; repeat with: ${repeat}`, { cause: error });
  }
}
