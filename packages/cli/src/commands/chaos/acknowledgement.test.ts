import { setImmediate as nextTurn, setTimeout as sleep } from "node:timers/promises";
import { expect } from "chai";
import { waitForAcknowledgement } from "./acknowledgement.ts";
import type { Sample } from "./outcome.ts";

describe("the moment of a kill", () => {
  const write = { startedAt: 0, isWrite: true };

  it("comes with the first acknowledgement of a new write", async () => {
    const samples: Sample[] = [];
    const waiting = waitForAcknowledgement(samples).then(() => "acknowledged");
    await nextTurn();
    samples.push({ ...write, endedAt: 1 });
    expect(await Promise.race([waiting, sleep(400, "still waiting")])).to.equal("acknowledged");
  });

  it("ignores checks, and earlier, open and failed writes", async () => {
    const samples: Sample[] = [{ ...write, endedAt: 1 }];
    const startedAt = performance.now();
    const waiting = waitForAcknowledgement(samples);
    samples.push(write, { ...write, endedAt: 1, error: "refused" }, { startedAt: 0, endedAt: 1 });
    await waiting;
    expect(performance.now() - startedAt).to.be.at.least(500);
  });
});
