/** When a task that leaves the rotation gets its stop signal. */
import { taskId } from "@skein/common/ids";
import { passThroughValue } from "@skein/common/recording/draws";
import { instant, wallTime } from "@skein/common/time";
import { expect } from "chai";
import { TaskStartLimiter } from "./start-limiter.ts";
import { AgentTask, type TaskContext } from "./task.ts";
import { assignment } from "./testing.ts";

const T1 = taskId("t1");
const HEALTH = { test: ["x"], intervalMs: 1000, timeoutMs: 500, retries: 1, startPeriodMs: 0 };
const RUNNING = {
  ...assignment("t1", { address: "10.65.0.5", ports: [80], process: { health: HEALTH } }),
  reportsUnhealthy: true,
} as const;
const STOP = { ...RUNNING, desired: "shutdown", drainTimeoutMs: 10_000 } as const;

/** An adopted task in rotation. */
class ServingTask {
  readonly task: AgentTask;
  readonly notes: string[] = [];
  now = 0;
  stoppedAt: number | undefined;

  constructor(recorded = RUNNING as typeof RUNNING | typeof STOP) {
    const status = { state: "running", at: wallTime(0), message: "" } as const;
    this.task = AgentTask.restored(T1, { assignment: recorded, status }, wallTime(0));
    this.task.found({ taskId: T1, state: "running", pid: 7 }, this.ctx());
    this.at(0);
  }

  ctx(): TaskContext {
    return {
      now: instant(this.now),
      wall: wallTime(this.now),
      defaults: { env: {} },
      files: new Map(),
      starts: new TaskStartLimiter(1),
      noted: passThroughValue,
      emit: (effect) => {
        if (effect.kind === "stop") this.stoppedAt = this.now;
        if (effect.kind === "note") this.notes.push(effect.level);
      },
    };
  }

  /** Runs the timers up to `time`, then makes the change. */
  at(time: number, change?: (task: AgentTask) => void): this {
    for (let due = this.task.wakeAt(); due !== undefined && due <= time; due = this.task.wakeAt()) {
      this.now = due;
      this.task.advance(this.ctx());
    }
    this.now = time;
    change?.(this.task);
    this.task.advance(this.ctx());
    return this;
  }

  stopBusy(order: typeof RUNNING | typeof STOP = STOP): this {
    return this.at(0, (task) => task.assign(order)).at(10, (task) => task.updateDrain(true));
  }
}

describe("the stop signal of a task in rotation", () => {
  it("follows the drain delay if the data plane reports no request", () => {
    const { stoppedAt, notes } = new ServingTask().at(0, (task) => task.assign(STOP)).at(60_000);
    expect({ stoppedAt, notes }).to.deep.equal({ stoppedAt: 500, notes: [] });
  });

  it("does not come before the drain delay if the requests end earlier (T4)", () => {
    const serving = new ServingTask().stopBusy().at(100, (task) => task.updateDrain(false));
    expect(serving.at(60_000).stoppedAt).to.equal(500);
  });

  it("waits for open requests, and says so", () => {
    const serving = new ServingTask().stopBusy().at(2000);
    expect(serving.task.status().message).to.equal("draining: waiting for open requests");
    serving.at(3000, (task) => task.updateDrain(false));
    expect(serving.stoppedAt).to.equal(3000);
    expect(serving.notes).to.deep.equal(["info"]);
  });

  it("comes at the time that the leader gave first, with a warning (T6)", () => {
    const serving = new ServingTask().stopBusy();
    serving.at(5000, (task) => task.assign({ ...STOP, drainTimeoutMs: 30_000 })).at(60_000);
    expect(serving.stoppedAt).to.equal(10_000);
    expect(serving.notes).to.deep.equal(["info", "warn"]);
  });

  it("does not wait if the leader gave no time (T6)", () => {
    const serving = new ServingTask().stopBusy({ ...RUNNING, desired: "shutdown" });
    expect(serving.at(60_000).stoppedAt).to.equal(500);
  });

  it("does not wait again after an agent restart (T6)", () => {
    expect(new ServingTask(STOP).stopBusy().at(60_000).stoppedAt).to.equal(500);
  });

  it("waits for open requests at a shutdown of the machine, without a leader, for 10 s", () => {
    const shutDown = () =>
      new ServingTask().at(0, (task) => task.leave(true)).at(10, (task) => task.updateDrain(true));
    expect(shutDown().at(3000, (task) => task.updateDrain(false)).stoppedAt).to.equal(3000);
    expect(shutDown().at(60_000).stoppedAt).to.equal(10_000);
  });

  it("ends its wait when the node shuts down", () => {
    const serving = new ServingTask().stopBusy().at(2000, (task) => task.leave());
    expect(serving.stoppedAt).to.equal(2000);
  });

  it("does not wait for an unhealthy task", () => {
    const serving = new ServingTask();
    serving.task.engine({ kind: "checked", taskId: T1, healthy: false, output: "" }, serving.ctx());
    expect(serving.stopBusy().at(60_000).stoppedAt).to.equal(500);
  });
});
