import { WALL_TIME_MIN } from "@skein/common/time";
import { expect } from "chai";
import fc from "fast-check";
import { describeJob } from "../api/status/job-summary.ts";
import { runScheduledJobs } from "../leader/orchestrator/cron.ts";
import { SmallCluster } from "../leader/orchestrator/small-cluster.testing.ts";

const MINUTE = 60_000;
const HOUR = 60 * MINUTE;
const DAY = 24 * HOUR;
const YEAR = 365 * DAY;
/** A midnight. */
const START = WALL_TIME_MIN + 2 * YEAR;
const NIGHTLY = "0 3 * * *";

class Job {
  readonly sim: SmallCluster;
  readonly #runs: number[] = [];

  constructor(cron: string, { at = 0, missed = "latest", version = 18 } = {}) {
    this.sim = new SmallCluster(5, version);
    this.sim.wallAhead = START + at - this.sim.now;
    this.sim.create("job", toShape(cron, missed));
  }

  /** Sets the clock to each time after `START`. Returns the scheduled times that ran. */
  visit(...times: readonly number[]): readonly number[] {
    const before = this.#runs.length;
    for (const time of times) {
      this.sim.wallAhead = START + time - this.sim.now;
      for (let round = 0; this.#step(); round += 1) expect(round).to.be.below(2);
    }
    return this.#runs.slice(before);
  }

  next(): number {
    const { view, context } = this.sim;
    const { job } = describeJob(view, this.sim.service("job"), context.wall);
    return Date.parse(job?.next ?? "") - START;
  }

  #step(): boolean {
    const before = this.sim.service("job").job;
    const [command] = this.sim.run(runScheduledJobs);
    const { iteration, startedAt } = this.sim.service("job").job ?? {};
    const hasRun = iteration !== before?.iteration || startedAt !== before?.startedAt;
    if (hasRun && command?.kind === "run-job") this.#runs.push(command.scheduledFor - START);
    return command !== undefined;
  }
}

function toShape(cron: string, missed = "latest") {
  const schedule = { cron, missed: missed as "latest" | "skip", overlap: "replace" } as const;
  return { mode: { kind: "replicated-job", completions: 1, concurrent: 0, schedule } } as const;
}

const nights = (first: number, count: number): readonly number[] =>
  Array.from({ length: count }, (_, at) => (first + at) * DAY + 3 * HOUR);

describe("a job whose leader's clock was ahead", () => {
  it("runs at its next time, and not again when the clock gets there (O1)", () => {
    const job = new Job("* * * * *");
    expect(job.visit(MINUTE, YEAR, YEAR + MINUTE)).to.have.length(3);
    expect(job.visit(MINUTE + 40_000)).to.deep.equal([]);
    expect(job.next()).to.equal(2 * MINUTE);
    expect(job.visit(2 * MINUTE)).to.deep.equal([2 * MINUTE]);
    const around = [-2, -1, 0, 1, 2].map((minutes) => YEAR + minutes * MINUTE);
    expect(job.visit(...around)).to.deep.equal([around[0], around[1], around[4]]);
  });

  it("runs a time that came before the leader noticed the correction", () => {
    const job = new Job("* * * * *");
    job.visit(MINUTE, YEAR);
    expect(job.visit(2 * MINUTE + 25_000)).to.deep.equal([2 * MINUTE]);
  });

  it("still runs a time that the wrong clock only skipped", () => {
    const job = new Job(NIGHTLY, { missed: "skip" });
    expect(job.visit(3 * HOUR, DAY + 14 * HOUR, 14 * HOUR)).to.deep.equal(nights(0, 1));
    expect(job.visit(...nights(1, 2))).to.deep.equal(nights(1, 2));
  });

  it("recovers after weeks under that clock, and after many outages", () => {
    const job = new Job(NIGHTLY);
    job.visit(...nights(0, 90).filter((_, at) => at % 3 === 0), ...nights(500, 40));
    expect(job.visit(130 * DAY, ...nights(130, 2))).to.deep.equal(nights(130, 2));
  });

  it("runs if it was created or got its schedule then", () => {
    const created = new Job(NIGHTLY, { at: 3 * DAY });
    expect(created.visit(0, ...nights(0, 5))).to.deep.equal(nights(0, 5));
    const changed = new Job("@weekly");
    changed.visit(YEAR);
    changed.sim.change("job", toShape(NIGHTLY));
    expect(changed.visit(0, ...nights(0, 2))).to.deep.equal(nights(0, 2));
  });

  it("waits for a run that command version 17 dated ahead, until its schedule changes", () => {
    const job = new Job(NIGHTLY, { version: 17 });
    const { id: serviceId } = job.sim.service("job");
    job.sim.wallAhead += YEAR;
    job.sim.apply({ kind: "run-job", serviceId, scheduledFor: START + YEAR - 21 * HOUR });
    expect(job.sim.service("job").job).to.have.keys("iteration", "startedAt", "scheduledFor");
    job.sim.apply({ kind: "raise-version", version: 18 });
    expect(job.visit(DAY, DAY + 3 * HOUR)).to.deep.equal([]);
    job.sim.change("job", toShape("0 4 * * *"));
    expect(job.visit(DAY + 4 * HOUR)).to.deep.equal([DAY + 4 * HOUR]);
  });
});

