import type { ApiService, ApiTask } from "@skein/common/api/objects";
import { expect } from "chai";
import { RolloutEstimator, type ServiceSnapshot } from "./rollout-fallback.ts";
import { formatPortProblem } from "./wait.ts";

const SINCE = "2026-01-01T00:00:10.000Z";
const LATER = "2026-01-01T00:00:11.000Z";
const EARLIER = "2026-01-01T00:00:09.000Z";

function service(replicas: number, update?: { readonly State: string; readonly Message?: string }) {
  const Spec = { Name: "web", Mode: { Replicated: { Replicas: replicas } } };
  return { Spec, Endpoint: {}, UpdatedAt: SINCE, UpdateStatus: update } as ApiService;
}

interface Shape {
  readonly slot?: number;
  readonly desired?: string;
  readonly error?: string;
  readonly at?: string;
}

function task(state: string, { slot = 1, desired, error = "", at = LATER }: Shape = {}) {
  const ended = state === "failed" || state === "rejected";
  return {
    ID: `t${slot}`,
    Slot: slot,
    CreatedAt: at,
    DesiredState: desired ?? (ended ? "shutdown" : "running"),
    Status: { State: state, Err: error },
  } as ApiTask;
}

/** The estimate after the tasks have been seen for 2 s. */
function estimate(
  found: ApiService,
  tasks: readonly ApiTask[],
  explained: ServiceSnapshot["explained"] = {},
) {
  const estimator = new RolloutEstimator({});
  estimator.estimate({ service: found, tasks, explained }, 0);
  return estimator.estimate({ service: found, tasks, explained }, 2000);
}

