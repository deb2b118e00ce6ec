import { setTimeout as sleep } from "node:timers/promises";
import { expect } from "chai";
import { pollUntil } from "./poll.ts";

const PATIENT = { timeoutMs: 60_000, intervalMs: 1 };

describe("pollUntil", () => {
  let attempts = 0;
  const count = (): number => ++attempts;
  const never = (): boolean => false;
  beforeEach(() => {
    attempts = 0;
  });

  it("returns the first truthy result", async () => {
    expect(await pollUntil(async () => count() >= 3 && attempts, PATIENT)).to.equal(3);
  });

  it("returns the first result that isDone accepts, even a falsy one", async () => {
    const isDone = (left: number): boolean => left === 0;
    expect(await pollUntil(() => 3 - count(), { ...PATIENT, isDone })).to.equal(0);
  });

  it("makes one attempt at once, even without time", async () => {
    const polled = pollUntil(count, { timeoutMs: 0, intervalMs: 60_000, isDone: never });
    expect(attempts).to.equal(1);
    expect(await polled).to.equal(1);
  });

  it("waits for an attempt that passes the deadline, and starts no other", async () => {
    const options = { timeoutMs: 1, intervalMs: 1, isDone: never };
    expect(await pollUntil(() => sleep(10, count()), options)).to.equal(1);
  });

  for (const skipLateAttempt of [false, true]) {
    it(`${skipLateAttempt ? "skips" : "makes"} the attempt after a late pause`, async () => {
      const { now } = performance;
      let time = 0;
      performance.now = () => time;
      try {
        setTimeout(() => {
          time = PATIENT.timeoutMs;
        });
        await pollUntil(count, { ...PATIENT, isDone: never, skipLateAttempt });
        expect(attempts).to.equal(skipLateAttempt ? 1 : 2);
      } finally {
        performance.now = now;
      }
    });
  }

  it("ends at the first exception", async () => {
    const polled = pollUntil(() => Promise.reject(new Error(`attempt ${count()}`)), PATIENT);
    expect(await polled.catch(String)).to.equal("Error: attempt 1");
  });
});
