import { expect } from "chai";
import { FAILING_EXPIRY_MS, FailingServices, STOPPED_MS } from "./failing-services.ts";

describe("failing services", () => {
  const SERVED = { services: new Map([["web", {} as never]]), running: new Set(["web"]) };
  const STOPPED = { ...SERVED, running: new Set<string>() };
  let services: FailingServices;
  let now: number;
  beforeEach(() => {
    services = new FailingServices();
    now = 0;
  });

  /** Repeats the statuses for `count` requests. Returns the changes that were reported. */
  function run(statuses: readonly number[], count: number, gapMs = 250, change = {}) {
    const changes: string[] = [];
    for (let at = 0; at < count; at += 1) {
      now += gapMs;
      const status = statuses[at % statuses.length] ?? 0;
      services.finished(now, { service: "web", task: "t", status, durationMs: 1, ...change });
      const failing = services.takeChange(now, SERVED);
      if (failing !== undefined) changes.push(failing.join() || "none");
    }
    return changes;
  }

  it("reports after 10 s, once, and ends within a minute of the recovery", () => {
    expect(run([500], 40)).to.deep.equal([]);
    expect(run([500], 1)).to.deep.equal(["web"]);
    expect(run([500], 1000)).to.deep.equal([]);
    expect(run([200], 240)).to.deep.equal(["none"]);
  });

  it("needs five requests each way on a quiet site, whatever scanners ask for", () => {
    expect(run([500, 404, 404], 13, 100_000)).to.deep.equal(["web"]);
    expect(run([200], 4, 60_000)).to.deep.equal([]);
    expect(run([200], 1, 60_000)).to.deep.equal(["none"]);
  });

  it("does not flap around one half", () => {
    const changes = Array.from({ length: 20 }, () => [
      ...run([500, 500, 500, 200, 200], 400),
      ...run([500, 200, 200], 400),
    ]);
    expect(changes.flat()).to.deep.equal(["web"]);
  });

  it("ignores a burst, a minority, impatient clients and the ingress's own responses", () => {
    expect(
      [
        run([500], 1000, 1),
        run([200], 1, 60_000),
        run([499], 100),
        run([503], 100, 250, { task: "" }),
        run([500, 200, 200], 1000),
      ].flat(),
    ).to.deep.equal([]);
  });

  it("does not blame new tasks for the failures before a scale to 0", () => {
    expect(run([500], 50)).to.deep.equal(["web"]);
    expect(services.takeChange(now + STOPPED_MS, STOPPED)).to.deep.equal([]);
    now += 60_000;
    expect(services.takeChange(now, SERVED)).to.equal(undefined);
    expect(run([500], 4)).to.deep.equal([]);
  });

  it("goes on reporting through a restart of the only task", () => {
    expect(run([500], 50)).to.deep.equal(["web"]);
    now += 60_000;
    expect(services.takeChange(now, SERVED)).to.equal(undefined);
    expect(services.takeChange(now + STOPPED_MS - 1, STOPPED)).to.equal(undefined);
  });

  it("reports requests that hang, until the service is quiet or gone", () => {
    expect(run([499], 50, 250, { durationMs: 5000 })).to.deep.equal(["web"]);
    expect(services.takeChange(now, { ...STOPPED, services: new Map() })).to.deep.equal([]);
    expect(run([504], 50)).to.deep.equal(["web"]);
    expect(services.takeChange(now + FAILING_EXPIRY_MS, SERVED)).to.deep.equal([]);
  });
});
