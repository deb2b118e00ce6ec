import { fail, ok } from "@skein/common/result";
import { expect } from "chai";
import { checkStillRequested, hasFailureOutput } from "./wait.ts";

describe("a wait for a rollout", () => {
  const LOST = fail({ status: 0, message: "connection reset" });
  const rollout = { state: "complete", desired: 1, ready: 1, completed: 0 };
  const specDigests = { versions: [{ version: 1, digest: "a" }] };
  const EXPLAINED = ok({ kind: "service", id: "s1", name: "web", lines: [], rollout, specDigests });

  /** The last response repeats. Resolves to the error's text, if there is one. */
  function poll(responses: unknown[], more = {}): Promise<string> {
    const api = { call: async () => (responses.length > 1 ? responses.shift() : responses[0]) };
    const options = { api, id: "web", name: "web", quiet: true, ...more };
    return checkStillRequested(options as never).then(() => "", String);
  }

  it("outlasts a lost connection and an election", async () => {
    expect(await poll([LOST, fail({ status: 503, message: "no leader" }), EXPLAINED])).to.equal("");
  });

  it("takes a node of the same name for a removed service", async () => {
    const node = ok({ kind: "node", id: "n1", name: "web", lines: [] });
    expect(await poll([node])).to.contain("it was removed");
  });

  it("gives up at its timeout, and says that the rollout goes on", async () => {
    expect(await poll([LOST], { timeoutMs: 1 })).to.match(/connection reset.*rollout goes on/s);
  });

  it("shows a task's output for a failed update only if that task failed it", () => {
    for (const cause of ["update-paused", "rollback-paused", "rolled-back"]) {
      expect(hasFailureOutput(cause), cause).to.equal(false);
      expect(hasFailureOutput(cause, "t1", "failed"), cause).to.equal(true);
    }
    expect(hasFailureOutput("crash-loop", "t1", "failed")).to.equal(true);
    expect(hasFailureOutput("crash-loop", "t1", "rejected")).to.equal(false);
  });

  it("does not repeat a poll that was refused", async () => {
    expect(await poll([fail({ status: 403, message: "denied" }), EXPLAINED])).to.include("denied");
  });
});
