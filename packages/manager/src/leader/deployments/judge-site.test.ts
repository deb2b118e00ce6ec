import type { EntryCounts, ProbeOutcome } from "@skein/common/api/site";
import type { SiteEntry } from "@skein/common/model/site";
import { isSupervised } from "@skein/common/model/stack";
import { expect } from "chai";
import { program, SmallStack } from "../../api/stack/small-stack.testing.ts";
import { DeploymentWatcher } from "./watcher.ts";

const QUIET = {
  port: 80,
  before: { requests: 5, failures: 0 },
  wasUp: true,
  isProbed: true,
  isPageProbed: true,
  hasLongPolls: false,
} as const;

interface Case {
  readonly entries?: readonly SiteEntry[];
  readonly update?: object;
  /** `/` redirects, so only the page behind it shows the fault. */
  readonly redirects?: true;
  /** What a probe of the new version gets, by the seconds since the deployment. */
  readonly respond: (seconds: number) => ProbeOutcome;
  /** A node's counters. */
  readonly count?: (seconds: number) => EntryCounts[];
  readonly leaderChangesAt?: number;
}

/** Replaces the only task of a site without visitors. */
function deploy(given: Case) {
  const { entries = [QUIET], update = {}, redirects, respond, count, leaderChangesAt } = given;
  const stack = new SmallStack();
  const web = { ports: ["80:80"], deploy: { update_config: update } };
  stack.deploy({ web: program(1, web) });
  stack.wait();
  stack.siteEntries = entries;
  stack.deploy({ web: program(2, web) });

  let watcher = new DeploymentWatcher();
  let seconds = 0;
  let probed = 0;
  for (; stack.view.stacks.list().some(isSupervised) && seconds < 600; seconds += 0.5) {
    if (seconds === leaderChangesAt) watcher = new DeploymentWatcher();
    const { commands, probes } = watcher.poll(stack.context, {
      tasks: new Map(),
      entries: new Map([["w1", count?.(seconds) ?? []]]),
    });
    for (const command of commands) stack.apply(command);
    const page = stack.versions("web") === "v1" ? "answered" : respond(seconds);
    for (const { done } of probes) done({ outcome: redirects ? "answered" : page, page });
    probed += probes.length;
    stack.advance(500);
    stack.converge();
  }
  const { outcome, site, failure } = stack.revisions[1] ?? {};
  return {
    summary: `${outcome} ${site?.state} ${stack.versions("web")}`,
    seconds,
    probed,
    site,
    failure,
    totals: stack.revisions.map(({ requests }) => requests),
  };
}

describe("the requests of a whole deployment", () => {
  /** Two requests a second. Those from the 2nd to the 7th second fail, but are no evidence. */
  function count(seconds: number): EntryCounts[] {
    const none = { requests: 0, failures: 0 };
    const errors = 1000 + 2 * Math.min(Math.max(seconds - 2, 0), 5);
    const row = { port: 80, answered: 0, failed: 0, stalled: 0, minutes: none, seconds: none };
    const counts = { ...row, requests: 5000 + 2 * seconds, errors };
    return ["s_web", "other_web"].map((service) => ({ ...counts, service }));
  }

  it("include the failures that the verdict has forgotten, also after a change of leader", () => {
    const { summary, totals } = deploy({ respond: () => "answered", count, leaderChangesAt: 10 });
    expect(summary).to.equal("succeeded answers v2");
    expect(totals[1]?.failures).to.equal(10);
    expect(totals[1]?.requests).to.be.within(30, 40);
  });

  it("go on through a rollback, and belong to the failed revision alone", () => {
    const countAll = (seconds: number) =>
      count(seconds).map((row) => ({ ...row, errors: row.requests ?? 0 }));
    const { summary, seconds, totals } = deploy({ respond: () => "failed", count: countAll });
    expect(summary).to.equal("failed answers v1");
    const failures = 2 * seconds - 1;
    expect(totals).to.deep.equal([undefined, { requests: failures, failures }, undefined]);
  });
});

describe("the verdict on a site", () => {
  it("passes a version that answers, at the end of its trial", () => {
    const { summary, seconds } = deploy({ respond: () => "answered" });
    expect([summary, Math.floor(seconds)]).to.deep.equal(["succeeded answers v2", 20]);
  });

  it("gives a version the trial's length to warm up", () => {
    const { summary } = deploy({ respond: (seconds) => (seconds < 15 ? "failed" : "answered") });
    expect(summary).to.equal("succeeded answers v2");
  });

  it("fails a version that still fails then", () => {
    const { summary, failure } = deploy({ respond: () => "failed" });
    expect(summary).to.equal("failed answers v1");
    expect(failure?.reason).to.match(/requests to port 80 failed, against 0 of 5 before$/);
  });

  it("only reports the errors of an entry that was down, or with `monitor: 0s`", () => {
    for (const more of [{ entries: [{ ...QUIET, wasUp: false }] }, { update: { monitor: "0s" } }])
      expect(deploy({ ...more, respond: () => "failed" }).summary).to.equal("succeeded fails v2");
  });

  it("sends no probe where `/` did not succeed before", () => {
    const entries = [{ ...QUIET, isProbed: false }];
    const { summary, probed } = deploy({ entries, respond: () => "failed" });
    expect([summary, probed]).to.deep.equal(["succeeded unseen v2", 0]);
  });

  it("says so if it had nothing to compare with", () => {
    const { site } = deploy({ entries: [], respond: () => "answered" });
    expect(site?.seen).to.equal("no responses from the site before the deployment");
  });

  it("rolls back a version that answers 404, unless it only does so while it loads", () => {
    const { summary, failure } = deploy({ respond: () => "missing" });
    expect(summary).to.equal("failed answers v1");
    expect(failure?.reason).to.match(/requests to port 80 got 404, against 0 of 5 before$/);

    const loading = deploy({ respond: (seconds) => (seconds < 15 ? "missing" : "answered") });
    expect(loading.summary).to.equal("succeeded answers v2");
  });

  it("fails a version that answers 401 or 403, and leaves it in place", () => {
    const { summary, failure } = deploy({ respond: () => "denied" });
    expect([summary, failure?.undo]).to.deep.equal(["failed fails v2", undefined]);
    expect(failure?.reason).to.include("got 401 or 403");
  });

  it("passes refusals that were as common before", () => {
    const entries = [{ ...QUIET, before: { requests: 5, failures: 0, denied: 50 } }];
    expect(deploy({ entries, respond: () => "denied" }).summary).to.equal("succeeded unseen v2");
  });

  it("judges the page behind a redirect only if that was probed before", () => {
    const failing: Case = { redirects: true, respond: () => "failed" };
    expect(deploy(failing).summary).to.equal("failed answers v1");

    const { isPageProbed: _byOlderNode, ...entry } = QUIET;
    expect(deploy({ ...failing, entries: [entry] }).summary).to.equal("succeeded answers v2");
  });
});
