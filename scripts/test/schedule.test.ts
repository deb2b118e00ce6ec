/** The order of jobs, their shards and lanes, and the option that names a shard. */
import { setImmediate } from "node:timers/promises";
import { expect } from "chai";
import { SUITES } from "../suites.ts";
import { parseTestArguments } from "./arguments.ts";
import { type Job, listJobs } from "./jobs.ts";
import { runInLanes, selectShard, sortLongestFirst } from "./schedule.ts";
import { readStoredTimes } from "./times.ts";

const job = (name: string): Job => ({ name, files: [], suite: { name, tier: "full" } });
const background = (name: string): Job => {
  return { name, files: [], suite: { name, tier: "full", background: true } };
};
const names = (jobs: readonly Job[]): readonly string[] => jobs.map(({ name }) => name);

describe("the schedule of test jobs", () => {
  const times = {
    short: { wall: 5, cpu: 5 },
    long: { wall: 100, cpu: 1 },
    starved: { wall: 900, cpu: 20 },
  };
  const jobs = sortLongestFirst(
    [job("short"), background("starved"), job("new"), job("long")],
    times,
  );

  it("is longest first, with a new file early and a background job by its CPU time", () => {
    expect(names(jobs)).to.deep.equal(["long", "new", "starved", "short"]);
  });

  it("divides the time evenly among shards", () => {
    const shards = [1, 2].map((index) => names(selectShard(jobs, { index, count: 2 }, times)));
    expect(shards).to.deep.equal([["long"], ["new", "starved", "short"]]);
  });

  it("puts each of the project's jobs into exactly one shard", () => {
    const stored = readStoredTimes();
    const all = sortLongestFirst(SUITES.flatMap(listJobs), stored);
    expect(new Set(names(all)).size).to.equal(all.length);
    for (const count of [1, 4, 7]) {
      const shards = Array.from({ length: count }, (_, at) => ({ index: at + 1, count }));
      const sharded = shards.flatMap((shard) => selectShard(all, shard, stored));
      expect(names(sharded)).to.have.members([...names(all)]);
    }
  });

  it("runs no more network jobs at once than it has network lanes", async () => {
    for (const networkLanes of [1, 3]) {
      const all = [..."abcde"].flatMap((name) => [job(name), background(name.toUpperCase())]);
      const ran: Job[] = [];
      const running = new Set<Job>();
      let most = 0;
      await runInLanes(all, { lanes: 3, networkLanes }, async (one) => {
        if (one.suite.background !== true) most = Math.max(most, running.add(one).size);
        await setImmediate();
        running.delete(one);
        ran.push(one);
      });
      expect(most).to.equal(networkLanes);
      expect(ran).to.have.members(all);
    }
  });

  it("runs the quick tier's jobs in every lane, also on one network", async () => {
    const all = [..."abcde"].map(
      (name): Job => ({ name, files: [], suite: { name, tier: "quick" } }),
    );
    const running = new Set<Job>();
    let most = 0;
    await runInLanes(all, { lanes: 2, networkLanes: 1 }, async (one) => {
      most = Math.max(most, running.add(one).size);
      await setImmediate();
      running.delete(one);
    });
    expect(most).to.equal(3);
  });

  it("runs an exclusive job when all others have ended", async () => {
    const exclusive: Job = { ...job("x"), suite: { ...job("x").suite, exclusive: true } };
    const events: string[] = [];
    const all = [exclusive, job("a"), background("b")];
    await runInLanes(all, { lanes: 3, networkLanes: 3 }, async ({ name }) => {
      events.push(`start ${name}`);
      await setImmediate();
      events.push(`end ${name}`);
    });
    expect(events).to.have.length(6);
    expect(events.slice(-2)).to.deep.equal(["start x", "end x"]);
  });
});

describe("the test runner's arguments", () => {
  it("are a tier, names and a shard", () => {
    expect(parseTestArguments(["full", "cli", "--shard", "2/4"])).to.deep.equal({
      tier: "full",
      names: ["cli"],
      shard: { index: 2, count: 4 },
    });
  });

  it("are rejected if they could leave tests out by mistake", () => {
    const shards = ["0/4", "5/4", "1", "1/0", "a/b", "1/2/3"].map((text) => `--shard ${text}`);
    for (const line of [...shards, "--shard", "--shards 1/2"]) {
      expect(parseTestArguments(["quick", ...line.split(" ")]), line).to.have.property("error");
    }
    expect(parseTestArguments(["fast"])).to.have.property("error");
  });
});
