import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect } from "chai";
import { SUITES } from "../suites.ts";
import { listJobs } from "./jobs.ts";
import { formatRunKey, Journal, NO_PROGRESS } from "./journal.ts";
import type { JobOutcome } from "./run-job.ts";

const FAILED: JobOutcome = {
  job: { name: "a", files: ["a"], suite: { name: "a", tier: "long", seed: "7" } },
  times: { wall: 1, cpu: 1 },
  passes: [{ file: "a", title: "works", fullTitle: "works" }],
  failures: [{ file: "a", fullTitle: "breaks", message: "no", timedOut: false, isHook: false }],
  pending: [],
  passedOnRetry: [],
  fileTimes: [],
};

describe("the journal of the long tier", () => {
  let directory = "";
  const open = (commit = "c1", env = {}) =>
    new Journal(join(directory, "dist/journal"), formatRunKey(commit, env));

  beforeEach(() => {
    directory = mkdtempSync(join(tmpdir(), "skein-journal-"));
    open().save({ outcomes: [FAILED, { ...FAILED, skipped: "no chromium" }], seconds: 9 });
  });
  afterEach(() => rmSync(directory, { recursive: true }));

  it("gives the next run the jobs that ran, with their failures and seeds", () => {
    expect(open("c1", { TERM: "xterm" }).earlier).to.deep.equal({ outcomes: [FAILED], seconds: 9 });
  });

  it("gives nothing to another commit, or to other settings", () => {
    expect(open("c2").earlier).to.equal(NO_PROGRESS);
    expect(open("c1", { SEED: "3" }).earlier).to.equal(NO_PROGRESS);
    expect(open("c1", { SKEIN_RAFT_SEEDS: "200" }).earlier).to.equal(NO_PROGRESS);
  });

  it("gives nothing once the run has finished", () => {
    open().finish();
    expect(open().earlier).to.equal(NO_PROGRESS);
  });

  it("can tell all jobs apart by name", () => {
    const names = SUITES.flatMap(listJobs).map(({ name }) => name);
    expect(names.filter((name, at) => names.indexOf(name) !== at)).to.deep.equal([]);
  });
});
