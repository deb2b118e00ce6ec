import type { StackResponse } from "@skein/common/api/skein-responses";
import { fail, ok } from "@skein/common/result";
import { expect } from "chai";
import type { ApiClient } from "../../api/client.ts";
import { decidePatience, type Patience, type RolloutsEnd } from "./outcome-watch.ts";
import { type DeploymentWait, waitForDeployment } from "./wait-deployment.ts";

const FAILURE = { service: "s_web", reason: "8 of 8 requests failed" };
const UNDONE = { ...FAILURE, cause: "site", undo: [{ service: "s_web", action: "removed" }] };
const FORWARD = {
  ...UNDONE,
  wentForward: true,
  undo: [{ service: "s_web", action: "stayed", isKept: true }],
};
const PAUSES = { services: { web: { deploy: { update_config: { failure_action: "pause" } } } } };

const DEPLOYING = { Outcome: "deploying" };
const RETURNED = { Outcome: "returned" };
const SUPERVISED = { Supervised: true };
const GUARDED = { Supervised: true, MayReturn: true };
const failed = (Failure: object) => ({ Outcome: "failed", Failure });

/** The command's own revision is the first of `revisions`, and has the number 2. */
function stack(flags: object, ...revisions: readonly object[]): StackResponse {
  const blank = { At: "", Note: "", Compose: {}, Files: [] };
  const Revisions = [{}, ...revisions].map((row, at) => ({ ...blank, Number: at + 1, ...row }));
  return { ...flags, Revisions };
}

describe("the patience for a deployment's outcome", () => {
  const forward = [failed(FORWARD), RETURNED, failed(FORWARD)];
  const CASES: readonly [string, RolloutsEnd["kind"], StackResponse, Patience][] = [
    ["it succeeded", "complete", stack({}, { Outcome: "succeeded" }), "none"],
    ["the site is judged", "complete", stack(SUPERVISED, DEPLOYING), "full"],
    ["it was replaced", "complete", stack(GUARDED, { Outcome: "superseded" }, DEPLOYING), "none"],
    ["a rollback is being decided", "failed", stack(GUARDED, DEPLOYING), "full"],
    ["its service pauses", "failed", stack(GUARDED, { ...DEPLOYING, Compose: PAUSES }), "brief"],
    ["nothing can go back", "failed", stack(SUPERVISED, DEPLOYING), "brief"],
    ["the command timed out", "stopped", stack(GUARDED, DEPLOYING), "none"],
    ["a service was restarted by hand", "changed", stack(GUARDED, DEPLOYING), "full"],
    ["it goes back", "stopped", stack(SUPERVISED, failed(UNDONE), RETURNED), "full"],
    ["it went back", "failed", stack({}, failed(UNDONE), RETURNED), "none"],
    ["it goes forward", "failed", stack(SUPERVISED, ...forward), "full"],
    ["it went forward, and was replaced", "failed", stack(GUARDED, ...forward, DEPLOYING), "none"],
    ["its failure is about to be cleared", "complete", stack({}, failed(FAILURE)), "brief"],
    ["the site failed", "complete", stack({}, failed({ ...FAILURE, cause: "site" })), "none"],
  ];
  for (const [title, kind, state, patience] of CASES) {
    it(`is ${patience} if ${title}`, () => {
      expect(decidePatience(state, 2, { kind, key: "web", service: "s_web" })).to.equal(patience);
    });
  }
});

describe("a deployment whose rollouts are complete", () => {
  /** A number is the status of an error. The last response is repeated. */
  async function deploy(responses: (StackResponse | number)[], more: Partial<DeploymentWait> = {}) {
    const call = async ({ path }: { path: string }) => {
      if (path === "/services") return ok([]);
      const next = responses.length > 1 ? responses.shift() : responses[0];
      return typeof next === "number" ? fail({ status: next, message: "no stack" }) : ok(next);
    };
    const wait = {
      api: { call } as unknown as ApiClient,
      response: { Changes: [], Revision: 2 } as unknown as DeploymentWait["response"],
      stack: "s",
      isRollback: false,
      file: "compose.yml",
      paths: [],
      quiet: true,
      startedAt: performance.now(),
      ...more,
    };
    return waitForDeployment(wait).then(
      () => "succeeded",
      (error: Error) => error.message,
    );
  }
  const judged = stack(GUARDED, DEPLOYING);

  it("succeeds when the supervision ends", async () => {
    expect(await deploy([judged, stack({}, { Outcome: "succeeded" })])).to.equal("succeeded");
  });

  it("reports the failure as it was amended, across a change of leader", async () => {
    const Site = { state: "answers", seen: "0 of 8 requests failed" };
    const back = stack(SUPERVISED, failed(UNDONE), RETURNED);
    const end = stack({}, { ...failed(FORWARD), Site }, RETURNED, failed(FORWARD));
    expect(await deploy([503, judged, back, 0, end]))
      .to.match(/^Cannot deploy stack s: 8 of 8 .*\n.*went forward again.*\n.*\nThe site answers/)
      .and.include("skein stack rollback --to 1 s");
  });

  it("fails if the site fails and nothing goes back", async () => {
    const end = stack({}, failed({ ...FAILURE, cause: "site" }));
    expect(await deploy([judged, end])).to.include("Cannot deploy stack s: 8 of 8");
  });

  it("succeeds as a rollback that left the failed revision in place", async () => {
    expect(await deploy([stack({}, failed(FORWARD))], { isRollback: true })).to.equal("succeeded");
  });

  it("does not succeed without an outcome", async () => {
    expect(await deploy([judged], { timeoutMs: 50 })).to.include("timed out after 0.05 s");
    expect(await deploy([judged, 503], { timeoutMs: 50 })).to.include("Cannot watch stack s");
    expect(await deploy([judged, 404])).to.include("Cannot watch stack s");
  });
});
