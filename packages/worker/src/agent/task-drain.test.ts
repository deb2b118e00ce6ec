/** When a task that leaves the rotation gets its stop signal. */
import { taskId } from "@skein/common/ids";
import { passThroughValue } from "@skein/common/recording/draws";
import { instant, wallTime } from "@skein/common/time";
import type { Assignment } from "@skein/common/wire/dispatch-messages";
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
  /** What the data plane has heard, and when. */
  readonly posts: string[] = [];
  /** Whether each post marked the task as stopping. */
  readonly stopping: boolean[] = [];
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
        if (effect.kind === "data-plane" && effect.message.kind === "task")
          this.posts.push(`${this.now} ${effect.message.task.draining ? "drains" : "serves"}`);
        if (effect.kind === "data-plane" && effect.message.kind === "task")
          this.stopping.push(effect.message.task.stopping === true);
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
    const serving = new ServingTask().at(0, (task) => task.assign(STOP));
    const { stoppedAt, notes } = serving.at(10, (task) => task.updateDrain(false)).at(60_000);
    expect({ stoppedAt, notes }).to.deep.equal({ stoppedAt: 500, notes: [] });
  });

  it("waits up to 2 s for the report of a data plane that stalls", () => {
    const stop = () => new ServingTask().at(0, (task) => task.assign(STOP));
    const report = (isBusy: boolean) => stop().at(1250, (task) => task.updateDrain(isBusy));
    expect(stop().at(60_000).stoppedAt).to.equal(2000);
    expect(report(false).at(60_000).stoppedAt).to.equal(1300);
    expect(report(true).at(60_000).stoppedAt).to.equal(10_000);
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

describe("a task after its stop signal (T7)", () => {
  const LAST: Assignment = { ...STOP, mayServeUntilKill: true };
  const DRAINED = ["0 serves", "0 drains"];

  function ignoreSignal(order: Assignment, time = 1000): ServingTask {
    const serving = new ServingTask().at(0, (task) => task.assign(order));
    serving.at(10, (task) => task.updateDrain(false));
    const event = { kind: "ignored-stop", taskId: T1 } as const;
    return serving.at(time, (task) => task.engine(event, serving.ctx()));
  }

  it("serves from the engine's report until a second before it is killed", () => {
    const serving = ignoreSignal(LAST);
    expect(serving.task.status().warningCode).to.equal("ignores-stop");

    const { posts, stoppedAt, task } = serving.at(60_000);
    expect(stoppedAt).to.equal(500);
    expect(posts).to.deep.equal([...DRAINED, "1000 serves", "9500 drains"]);
    expect(task.status().warningCode).to.equal(undefined);
  });

  it("serves for longer if the leader has raised its grace period", () => {
    const { posts } = ignoreSignal({ ...LAST, stopGraceMs: 30_000 }).at(60_000);
    expect(posts.at(-1)).to.equal("29500 drains");
  });

  it("stays drained without that report, without permission, or with too little time", () => {
    const handled = new ServingTask().at(0, (task) => task.assign(LAST));
    for (const serving of [handled, ignoreSignal(STOP), ignoreSignal(LAST, 8501)])
      expect(serving.at(60_000).posts).to.deep.equal(DRAINED);
  });

  it("is marked as stopping while it serves, and drains for good at its first 5xx", () => {
    const serving = ignoreSignal(LAST).at(2000, (task) => task.noteServerError());
    expect(serving.task.status().warningCode).to.equal(undefined);

    const { posts, stopping } = serving.at(3000, (task) => task.assign(LAST)).at(60_000);
    expect(posts).to.deep.equal([...DRAINED, "1000 serves", "2000 drains"]);
    expect(stopping).to.deep.equal([false, false, true, false]);
  });

  it("drains for good when the permission ends, or the node leaves", () => {
    const ends = [(task: AgentTask) => task.assign(STOP), (task: AgentTask) => task.leave()];
    for (const end of ends) {
      const serving = ignoreSignal(LAST).at(2000, end);
      const { posts } = serving.at(3000, (task) => task.assign(LAST)).at(60_000);
      expect(posts).to.deep.equal([...DRAINED, "1000 serves", "2000 drains"]);
    }
  });
});
