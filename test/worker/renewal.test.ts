/** When a node asks for its next certificate. */
import { setImmediate } from "node:timers/promises";
import { silentLog } from "@skein/common/io/log";
import { createMetrics } from "@skein/common/system/telemetry/metrics";
import { wallTime } from "@skein/common/time";
import { CertificateRenewer, RENEW_RETRY_MS_MIN } from "@skein/worker/node/certificate-renewer";
import { expect } from "chai";
import { seededRandom } from "../sim/seeded-random.ts";
import { VirtualClock } from "../sim/virtual-clock.ts";

const LIFE_MS = 24 * 3600 * 1000;

function shareOfLifeAtRenewal(seed: number): number {
  const clock = new VirtualClock();
  let requestedAt = -1;
  const renewer = new CertificateRenewer({
    directory: "",
    identity: { notBefore: 0, notAfter: LIFE_MS } as never,
    addresses: [""],
    clock,
    random: seededRandom(seed),
    log: silentLog,
    metrics: createMetrics({ labels: {} }),
    managers: () => {
      requestedAt = clock.wall();
      return [];
    },
    changed: () => undefined,
  });
  clock.run(() => requestedAt >= 0);
  renewer.close();
  return requestedAt / LIFE_MS;
}

describe("the renewal of a node's certificate", () => {
  it("is spread between 50 and 80 % of its life", () => {
    const shares = Array.from({ length: 200 }, (_, seed) => shareOfLifeAtRenewal(seed));
    expect(Math.min(...shares)).to.be.within(0.5, 0.52);
    expect(Math.max(...shares)).to.be.within(0.78, 0.8);
  });

  it("is retried after its pause, although the wall clock was set back", async () => {
    const clock = new VirtualClock();
    const attempts: number[] = [];
    const wall = () => wallTime(clock.wall() + LIFE_MS - back);
    let back = 0;
    const renewer = new CertificateRenewer({
      directory: "",
      identity: { notBefore: 0, notAfter: LIFE_MS } as never,
      addresses: [""],
      clock: { now: () => clock.now(), wall, after: (delayMs, what) => clock.after(delayMs, what) },
      random: seededRandom(1),
      log: silentLog,
      metrics: createMetrics({ labels: {} }),
      managers: () => {
        attempts.push(clock.now());
        return [];
      },
      changed: () => undefined,
    });
    clock.run(() => attempts.length === 1);
    await setImmediate();
    back = 2 * 3600 * 1000;
    clock.run(() => attempts.length === 2);
    renewer.close();
    expect(attempts).to.deep.equal([0, RENEW_RETRY_MS_MIN]);
  });
});
