import type { ApiService, ApiTask } from "@skein/common/api/objects";
import { expect } from "chai";
import {
  checkConvergence,
  checkServiceRouting,
  formatServiceUrls,
  watchUpdate,
} from "./converge.ts";

const SINCE = "2026-01-01T00:00:10.000Z";
const LATER = "2026-01-01T00:00:11.000Z";
const EARLIER = "2026-01-01T00:00:09.000Z";

function service(replicas: number, update?: { readonly State: string; readonly Message?: string }) {
  const Spec = { Name: "web", Mode: { Replicated: { Replicas: replicas } } };
  return { Spec, UpdatedAt: SINCE, UpdateStatus: update } as ApiService;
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
    Slot: slot,
    CreatedAt: at,
    DesiredState: desired ?? (ended ? "shutdown" : "running"),
    Status: { State: state, Err: error },
  } as ApiTask;
}

describe("service convergence", () => {
  it("is done when every replica runs and nothing else is wanted", () => {
    const tasks = [task("running"), task("running", { slot: 2 }), task("failed", { slot: 2 })];
    expect(checkConvergence(service(2), tasks)).to.include({ done: true, line: "2 of 2 running" });
  });

  it("is done without tasks when none are wanted", () => {
    expect(checkConvergence(service(0), [])).to.include({ done: true });
  });

  it("waits for a replica that is being scaled away", () => {
    const tasks = [task("running"), task("running", { slot: 2 })];
    expect(checkConvergence(service(1), tasks).done).to.equal(false);
  });

  it("does not wait long for limits that no node can enforce", () => {
    const pending = (error: string) =>
      checkConvergence(service(1), [task("pending", { error })]).tentativeFailure;
    expect(pending("no suitable node (limits cannot be enforced on 2 nodes)")).to.include("limits");
    const drained = "3 nodes not available for new tasks; limits cannot be enforced on 3 nodes";
    expect(pending(`no suitable node (${drained})`)).to.include("limits");
    expect(pending("no suitable node (insufficient resources on 2 nodes)")).to.equal(undefined);
  });

  it("decides by codes, whatever the messages say", () => {
    const pending = task("pending");
    const Status = { ...pending.Status, Err: "reworded", ErrCode: "limits-unsupported" };
    expect(checkConvergence(service(1), [{ ...pending, Status }])).to.have.property(
      "tentativeFailure",
    );
    const failed = { ...task("failed", { error: "exit 1" }), ID: "x1" };
    const stopped = (State: string) => {
      const status = { State, Message: "reworded", FailedTask: "x1" };
      return service(1, status);
    };
    expect(checkConvergence(stopped("paused"), [failed])).to.deep.include({
      failure: "reworded (exit 1)",
      cause: { update: "paused", task: failed, ended: { taskId: "x1" } },
    });
    const { rollback } = watchUpdate({ isUpdate: false }, stopped("rollback_started"), [failed]);
    expect(rollback?.failure).to.equal("reworded (exit 1)");
  });

  it("waits while an update goes on", () => {
    expect(checkConvergence(service(1, { State: "updating" }), [task("running")]).done).to.equal(
      false,
    );
  });

  it("gives up when the update is paused", () => {
    const Message = "update paused due to failure or early termination of task x1";
    const paused = service(1, { State: "paused", Message });
    const failed = { ...task("rejected", { error: "no such program" }), ID: "x1" };
    expect(checkConvergence(paused, [failed]).failure).to.equal(`${Message} (no such program)`);
    expect(checkConvergence(paused, [task("running")]).failure).to.equal(Message);
  });

  it("gives up on a program that ends again and again without an error, not on a job's", () => {
    const ended = Array.from({ length: 5 }, () => task("complete", { desired: "shutdown" }));
    expect(checkConvergence(service(1), ended.slice(0, 1)).failure).to.equal(undefined);
    expect(checkConvergence(service(1), ended).failure).to.match(
      /^web\.1 ended 5 times .*--mode replicated-job/,
    );
    const job = { ReplicatedJob: { TotalCompletions: 9 } };
    const Spec = { Name: "web", Mode: job };
    expect(
      checkConvergence({ ...service(1), Spec, JobStatus: { JobIteration: {} } }, ended).failure,
    ).to.equal(undefined);
  });

  it("gives up on a second rejection of a slot, and quotes the error", () => {
    const rejected = task("rejected", { error: 'exec: "x": not found' });
    expect(checkConvergence(service(1), [rejected]).failure).to.equal(undefined);
    const failure = 'web.1 was rejected (exec: "x": not found)';
    expect(checkConvergence(service(1), [rejected, rejected]).failure).to.equal(failure);
  });

  it("gives up on a third failure of a slot", () => {
    const failed = task("failed", { error: "task: non-zero exit (1)" });
    expect(checkConvergence(service(1), [failed, failed]).failure).to.equal(undefined);
    const failure = "web.1 failed 3 times (task: non-zero exit (1))";
    expect(checkConvergence(service(1), [failed, failed, failed]).failure).to.equal(failure);
  });

  it("does not wait for tasks that have ended and were meant to", () => {
    const { Spec, ...rest } = service(1);
    const TaskTemplate = { RestartPolicy: { Condition: "none" } };
    const once = { ...rest, Spec: { ...Spec, TaskTemplate } };
    const complete = task("complete", { desired: "shutdown" });
    expect(checkConvergence(once, [complete])).to.include({ done: true, line: "1 of 1" });
    expect(checkConvergence(service(1), [complete]).done).to.equal(false);
    const failed = task("failed", { error: "task: non-zero exit (4)" });
    const failure = "web.1 failed once (task: non-zero exit (4))";
    expect(checkConvergence(once, [failed]).failure).to.equal(failure);
  });

  it("does not give up on a slot that runs again", () => {
    const failed = task("failed");
    expect(
      checkConvergence(service(2), [failed, failed, failed, task("running")]).failure,
    ).to.equal(undefined);
  });

  it("ignores failures from before the last change", () => {
    const old = task("failed", { at: EARLIER });
    expect(checkConvergence(service(1), [old, old, old]).failure).to.equal(undefined);
  });
});

