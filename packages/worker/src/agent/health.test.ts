import type { HealthCheck } from "@skein/common/model/service";
import { instant } from "@skein/common/time";
import { expect } from "chai";
import { HealthMonitor } from "./health.ts";

const CHECK: HealthCheck = {
  test: ["true"],
  intervalMs: 1000,
  timeoutMs: 100,
  retries: 3,
  startPeriodMs: 0,
  startIntervalMs: 100,
};

/** Gives every check until `untilMs` the same result, and returns the times of the checks. */
function play(
  health: HealthMonitor,
  healthy: boolean,
  untilMs: number,
  fromMs = 0,
): readonly number[] {
  const times: number[] = [];
  for (let now = fromMs; now <= untilMs; now += 50) {
    if (!health.takeDue(instant(now))) continue;
    times.push(now);
    health.checked(instant(now), { healthy, output: "no" });
  }
  return times;
}

describe("the health check of a task", () => {
  it("checks often until the first success, then once an interval", () => {
    const health = new HealthMonitor(CHECK, instant(0), "task");
    expect(play(health, false, 250)).to.deep.equal([100, 200]);
    expect(health.state).to.equal("starting");
    expect(play(health, true, 2500, 300)).to.deep.equal([300, 1300, 2300]);
    expect(health.state).to.equal("healthy");
  });

  it("begins with shorter pauses if the service sets no start interval", () => {
    const { startIntervalMs: _unset, ...check } = CHECK;
    const health = new HealthMonitor(check, instant(0), "task");
    expect(play(health, false, 2000)).to.deep.equal([100, 300, 600, 1000, 1500, 2000]);
    expect(health.state).to.equal("starting");
  });

  it("counts no check that the node could not run, and keeps checking (C5)", () => {
    const health = new HealthMonitor(CHECK, instant(0), "adopted");
    play(health, false, 1000);
    for (let at = 2000; at < 9000; at += 1000) {
      expect(health.takeDue(instant(at))).to.equal(true);
      health.checked(instant(at), { healthy: false, skipped: true, output: "no descriptor" });
    }
    expect(health.report()).to.include({ Status: "healthy", FailingStreak: 2 });
    play(health, false, 9000, 9000);
    expect(health.state).to.equal("unhealthy");
  });

  it("counts at most one failure an interval, however often it checks (C2)", () => {
    const health = new HealthMonitor(CHECK, instant(0), "task");
    play(health, false, 2950);
    expect(health.state).to.equal("starting");
    play(health, false, 3000, 3000);
    expect(health.state).to.equal("unhealthy");
    expect(health.reason).to.equal("unhealthy: 3 checks failed in a row: no");
  });

  it("counts no failures within the start period", () => {
    const health = new HealthMonitor({ ...CHECK, startPeriodMs: 5000 }, instant(0), "task");
    play(health, false, 7950);
    expect(health.state).to.equal("starting");
    play(health, false, 8000, 8000);
    expect(health.state).to.equal("unhealthy");
  });

  it("forgets failures at the next success, and stays unhealthy only once stopped (C3)", () => {
    const health = new HealthMonitor(CHECK, instant(0), "adopted");
    play(health, false, 1000);
    play(health, true, 2000, 1050);
    play(health, false, 4000, 2050);
    expect(health.state).to.equal("healthy");
    play(health, false, 5000, 4050);
    expect(health.state).to.equal("unhealthy");
    play(health, true, 6000, 5050);
    expect(health.state).to.equal("healthy");
    play(health, false, 9000, 6050);
    health.stop();
    health.checked(instant(9500), { healthy: true, output: "" });
    expect(health.state).to.equal("unhealthy");
    expect(health.wakeAt()).to.equal(undefined);
  });

  it("never has two checks in flight (C1)", () => {
    const health = new HealthMonitor(CHECK, instant(0), "task");
    expect(health.takeDue(instant(100))).to.equal(true);
    expect(health.takeDue(instant(9000))).to.equal(false);
    expect(health.wakeAt()).to.equal(undefined);
  });

  it("does not check a paused task, and ignores a check that overlaps a pause (C4)", () => {
    const health = new HealthMonitor({ ...CHECK, retries: 1 }, instant(0), "adopted");
    expect(health.takeDue(instant(0))).to.equal(true);
    health.pause();
    health.checked(instant(100), { healthy: false, output: "timed out" });
    expect([health.state, health.wakeAt()]).to.deep.equal(["healthy", undefined]);
    health.resume(instant(5000));
    expect(play(health, false, 5950, 5000)).to.deep.equal([]);
    expect(play(health, false, 6000, 6000)).to.deep.equal([6000]);
    expect(health.state).to.equal("unhealthy");
  });

  it("begins no check of a task that was asked to end while one was in flight", () => {
    const health = new HealthMonitor(CHECK, instant(0), "adopted");
    health.takeDue(instant(0));
    health.stop();
    health.checked(instant(100), { healthy: true, output: "" });
    expect(health.wakeAt()).to.equal(undefined);
  });

  it("checks a standalone container more often only during its start period", () => {
    const health = new HealthMonitor({ ...CHECK, startPeriodMs: 300 }, instant(0), "standalone");
    expect(play(health, false, 2250)).to.deep.equal([100, 200, 300, 1300]);
    expect(health.report()).to.include({ Status: "starting", FailingStreak: 2 });
    play(health, false, 2300, 2300);
    expect(health.state).to.equal("unhealthy");
  });

  it("reports the last five results, also those that do not count", () => {
    const health = new HealthMonitor(CHECK, instant(0), "task");
    for (let at = 1; at <= 7; at += 1) {
      const log = { startedAt: at, endedAt: at + 1, exitCode: at, output: `${at}\n` };
      health.checked(instant(at), { healthy: false, output: `${at}`, log });
    }
    const { Log, FailingStreak } = health.report();
    expect([FailingStreak, ...Log.map(({ ExitCode }) => ExitCode)]).to.deep.equal([
      0, 3, 4, 5, 6, 7,
    ]);
    expect(Log[0]?.Output).to.equal("3\n");
  });
});
