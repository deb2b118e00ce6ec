/** Tests explanations, plans, earlier states and the timeline on a small cluster. */

import { must } from "@skein/common/assert";
import { classifyProblem } from "@skein/common/model/problem-kinds";
import type { ServiceSpec } from "@skein/common/model/service";
import { storeTime } from "@skein/common/time";
import { expect } from "chai";
import { SmallCluster, serviceSpec } from "../../leader/orchestrator/small-cluster.testing.ts";
import { applyDomainLabel } from "../engine/service-domain.ts";
import { reconstructStateAt } from "../history/past-state.ts";
import { listServiceVersions } from "../history/service-history.ts";
import { buildTimeline } from "../history/timeline.ts";
import { planServiceChange } from "../plan.ts";
import { planRebalance } from "../rebalance.ts";
import { explainObject } from "./explain.ts";

function createCluster(): SmallCluster {
  const cluster = new SmallCluster();
  cluster.join("w1", { labels: { zone: "a" } });
  cluster.join("w2", { cpus: 1 });
  return cluster;
}

function explainLines(cluster: SmallCluster, name: string): readonly string[] {
  const result = explainObject(cluster.context, name);
  return result.ok ? result.value.lines : [result.error.message];
}

describe("explain", () => {
  it("explains a pending task for every node, with numbers", () => {
    const cluster = createCluster();
    cluster.join("w3", { availability: "pause" });
    cluster.create("db", {
      task: { constraints: ["node.labels.zone!=a"], reservedNanoCpus: 2_000_000_000 },
    });
    cluster.settle();
    const result = explainObject(cluster.context, "db.1");
    expect(result.ok && result.value.nodes).to.deep.equal([
      { node: "w1", reason: "does not meet node.labels.zone!=a" },
      { node: "w2", reason: "has 1 CPUs free, needs 2" },
      { node: "w3", reason: "its availability is pause" },
    ]);
    expect(explainLines(cluster, "db.1")[0]).to.match(
      /^pending on no node since 0 ms ago .*no suitable node/,
    );
  });

  it("explains why a node lacks a capability, with the remedy", () => {
    const cluster = createCluster();
    const { id, description, status } = cluster.node("w1");
    const faults = [{ check: "crun", problem: "crun is not installed", remedy: "Install it." }];
    const node = { nodeId: id, session: must(status.session, "a session") };
    cluster.apply({ kind: "describe-node", ...node, description: { ...description, faults } });
    expect(explainLines(cluster, "w1").join()).to.match(/crun is not installed.*Install it/s);
  });

  it("explains why a task was moved, and that its predecessor is history", () => {
    const cluster = createCluster();
    cluster.create("web");
    cluster.converge();
    const first = cluster.task("web", 1);
    cluster.down(String(first.nodeId));
    cluster.converge();
    const why = `node ${first.nodeId} is down: silent for 3 s`;
    expect(explainLines(cluster, "web.1")).to.include(`it replaced the previous task: ${why}`);
    expect(explainLines(cluster, first.id)).to.include(
      "it was replaced: its slot has a newer task",
    );
  });

  it("explains what a task waits for, and until when", () => {
    const cluster = createCluster();
    cluster.create("web", { task: { restart: { condition: "any", delayMs: 90_000 } } });
    cluster.converge();
    cluster.report(cluster.task("web", 1).id, {
      state: "failed",
      error: "task: non-zero exit (1)",
    });
    cluster.settle();
    expect(explainLines(cluster, "web.1")).to.include(
      "it waits 90 s more before it starts: the slot's tasks failed once",
    );
    expect(explainLines(cluster, "web")).to.include(
      "web.1 failed once and starts again in 90 s: task: non-zero exit (1)",
    );
  });

  it("explains when a rejected task is tried again", () => {
    const cluster = createCluster();
    cluster.create("web", { task: { restart: { condition: "any", delayMs: 90_000 } } });
    cluster.settle();
    cluster.report(cluster.task("web", 1).id, { state: "rejected", error: "no such program" });
    cluster.settle();
    expect(explainLines(cluster, "web.1")).to.include(
      "it was rejected once and is retried in 90 s",
    );
    expect(explainLines(cluster, "web")).to.include(
      "web.1 was rejected once and is retried in 90 s: no such program",
    );
  });

  it("explains what was wrong with the task that stopped an update", () => {
    const cluster = createCluster();
    cluster.create("web");
    cluster.converge();
    cluster.change("web", { task: { forceUpdate: 1 } });
    cluster.settle();
    const { id } = cluster.task("web", 1);
    cluster.report(id, { state: "rejected", error: "no such program" });
    cluster.settle();
    expect(explainLines(cluster, "web")).to.include(
      `update paused due to failure or early termination of task ${id}: no such program`,
    );
  });

  it("explains why a running task gets no requests", () => {
    const cluster = createCluster();
    const port = { protocol: "tcp", targetPort: 80, publishedPort: 0, mode: "ingress" } as const;
    cluster.create("web", { ports: [port] });
    cluster.settle();
    cluster.report(cluster.task("web", 1).id, { state: "running" });
    cluster.settle();
    expect(explainLines(cluster, "web")).to.include(
      "web.1 runs, but accepts no connection on port 80 yet",
    );
    expect(explainLines(cluster, "web.1")).to.include("it accepts no connection on port 80 yet");
  });

  it("counts the serving tasks, and reports a crash loop with a remedy", () => {
    const cluster = createCluster();
    cluster.create("web", { replicas: 2 });
    cluster.converge();
    for (let failures = 1; failures <= 3; failures += 1) {
      cluster.report(cluster.task("web", 1).id, {
        state: "failed",
        error: "task: non-zero exit (1)",
      });
      cluster.settle();
      cluster.advance(5000);
      cluster.converge();
    }
    cluster.report(cluster.task("web", 1).id, {
      state: "failed",
      error: "task: non-zero exit (1)",
    });
    cluster.settle();
    const problem = {
      ...classifyProblem("crash-loop", "web"),
      object: "service web",
      problem: "web.1 failed 4 times in a row: task: non-zero exit (1)",
      remedy: "check node w2, since it fails only there: skein logs web",
      failures: 4,
    };
    const loops = explainObject(cluster.context, "web");
    expect(loops.ok && loops.value).to.deep.include({ serving: 1, problems: [problem] });
    cluster.advance(5000);
    cluster.converge();
    cluster.advance(20_000);
    const mended = explainObject(cluster.context, "web");
    expect(mended.ok && mended.value).to.deep.include({ serving: 2, problems: [] });
  });

  it("suggests the port to publish when a program listens on another port", () => {
    const cluster = createCluster();
    const port = { protocol: "tcp", targetPort: 3000, publishedPort: 8080, mode: "ingress" };
    cluster.create("web", { replicas: 3, ports: [port] as ServiceSpec["ports"] });
    cluster.settle();
    for (const slot of [1, 2, 3]) {
      const host = slot === 1 ? "127.65.0.1" : "0.0.0.0";
      const own = `127.65.0.${slot}:3000`;
      const warning = `web.${slot} listens on ${host}:4000, not on ${own}: use $PORT`;
      cluster.report(cluster.task("web", slot).id, { state: "running", warning });
    }
    const result = explainObject(cluster.context, "web");
    expect(result.ok && result.value.problems).to.deep.equal([
      {
        ...classifyProblem("task-not-serving", "web"),
        object: "service web",
        problem: "web.1 listens on 127.65.0.1:4000, not on 127.65.0.1:3000: use $PORT (and 2 more)",
        remedy: "skein service update --publish-rm 3000 --publish-add 8080:4000 web",
        isFinal: true,
        isCommand: true,
        publish: "8080:4000",
      },
    ]);
  });

  it("suggests to stop publishing a port that a serving task does not listen on", () => {
    const cluster = createCluster();
    cluster.create("web");
    cluster.settle();
    const warning = "web.1 serves its other ports, but does not listen on 127.65.0.1:443 yet";
    cluster.report(cluster.task("web", 1).id, { state: "running", inRotation: true, warning });
    const result = explainObject(cluster.context, "web");
    const remedy = "listen on port 443, or skein service update --publish-rm 443 web";
    const kind = classifyProblem("task-not-serving", "web");
    const problems = [{ ...kind, object: "service web", problem: warning, remedy }];
    expect(result.ok && result.value).to.deep.include({ serving: 1, problems });
  });

  it("suggests --domain for a domain's port, and keeps the ports of the others", () => {
    const cluster = createCluster();
    const labels = { "skein.domain": "a.example:1,b.example:2" };
    const spec = applyDomainLabel({ ...serviceSpec("web", {}), labels }, { verb: "create" });
    const { ports, domain } = spec.ok ? spec.value : expect.fail(spec.error.message);
    cluster.create("web", { ports, ...(domain && { domain }) });
    cluster.settle();
    for (const [warningCode, warningPorts, remedy] of [
      ["wrong-address", [1, 3], "skein service update --domain 'a.example:3,b.example:2' web"],
      ["not-listening", [], "listen on $HOST and the port of each domain"],
      [
        "partly-listening",
        [2],
        "listen on port 2, or skein service update --domain 'a.example:1' web",
      ],
    ] as const) {
      const warning = { warning: warningCode, warningCode, warningPorts };
      cluster.report(cluster.task("web", 1).id, { state: "running", ...warning });
      const result = explainObject(cluster.context, "web");
      expect(result.ok && result.value).to.have.nested.property("problems[0].remedy", remedy);
    }
  });

  it("takes the remedy for a warning from its code and ports, whatever its text", () => {
    const cluster = createCluster();
    cluster.create("web");
    cluster.settle();
    const warning = { warning: "reworded", warningCode: "partly-listening", warningPorts: [443] };
    cluster.report(cluster.task("web", 1).id, { state: "running", inRotation: true, ...warning });
    const result = explainObject(cluster.context, "web");
    const remedy = "listen on port 443, or skein service update --publish-rm 443 web";
    expect(result.ok && result.value).to.have.nested.property("problems[0].remedy", remedy);
  });

  it("explains how far an update is, and when it will time out", () => {
    const cluster = createCluster();
    cluster.create("web", { replicas: 2 });
    cluster.converge();
    cluster.change("web", { task: { forceUpdate: 1 } });
    cluster.settle();
    cluster.oblige();
    cluster.settle();
    cluster.report(cluster.task("web", 1).id, { state: "starting" });
    cluster.report(cluster.task("web", 1).id, { state: "running" });
    cluster.settle();
    expect(explainLines(cluster, "web")).to.include("update in progress");
    expect(explainLines(cluster, "web.1")).to.include(
      "the update gives it 5 min more to enter rotation before it counts as failed",
    );
  });

  it("explains why a drained node is not empty yet", () => {
    const cluster = new SmallCluster();
    cluster.join("w1");
    cluster.create("web");
    cluster.converge();
    cluster.setNode("w1", { availability: "drain" });
    cluster.settle();
    expect(explainLines(cluster, "w1").at(-1)).to.match(
      /^web\.1 serves until its replacement does, which is pending \(no suitable node .*10 min at/,
    );
  });

  it("explains when a scheduled job runs next, and that a task is not tried again", () => {
    const cluster = createCluster();
    const schedule = { cron: "0 * * * *", missed: "latest", overlap: "skip" } as const;
    cluster.create("tick", { mode: { kind: "global-job", schedule } });
    cluster.create("once", { task: { restart: { condition: "none" } } });
    cluster.converge();
    cluster.report(cluster.task("once", 1).id, {
      state: "failed",
      error: "task: non-zero exit (1)",
    });
    cluster.settle();
    expect(explainLines(cluster, "tick")[1]).to.match(
      /^it runs next at 1970-01-01T02:00:00Z \(0 \* /,
    );
    expect(explainLines(cluster, "once")).to.include(
      "once.1 has failed and will not be restarted: task: non-zero exit (1)",
    );
  });

  it("reports an unknown name", () => {
    expect(explainLines(createCluster(), "x")).to.deep.equal(["task, service or node x not found"]);
  });
});

describe("plan", () => {
  it("places what does not exist, and changes nothing", () => {
    const cluster = createCluster();
    const before = cluster.view.index;
    const planned = planServiceChange(
      { view: cluster.view, now: cluster.now },
      serviceSpec("web", { replicas: 3, task: { maxReplicasPerNode: 1 } }),
    );
    expect(planned).to.deep.include({ action: "create", added: 3, unplaced: 1 });
    expect(planned.placement).to.deep.equal([
      { node: "w1", tasks: 1 },
      { node: "w2", tasks: 1 },
    ]);
    expect(planned.reason).to.equal("no suitable node (max replicas per node limit exceed)");
    expect(planned.nodes?.[0]?.reason).to.equal("runs 1 of at most 1 tasks of the service");
    expect(cluster.view.index).to.equal(before);
  });

  it("shows what an update changes, restarts and adds", () => {
    const cluster = createCluster();
    cluster.create("web", { replicas: 2, engine: '{"A":{"B":1,"C":[1]}}' });
    cluster.converge();
    const spec = { ...cluster.service("web").spec, engine: '{"A":{"B":2,"C":[1]}}' };
    const task = { ...spec.task, forceUpdate: 1 };
    const context = { view: cluster.view, now: cluster.now };
    const mode = { kind: "replicated", replicas: 3 } as const;
    const planned = planServiceChange(context, { ...spec, task, mode }, cluster.service("web"));
    expect(planned).to.deep.include({ action: "update", replaced: 2, added: 1, unplaced: 0 });
    expect(planned.changes).to.deep.equal([{ path: "A.B", before: "1", after: "2" }]);
    expect(
      planServiceChange(context, cluster.service("web").spec, cluster.service("web")),
    ).to.deep.include({
      action: "nothing",
      replaced: 0,
      added: 0,
    });
  });
});

describe("plan of another placement", () => {
  it("counts the tasks that may not stay", () => {
    const cluster = createCluster();
    cluster.create("web", { replicas: 2 });
    cluster.converge();
    const { spec } = cluster.service("web");
    const task = { ...spec.task, constraints: ["node.hostname==w1"] };
    const context = { view: cluster.view, now: cluster.now };
    expect(planServiceChange(context, { ...spec, task }, cluster.service("web"))).to.deep.include({
      replaced: 1,
      added: 0,
      placement: [{ node: "w1", tasks: 1 }],
    });
    cluster.change("web", { task });
    cluster.converge();
    expect(cluster.tasks("web").length).to.equal(3);
  });

  it("counts the nodes that a global service leaves", () => {
    const cluster = createCluster();
    cluster.create("web", { mode: { kind: "global" } });
    cluster.converge();
    const { spec } = cluster.service("web");
    const task = { ...spec.task, constraints: ["node.hostname==w1"] };
    const planned = planServiceChange(
      { view: cluster.view, now: cluster.now },
      { ...spec, task },
      cluster.service("web"),
    );
    expect(planned).to.deep.include({ replaced: 0, added: 0, removed: 1 });
  });
});

describe("the past", () => {
  it("is the current state with later changes undone", () => {
    const cluster = createCluster();
    cluster.create("web", { replicas: 2 });
    cluster.converge();
    const tasks = cluster.view.tasks.list();
    const services = cluster.view.services.list();
    const then = 5_000_000 + cluster.now;
    cluster.advance(1000);
    cluster.change("web", { replicas: 0 });
    cluster.create("other");
    cluster.down("w1");
    cluster.converge();
    const past = reconstructStateAt(cluster.view, cluster.changes, then);
    expect(past.ok && past.value.tasks).to.deep.equal(tasks);
    expect(past.ok && past.value.services).to.deep.equal(services);
    const early = reconstructStateAt(cluster.view, cluster.changes, 1);
    expect(!early.ok && early.error.message).to.include("this manager's history begins at");
  });

  it("is printed line by line, with the reasons", () => {
    const cluster = createCluster();
    cluster.create("web");
    cluster.converge();
    const { nodeId } = cluster.task("web", 1);
    cluster.down(String(nodeId));
    cluster.converge();
    const texts = buildTimeline(cluster.view, cluster.changes, { object: "web", limit: 100 }).map(
      ({ object, text }) => `${object} ${text}`,
    );
    expect(texts[0]).to.equal("service web create");
    expect(texts).to.include(
      `task web.1 create, state pending, desired running: node ${nodeId} is down: silent for 3 s`,
    );
    expect(texts).to.include(
      `task web.1 update, role current -> fallback, on ${nodeId}: ` +
        `node ${nodeId} is down: silent for 3 s`,
    );
    expect(texts.at(-2)).to.match(/^task web\.1 update, state .* -> running/);
    expect(texts.at(-1)).to.match(/^task web\.1 update, desired running -> shutdown/);
  });

  it("is filtered by the service's name, not by ids with that prefix", () => {
    const cluster = createCluster();
    for (const name of ["web", "i"]) cluster.create(name);
    cluster.converge();
    const [{ id } = cluster.task("web", 1)] = cluster.tasks("web");
    expect(id).to.match(/^i/);
    const about = (object: string): readonly string[] => [
      ...new Set(
        buildTimeline(cluster.view, cluster.changes, { object, limit: 100 }).map(
          (entry) => entry.object,
        ),
      ),
    ];
    expect(about("i")).to.deep.equal(["service i", "task i.1"]);
    expect(about(id)).to.deep.equal(["task web.1"]);
  });
});

describe("the timeline of a scheduled job", () => {
  it("shows each scheduled run, and none at creation", () => {
    const cluster = createCluster();
    const schedule = { cron: "* * * * *", missed: "latest", overlap: "skip" } as const;
    cluster.create("tick", { mode: { kind: "global-job", schedule } });
    cluster.settle();
    cluster.advance(60_000);
    cluster.settle();
    const texts = buildTimeline(cluster.view, cluster.changes, { object: "tick", limit: 100 })
      .filter(({ object }) => object === "service tick")
      .map(({ text }) => text);
    expect(texts).to.deep.equal([
      "create",
      "update, scheduled 1970-01-01T01:24:00Z: scheduled run",
    ]);
  });
});

describe("the history of a service", () => {
  it("keeps the numbers of versions when older ones are dropped, from command version 7", () => {
    const listNumbers = (commandVersion: number) => {
      const cluster = new SmallCluster(5, commandVersion);
      cluster.create("web");
      for (const engine of ["2", "3", "4", "5"]) {
        const { id: serviceId, version, spec } = cluster.service("web");
        const change = { spec: { ...spec, engine }, rollback: false, historyMax: 2 };
        cluster.apply({ kind: "update-service", serviceId, version, ...change });
      }
      return listServiceVersions(cluster.service("web")).map(({ number }) => number);
    };
    expect(listNumbers(7)).to.deep.equal([5, 4, 3]);
    expect(listNumbers(6)).to.deep.equal([3, 2, 1]);
  });

  it("keeps previous specs, and can restore any of them", () => {
    const cluster = createCluster();
    cluster.create("web", { engine: '{"V":1}' });
    const update = (engine: string): void => {
      const { id, version, spec } = cluster.service("web");
      const next = { ...spec, engine, task: { ...spec.task, forceUpdate: Number(engine[5]) } };
      const command = { kind: "update-service", serviceId: id, version, spec: next } as const;
      cluster.apply({ ...command, rollback: false, historyMax: 2 });
    };
    const { specIndex: first } = cluster.service("web");
    update('{"V":2}');
    const { specIndex: second } = cluster.service("web");
    update('{"V":3}');
    expect(
      listServiceVersions(cluster.service("web"))
        .map(({ version }) => version)
        .slice(1),
    ).to.deep.equal([second, first]);
    expect(listServiceVersions(cluster.service("web"))[0]?.changes).to.deep.equal([
      { path: "V", before: "2", after: "3" },
    ]);
    const { id: serviceId, version, spec } = cluster.service("web");
    const back = { kind: "update-service", serviceId, version, spec, rollback: true } as const;
    cluster.apply({ ...back, to: first, historyMax: 2 });
    expect(cluster.service("web").spec.engine).to.equal('{"V":1}');
    expect(cluster.service("web").updateStatus?.state).to.equal("rollback_started");
    expect(cluster.service("web").history?.length).to.equal(2);
  });
});

describe("rebalancing", () => {
  it("moves tasks to a node that joined, one for one, and serves meanwhile", () => {
    const cluster = new SmallCluster();
    cluster.join("w1");
    cluster.create("web", { replicas: 4 });
    cluster.converge();
    cluster.join("w2");
    cluster.converge();
    const run = () => planRebalance({ ...cluster.context, movesMax: 20 });
    const { moves, commands } = run();
    expect(moves.map(({ from, to }) => `${from} -> ${to}`)).to.deep.equal(["w1 -> w2", "w1 -> w2"]);
    for (const command of commands) cluster.apply(command);
    cluster.settle();
    const serving = cluster.tasks("web").filter((task) => task.status.inRotation === true);
    expect(serving.filter(({ desired }) => desired === "running").length).to.equal(4);
    cluster.converge();
    cluster.advance(1000);
    cluster.converge();
    const on = (node: string): number =>
      cluster.tasks("web").filter((task) => task.nodeId === node && task.status.state === "running")
        .length;
    expect([on("w1"), on("w2")]).to.deep.equal([2, 2]);
    expect(run().moves).to.deep.equal([]);
    expect(storeTime(cluster.now)).to.equal(cluster.now);
  });
});

describe("binpack", () => {
  it("fills the fullest node that still fits, and leaves others empty", () => {
    const cluster = createCluster();
    cluster.create("seed", { task: { constraints: ["node.id==w2"] } });
    cluster.converge();
    const task = { strategy: "binpack", reservedNanoCpus: 500_000_000 } as const;
    cluster.create("batch", { replicas: 3, task });
    cluster.converge();
    const nodes = cluster
      .tasks("batch")
      .map(({ nodeId }) => String(nodeId))
      .sort();
    expect(nodes).to.deep.equal(["w1", "w2", "w2"]);
  });
});
