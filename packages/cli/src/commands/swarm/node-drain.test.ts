import type { DrainReport } from "@skein/common/api/drain-response";
import { errorMessage } from "@skein/common/error-message";
import { fail, ok } from "@skein/common/result";
import { expect } from "chai";
import type { ApiCallError } from "../../api/client.ts";
import { getDrainExitCode, pollDrain } from "./node-drain.ts";

const MINUTE = 60_000;

function buildReport(outcome: string, text = ""): DrainReport {
  return { outcome, summary: "", items: [{ kind: "task", effect: "pending", text }] };
}

/** Returns the exit code or the error, and the minutes that the wait took. */
async function wait(respond: (elapsedMs: number) => DrainReport | ApiCallError) {
  let now = 0;
  const deps = {
    fetchReport: async () => {
      const response = respond(now);
      return "status" in response ? fail(response) : ok(response);
    },
    show: () => undefined,
    pause: async (milliseconds: number) => {
      now += milliseconds;
    },
    now: () => now,
  };
  const result = await pollDrain(deps, "wait").then(getDrainExitCode, errorMessage);
  return [result, Math.round(now / MINUTE)];
}

describe("the wait for a drain", () => {
  const codes = { safe: 0, unavailable: 3, "no-quorum": 4, "not-drained": 1, "a later one": 1 };
  for (const [outcome, code] of Object.entries(codes)) {
    it(`exits with ${code} if the outcome is ${outcome}`, async () => {
      expect(await wait((at) => buildReport(at < MINUTE ? "draining" : outcome))).to.deep.equal([
        code,
        1,
      ]);
    });
  }

  it("passes over an end that does not last", async () => {
    const respond = (at: number) =>
      buildReport(at === 0 ? "unavailable" : at < MINUTE ? "draining" : "safe");
    expect(await wait(respond)).to.deep.equal([0, 1]);
  });

  it("gives up only after 15 minutes without progress", async () => {
    const respond = (at: number) => buildReport("draining", `${Math.min(at, 20 * MINUTE)} bytes`);
    expect(await wait(respond)).to.deep.equal([1, 35]);
  });

  it("outlasts an election, but not a cluster that stays silent", async () => {
    const silence = { status: 503, message: "no leader" };
    expect(await wait((at) => (at < MINUTE ? silence : buildReport("safe")))).to.deep.equal([0, 1]);
    expect(await wait(() => silence)).to.deep.equal(["Cannot wait: no leader", 2]);
  });

  it("fails at once if the node was removed", async () => {
    const [removed] = await wait(() => ({ status: 404, message: "node w1 not found" }));
    expect(removed).to.contain("node w1 not found");
  });
});
