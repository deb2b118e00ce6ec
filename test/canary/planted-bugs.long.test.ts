/**
 * Tests the checks themselves. Bugs are planted in a copy of the sources, one at a time, and each
 * must be caught by the check ("hunt") that it names. Prints which check caught which bug.
 *
 * To run one bug: `SKEIN_BUG="held messages" npx mocha test/canary/planted-bugs.long.test.ts`
 */
import { cpus } from "node:os";
import { expect } from "chai";
import { PLANTED_BUGS } from "./bugs.ts";
import { readFirstSeeds, writeFirstSeeds } from "./first-seeds.ts";
import { Lane } from "./lane.ts";
import type { Catch } from "./planted-bug.ts";

/** The CPU time limit for one bug's check. The whole suite takes some minutes on two cores. */
const HUNT_MS_MAX = 240_000;
const LANES = Math.max(1, Math.min(4, cpus().length));

interface Job {
  readonly run: (lane: Lane) => Promise<Catch>;
  readonly ended: (found: Catch) => void;
}

describe("planted bugs", function () {
  this.timeout(20 * HUNT_MS_MAX);
  const chosen = process.env["SKEIN_BUG"] ?? "";
  const queue: Job[] = [];
  const caught: string[] = [];
  const firstSeeds = readFirstSeeds();

  // Without a bug every kind of check must pass, or the catches below prove nothing.
  const sound = [
    { kind: "simulator", seeds: 4 },
    { kind: "raft simulator", seeds: 8 },
    { kind: "volume simulator", seeds: 4 },
    { kind: "set simulator", seeds: 2 },
    { kind: "recovery simulator", seeds: 3 },
    { kind: "deployment simulator", seeds: 2 },
    { kind: "storm", seeds: 50 },
    { kind: "tests", files: ["packages/raft/src/wal/batch.test.ts"] },
  ] as const;
  for (const hunt of sound) {
    const found = enlist(queue, (lane) => lane.run(hunt));
    it(`${hunt.kind}: finds nothing where nothing is planted`, async () => {
      expect(await found).to.deep.equal({ kind: "survived" });
    });
  }

  for (const { area, bugs } of PLANTED_BUGS) {
    for (const bug of bugs.filter(({ name }) => name.includes(chosen))) {
      const hunted = enlist(queue, (lane) => lane.hunt(bug, firstSeeds.get(bug.name)));
      it(`${area}: ${bug.name}`, async () => {
        const found = await hunted;
        expect(found.kind, JSON.stringify(found)).to.equal("caught");
        if (found.kind !== "caught") return;
        caught.push(`${bug.name}\n        ${found.by}: ${found.message}`);
        if (found.seed !== undefined) firstSeeds.set(bug.name, found.seed);
      });
    }
  }

  let working: readonly Promise<void>[] = [];
  before(() => {
    working = Array.from({ length: LANES }, () => work(queue));
  });

  after(async () => {
    console.log(`\n      ${caught.join("\n      ")}\n`);
    if (process.env["SKEIN_REWRITE"] === "1") writeFirstSeeds(firstSeeds);
    await Promise.all(working);
  });
});

function enlist(queue: Job[], run: Job["run"]): Promise<Catch> {
  return new Promise((ended) => queue.push({ run, ended }));
}

/** Runs queued jobs one at a time in a new lane, which has its own copy of the sources. */
async function work(queue: Job[]): Promise<void> {
  const lane = new Lane(HUNT_MS_MAX);
  for (let job = queue.shift(); job !== undefined; job = queue.shift()) {
    job.ended(await job.run(lane).catch(brokenBy));
  }
  await lane.remove();
}

function brokenBy(error: unknown): Catch {
  return { kind: "broken", message: String(error) };
}