describe("a job whose leader boots with its clock behind", () => {
  for (const [name, behind] of [
    ["hours", 9 * DAY + 2 * HOUR],
    ["days", 4 * DAY + 2 * HOUR],
    ["decades", -START],
  ] as const) {
    it(`repeats no run at ${name}, neither then nor after the correction (O1)`, () => {
      const job = new Job(NIGHTLY);
      job.visit(...nights(0, 10), 9 * DAY + 14 * HOUR);
      expect(job.visit(behind, behind + HOUR, behind + 3 * HOUR)).to.deep.equal([]);
      expect(job.visit(9 * DAY + 15 * HOUR)).to.deep.equal([]);
      expect(job.visit(...nights(10, 1))).to.deep.equal(nights(10, 1));
    });
  }

  it("does not make up for the night before it was created", () => {
    const job = new Job(NIGHTLY, { at: 14 * HOUR });
    expect(job.visit(-3 * DAY, 15 * HOUR)).to.deep.equal([]);
  });
});

describe("a job under any clock", () => {
  it("runs no time twice, and runs at the time that it announces (O1)", () => {
    const time = fc.integer({ min: -100, max: 100 }).map((step) => step * 20 * MINUTE);
    const cron = fc.constantFrom("* * * * *", "@hourly", "0 */6 * * *");
    fc.assert(
      fc.property(cron, fc.array(time, { maxLength: 60, size: "max" }), (text, times) => {
        const job = new Job(text);
        const runs = job.visit(0, ...times);
        expect(new Set(runs).size).to.equal(runs.length);
        const next = job.next();
        expect(runs).not.to.include(next);
        expect(job.visit(next)).to.deep.equal([next]);
      }),
      { numRuns: 100 },
    );
  });
});

describe("a job in a time zone", () => {
  /** Nine hours ahead of UTC, and five behind. Neither changes its clocks. */
  const TOKYO = "CRON_TZ=Asia/Tokyo";
  const LIMA = "CRON_TZ=America/Lima";

  it("runs at its local time, and keeps no gaps between its runs", () => {
    const job = new Job(`${LIMA} ${NIGHTLY}`);
    expect(job.next()).to.equal(8 * HOUR);
    const times = nights(0, 3).map((time) => time + 5 * HOUR);
    expect(job.visit(3 * HOUR, ...times)).to.deep.equal(times);
    expect(job.sim.service("job").job?.gaps).to.have.length(1);
  });

  it("recovers after weeks under a clock that was ahead", () => {
    const job = new Job(`CRON_TZ=UTC ${NIGHTLY}`);
    job.visit(...nights(0, 3), ...nights(500, 40));
    expect(job.visit(130 * DAY, ...nights(130, 2))).to.deep.equal(nights(130, 2));
  });

  it("does not repeat today's run in a zone further west (O2)", () => {
    const job = new Job(NIGHTLY);
    job.visit(3 * HOUR, 4 * HOUR);
    job.sim.change("job", toShape(`CRON_TZ=America/Halifax ${NIGHTLY}`));
    job.sim.change("job", toShape(`${LIMA} ${NIGHTLY}`));
    expect(job.next()).to.equal(DAY + 8 * HOUR);
    expect(job.visit(8 * HOUR, 9 * HOUR, DAY + 8 * HOUR)).to.deep.equal([DAY + 8 * HOUR]);
  });

  it("makes up for the run that a zone further east has passed (O2)", () => {
    const job = new Job(NIGHTLY);
    job.visit(3 * HOUR, DAY);
    job.sim.change("job", toShape(`${TOKYO} ${NIGHTLY}`));
    expect(job.visit(DAY, DAY + 3 * HOUR)).to.deep.equal([18 * HOUR]);
    expect(job.next()).to.equal(DAY + 18 * HOUR);

    const twice = new Job("0 3,6 * * *");
    twice.visit(3 * HOUR);
    twice.sim.change("job", toShape(`${TOKYO} 0 3,6 * * *`));
    expect(twice.visit(4 * HOUR, 5 * HOUR, 6 * HOUR)).to.have.length(1);
  });

  it("does not make up for a time before it was created", () => {
    const job = new Job(NIGHTLY);
    job.sim.change("job", toShape(`${TOKYO} ${NIGHTLY}`));
    expect(job.visit(HOUR, 3 * HOUR, 18 * HOUR)).to.deep.equal([18 * HOUR]);
  });

  it("goes on in real time if its hour is `*`, also with a time that was due", () => {
    const job = new Job("@hourly");
    job.visit(HOUR);
    job.sim.wallAhead += HOUR;
    job.sim.change("job", toShape(`${LIMA} @hourly`));
    expect(job.visit(2 * HOUR, 3 * HOUR)).to.deep.equal([2 * HOUR, 3 * HOUR]);
  });

  it("says that the leader lacks its zone, and still owes the run", () => {
    const job = new Job(`CRON_TZ=Mars/Olympus ${NIGHTLY}`);
    expect(job.visit(...nights(0, 2))).to.deep.equal([]);
    expect(job.sim.service("job").job?.skipped).to.include("knows no time zone Mars/Olympus");
    job.sim.change("job", toShape(NIGHTLY));
    expect(job.visit(DAY + 4 * HOUR)).to.deep.equal(nights(1, 1));
  });
});