describe("the estimate of a rollout for an older manager", () => {
  it("is complete when every replica runs and nothing else is wanted", () => {
    const tasks = [task("running"), task("running", { slot: 2 }), task("failed", { slot: 2 })];
    expect(estimate(service(2), tasks)).to.include({ state: "complete", ready: 2, desired: 2 });
    expect(estimate(service(0), []).state).to.equal("complete");
    expect(estimate(service(1), tasks).state).to.equal("blocked");
    const fresh = { service: service(2), tasks, explained: {} };
    expect(new RolloutEstimator({}).estimate(fresh, 0).state).to.equal("progressing");
  });

  it("counts the tasks of a global service that wait to restart", () => {
    const global = { ...service(1), Spec: { Mode: { Global: {} } } };
    expect(estimate(global, [task("ready", { desired: "ready" })]).state).to.equal("blocked");
    expect(estimate(global, []).state).to.equal("blocked");
  });

  it("recognizes limits that no node can enforce, by message or code", () => {
    const pending = (error: string) => estimate(service(1), [task("pending", { error })]).cause;
    const drained = "3 nodes not available for new tasks; limits cannot be enforced on 3 nodes";
    expect(pending(`no suitable node (${drained})`)).to.equal("limits-unsupported");
    expect(pending("no suitable node (insufficient resources on 2 nodes)")).to.equal("no-node");
    const coded = task("pending");
    const Status = { ...coded.Status, Err: "reworded", ErrCode: "limits-unsupported" };
    expect(estimate(service(1), [{ ...coded, Status }]).cause).to.equal("limits-unsupported");
  });

  it("progresses during an update, and fails when it is paused", () => {
    expect(estimate(service(1, { State: "updating" }), [task("running")]).state).to.equal(
      "progressing",
    );
    const Message = "update paused due to failure or early termination of task x1";
    const failed = { ...task("rejected", { error: "no such program" }), ID: "x1" };
    const paused = service(1, { State: "paused", Message });
    expect(estimate(paused, [failed])).to.include({
      state: "failed",
      reason: `${Message} (no such program)`,
    });
    expect(estimate(paused, [task("running")]).reason).to.equal(Message);
    const coded = { State: "paused", Message: "reworded", FailedTask: "x1" };
    expect(estimate(service(1, coded), [failed]).reason).to.equal("reworded (no such program)");
  });

  it("fails for a program that ends again and again without an error, not for a job's", () => {
    const ended = Array.from({ length: 5 }, () => task("complete", { desired: "shutdown" }));
    expect(estimate(service(1), ended.slice(0, 1)).state).to.equal("blocked");
    expect(estimate(service(1), ended).reason).to.match(
      /^web\.1 ended 5 times .*--mode replicated-job/,
    );
    const Spec = { Name: "web", Mode: { ReplicatedJob: { TotalCompletions: 9 } } };
    const job = { ...service(1), Spec, JobStatus: { JobIteration: {} } };
    expect(estimate(job, ended).state).to.equal("blocked");
    expect(estimate(job, [...ended, task("running")]).state).to.equal("progressing");
  });

  it("fails at a slot's second rejection or third failure, and quotes the error", () => {
    const rejected = task("rejected", { error: 'exec: "x": not found' });
    expect(estimate(service(1), [rejected]).state).to.equal("blocked");
    expect(estimate(service(1), [rejected, rejected]).reason).to.equal(
      'web.1 was rejected (exec: "x": not found)',
    );
    const failed = task("failed", { error: "task: non-zero exit (1)" });
    expect(estimate(service(1), [failed, failed]).state).to.equal("blocked");
    const reason = "web.1 failed 3 times (task: non-zero exit (1))";
    expect(estimate(service(1), [failed, failed, failed])).to.include({ state: "failed", reason });
  });

  it("does not wait for tasks that have ended and were meant to", () => {
    const { Spec, ...rest } = service(1);
    const TaskTemplate = { RestartPolicy: { Condition: "none" } };
    const once = { ...rest, Spec: { ...Spec, TaskTemplate } };
    const complete = task("complete", { desired: "shutdown" });
    expect(estimate(once, [complete])).to.include({ state: "complete", completed: 1 });
    const failed = task("failed", { error: "task: non-zero exit (4)" });
    expect(estimate(once, [failed]).reason).to.equal("web.1 failed once (task: non-zero exit (4))");
  });

  it("fails when the restart attempts are used up", () => {
    const { Spec, ...rest } = service(1);
    const limited = {
      ...rest,
      Spec: { ...Spec, TaskTemplate: { RestartPolicy: { MaxAttempts: 1 } } },
    };
    const last = task("failed", { desired: "running" });
    expect(estimate(limited, [last]).state).to.equal("blocked");
    expect(estimate(limited, [task("failed"), last])).to.include({
      state: "failed",
      cause: "task-ended",
    });
  });

  it("ignores the failures of a slot that runs again, and those before the last change", () => {
    const failed = task("failed");
    expect(estimate(service(2), [failed, failed, failed, task("running")]).state).to.equal(
      "blocked",
    );
    const old = task("failed", { at: EARLIER });
    expect(estimate(service(1), [old, old, old]).state).to.equal("blocked");
  });

  it("waits for tasks to get requests, and suggests the right port", () => {
    const running = [task("running")];
    expect(estimate(service(1), running, { serving: 1 }).state).to.equal("complete");
    expect(estimate(service(1), running, { serving: 0 }).cause).to.equal("not-serving");
    const text =
      "web.1 listens on 0.0.0.0:4000, not on 127.65.0.5:3000: use $HOST and $PORT (and 1 more)";
    const problem = { object: "", problem: text, isFinal: true, publish: "8080:4000", remedy: "" };
    const explained = { serving: 0, problems: [problem] };
    expect(estimate(service(1), running, explained).cause).to.equal("wrong-address");
    expect(formatPortProblem(problem)).to.equal(
      "web.1 listens on 0.0.0.0:4000, not on 3000: -p 8080:4000 (and 1 more)",
    );
  });
});

describe("an update that is watched", () => {
  const failed = "update rolled back due to failure or early termination of task t1";
  const UPDATING = { State: "updating" };
  const COMPLETED = { State: "rollback_completed", Message: "rollback completed" };

  function watch(isUpdate: boolean, ...statuses: readonly { State: string; Message?: string }[]) {
    const estimator = new RolloutEstimator({ isSpecNew: isUpdate });
    const last = statuses
      .map((status) =>
        estimator.estimate({ service: service(1, status), tasks: [], explained: {} }, 0),
      )
      .at(-1);
    return last?.cause === "rolled-back" ? last.reason : undefined;
  }

  it("fails with the cause of an automatic rollback", () => {
    expect(watch(true, { State: "rollback_started", Message: failed }, COMPLETED)).to.equal(failed);
  });

  it("fails if the rollback began and ended between two polls", () => {
    expect(watch(true, COMPLETED)).to.equal("update rolled back");
    expect(watch(false, UPDATING, COMPLETED)).to.equal("update rolled back");
  });

  it("does not fail for a rollback that was asked for, or an earlier one", () => {
    const asked = { State: "rollback_started", Message: "manually requested rollback" };
    expect(watch(false, asked, COMPLETED)).to.equal(undefined);
  });
});
