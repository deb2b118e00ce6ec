import type { ProbeOutcome } from "@skein/common/api/site";
import type { SiteEntry } from "@skein/common/model/site";
import { isSupervised } from "@skein/common/model/stack";
import { expect } from "chai";
import { program, SmallStack } from "../../api/stack/small-stack.testing.ts";
import { DeploymentWatcher } from "./watcher.ts";

const QUIET: SiteEntry = {
  port: 80,
  before: { requests: 5, failures: 0 },
  wasUp: true,
  isProbed: true,
  hasLongPolls: false,
};

interface Case {
  readonly entry?: Partial<SiteEntry>;
  readonly update?: object;
  /** What a probe of the new version gets, by the seconds since the deployment. */
  readonly respond: (seconds: number) => ProbeOutcome;
}

/** Replaces the only task of a site without visitors. */
function deploy({ entry, update = {}, respond }: Case) {
  const stack = new SmallStack();
  const web = { ports: ["80:80"], deploy: { update_config: update } };
  stack.deploy({ web: program(1, web) });
  stack.wait();
  stack.siteEntries = [{ ...QUIET, ...entry }];
  stack.deploy({ web: program(2, web) });

  const watcher = new DeploymentWatcher();
  let seconds = 0;
  for (; stack.view.stacks.list().some(isSupervised) && seconds < 600; seconds += 0.5) {
    const { commands, probes } = watcher.poll(stack.context, {
      tasks: new Map(),
      entries: new Map(),
    });
    for (const command of commands) stack.apply(command);
    for (const { done } of probes)
      done(stack.versions("web") === "v1" ? "answered" : respond(seconds));
    stack.advance(500);
    stack.converge();
  }
  const { outcome, site, failure } = stack.revisions[1] ?? {};
  return { summary: `${outcome} ${site?.state} ${stack.versions("web")}`, seconds, failure };
}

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
    for (const more of [{ entry: { wasUp: false } }, { update: { monitor: "0s" } }])
      expect(deploy({ ...more, respond: () => "failed" }).summary).to.equal("succeeded fails v2");
  });

  it("sends no probe where `/` did not succeed before", () => {
    const { summary } = deploy({
      entry: { isProbed: false },
      respond: () => expect.fail("probed"),
    });
    expect(summary).to.equal("succeeded unseen v2");
  });
});