describe("judging whether tasks that run get requests", () => {
  const state = { done: true, line: "2 of 2 running", detail: "", taskIds: ["t1", "t2"] };
  const object = "service web";

  it("is done when all of them do", () => {
    expect(checkServiceRouting(state, { serving: 2, problems: [] })).to.equal(state);
  });

  it("waits for one that does not listen yet", () => {
    const problem = "web.2 does not listen on 127.65.0.5:3000 yet";
    expect(
      checkServiceRouting(state, { serving: 1, problems: [{ object, problem, remedy: "" }] }),
    ).to.deep.equal({
      ...state,
      done: false,
      detail: `, 1 in rotation (${problem})`,
    });
  });

  it("suggests the right port for a task that listens on another", () => {
    const problem =
      "web.1 listens on 0.0.0.0:4000, not on 127.65.0.5:3000: use $HOST and $PORT (and 1 more)";
    const remedy = "skein service update --publish-rm 3000 --publish-add 8080:4000 web";
    const problems = [{ object, problem, isFinal: true, publish: "8080:4000", remedy }];
    expect(checkServiceRouting(state, { serving: 0, problems })).to.deep.include({
      tentativeFailure: "web.1 listens on 0.0.0.0:4000, not on 3000: -p 8080:4000 (and 1 more)",
      remedy,
    });
  });
});

describe("the URLs of a service", () => {
  function urlsWith(
    Labels: Record<string, string>,
    PublishedPort: number,
    PublishMode = "ingress",
  ) {
    const Endpoint = { Spec: {}, Ports: [{ PublishedPort, PublishMode }] };
    return formatServiceUrls(
      { ...service(1), Spec: { Labels }, Endpoint } as ApiService,
      "10.0.0.1",
    );
  }
  const tls = { "skein.tls": "shop.pem" };

  it("use http unless Skein terminates TLS on the port", () => {
    expect(urlsWith({}, 8080)).to.equal(", http://10.0.0.1:8080/");
    expect(urlsWith(tls, 8080, "host")).to.equal(", http://10.0.0.1:8080/");
    expect(urlsWith(tls, 8443)).to.equal(", https://10.0.0.1:8443/");
  });

  it("name the host and path of an HTTPS site", () => {
    const site = { ...tls, "skein.http.host": "shop.example", "skein.http.path": "/api" };
    expect(urlsWith(site, 443)).to.equal(", https://shop.example/api");
    const wildcard = { ...tls, "skein.http.host": "*.example" };
    expect(urlsWith(wildcard, 443)).to.equal(", https://10.0.0.1/");
  });
});

describe("an update that is watched", () => {
  const failed = "update rolled back due to failure or early termination of task t1";
  const UPDATING = { State: "updating" };
  const COMPLETED = { State: "rollback_completed", Message: "rollback completed" };

  function watch(isUpdate: boolean, ...statuses: readonly { State: string; Message?: string }[]) {
    return statuses.reduce(
      (before, status) => watchUpdate(before, service(1, status), []),
      watchUpdate({ isUpdate }, service(1), []),
    ).rollback?.failure;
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
