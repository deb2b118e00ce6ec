import { FEATURES } from "@skein/common/model/features";
import { STACK_LABEL } from "@skein/common/model/stack";
import { expect } from "chai";
import { SmallCluster } from "../../leader/orchestrator/small-cluster.testing.ts";
import { explainObject } from "./explain.ts";

function explainCreatedAt(version: number, labels = {}): string {
  const cluster = new SmallCluster(5, version);
  cluster.create("web", { labels });
  const explained = explainObject({ view: cluster.view, now: cluster.now, wall: 0 }, "web");
  return explained.ok ? explained.value.lines.join("\n") : expect.fail(explained.error.message);
}

describe("the defaults in explain", () => {
  const STACK = { [STACK_LABEL]: "shop" };
  for (const [feature, text] of [
    ["dockerDefaults", "uid 0"],
    ["composeDefaults", "written for Docker"],
    ["realPrograms", "link-local"],
  ] as const) {
    it(`say what a service from before ${feature} keeps`, () => {
      expect(explainCreatedAt(FEATURES[feature] - 1, STACK)).to.include(text);
      expect(explainCreatedAt(FEATURES[feature], STACK)).to.not.include(text);
    });
  }

  it("are current for a new service, also outside a stack", () => {
    expect(explainCreatedAt(FEATURES.realPrograms)).to.include("same defaults as a new service");
  });
});
